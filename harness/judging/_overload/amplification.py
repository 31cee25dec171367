"""Measures how many more requests a caller sends, for each of its own, while a fault is active.

That needs no capacity. A slow callee that gets twice its usual requests is at risk above half of its capacity.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from splitbrain.harness.contracts.faults import FaultSpan
from splitbrain.harness.judging._overload.service import SECOND_NS, Interval
from splitbrain.harness.judging._overload.traffic import Calls, Traffic

_RECEIVED_MIN = 10
"""The number of requests that a caller must get for a ratio to mean anything."""

_AFTERMATH_NS = 2 * SECOND_NS
"""The time after a heal that still belongs to the fault, because the requests that it held up arrive then."""


class Ratio(NamedTuple):
    """The requests that a role `sent` to another while it `received` its own. `family` is "" without faults."""

    caller: str
    callee: str
    family: str
    sent: int
    received: int


def ratios(traffic: Traffic, faults: Sequence[FaultSpan], load: Interval) -> Iterator[Ratio]:
    """Yields, for each dependency, the ratio without faults and the highest during a fault.

    The time before the first fault is preferred, because an overload may fill the later pauses.
    """
    episodes = _episodes(faults)
    starts_ns = [load.start_ns, *(during.end_ns for _, during in episodes)]
    ends_ns = [*(during.start_ns + SECOND_NS for _, during in episodes), load.end_ns]
    pauses = list(map(Interval, starts_ns, ends_ns))
    for calls in traffic.between_roles:
        if calls.caller == calls.callee or calls.caller not in traffic.roles.values():
            continue  # the messages between peers follow their timers
        if usual := _ratio(traffic, calls, "", pauses[0]) or _ratio(traffic, calls, "", *pauses):
            yield usual
        under_faults = [ratio for family, during in episodes if (ratio := _ratio(traffic, calls, family, during))]
        if under_faults:
            yield max(under_faults, key=lambda ratio: ratio.sent / ratio.received)


def _episodes(faults: Sequence[FaultSpan]) -> list[tuple[str, Interval]]:
    """Returns the families and the time of each group of overlapping faults."""
    groups: list[tuple[set[str], Interval]] = []
    for fault in sorted((fault for fault in faults if fault.applied), key=lambda fault: fault.start_ns):
        families = {fault.family}
        during = Interval(fault.start_ns - SECOND_NS, (fault.healed_at_ns or fault.end_ns) + _AFTERMATH_NS)
        if groups and groups[-1][1].end_ns > fault.start_ns:
            others, earlier = groups.pop()
            families, during = families | others, Interval(earlier.start_ns, max(earlier.end_ns, during.end_ns))
        groups.append((families, during))
    return [(" and ".join(sorted(families)), during) for families, during in groups]


def _ratio(traffic: Traffic, calls: Calls, family: str, *intervals: Interval) -> Ratio | None:
    sent = received = 0
    for interval in intervals:
        seconds = len(traffic.seconds(interval))
        sent += round(traffic.rate(calls.sent, interval) * seconds)
        received += round(traffic.received(calls.caller, interval) * seconds)
    return Ratio(calls.caller, calls.callee, family, sent, received) if received >= _RECEIVED_MIN else None
