"""Finds the acknowledged writes to queues and logs that no consumer received. The core counts them, but lists few."""

from collections.abc import Iterator, Mapping
from dataclasses import replace
from typing import TYPE_CHECKING, Any

from splitbrain.checkers.common.collection import count
from splitbrain.harness.contracts.checker import Loss, Result
from splitbrain.harness.history.operation import Operation, Type
from splitbrain.harness.impact.losses import reported_loss
from splitbrain.harness.impact.writes import writes_of

if TYPE_CHECKING:
    from splitbrain.harness.history.history import History

_Message = tuple[str, str]
"""A key and the `repr` of a value."""


def loss(history: History, result: Result, *, unsure: int) -> Loss:
    """Completes the loss in a checker's result. `unsure` counts further writes that no consumer is known to have."""
    found = reported_loss(history, result, ("lost",))
    if found.count is not None and unsure:
        found = replace(found, why=f"no consumer is known to have received {count(unsure, 'further write')}")
    if not found.count:
        return found
    received = {message for op in history if op.type is Type.OK for message in _received(op)}
    writes = (history[write.row] for write in writes_of(history) if write.is_acknowledged)
    return replace(found, events=frozenset(op.index for op in writes if not received.issuperset(_sent(op))))


def _sent(op: Operation) -> list[_Message]:
    if op.f == "enqueue":
        return [(str(op.key), repr(op.value))]
    return [(str(step[1]), repr(step[2])) for step in op.value or () if step[0] == "send"]


def _received(op: Operation) -> Iterator[_Message]:
    if op.f in ("dequeue", "drain"):
        yield from ((str(op.key), repr(value)) for value in ([op.value] if op.f == "dequeue" else op.value or ()))
    elif op.f in ("poll", "txn"):
        polls: list[Mapping[Any, Any]] = [step[1] or {} for step in op.value if step[0] == "poll" and len(step) > 1]
        yield from ((str(key), repr(value)) for poll in polls for key in poll for _, value in poll[key])
