"""Measures how much CPU time the default campaign needs to find the bugs of systems that are not bundled.

A NAME is one bug, or a group: `shop`, `ledger` or `held-out` (`benchmarks/systems/`). Each bug gets a campaign of its
own, which ends when a run shows the bug or when it has used `--budget`. The control `correct-shop` runs only when it is
named, and ends at any violation. With `--against`, another installation of splitbrain searches for the same bugs.
"""

from __future__ import annotations

import os
import subprocess
import tempfile
from functools import partial
from pathlib import Path
from statistics import geometric_mean

from benchmarks.common import SPLITBRAIN, Parser, one_of, positive
from benchmarks.mutation.first_violation import search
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
    parser.add_argument("--against", type=Path, metavar="PROGRAM", help="the `splitbrain` program to compare with")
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
    versions = {"this": SPLITBRAIN} | ({"other": (str(options.against.absolute()),)} if options.against else {})
    seconds: dict[str, dict[str, float]] = {version: {} for version in versions}
    with tempfile.TemporaryDirectory(prefix="splitbrain-search-") as temporary:
        work = (options.work or Path(temporary)).resolve()
        programs = {system: install(system, work, options.base) for system in dict.fromkeys(one.system for one in bugs)}
        for splitbrain in versions.values() if SHOP in programs else ():
            unpack_images(splitbrain, CORRECT_SHOP, work / "runs")
        for bug, (version, splitbrain) in ((bug, one) for bug in bugs for one in versions.items()):
            env = {**os.environ, **bug.environment, "PATH": f"{programs[bug.system]}{os.pathsep}{os.environ['PATH']}"}
            runs = work / "runs" / version / bug.name
            budget_s = options.budget or (300 if bug.system == SHOP else 150)
            is_sought = partial(bug.is_shown, runs)
            done = search(str(bug.target), runs, options.seed, budget_s, options.runs, env, is_sought, splitbrain)
            seconds[version] |= {bug.name: done.cpu_s} if done.found else {}
            print(f"{bug.name:14} {version:5} {done}", flush=True)
    for version, found in seconds.items():
        print(f"{version}: {len(found)} of {len(bugs)} found")
    if both := sorted(seconds["this"].keys() & seconds.get("other", {}).keys()):
        ratio = geometric_mean(seconds["this"][name] / seconds["other"][name] for name in both)
        print(f"this / other, over the {len(both)} bugs that both found: {ratio:.2f}")


if __name__ == "__main__":
    main()
