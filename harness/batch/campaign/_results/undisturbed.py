# mypy: disallow-any-explicit
"""Finds the targets on which no fault has taken effect. A campaign does not pass while one remains."""

from __future__ import annotations

from splitbrain.harness.batch.campaign._isolation import system_of
from splitbrain.harness.batch.campaign._recording.record import Record

WHY_UNDISTURBED = "no fault has taken effect: repeat the command, or give --nemesis none to test it without faults"


def undisturbed(record: Record, call: int) -> list[str]:
    """Returns such targets of invocation number `call`. There are none if it was asked to inject no fault."""
    if call >= len(record.calls) or not record.calls[call].needs_fault:
        return []
    runs = [run for run in record.runs if run.call <= call]
    disturbed = {system_of(run) for run in runs if run.applied or run.has_own_faults}
    tested = dict.fromkeys(system_of(run) for run in runs if run.call == call)
    return [target for target in tested if target not in disturbed]
