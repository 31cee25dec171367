"""Finds the acknowledged writes that a loss window allows to be lost.

A fault excuses the writes in its window, except those that every node still returned after the fault had been healed,
and before a later fault. A fault that lost nothing thus excuses nothing.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Sequence
from operator import attrgetter
from typing import TYPE_CHECKING, Any

from splitbrain.harness.contracts._data_effects import CONSUME, READ, WRITE
from splitbrain.harness.contracts.faults import Effect, FaultSpan
from splitbrain.harness.contracts.operation import Operation, Type
from splitbrain.harness.judging.answers import client_answers

if TYPE_CHECKING:
    from splitbrain.harness.contracts.history import History

_TIME = attrgetter("time")


def excused_writes(
    history: History, faults: Sequence[FaultSpan], window_ns: int, *, is_traceable: bool
) -> set[int | None]:
    """Returns the rows of the invocations. `is_traceable` says whether reads return the values that were written."""
    writes: list[tuple[int, int | None, Operation]] = []
    reads, last_fault_ns = _Reads(), max((fault.injected_at_ns for fault in faults), default=0)
    answers, indices = client_answers(history), history.column("index")
    effects = dict(zip(answers.index, answers.effect, strict=True))
    for row, op in enumerate(history):
        if op.type is not Type.OK or (op.process or 0) < 0 or (invocation := history.invocation(row)) is None:
            continue
        effect = effects[indices[invocation]]
        if effect is WRITE:
            writes.append((op.time, invocation, history[invocation]))
        elif is_traceable and effect in (READ, CONSUME):
            reads.add(history[invocation]._replace(value=op.value))
    writes.sort(key=_acknowledged_ns)
    reads.sort()
    excused: set[int | None] = set()
    for fault in faults:
        # A fault takes effect at some time between its invocation and its confirmation.
        start_ns = fault.injected_at_ns - window_ns
        end_ns = fault.start_ns + (0 if fault.has(Effect.RESTARTS) else window_ns)
        first, last = (
            bisect_left(writes, start_ns, key=_acknowledged_ns),
            bisect_right(writes, end_ns, key=_acknowledged_ns),
        )
        for _, invocation, write in writes[first:last]:
            if fault.healed_at_ns is None or not reads.all_show(write, max(fault.healed_at_ns, end_ns), last_fault_ns):
                excused.add(invocation)
    return excused


def _acknowledged_ns(write: tuple[int, int | None, Operation]) -> int:
    return write[0]


class _Reads:
    """The successful reads of each key on each node, with the time of their invocation and the value returned."""

    def __init__(self) -> None:
        self._reads: dict[Any, dict[str | None, list[Operation]]] = defaultdict(lambda: defaultdict(list))

    def add(self, read: Operation) -> None:
        self._reads[read.key][read.node].append(read)

    def sort(self) -> None:
        for by_node in self._reads.values():
            for reads in by_node.values():
                reads.sort(key=_TIME)

    def all_show(self, write: Operation, start_ns: int, end_ns: int) -> bool:
        """Returns whether each node's first read of the key in an interval returned the written value."""
        if write.f == "remove" or write.key not in self._reads:
            return False
        value = write.value[1] if write.f == "cas" else write.value
        for reads in self._reads[write.key].values():
            place = bisect_left(reads, start_ns, key=_TIME)
            returned = reads[place].value if place < len(reads) and reads[place].time < end_ns else []
            if returned != value and not (isinstance(returned, list) and value in returned):
                return False
        return True
