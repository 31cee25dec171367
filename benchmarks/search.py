"""Measures which known bugs the default campaign finds, and how much CPU time it needs.

A NAME is a bug, a control or a group: `shop`, `queues`, `ledger`, `clocks`, `disks`, `mutants`, `held-out`, `defects`,
`engines`, `held-out-engines`, `jepsen`, `jepsen-test`, `stores`, `locks` or `controls`.

Each bug gets one campaign for each of `--repeat` first seeds. The campaign ends when a run shows that bug,
or when it has used its budget. A bug is found if most of its campaigns find it, and gets no further campaign once
that is decided. A control has no known bug, and its campaign goes on after a failure. Jepsen's findings in one
deployment share a campaign, which ends when it has shown all of them. `jepsen-test` runs `test` in its place.

Each run becomes a row of `--results`. A campaign is not repeated if the file has its rows for this version of the
source, so an interrupted benchmark resumes. The figures at the end come from all rows in the file, by version.
"""

import argparse
import tempfile
from collections import Counter
from collections.abc import Sequence
from dataclasses import replace
from itertools import product
from pathlib import Path

from benchmarks.common import Parser, one_of, positive
from benchmarks.searching import campaigns, defects, engines, installation, jepsen, mutants, rows, stores, systems
from benchmarks.searching.case import JEPSEN, JEPSEN_TEST, Case, Workplace
from benchmarks.searching.installation import Installation
from benchmarks.searching.outcomes import Outcome
from benchmarks.searching.summary import describe, summary
from splitbrain.harness.selftest.selftest import APART

CASES = (*systems.cases(), *mutants.cases(), *defects.cases(), *engines.cases(), *jepsen.cases(), *stores.cases())
RESULTS = Path(__file__).parent / "results" / "search.csv"
SMOKE_BUG = "hashicorp-raft/local-reads"

FRESH_SEED = 35_001
"""The search was developed with lower seeds. To try a change, use seeds below 1000 and another file of `--results`."""


def parser() -> Parser:
    parser = Parser(__doc__, repeat=1, runs=1, results=None)
    known = dict.fromkeys(name for case in CASES for name in (case.group, case.name))
    parser.add_argument("names", nargs="*", metavar="NAME", type=one_of(*known), help="by default, all")
    parser.add_argument("--seed", type=positive, default=FRESH_SEED, help="first seed of the first campaign")
    parser.add_argument("--repeat", type=positive, default=3, help=f"first seeds for each bug, {APART} apart")
    parser.add_argument("--budget", type=positive, help="CPU seconds per campaign; by default, that of the group")
    parser.add_argument("--runs", type=positive, help="maximum number of runs per campaign, after the measuring runs")
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--against", type=Path, metavar="PROGRAM", help="a `splitbrain` program to run in turn")
    mode.add_argument("--missing", action="store_true", help="skip campaigns that any stored version has run")
    mode.add_argument("--install", action="store_true", help="only install and build the systems")
    mode.add_argument("--report", action="store_true", help="only print the figures of the stored rows")
    parser.add_argument("--results", type=Path, default=RESULTS, metavar="FILE", help="the CSV file of rows")
    parser.add_argument("--work", type=Path, help="directory that retains the programs and runs")
    parser.add_argument("--base", default="debian:bookworm", help="a Debian 12 image with python3 and pip")
    return parser


def chosen(names: Sequence[str], budget_s: int | None, runs_max: int | None) -> list[Case]:
    named = [case for case in CASES if not names or case.group in names or case.name in names]
    return [replace(case, budget_s=budget_s or case.budget_s, runs_max=runs_max or case.runs_max) for case in named]


def measure_campaign(
    case: Case, version: Installation, first_seed: int, workplace: Workplace, results: Path, others: Sequence[Case] = ()
) -> None:
    """Runs the campaign of a case, unless it is stored. Also stores the rows of the `others` that share it."""
    key = campaigns.key_of(case, version, first_seed)
    stored = rows.read(results)
    stored_keys = {row.key for row in stored}
    if key not in stored_keys:
        sharing = [other for other in others if case.shares_campaign_with(other)]
        lacking = [other for other in sharing if campaigns.key_of(other, version, first_seed) not in stored_keys]
        runs = workplace.folder / "runs" / version.version / case.name / str(first_seed)
        stored = campaigns.run_campaign([case, *lacking], case.install(workplace), version, first_seed, runs)
        rows.append(results, stored)
    outcome = Outcome(tuple(row for row in stored if row.key == key))
    print(f"{case.name:42} {first_seed:6} {version.version:16} {describe(case, outcome)}", flush=True)


def is_decided(case: Case, version: Installation, first_seed: int, first_seeds: range, results: Path) -> bool:
    """Returns whether most of a bug's campaigns, all before the one of `first_seed`, have the same result."""
    if case.is_control:
        return False
    stored = rows.read(results)
    keys = [campaigns.key_of(case, version, seed) for seed in first_seeds if seed < first_seed]
    earlier = [campaign for key in keys if (campaign := tuple(row for row in stored if row.key == key))]
    results_so_far = Counter(Outcome(campaign).is_found for campaign in earlier)
    return 2 * max(results_so_far.values(), default=0) > len(first_seeds)


def measure(cases: Sequence[Case], options: argparse.Namespace, workplace: Workplace, results: Path) -> None:
    """Gives every case its first seed before any case gets a second one."""
    versions = [installation.this(), *([installation.other(options.against)] if options.against else [])]
    stored = {(row.bug, row.first_seed) for row in rows.read(results)}
    first_seeds = range(options.seed, options.seed + APART * options.repeat, APART)
    for first_seed, case, version in product(first_seeds, cases, versions):
        if options.missing and (case.name, first_seed) in stored:
            continue
        if not is_decided(case, version, first_seed, first_seeds, results):
            measure_campaign(case, version, first_seed, workplace, results, cases)


def main() -> None:
    options = parser().parse()
    cases = chosen(options.names or ([SMOKE_BUG] if options.smoke else []), options.budget, options.runs)
    with tempfile.TemporaryDirectory(prefix="splitbrain-search-") as temporary:
        workplace = Workplace((options.work or Path(temporary)).resolve(), options.base)
        results = options.results or Path(temporary) / RESULTS.name
        if options.install:
            for case in cases:
                print(f"{case.name:42} {case.install(workplace).target}", flush=True)
            return
        if not options.report:
            measure(cases, options, workplace, results)
        print("\n".join(summary(cases, rows.read(results))))
        if any(case.group in (JEPSEN, JEPSEN_TEST) for case in cases):
            print(jepsen.scope())


if __name__ == "__main__":
    main()
