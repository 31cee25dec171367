# mypy: disallow-any-explicit
"""Finds the keys of a shard whose primary was replaced, if a proxy hides which server got a write.

The target's reports show that one of several primaries has failed, and when. The writes that failed in that time need
no further evidence to belong together, so a short outage is found too.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING

from splitbrain.harness.contracts.faults import spans
from splitbrain.harness.contracts.observations import markers
from splitbrain.harness.judging._impact.failovers import PRIMARY, failovers
from splitbrain.harness.judging._impact.key_groups.demand import Demand
from splitbrain.harness.judging._impact.key_groups.stretches import Stretch, stretches

if TYPE_CHECKING:
    from splitbrain.harness.contracts.history import History


def of_failovers(history: History, demand: Demand) -> Iterator[Stretch]:
    """Yields the stretches of the keys that failed between a fault and the takeover that it caused."""
    for since_ns, until_ns in _vacancies(history):
        if keys := _stricken_keys(demand, since_ns, until_ns):
            places = range(demand.place_at(since_ns), demand.place_at(until_ns))
            first = next(place for place in places if not keys.isdisjoint(demand.requests[place].keys))
            yield from stretches(demand, keys, demand.requests[first].write.invoked_ns)


def _vacancies(history: History) -> Iterator[tuple[int, int]]:
    """Yields the start of each fault that was in force at a takeover in one of several shards, and that takeover."""
    first_report = next(markers(history, PRIMARY), None)
    if first_report is None or len(first_report.value.get("primaries", ())) < 2:
        return
    faults = [fault for fault in spans(history) if fault.applied]
    for failover in failovers(history) or ():
        causes = (fault for fault in faults if failover.former in fault.nodes)
        starts_ns = [fault.start_ns for fault in causes if fault.start_ns < failover.time_ns <= fault.end_ns]
        if starts_ns:
            yield max(starts_ns), failover.time_ns


def _stricken_keys(demand: Demand, since_ns: int, until_ns: int) -> frozenset[str]:
    """Returns the keys whose writes failed from the first one on, if other keys were served meanwhile.

    A run sees a takeover late, so a key may be served again before `until_ns`. That is after the last failure of any.
    """
    requests = demand.requests[demand.place_at(since_ns) : demand.place_at(until_ns)]
    failures = [request for request in requests if not request.is_served]
    if not failures:
        return frozenset()
    unanswered = [request for request in failures if not request.is_answered]  # the others were only held up
    last_ns = (unanswered or failures)[-1].write.invoked_ns
    served = {key for request in requests if request.is_answered and request.ended_ns < last_ns for key in request.keys}
    return frozenset(key for request in failures for key in request.keys) - served if served else frozenset()
