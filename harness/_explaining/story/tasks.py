"""Guesses which calls of a node are steps of one task, such as the handling of a request.

Traffic names no threads. However, a task sends its next request soon after it has the reply to the last one, and often
on the same connection. That holds on a slow network too, where the steps of many tasks are interleaved.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from heapq import heappop, heappush

from splitbrain.harness._explaining.story.calls import Call
from splitbrain.harness._explaining.story.clues import values_in

NEAR_NS = 50_000_000
"""The longest time for which a task computes between two calls."""

_CONNECTING_NS = 150_000_000
"""The same, if it opens a connection in between."""

_JITTER_NS = 1_000_000
_SAME_CONNECTION, _SAME_VALUE = 8, 4
"""The factors by which such a sign outweighs a longer pause."""

_PENDING_MAX = 32
_WALK_MAX = 16
_POLLS_MIN = 11
_PREAMBLES = ("BEGIN", "PREPARE ", "DEALLOCATE ", "CLIENT ")


class Tasks:
    """The steps before and after each call."""

    def __init__(self, calls: Sequence[Call]) -> None:
        self._identical = Counter((call.text, call.reply) for call in calls)
        self._next = dict(_links(calls))
        self._previous = {later: earlier for earlier, later in self._next.items()}

    def before(self, call: Call) -> list[Call]:
        """Returns the steps that led to a call, the latest first."""
        return self._walk(call, self._previous)

    def after(self, call: Call) -> list[Call]:
        return self._walk(call, self._next)

    def next_call(self, call: Call) -> Call | None:
        """Returns the call that directly followed another, even if it is routine."""
        return self._next.get(call)

    def is_routine(self, call: Call) -> bool:
        """Returns whether a call is a preamble or an idle poll. A single word, such as COMMIT, ends a task."""
        is_poll = " " in call.text and self._identical[call.text, call.reply] >= _POLLS_MIN
        return is_poll or not call.text or call.text.startswith(_PREAMBLES)

    def _walk(self, call: Call, neighbours: Mapping[Call, Call]) -> list[Call]:
        steps = [call]
        while len(steps) <= _WALK_MAX and (step := neighbours.get(steps[-1])):
            steps.append(step)
        return [step for step in steps[1:] if not self.is_routine(step)]


def _links(calls: Sequence[Call]) -> Iterator[tuple[Call, Call]]:
    """Yields the pairs of successive steps. Each reply or request that reaches a node accounts for one of its calls."""
    in_transit: defaultdict[str, list[tuple[int, int]]] = defaultdict(list)
    arrived: defaultdict[str, list[tuple[int, int]]] = defaultdict(list)
    connections = set()
    for index, call in enumerate(calls):
        node = call.entry.node
        while in_transit[node] and in_transit[node][0][0] <= call.time_ns:
            arrived[node].append(heappop(in_transit[node]))
        del arrived[node][:-_PENDING_MAX]
        since_ns = call.time_ns - (NEAR_NS if call.connection in connections else _CONNECTING_NS)
        connections.add(call.connection)
        rated = [(_distance(calls[at], ns, call), ns, at) for ns, at in arrived[node] if ns >= since_ns]
        if rated:
            _, time_ns, trigger = min(rated)
            arrived[node].remove((time_ns, trigger))
            if calls[trigger].entry.node == node:
                yield calls[trigger], call
        if call.entry.answered_ns is not None:
            heappush(in_transit[node], (call.end_ns, index))
        if call.entry.arrived_ns is not None:
            heappush(in_transit[call.entry.peer], (call.entry.arrived_ns, index))


def _distance(trigger: Call, arrived_ns: int, call: Call) -> float:
    distance: float = call.time_ns - arrived_ns + _JITTER_NS
    if trigger.connection == call.connection:
        distance /= _SAME_CONNECTION
    elif trigger.entry.peer == call.entry.peer:  # the same task would have reused its connection
        distance *= _SAME_CONNECTION
    if not trigger.values.isdisjoint(values_in(call.text)):
        distance /= _SAME_VALUE
    return distance
