"""Measures how much CPU time the default campaign needs to find defects that were added to real libraries.

A NAME is a system, such as `etcd`, one mutant, such as `etcd/longest-log-wins`, or `held-out`. The controls, such as
`etcd/unmutated`, run only when they are named. Each mutant gets `--repeat` campaigns with different first seeds. A
campaign ends at its first violation, or when it has used `--budget`. A mutant is found if most campaigns find it.
"""

from __future__ import annotations

import os
import tempfile
from collections.abc import Sequence
from functools import partial
from pathlib import Path

from benchmarks.common import Parser, one_of, positive
from benchmarks.mutation import race
from benchmarks.mutation.building import build
from benchmarks.mutation.catalog import CONTROLS, MUTANTS, PYSYNCOBJ, Mutant
from benchmarks.mutation.first_violation import Search, search
from benchmarks.mutation.held_out import HELD_OUT
from splitbrain.harness.batch.campaign.record import Run
from splitbrain.harness.batch.selftest import APART

SMOKE_MUTANT = "hashicorp-raft/local-reads"
HELD = "held-out"


def group_of(mutant: Mutant) -> str:
    return HELD if mutant in HELD_OUT else mutant.system


def shows(mutant: Mutant, run: Run) -> bool:
    """Returns whether a run has a violation that the unmutated library cannot have caused.

    The released PySyncObj can fail to repair a follower's log, so replicas that differ do not count for that library.
    """
    return any(mutant.system != PYSYNCOBJ or one.anomaly != "different-replicas" for one in run.failures)


def chosen(names: list[str]) -> list[Mutant]:
    """Returns the mutants and controls that the command line names, or all mutants."""
    named = [one for one in (*MUTANTS, *HELD_OUT) if not names or {group_of(one), one.label} & set(names)]
    return named + [one for one in CONTROLS if one.label in names]


def parser() -> Parser:
    parser = Parser(__doc__, repeat=1, runs=1)
    known = dict.fromkeys(name for one in (*MUTANTS, *HELD_OUT, *CONTROLS) for name in (group_of(one), one.label))
    parser.add_argument("names", nargs="*", metavar="NAME", type=one_of(*known), help="by default, all mutants")
    parser.add_argument("--budget", type=positive, default=150, help="CPU seconds per campaign")
    parser.add_argument("--repeat", type=positive, default=3, help="campaigns per mutant")
    parser.add_argument("--runs", type=positive, default=APART, help="maximum number of runs per campaign")
    parser.add_argument("--seed", type=positive, default=1, help="first seed of the first campaign")
    parser.add_argument("--work", type=Path, help="directory that retains the builds and runs")
    parser.add_argument("--build-only", action="store_true", help="only check that the mutants apply and build")
    race.add_option(parser)
    return parser


def main() -> None:
    options = parser().parse()
    mutants = chosen(options.names or ([SMOKE_MUTANT] if options.smoke else []))
    found: dict[str, list[bool]] = {}
    both = race.Race(options.against)

    def search_for(mutant: Mutant, built: Path, first: int, version: str, splitbrain: Sequence[str]) -> Search:
        env = {**os.environ, "PYTHONPATH": str(built), "PATH": f"{built}{os.pathsep}{os.environ['PATH']}"}
        runs, is_sought = work / "runs" / version / mutant.label / str(first), partial(shows, mutant)
        return search("mutant:target", runs, first, options.budget, options.runs, env, is_sought, splitbrain)

    with tempfile.TemporaryDirectory(prefix="splitbrain-mutants-") as temporary:
        work = (options.work or Path(temporary)).resolve()
        for mutant in mutants:
            built = build(mutant, work)
            if options.build_only:
                print(f"{mutant.label:38} built", flush=True)
                continue
            firsts = range(options.seed, options.seed + APART * options.repeat, APART)
            done = [
                both.run(f"{mutant.label} from seed {one}", partial(search_for, mutant, built, one)) for one in firsts
            ]
            if mutant.edits:
                found.setdefault(group_of(mutant), []).append(2 * sum(one.found for one in done) > len(done))
    both.summarize()
    for group, results in found.items():
        print(f"{group}: {sum(results)} of {len(results)} mutants found")


if __name__ == "__main__":
    main()
