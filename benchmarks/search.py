"""Measures how much CPU time the default campaign needs to find the bugs of systems that are not bundled.

A NAME is one bug, or a group: `shop`, `ledger` or `held-out` (`benchmarks/systems/`). Each bug gets a campaign of its
own, which ends when a run shows the bug or when it has used `--budget`. The control `correct-shop` runs only when it is
named, and ends at any violation.
"""

from __future__ import annotations

import os
import subprocess
import tempfile
from collections.abc import Sequence
from functools import partial
from pathlib import Path

from benchmarks.common import Parser, one_of, positive
from benchmarks.mutation import race
from benchmarks.mutation.first_violation import Search, search
from benchmarks.systems.catalog import BUGS, CORRECT_SHOP, SHOP, Bug
from benchmarks.systems.installing import install
from splitbrain.harness.batch.selftest import APART

SMOKE_BUG = "nsq-1"


def parser() -> Parser:
    parser = Parser(__doc__, runs=1)
    known = dict.fromkeys(name for one in (*BUGS, CORRECT_SHOP) for name in (one.group, one.name))
    parser.add_argument("names", nargs="*", metavar="NAME", type=one_of(*known), help="by default, all bugs")
    parser.add_argument("--budget", type=positive, help="CPU seconds per campaign; 300 for the shop, otherwise 150")
    parser.add_argument("--runs", type=positive, default=APART, help="maximum number of runs per campaign")
    parser.add_argument("--seed", type=positive, default=1, help="first seed")
    race.add_option(parser)
    parser.add_argument(
        "--base", default="debian:bookworm", help="a Debian 12 image with python3 and pip, for the shop"
    )
    parser.add_argument("--work", type=Path, help="directory that retains the programs and runs")
    return parser


def unpack_images(splitbrain: tuple[str, ...], bug: Bug, runs: Path) -> None:
    """Runs the shop once, so that no campaign is charged for unpacking its images."""
    words = [*splitbrain, "run", str(bug.target), "--nemesis", "none", "--time", "1s", "--runs", str(runs)]
    subprocess.run(words, capture_output=True, timeout=1800, check=False)


def main() -> None:
    options = parser().parse()
    names = set(options.names or ([SMOKE_BUG] if options.smoke else ()))
    bugs = [one for one in BUGS if not names or {one.group, one.name} & names]
    bugs += [CORRECT_SHOP] if CORRECT_SHOP.name in names else []
    both = race.Race(options.against)
    with tempfile.TemporaryDirectory(prefix="splitbrain-search-") as temporary:
        work = (options.work or Path(temporary)).resolve()
        programs = {system: install(system, work, options.base) for system in dict.fromkeys(one.system for one in bugs)}

        def search_for(bug: Bug, version: str, splitbrain: Sequence[str]) -> Search:
            env = {**os.environ, **bug.environment, "PATH": f"{programs[bug.system]}{os.pathsep}{os.environ['PATH']}"}
            runs = work / "runs" / version / bug.name
            budget_s = options.budget or (300 if bug.system == SHOP else 150)
            is_sought = partial(bug.is_shown, runs)
            return search(str(bug.target), runs, options.seed, budget_s, options.runs, env, is_sought, splitbrain)

        for splitbrain in both.versions.values() if SHOP in programs else ():
            unpack_images(splitbrain, CORRECT_SHOP, work / "runs")
        for bug in bugs:
            both.run(bug.name, partial(search_for, bug))
    both.summarize()


if __name__ == "__main__":
    main()
