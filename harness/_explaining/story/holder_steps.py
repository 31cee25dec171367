"""The calls that reached the last known holder of a missed value, just when it had got that value.

They do not contain the value, so no record ties them to it. They show what passed it by, or what may have removed it.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from splitbrain.harness._explaining.story.call_steps import call_step
from splitbrain.harness._explaining.story.calls import Call, between
from splitbrain.harness._explaining.story.case import Case
from splitbrain.harness._explaining.story.steps import Step

_NEAR_NS = 2_000_000_000
"""Polls and batches come at least this often."""

_CALLS_MAX = 2


def holder_steps(case: Case) -> Iterator[Step]:
    """Yields the request that a stop of the holder left unanswered, and the undisturbed ones near the write."""
    write = case.subject.write
    if write is None or not case.subject.is_missed:
        return
    deliveries = [call for call in case.trail.carriers if call.is_change and call.is_handled]
    holder = deliveries[-1].peer if deliveries else write.node
    yield from (call_step(case, call) for call in _interrupted(case, holder, write.start_ns)[:1])
    calls = _next_changes(case, deliveries[-1]) if deliveries else _fetches(case, holder, write.end_ns)
    yield from (call_step(case, call) for call in calls if not call.is_disturbed)


def _interrupted(case: Case, holder: str, written_ns: int) -> list[Call]:
    """Returns the changes by other roles that the holder had got, but not answered, when it was stopped soon after."""
    stops = case.records.stops(holder, written_ns, written_ns + _NEAR_NS)
    before = between(case.records.calls, written_ns, stops[0].start_ns) if stops else ()
    changes = (call for call in before if call.peer == holder and call.is_change and call.is_internal)
    return [call for call in changes if call.is_handled and call.entry.is_error and not call.is_among_replicas]


def _next_changes(case: Case, delivery: Call) -> list[Call]:
    """Returns each node's first change of the same key or path that does something else than the delivery."""
    later = between(case.records.calls, delivery.effect_ns, min(delivery.effect_ns + _NEAR_NS, case.subject.bad_ns))
    changes = (call for call in later if call.is_change and call.is_internal and not call.is_among_replicas)
    on_target = [call for call in changes if call.target == delivery.target and call.kind != delivery.kind]
    first_of_nodes = {call.node: call for call in reversed(on_target)}
    return [call for call in on_target if first_of_nodes[call.node] is call][:_CALLS_MAX]


def _fetches(case: Case, holder: str, written_ns: int) -> list[Call]:
    """Returns the first requests of an answering node after the write, and its last one before it if that differs."""
    near = between(case.records.calls, written_ns - _NEAR_NS, min(written_ns + _NEAR_NS, case.subject.bad_ns))
    asked = [call for call in near if call.node in case.answering and call.peer == holder != call.node]
    if any(call in case.trail.carriers for call in asked):
        return []
    before = [call for call in asked if call.time_ns < written_ns]
    after = _first_of_kinds(call for call in asked if call.time_ns >= written_ns)[:_CALLS_MAX]
    return _first_of_kinds([*after, *before[-1:]])


def _first_of_kinds(calls: Iterable[Call]) -> list[Call]:
    first: dict[object, Call] = {}
    for call in calls:
        first.setdefault(call.kind, call)
    return list(first.values())
