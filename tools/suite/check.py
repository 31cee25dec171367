"""Runs the tests that matter most for the current change, within a budget: `make check`."""

from __future__ import annotations

import argparse
import re
import subprocess
import sys
from collections.abc import Mapping
from pathlib import Path

from tools.suite import checkout, sessions
from tools.suite.durations import QUICK_S_MAX, Durations, file_of, rest_of
from tools.suite.relevance import Relevance, ranked
from tools.suite.selection import selecting

ONE_RUN_OF_EACH_LOAD = (
    "tests/cli/test_run.py::test_multi_leader_keeps_its_own_claims",
    "tests/targets/test_own_commands.py::test_an_exit_code_is_a_claim[sim]",
    "tests/verdicts/test_scenarios.py::test_an_awkward_system_passes[one-database-run]",
    "tests/verdicts/test_api.py::test_an_awkward_system_passes[one-database-run]",
)
"""A workload, test commands, a scenario and an API."""

BUDGET_S = 45
"""What lint and the start of pytest's workers leave of a minute."""

COLLECTION_S = 0.04
"""The mean time in which a worker collects one file. Every worker collects every selected file."""

TEST_FUNCTION = re.compile(r"^def (test_\w+)", re.MULTILINE)


def new_tests(file: str, base: str) -> list[str]:
    before = TEST_FUNCTION.findall(checkout.git("show", f"{base}:{file}", may_fail=True))
    now = TEST_FUNCTION.findall(Path(file).read_text(encoding="utf-8"))
    return [f"{file}::{name}" for name in now if name not in before]


def quick_costs(durations: Durations, ranks: Mapping[str, Relevance]) -> dict[str, float]:
    """Returns the cost of each selector of the quick tier."""
    costs = {}
    for selector, seconds in durations.tiers["quick"].items():
        if file_of(selector) in ranks:
            costs[selector] = QUICK_S_MAX if seconds is None else seconds
    recorded = {file_of(case) for cases in durations.tiers.values() for case in cases}
    for file, rank in ranks.items():
        if file not in recorded or rank is Relevance.CHANGED:
            costs.setdefault(rest_of(file), QUICK_S_MAX)
    return costs


def affordable(costs: Mapping[str, float], ranks: Mapping[str, Relevance], seconds: float, workers: int) -> list[str]:
    """Returns the selectors that fit into `seconds`: the most relevant first, and of those the cheapest."""
    chosen, files = [], set()
    for selector in sorted(costs, key=lambda selector: (ranks[file_of(selector)], costs[selector])):
        needed = costs[selector] / workers
        if file_of(selector) not in files:
            needed += COLLECTION_S
        if needed <= seconds:
            seconds -= needed
            chosen.append(selector)
            files.add(file_of(selector))
    return chosen


def print_omissions(omitted: Mapping[str, float], ranks: Mapping[str, Relevance], *, has_run_rust: bool) -> None:
    files = {file_of(selector) for selector in omitted}
    related = sorted({str(Path(file).parent) for file in files if ranks[file] is not Relevance.UNRELATED})
    print("Left out:")
    if omitted:
        print(f"  {sum(omitted.values()):.0f} s of quick tests in {len(files)} files (make test)")
    if related:
        print(f"    some are related to the change, in {' '.join(related)}")
    if not has_run_rust:
        print("  the Rust tests, because core/ has not changed (make test-rust)")
    print("  mypy and clippy (make lint)")
    print("  the system and long tiers (make test-system, make test-long)")


def main() -> int:
    parser = argparse.ArgumentParser(prog="tools.suite.check", description=__doc__)
    parser.add_argument("--base", help="the commit with which to compare (where the branch left main)")
    parser.add_argument("--seconds", type=float, default=BUDGET_S, help="the budget for tests (%(default)s)")
    options = parser.parse_args()
    base = options.base or checkout.base_of_change() or "HEAD"
    changed = checkout.changed_files(base)
    ranks = ranked(changed)
    durations = Durations.load(Path())
    workers = sessions.cores()

    required = list(ONE_RUN_OF_EACH_LOAD)
    for file, rank in ranks.items():
        if rank is Relevance.CHANGED:
            required += [test for test in new_tests(file, base) if durations.listed_tier(test) in (None, "quick")]
    required_s = sum(cases.get(case) or 0 for cases in durations.tiers.values() for case in required)
    costs = {selector: cost for selector, cost in quick_costs(durations, ranks).items() if selector not in required}
    chosen = affordable(costs, ranks, options.seconds - required_s / workers, workers)

    print(f"Files changed since {base[:12]}: {len(changed)}", flush=True)
    with selecting(required + chosen) as selection:
        status = subprocess.call([sys.executable, "-m", "pytest", "-q", f"-n{workers}", "--dist=worksteal", *selection])
    has_rust_changed = any(name.startswith("core/") for name in changed)
    if has_rust_changed:
        status = subprocess.call(["make", "--no-print-directory", "rustfmt", "test-rust"]) or status
    omitted = {selector: cost for selector, cost in costs.items() if selector not in chosen}
    print_omissions(omitted, ranks, has_run_rust=has_rust_changed)
    return status


if __name__ == "__main__":
    sys.exit(main())
