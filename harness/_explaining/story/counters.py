"""The story of a counter, from its last possible value to its first impossible one.

Additions are not unique, so none can be followed. A fault is connected only if it is the one between those two reads.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from itertools import accumulate, pairwise
from operator import attrgetter
from typing import NamedTuple

from splitbrain.harness._explaining.story.calls import Call, between
from splitbrain.harness._explaining.story.clues import tokens_in
from splitbrain.harness._explaining.story.file_work import named
from splitbrain.harness._explaining.story.records import Records, cuts, nodes_of
from splitbrain.harness._explaining.story.restarts import Restart
from splitbrain.harness._explaining.story.steps import Cause, Step, Story, in_order, near
from splitbrain.harness._explaining.story.value.doubled import around, sent_twice
from splitbrain.harness._explaining.story.value.telling import request, value_story
from splitbrain.harness.contracts.checker import Anomaly
from splitbrain.harness.contracts.faults import Effect, FaultSpan
from splitbrain.harness.contracts.history import History
from splitbrain.harness.contracts.operation import Type
from splitbrain.harness.judging.witness import invocations_of
from splitbrain.harness.running._timeline.accesses import Access, accesses_of
from splitbrain.harness.running._timeline.entries import seconds
from splitbrain.harness.running._timeline.missed import MissedValue
from splitbrain.harness.running._timeline.packets import CLIENT

TYPES = ("below-bounds", "above-bounds")

_RETRY_NS = 5_000_000_000
"""A node may go on repeating an addition for this long after its client has given up."""

_START = attrgetter("start_ns")


class Reading(NamedTuple):
    """A read of a counter, with the `least` and the `most` that it could return."""

    read: Access
    value: int
    least: int
    most: int

    @property
    def excess(self) -> int:
        """The distance from the possible values. It is negative if additions are missing."""
        return min(self.value - self.least, 0) or max(self.value - self.most, 0)

    def step(self) -> Step:
        step = Step(self.read.end_ns, CLIENT, self.read.node, request(self.read), str(self.value))
        if not self.excess:
            return replace(step, reply=f"{self.value} (the last possible value)")
        return replace(step, trouble=f"at least {abs(self.excess):,} too {'high' if self.excess > 0 else 'low'}")


def counter_story(records: Records, anomaly: Anomaly) -> Story | None:
    """Returns None if the counter had an initial value, or subtractions."""
    history = records.history
    cited = [access for row in invocations_of(history, anomaly) for access in accesses_of(history, row)]
    accused = next((access for access in cited if access.is_read), None)
    if accused is None or not history.has_times:
        return None
    accesses = list(_accesses(history, accused.key))
    adds = [access for access in accesses if access.f == "add"]
    readings = list(_readings(accesses, adds))
    sign = 1 if anomaly.type == "above-bounds" else -1
    bad = _first_of_series([reading for reading in readings if reading.read.node == accused.node], accused, sign)
    if bad is None or any(_amount(add) < 0 for add in adds):
        return None
    earlier = (reading for reading in readings if reading.read.end_ns <= bad.read.start_ns and not reading.excess)
    good = max(earlier, key=lambda reading: (reading.read.node == accused.node, reading.read.start_ns), default=None)
    return _Teller(records, adds, good, bad).story()


def _accesses(history: History, key: object) -> Iterator[Access]:
    events = history if key is None else history.for_key(str(key))
    rows = (row for row, type in enumerate(events.types()) if type == Type.INVOKE)
    return (access for row in rows for access in accesses_of(events, row))


def _readings(accesses: Iterable[Access], adds: Sequence[Access]) -> Iterator[Reading]:
    acknowledged = sorted((add for add in adds if add.is_ok), key=lambda add: add.end_ns)
    ends_ns, starts_ns = [add.end_ns for add in acknowledged], [add.start_ns for add in adds]
    least, most = ([0, *accumulate(map(_amount, some))] for some in (acknowledged, adds))
    for read in accesses:
        if read.is_read and isinstance(value := read.value or 0, int):
            bounds = least[bisect_right(ends_ns, read.start_ns - 1)], most[bisect_right(starts_ns, read.end_ns)]
            yield Reading(read, value, *bounds)


def _amount(add: Access) -> int:
    return add.value if isinstance(add.value, int) else 0


def _first_of_series(readings: Sequence[Reading], accused: Access, sign: int) -> Reading | None:
    """Returns the reading since which a node's values have been wrong in one direction, up to the accused read."""
    first = None
    for reading in reversed([reading for reading in readings if reading.read.start_ns <= accused.start_ns]):
        if reading.excess * sign <= 0:
            break
        first = reading
    return first


