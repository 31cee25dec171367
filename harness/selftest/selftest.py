"""`splitbrain selftest`, in which planted bugs must be found and correct stores must pass.

A target declares predefined tests, called trials (`Trial`), and planted bugs (`Bug`). A search runs the target's
trials seed by seed until a claim fails with an anomaly that matches the bug. Some trials form a group, from which
each seed runs only one trial. No plan is tailored to the bug. Without the bug, the same trials must never fail.
Missed bugs and false alarms are both reported in full, because either makes a harness useless.

Each search and each run of a correct store is an experiment of the runner, and belongs to a row of the `Scorecard`.
"""

import json
import tempfile
import traceback
from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from statistics import median
from typing import Any, NamedTuple

from splitbrain.harness.basics import plugins
from splitbrain.harness.basics.errors import UnknownName, UsageError
from splitbrain.harness.basics.text import no_such
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch.failure_identity import Judged, JudgedRun
from splitbrain.harness.batch.judged_run import Job
from splitbrain.harness.batch.pool import WorkerDied
from splitbrain.harness.batch.runner import Steps
from splitbrain.harness.contracts.checker import Claim
from splitbrain.harness.contracts.target import Bug, Target, Trial
from splitbrain.harness.documents.commands import BugSearches, DetectionDocument, LostTask, SelftestDocument, TrialRuns
from splitbrain.harness.gate import claims_file, scheduler
from splitbrain.harness.gate.case import CaseStatus
from splitbrain.harness.plans.factories import make
from splitbrain.harness.plans.plan import Plan, PluginSpec
from splitbrain.harness.plans.syntax import target_and_options
from splitbrain.harness.verdicts.rule import RunResult, Tally

APART = 1000
"""The number of seeds reserved for each search. With 1000, repeated searches start at the seeds 0, 1000, 2000, etc."""

OBJECTS: Mapping[str, Any] = {}
PROGRAMS: Mapping[str, Any] = {"cluster": {"name": "sim", "programs": True}}
"""Plan fields that make simulated nodes run as Python objects (`OBJECTS`) or as processes (`PROGRAMS`)."""


INCONCLUSIVE_SHARE_MAX = 0.02
"""A selftest cannot pass if more than this fraction of its runs is inconclusive."""

WHYS_MAX = 5
"""The scorecard explains why runs did not pass. It explains at most this many runs per predefined test."""


@dataclass(slots=True)
class BugSearch:
    """One search for a planted bug. `found` is None if it has missed the bug. The times are those of all its runs."""

    found: DetectionDocument | None = None
    seeds: int = 0
    virtual_s: float = 0.0
    wall_s: float = 0.0
    problem: str = ""


@dataclass(slots=True, eq=False)
class BugRow:
    """The searches for one planted bug."""

    target: str
    bug: Bug
    results: list[BugSearch] = field(default_factory=list)

    def to_json(self) -> BugSearches:
        """The example is the detection with the lowest seed."""
        found = [search.found for search in self.results if search.found]
        return {
            "target": self.target,
            "bug": self.bug.name,
            "story": self.bug.story,
            "hunts": len(self.results),
            "found": len(found),
            "median_seeds": median(one["seeds"] for one in found) if found else None,
            "virtual_s": round(median(search.virtual_s for search in self.results), 1),
            "wall_s": round(median(search.wall_s for search in self.results), 2),
            "example": min(found, key=lambda one: one["seed"], default=None),
            "problem": next((search.problem for search in self.results if search.problem), ""),
        }


@dataclass(slots=True, eq=False)
class TrialRow:
    """The runs of one predefined test of a correct target. `trial` counts from 1."""

    target: str
    trial: int
    workload: str
    nemeses: Sequence[str]
    results: list[JudgedRun] = field(default_factory=list)

    def to_json(self) -> TrialRuns:
        count = Counter(run.result.verdict for run in self.results)
        runs = sorted(self.results, key=lambda run: run.seed)
        return {
            "target": self.target,
            "trial": self.trial,
            "workload": self.workload,
            "nemeses": list(self.nemeses),
            "runs": len(runs),
            "pass": count[Verdict.PASS],
            "inconclusive": count[Verdict.INCONCLUSIVE],
            "error": count[Verdict.ERROR],
            "fail": count[Verdict.FAIL],
            "whys": [f"seed {run.seed}: {why}" for run in runs if (why := why_of(run))][:WHYS_MAX],
            "wall_s": round(median(run.wall_s for run in runs), 2),
        }


