"""The periods of a load in which no fault was active."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from splitbrain.harness.contracts.faults import FaultSpan, Status


class Period(NamedTuple):
    start_ns: int
    end_ns: int


def periods(faults: Sequence[FaultSpan], end_ns: int) -> Iterator[Period]:
    """Yields the periods before `end_ns`, in order. Each begins at the start of the run, or at a heal."""
    start_ns = 0
    for fault in sorted(faults, key=lambda fault: fault.injected_at_ns):
        if fault.status is Status.SKIPPED or fault.injected_at_ns >= end_ns:
            continue
        if start_ns < fault.injected_at_ns:
            yield Period(start_ns, fault.injected_at_ns)
        if fault.healed_at_ns is None:
            return
        start_ns = max(start_ns, fault.healed_at_ns)
    if start_ns < end_ns:
        yield Period(start_ns, end_ns)
