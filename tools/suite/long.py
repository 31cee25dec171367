"""Runs the cases of the long tier that have no result for this state of the checkout: `make test-long`."""

from __future__ import annotations

import argparse
import re
import time
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from datetime import timedelta
from pathlib import Path

from tools.suite import checkout, sessions, shards
from tools.suite.durations import Durations
from tools.suite.journal import NOT_RUN, Journal
from tools.suite.passes import Passes
from tools.suite.selection import selecting

RESULTS = Path(".test-results")
SHARD = re.compile(r"([1-9]\d*)(?:/([1-9]\d{0,3}))?")

OF_THE_CORE = ("tests/suite/test_full_size.py::test_rust_", "tests/arm64/test_arm64_supervisor.py::")
"""The prefixes of the cases that use no Python code of splitbrain, so that their passes outlast a commit."""


def chosen_shards(choice: str, durations: Mapping[str, float | None]) -> dict[str, list[str]]:
    """Returns the cases of the chosen shards, by names such as `3/20`."""
    everything = shards.split(durations)
    emulated = [case for case in durations if shards.is_emulated(case)]
    if choice == shards.ARM64:
        return {shards.ARM64: emulated}
    if choice == "all":
        numbers = list(range(1, len(everything) + 1))
    elif match := SHARD.fullmatch(choice):
        numbers = [int(match[1])]
        if match[2]:
            everything = shards.split(durations, int(match[2]))
    else:
        raise ValueError(f"expected K, K/N, arm64 or all as the shard, got {choice!r}")
    if numbers[0] > len(everything):
        raise ValueError(f"expected a shard from 1 to {len(everything)}, got {numbers[0]}")
    chosen = {f"{number}/{len(everything)}": everything[number - 1] for number in numbers}
    if choice == "all" and emulated:
        chosen[shards.ARM64] = emulated
    return chosen


@contextmanager
def reusing_passes(cases: Sequence[str], journal: Journal) -> Iterator[None]:
    """Enters earlier passes of the core's cases in the journal, and afterwards stores the new ones."""
    outcomes = journal.outcomes(case for case in cases if case.startswith(OF_THE_CORE))
    pending = [case for case, outcome in outcomes.items() if outcome == NOT_RUN]
    if not pending:
        yield
        return
    passes = Passes()
    for case in pending:
        if case in passes:
            print(f"passed earlier with the same inputs: {case}")
            journal.add(case=case, outcome="passed", details="passed earlier with the same inputs")
    yield
    for case, outcome in journal.outcomes(pending).items():
        if outcome == "passed":
            passes.add(case)


def run_shard(name: str, cases: Sequence[str], journal: Journal) -> bool:
    pending = [case for case, outcome in journal.outcomes(cases).items() if outcome == NOT_RUN]
    print(f"== shard {name}: {len(pending)} of {len(cases)} cases to run", flush=True)
    if not pending:
        return True
    started = time.monotonic()
    try:
        with selecting(pending) as selection:
            return sessions.run([*journal.arguments(), "--continue-on-collection-errors", *selection])
    finally:
        journal.add(shard=name, seconds=round(time.monotonic() - started, 1))


def print_summary(journal: Journal, cases: Sequence[str]) -> None:
    outcomes = journal.outcomes(cases)
    print(f"== results of the long tier, with details in {journal.path}")
    for case, outcome in outcomes.items():
        if outcome in ("failed", "skipped"):
            print(f"{outcome}: {case}")
    counts = Counter(outcomes.values())
    counted = ", ".join(f"{counts[outcome]} {outcome}" for outcome in ("passed", "failed", "skipped", NOT_RUN))
    print(f"{len(cases)} cases: {counted}, in {timedelta(seconds=round(journal.seconds()))}")


def main(arguments: Sequence[str] | None = None) -> bool:
    parser = argparse.ArgumentParser(prog="tools.suite.long", description=__doc__)
    parser.add_argument("--shard", default="all", help="K, K/N, arm64 or all")
    parser.add_argument("--again", choices=("failed", "skipped", "all"), help="discard these results of the shards")
    options = parser.parse_args(arguments)
    durations = Durations.load(Path()).tiers["long"]
    try:
        chosen = chosen_shards(options.shard, durations)
    except ValueError as problem:
        parser.error(str(problem))

    state = checkout.state()
    journal = Journal(RESULTS / f"{state}.jsonl")
    chosen_cases = [case for cases in chosen.values() for case in cases]
    for case, outcome in journal.outcomes(chosen_cases).items():
        if outcome != NOT_RUN and options.again in ("all", outcome):
            journal.add(case=case, outcome=NOT_RUN)

    succeeded = True
    try:
        for name, cases in chosen.items():
            if checkout.state() != state:
                print("== stopped, because the checkout has changed")
                return False
            with reusing_passes(cases, journal):
                if not run_shard(name, cases, journal):
                    succeeded = False
    finally:
        print_summary(journal, list(durations))
    return succeeded and set(journal.outcomes(chosen_cases).values()) <= {"passed", "skipped"}


if __name__ == "__main__":
    sessions.exit_after(main)