def why_of(run: JudgedRun) -> str:
    """Returns why a run did not pass."""
    whys = [f"{claim.claim}: {claim.why}" for claim in run.judged if claim.verdict is not Verdict.PASS]
    return "; ".join(filter(None, [*whys, run.problem]))


@dataclass(frozen=True, slots=True, eq=False)
class Task:
    """One search, or one test of a correct store. `steps` returns one of the `results` of its row."""

    name: str
    row: BugRow | TrialRow
    steps: Steps[Any]

    def __str__(self) -> str:
        return self.name

    def perform(self) -> Steps[LostTask | None]:
        """Adds the result to the row, or returns how the task has crashed. The other tasks go on in any case."""
        try:
            self.row.results.append((yield from self.steps))
        except Exception as error:
            why = str(error) if isinstance(error, WorkerDied) else f"the task raised {type(error).__name__}: {error}"
            trace = "" if isinstance(error, WorkerDied) else "".join(traceback.format_exception(error)).rstrip()
            return {"name": self.name, "why": why, "traceback": trace}
        return None


@dataclass(slots=True)
class Scorecard:
    """The results of a selftest. `unstarted` is the number of tasks that a budget has prevented."""

    rows: Collection[BugRow | TrialRow]
    lost: list[LostTask] = field(default_factory=list)
    wall_s: float = 0.0
    unstarted: int = 0

    @property
    def bugs(self) -> list[BugSearches]:
        rows = (row.to_json() for row in self.rows if isinstance(row, BugRow) and row.results)
        return sorted(rows, key=lambda row: (row["target"], row["bug"]))

    @property
    def trials(self) -> list[TrialRow]:
        rows = (row for row in self.rows if isinstance(row, TrialRow) and row.results)
        return sorted(rows, key=lambda row: (row.target, row.trial))

    @property
    def tally(self) -> Tally[RunResult]:
        """The runs of correct stores."""
        return Tally.of(run.result for row in self.trials for run in row.results)

    @property
    def verdict(self) -> Verdict:
        """The verdict on the runs of correct stores. A missed bug counts as a failure, and a lost task as an error."""
        tally = self.tally
        unsure = tally.count[Verdict.INCONCLUSIVE] > INCONCLUSIVE_SHARE_MAX * tally.runs
        missed = sum(row["found"] < row["hunts"] for row in self.bugs)
        tally.count.update({Verdict.FAIL: missed, Verdict.ERROR: len(self.lost)})
        nothing = not (self.bugs or self.trials)
        return tally.verdict(is_enough=not (unsure or nothing or self.unstarted))

    def summary(self) -> str:
        bugs, tally = self.bugs, self.tally
        hunts, found = sum(row["hunts"] for row in bugs), sum(row["found"] for row in bugs)
        what = "planted bugs were found" if hunts == len(bugs) else f"searches for {len(bugs)} bugs succeeded"
        parts = [f"{found} of {hunts} {what}"] if hunts else []
        if runs := tally.runs - len(tally.errors):
            blamed, unsure = tally.count[Verdict.FAIL], len(tally.inconclusive)
            parts.append(
                f"{blamed or 'no'} false alarm{'' if blamed == 1 else 's'} in {runs:,} runs of correct stores, "
                f"{unsure or 'none'} inconclusive"
            )
        parts += [f"{len(tally.outages)} ended in an outage"] if tally.outages else []
        broken = len(self.lost) + len(tally.errors)
        parts += [f"{broken} crashed"] if broken else []
        parts += [f"the budget ran out with {self.unstarted:,} searches and runs left"] if self.unstarted else []
        return "; ".join(parts) or "nothing to do"

    def to_json(self) -> SelftestDocument:
        return {
            "verdict": self.verdict.value,
            "exit_code": self.verdict.exit_code,
            "told": self.summary(),
            "wall_s": round(self.wall_s, 1),
            "bugs": self.bugs,
            "stores": [row.to_json() for row in self.trials],
            "lost": sorted(self.lost, key=lambda task: task["name"]),
        }


# The tasks of a selftest.


def subjects(only: Sequence[str] = ()) -> dict[str, Target]:
    """Returns the installed targets that have simulator trials, by name.

    If `only` is not empty, only the targets in `only` are returned. Raises `UnknownName` if a name in `only` is
    unknown, and `UsageError` if a target in `only` has no trials.
    """
    made = {name: _created(name) for name in (only or plugins.names("targets"))}
    found = {name: target for name, target in made.items() if target.trials and not hasattr(target.service, "daemons")}
    if missing := [name for name in only if name not in found]:
        raise UsageError(f"{missing[0]} has no self-test trials for the simulator; choose from {', '.join(subjects())}")
    return found


