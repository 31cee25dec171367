"""Criteria for selecting the network messages that are relevant to a violation: a time span, keys and values."""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING

from splitbrain.harness.contracts.checker import Anomaly
from splitbrain.harness.contracts.operation import Operation, Type
from splitbrain.harness.judging.messages.topic import Topic, plain
from splitbrain.harness.judging.witness import invocations_of

if TYPE_CHECKING:
    from splitbrain.harness.contracts.history import History

MARGIN_NS = 50_000_000
"""Network messages are also selected from this much time before and after a violation."""


@dataclass(frozen=True, slots=True)
class Scene:
    """A violation, with the time span, keys and values that identify the network messages related to it.

    `moments` holds the start and end times of the operations that prove the violation. `operations` holds the
    process, the start and the end of each. An indeterminate operation lasts until `end_ns`, for its late reply.
    """

    anomaly: Anomaly
    start_ns: int
    end_ns: int
    topic: Topic
    moments: Sequence[int]
    operations: Sequence[tuple[int | None, int, int]] = ()

    @classmethod
    def of(cls, history: History, anomaly: Anomaly) -> Scene | None:
        """Returns the criteria for selecting the messages related to an anomaly. Returns None if the anomaly has no
        operations or the history has no times."""
        rows = invocations_of(history, anomaly)
        if not rows or not history.has_times:
            return None
        ends = {end for row in rows if (end := history.completion(row)) is not None}
        moments = sorted(history[row].time for row in rows | ends)
        start_ns, end_ns = max(moments[0] - MARGIN_NS, 0), moments[-1] + MARGIN_NS
        steps = [step for row in sorted(rows | ends) for step in _steps(history[row])]
        keys = frozenset({key for key, _ in steps} if anomaly.key is None else {anomaly.key})
        times = history.column("time")
        during = range(bisect_left(times, start_ns), bisect_left(times, end_ns))
        types = history.types()
        steps += [step for row in during if types[row] == Type.INVOKE for step in _steps(history[row])]
        values = frozenset(value for key, value in steps if key in keys and value is not None)
        operations = [(history[row].process, history[row].time, _end_ns(history, row, end_ns)) for row in sorted(rows)]
        return cls(anomaly, start_ns, end_ns, Topic(keys, values), moments, operations)

    def proves(self, process: int | None, time_ns: int) -> bool:
        """Returns whether a client's message belongs to one of the operations that prove the violation."""
        return any(process == owner and start_ns <= time_ns <= end_ns for owner, start_ns, end_ns in self.operations)

    def distance_ns(self, time_ns: int) -> int:
        """Returns the distance from `time_ns` to the nearest invocation or completion in the violation."""
        place = bisect_left(self.moments, time_ns)
        return min(abs(moment - time_ns) for moment in self.moments[max(place - 1, 0) : place + 1])


def _end_ns(history: History, row: int, default_ns: int) -> int:
    end = history.completion(row)
    return default_ns if end is None or history[end].type is Type.INFO else history[end].time


def _steps(op: Operation) -> Iterator[tuple[str, str | None]]:
    """Yields the (key, value) pairs of a client event as strings.

    A transaction yields pairs for each step, such as `("3", "7")` for `["append", 3, 7]`.
    """
    if op.process is None or op.process < 0:
        return
    if op.key is not None:
        for value in op.value if isinstance(op.value, list) else (op.value,):
            yield str(op.key), plain(value)
    elif isinstance(op.value, list):
        for step in op.value:
            if isinstance(step, list) and len(step) > 1 and plain(step[1]) is not None:
                for value in step[2] if len(step) > 2 and isinstance(step[2], list) else step[2:]:
                    yield str(step[1]), plain(value)
                yield str(step[1]), None
