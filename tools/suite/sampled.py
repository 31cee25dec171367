"""Runs a sample of the system tier for the current change, and prints what it left out: `make test-changed`."""

from __future__ import annotations

import argparse
import io
import subprocess
import time
from collections import Counter, defaultdict
from collections.abc import Sequence
from contextlib import redirect_stdout
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest

from tests.tiers import DURATIONS, cluster_of
from tools.suite import checkout, deadline, sampling, sessions
from tools.suite.durations import file_of
from tools.suite.journal import Journal
from tools.suite.relevance import ranked
from tools.suite.sampling import Case, Sample
from tools.suite.selection import selecting

SECONDS = 900
"""The default limit. CI passes the time that its other jobs have left."""

SESSIONS_START_S = 45
"""The time in which the workers of all sessions start and collect their files."""


class _Collector:
    def __init__(self) -> None:
        self.cases: list[Case] = []

    def pytest_collection_finish(self, session: pytest.Session) -> None:
        for item in session.items:
            seconds = item.config.stash[DURATIONS].seconds("system", item.nodeid)
            is_alone = item.get_closest_marker("alone") is not None
            self.cases.append(Case(item.nodeid, seconds, cluster_of(item), is_alone))


def system_cases() -> list[Case]:
    """Collects the system tier, because only the markers tell which cluster a case needs."""
    collector = _Collector()
    with redirect_stdout(io.StringIO()) as output:
        status = pytest.main(["--collect-only", "-qq", "--tier=system"], plugins=[collector])
    if status != pytest.ExitCode.OK:
        raise SystemExit(f"{output.getvalue()}The system tier could not be collected.")
    return collector.cases


def changed_files(base: str | None) -> list[str]:
    if base is None:
        print("== Git cannot tell what has changed, so no subject is preferred")
        return []
    changed = checkout.changed_files(base)
    print(f"== files changed since {base[:12]}: {len(changed)}", flush=True)
    return changed


def run_rust_tests(changed: Sequence[str]) -> bool:
    """Runs the supervisor's system tests if it has changed, and returns whether none has failed."""
    if not any(file.startswith("core/supervisor/") for file in changed):
        print("== left out, because core/supervisor has not changed: its system tests in Rust")
        return True
    return subprocess.call(["make", "--no-print-directory", "test-rust-system"]) == 0


def print_choice(sample: Sample) -> None:
    print(f"== one run with faults on each real cluster: {_amount(sample.required)}")
    print(f"== tests of the changed subjects: {_amount(sample.changed)}")
    print(f"== a share of the others, chosen by the commit: {_amount(sample.rotating)}", flush=True)


def print_omissions(sample: Sample, late: Sequence[Case]) -> None:
    for reason, cases in (
        ("unrelated to the change", sample.omitted_unrelated),
        ("related to the change, but too long for the time limit", sample.omitted_changed),
        ("chosen, but not begun before the time was up", late),
    ):
        if cases:
            print(f"== left out, {reason}: {_amount(cases)}")
            _print_files(cases)
    print("== `make test-system` runs the whole system tier")


def _amount(cases: Sequence[Case]) -> str:
    noun = "case" if len(cases) == 1 else "cases"
    return f"{len(cases)} {noun}, {sum(case.seconds for case in cases):.0f} s"


def _print_files(cases: Sequence[Case]) -> None:
    """Prints one line for each folder, with its files and their numbers of cases."""
    folders = defaultdict(list)
    for file, count in sorted(Counter(Path(file_of(case.id)) for case in cases).items()):
        folders[file.parent].append(f"{file.name} ({count})")
    for folder, files in folders.items():
        print(f"   {folder}/: {', '.join(files)}")


def main(arguments: Sequence[str] | None = None) -> bool:
    parser = argparse.ArgumentParser(prog="tools.suite.sampled", description=__doc__)
    parser.add_argument("--base", help="the commit with which to compare (where the branch left main)")
    parser.add_argument("--last-pass", help="the commit with which to compare if the checkout is the main branch")
    parser.add_argument("--seconds", type=float, default=SECONDS, help="the limit of the wall time (%(default)s)")
    options = parser.parse_args(arguments)
    ends = time.time() + options.seconds

    changed = changed_files(checkout.base_of_change(options.base, options.last_pass))
    has_rust_passed = run_rust_tests(changed)
    cases = system_cases()
    sample = sampling.choose(
        cases,
        changed,
        ranked(changed),
        commit=checkout.git("rev-parse", "HEAD", may_fail=True),
        seconds=ends - time.time() - SESSIONS_START_S,
        cores=sessions.cores(),
    )
    print_choice(sample)

    with TemporaryDirectory() as folder, selecting([case.id for case in sample.chosen]) as selection:
        journal = Journal(Path(folder, "results.jsonl"))
        limit = ["-p", deadline.__name__, f"--deadline={ends}"]
        has_sample_passed = sessions.run([*limit, *journal.arguments(), "-rfE", *selection])
        late = journal.skipped(deadline.REASON)
    print_omissions(sample, [case for case in sample.chosen if case.id in late])
    return has_rust_passed and has_sample_passed


if __name__ == "__main__":
    sessions.exit_after(main)