def tasks(
    only: Sequence[str],
    *,
    seeds_max: int,
    clean_seeds: int,
    repeats: int,
    only_bugs: Sequence[str] = (),
    nodes: Mapping[str, Any] = OBJECTS,
) -> Iterator[Task]:
    """Yields the tasks for the targets in `only`, or for all targets. Raises the errors of `planted_bugs`.

    Searches come first, because their duration is unpredictable. The short tasks at the end then keep all workers busy.
    """
    for row in planted_bugs(only, only_bugs, nodes):
        for seed in range(0, APART * repeats, APART):
            steps = hunt(row.target, row.bug, seed, seeds_max, nodes)
            yield Task(f"{row.target}: search for {row.bug.name} from seed {seed}", row, steps)
    for name, target in subjects(only).items():
        for number, trial in enumerate(target.trials, start=1):
            runs = TrialRow(name, number, trial.workload, trial.nemeses)
            for seed in filter(trial.has, range(clean_seeds)):
                yield Task(f"{name}: trial {number} with seed {seed}", runs, run_trial(name, trial, seed, nodes))


def planted_bugs(only: Sequence[str], only_bugs: Sequence[str], nodes: Mapping[str, Any]) -> list[BugRow]:
    """Returns the selected bugs, except `unreachable` ones. Raises `UsageError` for an unknown bug or target."""
    found = subjects(only)
    every = {bug.name for target in found.values() for bug in target.bugs}
    if strange := [name for name in only_bugs if name not in every]:
        raise UnknownName(no_such("bug", strange[0], every))
    return [
        BugRow(name, bug)
        for name, target in found.items()
        for bug in target.bugs
        if (not only_bugs or bug.name in only_bugs) and not _unreachable(bug, nodes)
    ]


def unreachable(only: Sequence[str], nodes: Mapping[str, Any]) -> list[str]:
    """Returns the planted bugs that cannot be triggered when the nodes run as `nodes` specifies.

    `nodes` holds plan fields, such as `OBJECTS`. Each returned item is a target name and a bug name, such as
    `raft applies-repeats`.
    """
    return [
        f"{name} {bug.name}"
        for name, target in subjects(only).items()
        for bug in target.bugs
        if _unreachable(bug, nodes)
    ]


def _unreachable(bug: Bug, nodes: Mapping[str, Any]) -> bool:
    return bug.needs_repeats and nodes is PROGRAMS


def hunt(
    target: str, bug: Bug, first_seed: int, seeds_max: int, nodes: Mapping[str, Any] = OBJECTS
) -> Steps[BugSearch]:
    """Searches for one planted bug."""
    search = BugSearch()
    trials = _created(target, bug=bug.name).trials
    for seed in range(first_seed, first_seed + seeds_max):
        search.seeds += 1
        for trial in (each for each in trials if each.has(seed)):
            run = yield from run_trial(target, trial, seed, nodes, bug=bug.name)
            search.virtual_s += run.virtual_s
            search.wall_s += run.wall_s
            search.problem = run.problem or search.problem
            if shown := shown_in(run, bug.shows_as):
                search.found = shown.detection(search.seeds, seed, trial.workload, run.applied)
                return search
    return search


def run_trial(target: str, trial: Trial, seed: int, nodes: Mapping[str, Any], **planted: str) -> Steps[JudgedRun]:
    """Runs one predefined test. Raises the error of a job that made no run."""
    name, options = target_and_options(target)
    run = yield Job(Plan.build(trial.plan(name, seed, **(options | planted)) | dict(nodes)))
    if run.error:
        run.error.add_note(run.traceback)
        raise run.error
    return run


def _created(target: str, **more: Any) -> Any:
    """Creates a target that is written as `NAME` or `NAME:option=value`."""
    name, options = target_and_options(target)
    return make("targets", PluginSpec(name=name, options=options | more))


class Shown(NamedTuple):
    """The violation by which a run shows a bug."""

    claim: str
    anomaly: str
    message: str

    def detection(self, seeds: int, seed: int, workload: str, nemeses: Collection[str]) -> DetectionDocument:
        return DetectionDocument(
            seeds=seeds,
            seed=seed,
            workload=workload,
            nemeses=tuple(sorted(nemeses)),
            claim=self.claim,
            anomaly=self.anomaly,
            message=self.message,
        )


