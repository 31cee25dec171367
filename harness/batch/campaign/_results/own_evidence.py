# mypy: disallow-any-explicit
"""What earlier invocations have seen that keeps `splitbrain test` from passing.

A failure does so until its plan has passed, and an outage until the system has changed.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from splitbrain.harness.batch.campaign._essentials.evidence import counted_runs
from splitbrain.harness.batch.campaign._isolation import system_of
from splitbrain.harness.batch.campaign._recording.record import Record
from splitbrain.harness.batch.campaign._recording.run import Run
from splitbrain.harness.contracts.verdict import Verdict

LAST_FAILURE = "last-failure"
"""What the record calls the schedule of a run that repeats the plan of an earlier failure."""

_NOT_REPEATED = "its earlier failure is not shown to be gone; repeat the command, or give a new --name to forget it"

UNREPEATABLE = "its plan failed earlier, and cannot be repeated: the run was deleted, or no longer suits the target"

EARLIER_OUTAGE = "in an earlier invocation, which counts until the system changes or you give a new --name"


def earlier_outages(record: Record, call: int) -> list[Run]:
    """Returns the inconclusive runs of the build that ended in an outage. Other seeds must not make up for them."""
    runs = counted_runs(record, call) if record.is_test(call) else ()
    return [run for run in runs if run.call < call and run.is_unexplained_outage]


def unrepeatable(record: Record, call: int) -> list[Run]:
    """Returns the earlier failures that keep invocation number `call` from passing, whatever its budget."""
    folders = record.calls[call].unrepeatable if record.is_test(call) else ()
    return list({run.folder: run for run in record.runs if run.call < call and run.folder in folders}.values())


def has_passed_since(failed: Run, runs: Iterable[Run]) -> bool:
    """Returns whether one of the runs has repeated the plan of a failed one, and passed."""
    repeats = (run for run in runs if run.schedule == LAST_FAILURE and run.call > failed.call)
    return any(may_repeat(run, failed) for run in repeats if run.verdict is Verdict.PASS)


def may_repeat(run: Run, other: Run) -> bool:
    """Returns whether a run has the seed of another, and the types of fault that took effect in it."""
    is_same_test = (system_of(run), run.seed) == (system_of(other), other.seed)
    return is_same_test and set(run.nemeses) >= set(other.applied)


def doubts(record: Record, call: int) -> Iterator[tuple[Run, str]]:
    """Yields the runs that keep an invocation of `splitbrain test` from passing, each with the reason."""
    if not record.is_test(call):
        return
    here = [run for run in record.runs if run.call == call]
    owed = {run.folder: run for run in record.runs if run.call < call and run.folder in record.calls[call].repeats}
    for run in owed.values():
        if not has_passed_since(run, here):
            yield run, UNREPEATABLE if run.folder in record.calls[call].unrepeatable else _NOT_REPEATED