class _Teller:
    def __init__(self, records: Records, adds: Sequence[Access], good: Reading | None, bad: Reading) -> None:
        self._records = records
        self._adds = [add for add in adds if add.start_ns <= bad.read.end_ns]
        self._good, self._bad = good, bad
        self._since_ns = good.read.start_ns if good else 0
        during = (fault for fault in records.faults if self._since_ns <= fault.end_ns)
        self._faults = [fault for fault in during if fault.start_ns <= bad.read.end_ns]

    def story(self) -> Story:
        cause = self._counted_twice() if self._bad.excess > 0 else self._missed_addition()
        steps = [*(cause.steps if cause else ()), *(reading.step() for reading in (self._good, self._bad) if reading)]
        others = [fault for fault in self._faults if not (cause and fault.id in cause.faults)]
        key = self._bad.read.key
        return Story(
            "the counter" if key is None else f"counter {key}", in_order(steps), 0, cause, near((), others, cause)
        )

    def _counted_twice(self) -> Cause | None:
        """Overlapping additions leave room for a doubled one, so a repeat before the last possible value counts too."""
        stops = [fault for fault in self._faults if fault.has(Effect.RESTARTS) and fault.start_ns >= self._since_ns]
        for add in reversed(self._adds):
            is_suspect = add.end_ns >= self._since_ns or not stops
            if is_suspect and (cause := sent_twice(self._records, list(self._calls_for(add)))):
                return replace(cause, steps=[Step(add.start_ns, CLIENT, add.node, request(add)), *cause.steps])
        if len(stops) != 1:
            return None
        nodes = nodes_of(stops[0])
        if self._bad.read.node not in nodes and len(self._faults) > 1:
            return None
        restart = Restart(stops[0], self._bad.read.node if self._bad.read.node in nodes else nodes[0])
        text = (
            f"The counter became too high across {stops[0].id}, so {restart.node} counted additions again afterwards."
        )
        work = self._records.disk_calls(restart.node, stops[0].start_ns, self._bad.read.end_ns)
        opened = dict.fromkeys(named(call.file) for call in work if call.action == "open" and not call.error)
        if len(opened) == 2:
            text += f" It read {' and '.join(opened)}, which may both have had them."
        return Cause(text, (stops[0].id,), steps=around(self._records, restart, self._bad.read.end_ns))

    def _calls_for(self, add: Access) -> Iterator[Call]:
        """Yields the calls that passed an addition on, except those that may be the first of a similar addition."""
        end_ns = add.end_ns if add.is_ok else add.end_ns + _RETRY_NS
        latest_ns: dict[tuple[str, str], int] = {}
        for call in between(self._records.calls, add.start_ns, min(end_ns, self._bad.read.end_ns)):
            if call.entry.node != add.node or str(add.key) not in (tokens := tokens_in(call.text)):
                continue
            message = call.entry.peer, call.request[1]
            begun = self._adds_between(latest_ns.get(message, add.start_ns), call.time_ns)
            latest_ns[message] = call.time_ns
            rivals = (other for other in begun if other is not add and other.node == add.node)
            if not any(str(rival.value) in tokens or str(add.value) not in tokens for rival in rivals):
                yield call

    def _adds_between(self, start_ns: int, end_ns: int) -> list[Access]:
        return self._adds[bisect_left(self._adds, start_ns, key=_START) : bisect_right(self._adds, end_ns, key=_START)]

    def _missed_addition(self) -> Cause | None:
        suspects = [add for fault in self._faults if (add := self._last_exposed_to(fault))]
        if not self._faults:
            return self._race()
        if len(suspects) != 1:
            return None
        story = value_story(self._records, MissedValue(suspects[0], [], self._bad.read, False, suspects[0]))
        if story.cause is None:
            return None
        text = f"Additions are missing, probably including that of {seconds(suspects[0].start_ns)}. {story.cause.text}"
        return replace(story.cause, text=text, steps=story.steps[:-1])

    def _last_exposed_to(self, fault: FaultSpan) -> Access | None:
        """Returns the last acknowledged addition that a restart or a partition may have kept from the wrong read."""
        read = self._bad.read
        adds = [add for add in self._adds if add.is_ok and add.end_ns <= read.start_ns]
        if fault.has(Effect.RESTARTS) and fault.start_ns >= self._since_ns:
            exposed = [add for add in adds if add.end_ns <= fault.start_ns]
        else:
            exposed = [add for add in adds if fault.may_hold_at(add.end_ns) and cuts(fault, add.node, read.node)]
        return max(exposed, key=lambda add: add.end_ns, default=None)

    def _race(self) -> Cause | None:
        """Blames two overlapping additions, if the amount of one is missing."""
        adds = [add for add in self._adds if add.is_ok and self._since_ns <= add.end_ns <= self._bad.read.start_ns]
        for pair in pairwise(adds):
            if pair[1].start_ns < pair[0].end_ns and -self._bad.excess in map(_amount, pair):
                text = "No fault was active. Two additions overlapped, and the amount of one of them is missing."
                steps = [
                    Step(add.start_ns, CLIENT, add.node, request(add), f"acknowledged at {seconds(add.end_ns)}")
                    for add in pair
                ]
                return Cause(text, steps=steps)
        return None