def shown_in(run: JudgedRun, shows_as: Collection[str]) -> Shown | None:
    """Returns the first violation that matches a bug.

    A bug may name an expectation instead of an anomaly type. Any anomaly of a claim with that expectation then matches.
    If the claim failed without an anomaly, the reason for its verdict is used as the message.
    """
    for claim in (claim for claim in run.judged if claim.verdict is Verdict.FAIL):
        expected = claim.expect if isinstance(claim.expect, str) else next(iter(claim.expect))
        violations = [Shown(claim.claim, one.anomaly, one.message) for one in claim.sightings]
        if fitting := [violation for violation in violations if violation.anomaly in shows_as]:
            return fitting[0]
        if expected in shows_as:
            return violations[0] if violations else Shown(claim.claim, expected, claim.why)
    return None


# The self-test of the default gate. Each store gets a claims file with its own claims, and nothing else.

_HINT_SEEDS = 2
"""With two seeds, the trials find most bugs, at a tenth of the cost of a claim that passes."""


def gate_tasks(
    only: Sequence[str], *, clean_seeds: int, repeats: int, only_bugs: Sequence[str], nodes: Mapping[str, Any]
) -> Iterator[Task]:
    """Like `tasks`. The runs of one claim of a correct store, from one first seed, count as one run."""
    for row in planted_bugs(only, only_bugs, nodes):
        for seed in range(0, APART * repeats, APART):
            steps = _hunt_with_gate(row.target, row.bug, seed, nodes)
            yield Task(f"{row.target}: gate for {row.bug.name} from seed {seed}", row, steps)
    for name in subjects(only):
        for number, claim in enumerate(_claims(name), start=1):
            runs = TrialRow(name, number, claim.workload, sorted(claim.nemeses))
            for seed in range(0, APART * clean_seeds, APART):
                yield Task(f"{name}: gate for {claim.id} from seed {seed}", runs, _as_one_run(name, claim, seed, nodes))


def _hunt_with_gate(target: str, bug: Bug, first_seed: int, nodes: Mapping[str, Any]) -> Steps[BugSearch]:
    """Tests the claims of a store with a planted bug, until one fails. Any violation fails a user's gate, too.

    The claim that the bug violates in the store's trials goes first. That saves hours, and changes no result.
    """
    hint = yield from hunt(target, bug, first_seed=0, seeds_max=_HINT_SEEDS)
    violated = hint.found["claim"] if hint.found else None
    search = BugSearch(wall_s=hint.wall_s)
    for claim in sorted(
        _claims(target), key=lambda claim: (claim.id != violated, claim.expect.name not in bug.shows_as)
    ):
        standing = yield from _gate(target, claim, first_seed, nodes, bug=bug.name)
        search.seeds += standing.tried + standing.uncounted
        search.virtual_s += standing.virtual_s
        search.wall_s += standing.wall_s
        if standing.verdict is Verdict.ERROR:
            search.problem = standing.why
        if example := standing.shown:
            shown = Shown(claim.id, example.sighting.anomaly, example.sighting.message)
            search.found = shown.detection(search.seeds, example.seed, claim.workload, claim.nemeses)
            break
    return search


def _as_one_run(target: str, claim: Claim, first_seed: int, nodes: Mapping[str, Any]) -> Steps[JudgedRun]:
    standing = yield from _gate(target, claim, first_seed, nodes)
    judged = Judged(claim.id, False, standing.verdict, standing.why, is_outage=bool(standing.outages))
    return JudgedRun(first_seed, (judged,), "", "", 0, standing.virtual_s, standing.wall_s)


def _claims(target: str) -> list[Claim]:
    """Returns the claims that can fail."""
    return [claim for claim in subjects([target])[target].claims if not claim.expect.negated]


def _gate(target: str, claim: Claim, first_seed: int, nodes: Mapping[str, Any], **planted: str) -> Steps[CaseStatus]:
    name, options = target_and_options(target)
    entry = {
        "target": {"name": name, **options, **planted},
        "workload": claim.workload,
        "nemeses": sorted(claim.nemeses),
        "expect": claim.expect.to_json(),
        **nodes,
    }
    with tempfile.TemporaryDirectory(prefix="splitbrain-gate-") as folder:
        file = Path(folder, "claims.yaml")
        file.write_text(json.dumps({"claims": [entry]}), encoding="utf-8")
        [case] = claims_file.load(file, seed=first_seed)
    return scheduler.decide(case, scheduler.Settings(Path(), workers=1, saves_runs=False))
