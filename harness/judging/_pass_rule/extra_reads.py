"""The final reads of nodes that have no client. They are recorded as markers, so only `converges` sees them."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING, Any

from splitbrain.harness.contracts.observations import markers
from splitbrain.harness.contracts.operation import Operation, Type

if TYPE_CHECKING:
    from splitbrain.harness.contracts.history import History

START, MARKER = "extra-reads", "extra-read"
"""The names (`f`) of the operation that starts these reads, and of the marker of each."""


def marker_value(invoked_ns: int, completed: Operation) -> dict[str, Any]:
    request = {"f": completed.f, "key": None if completed.key is None else str(completed.key), "at_ns": invoked_ns}
    return request | ({"value": completed.value} if completed.type is Type.OK else {"error": completed.error})


def latest(history: History, f: str) -> Iterator[tuple[Operation, Operation]]:
    """Yields the invocation and the completion of each node's last read of each key."""
    last = {(op.node, op.value["key"]): op for op in markers(history, MARKER) if op.value.get("f") == f}
    for (_, key), marker in last.items():
        invoked = marker._replace(f=f, key=key, value=None, type=Type.INVOKE, time=marker.value["at_ns"])
        outcome = Type.OK if "value" in marker.value else Type.FAIL
        yield invoked, invoked._replace(type=outcome, time=marker.time, value=marker.value.get("value"))
