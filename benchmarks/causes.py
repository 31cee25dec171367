"""Adds innocent faults to failing plans whose cause is known, and counts how often splitbrain sees through them.

Each seed takes a planted bug of a bundled store, with the faults that the bug needs at a random time. It adds three to
eight faults of kinds that cannot trigger that bug. If the run fails, it is reduced as after `splitbrain run`, but
without a limit on time. The exit code is 1 if an innocent fault is confirmed.
"""

import json
import sys
import tempfile
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import asdict, dataclass
from pathlib import Path
from random import Random
from typing import Any

from benchmarks.common import Parser, positive
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch.attempts import Attempts, try_plan
from splitbrain.harness.batch.failure_identity import KnownFailure
from splitbrain.harness.batch.pool import WorkerPool
from splitbrain.harness.explaining.runs import execute
from splitbrain.harness.failures.reduction import StoredReduction
from splitbrain.harness.history.faults import family_of
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.plans.variations import with_faults

TIME_S = 4.0

Fault = Mapping[str, Any]
"""An entry of a script. Only a guilty fault has a start, which counts from that of the first one."""

CLOCK: Fault = {"lasts": 0.3, "clock": {"targets": "one"}}
DELAY: Fault = {"lasts": 0.3, "packet": {"targets": "one", "behaviours": "delay", "delay": "20ms"}}
KILL: Fault = {"lasts": 0.2, "kill": {"targets": "one"}}
PARTITION: Fault = {"lasts": 0.3, "partition": {"targets": "one"}}
PAUSE: Fault = {"lasts": 0.2, "pause": {"targets": "one"}}


@dataclass(frozen=True)
class Bug:
    """A planted bug. The `guilty` faults are of other families than the `innocent` ones."""

    store: str
    name: str
    workload: Mapping[str, Any]
    expect: str
    guilty: Sequence[Fault]
    innocent: Sequence[Fault]


APPENDS = {"name": "append", "keys": 4, "rate": 80}
ORDERS = {"name": "orders", "keys": 2, "rate": 40, "mix": {"order": 20, "read": 1}}
READS_AND_WRITES = {"name": "read-write", "keys": 2, "rate": 50}

BUGS = (
    Bug(
        "outbox",
        "forgets-queue",
        ORDERS,
        "exactly-once",
        guilty=[
            {"at": 0, "lasts": 0.9, "partition": {"targets": ["n2"]}},
            {"at": 0.6, "lasts": 0.1, "kill": {"targets": ["n2"]}},
        ],
        innocent=[CLOCK],
    ),
    Bug(
        "paxos",
        "forgets-in-restart",
        READS_AND_WRITES,
        "linearizable",
        guilty=[{"at": 0, "lasts": 0.1, "kill": {"targets": "all"}}],
        innocent=[CLOCK, DELAY, PARTITION, PAUSE],
    ),
    Bug(
        "quorum",
        "flushes-later",
        READS_AND_WRITES,
        "linearizable",
        guilty=[{"at": 0, "lasts": 0.1, "power": {"targets": "all"}}],
        innocent=[CLOCK, DELAY, PARTITION, PAUSE],
    ),
    Bug(
        "quorum",
        "timestamps-by-clock",
        READS_AND_WRITES,
        "linearizable",
        guilty=[{"at": 0, "lasts": 0.5, "clock": {"targets": "one", "kinds": "bump", "offset": "10s"}}],
        innocent=[DELAY, KILL, PARTITION, PAUSE],
    ),
    Bug(
        "raft",
        "stale-leader-reads",
        {**READS_AND_WRITES, "rate": 100},
        "linearizable",
        guilty=[{"at": 0, "lasts": 1.2, "partition": {"targets": "primaries"}}],
        innocent=[CLOCK, DELAY],
    ),
    Bug("sharded", "validates-writes-alone", APPENDS, "serializable", guilty=[], innocent=[CLOCK]),
)


@dataclass(frozen=True)
class Result:
    """What became of one failing plan. `blamed` and `left` are the innocent faults in its cause and its smallest run.

    Unless it `fails_alone`, which means with only its guilty faults, the failure also needed a lucky timing.
    """

    seed: int
    bug: str
    fails_alone: bool
    standing: str
    replays: int
    blamed: list[str]
    left: list[str]

    @property
    def has_confirmed_innocent(self) -> bool:
        return self.standing == "confirmed" and bool(self.blamed)


def plan_of(bug: Bug, seed: int) -> Plan:
    random = Random(seed)
    guilty_s = random.uniform(0.5, TIME_S - 1.5)
    script = [{**fault, "at": guilty_s + fault["at"]} for fault in bug.guilty]
    innocent = random.choices(bug.innocent, k=random.randint(3, 8))
    script += [{**fault, "at": random.uniform(0.1, TIME_S - 0.3)} for fault in innocent]
    script = [{**entry, "at": round(entry["at"], 3)} for entry in sorted(script, key=lambda entry: entry["at"])]
    fields = {"target": {"name": bug.store, "bug": bug.name}, "workload": bug.workload, "expect": [bug.expect]}
    sizes = {"nodes": 3, "concurrency": 6, "time": TIME_S, "settle": 1, "patience": 3, "timeout": 0.3}
    return Plan.build({**fields, **sizes, "script": script, "seed": seed})


def measured(seed: int, runs_root: Path) -> Result | None:
    """Returns None if the plan of the seed does not fail."""
    bug = BUGS[seed % len(BUGS)]
    plan = plan_of(bug, seed)
    outcome = execute(resolve(plan), runs_root)
    if outcome.verdict is not Verdict.FAIL:
        return None
    folder, failure = outcome.folder, KnownFailure.of(outcome.folder, None, "explain")

    def innocent(ids: Iterable[str]) -> list[str]:
        return [id for id in ids if any(family_of(id) in fault for fault in bug.innocent)]

    reduction = StoredReduction(folder, failure)
    with Attempts(WorkerPool(1), failure) as pool:
        reduction.run(pool, lambda _share: True)
    cause = reduction.cause
    guilty = [id for id in plan.timed_faults if id not in innocent(plan.timed_faults)]
    return Result(
        seed,
        bug.name,
        fails_alone=try_plan(with_faults(plan, guilty), failure).failed,
        standing=cause["standing"],
        replays=len(cause["trials"]),
        blamed=innocent(cause["faults"]),
        left=innocent(reduction.smallest.ids),
    )


def parser() -> Parser:
    parser = Parser(__doc__, seeds=1, from_seed=5)
    parser.add_argument("--seeds", type=positive, default=36, help="the number of plans")
    parser.add_argument("--from-seed", type=positive, default=1001, help="the seed of the first plan")
    return parser


def main() -> None:
    given = parser().parse()
    results = []
    for seed in range(given.from_seed, given.from_seed + given.seeds):
        with tempfile.TemporaryDirectory(prefix="splitbrain-causes-") as runs_root:
            if result := measured(seed, Path(runs_root)):
                results.append(result)
                print(json.dumps(asdict(result)), flush=True)
    confirmed = sum(result.has_confirmed_innocent for result in results)
    print(f"{len(results)} of {given.seeds} plans failed; an innocent fault was confirmed in {confirmed}")
    for fails_alone, words in ((True, "also fail without them"), (False, "need their timing")):
        plans = [result for result in results if result.fails_alone is fails_alone]
        cleared = sum(not result.left for result in plans)
        print(f"the replays removed the innocent faults from {cleared} of {len(plans)} plans that {words}")
    sys.exit(1 if confirmed else 0)


if __name__ == "__main__":
    main()
