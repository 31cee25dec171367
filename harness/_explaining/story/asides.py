"""The steps of a story that are not calls: faults of whole nodes or links, and logged errors."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace

from splitbrain.harness._explaining.story.calls import LATE_NS, Call, between
from splitbrain.harness._explaining.story.records import cuts, nodes_of
from splitbrain.harness._explaining.story.steps import Step, log_step
from splitbrain.harness.contracts.faults import Effect, FaultSpan
from splitbrain.harness.running._timeline.entries import LOG, Entry, seconds
from splitbrain.harness.running._timeline.search import looks_like_error, shape

_FAULTS_MAX = 2
_LASTING_MAX = 2

_LASTING_TIMES_MIN, _LASTING_GAP_NS = 5, 5_000_000_000
"""An error has lasted if it was logged this often, and at most this long before the failure."""

_REACH_NS = 2_000_000_000
"""A fault is near if a step on one of its nodes is at most this far from it."""


def lasting_errors(lines: Iterable[Entry], since_ns: int, moment_ns: int) -> Iterator[Step]:
    """Yields the most frequent errors that began after `since_ns`, and were logged until the failure."""
    groups: defaultdict[tuple[str, bytes], list[Step]] = defaultdict(list)
    for line in lines:
        if line.kind == LOG and line.time_ns is not None and line.time_ns <= moment_ns and looks_like_error(line):
            groups[line.node, shape(line.text)].append(log_step(line))
    lasting = [
        group
        for group in groups.values()
        if since_ns <= group[0].time_ns < moment_ns - _LASTING_GAP_NS <= group[-1].time_ns
    ]
    frequent = (group for group in lasting if len(group) >= _LASTING_TIMES_MIN)
    for group in sorted(frequent, key=len, reverse=True)[:_LASTING_MAX]:
        repeat = f"{len(group):,} times, until {seconds(group[-1].time_ns)}"
        yield replace(group[0], repeat=repeat)


def hits_before(errors: Iterable[Step], calls: Sequence[Call]) -> Iterator[Call]:
    """Yields, for each lasting error, the call with which a fault ended some work of its node for good."""
    for error in errors:
        own = [call for call in calls if call.entry.node == error.node]
        continued = {call.kind for call in own if call.time_ns > error.time_ns}
        ended = {call.connection for call in own if call.kind not in continued}
        near = between(own, error.time_ns - _REACH_NS, error.time_ns)
        yield from [call for call in near if call.hit and call.entry.is_error and call.connection in ended][-1:]


def logged_reason(lines: Iterable[Entry], call: Call | None) -> Iterator[Step]:
    """Yields the first error that the callee logged while it handled a call, if it answered with an error."""
    if call is None or not call.is_rejected:
        return
    for line in lines:
        is_callees = line.kind == LOG and line.node == call.entry.peer
        if is_callees and line.time_ns and call.time_ns <= line.time_ns <= call.end_ns and looks_like_error(line):
            yield log_step(line)
            return


def has_disturbed(fault: FaultSpan, call: Call) -> bool:
    """Returns whether a call went wrong while a fault affected its link, or one of its ends."""
    if call.hit or "request" in fault.resolved:
        return call.hit is fault
    node, peer = call.entry.node, call.entry.peer
    is_between = cuts(fault, node, peer) or cuts(fault, peer, node)
    is_in_way = is_between if fault.has(Effect.CUTS) else not {node, peer}.isdisjoint(nodes_of(fault))
    is_during = fault.injected_at_ns <= call.end_ns + LATE_NS and call.time_ns <= fault.end_ns
    return call.is_disturbed and is_in_way and is_during and not fault.has(Effect.SKEWS)


def nearest_faults(faults: Iterable[FaultSpan], steps: Sequence[Step]) -> list[FaultSpan]:
    """Returns the faults that are nearest to the steps on their nodes, above all to steps with trouble."""
    near = [(distance, fault) for fault in faults if (distance := _distance(fault, steps)) is not None]
    return [fault for _, fault in sorted(near, key=lambda pair: pair[0])[:_FAULTS_MAX]]


def _distance(fault: FaultSpan, steps: Iterable[Step]) -> tuple[bool, int] | None:
    if "request" in fault.resolved and not fault.has(Effect.RESTARTS):  # it affects only the call that it hits
        return None
    nodes = set(nodes_of(fault))
    distances = [
        (not step.trouble, max(fault.start_ns - step.time_ns, step.time_ns - fault.end_ns, 0))
        for step in steps
        if nodes & _nodes_of(step)
    ]
    return min((distance for distance in distances if distance[1] <= _REACH_NS), default=None)


def _nodes_of(step: Step) -> set[str]:
    """Returns the ends of a call. A logged error may concern any node that it names."""
    return {step.node, step.peer} if step.peer else {step.node, *re.findall(r"[\w-]+", step.text)}
