"""The final reads of nodes that have no client.

They are recorded as markers, so no checker but `converges` sees them. The rule for a pass compares them with the final
reads of the other nodes.
"""

from __future__ import annotations

import json
from collections import defaultdict
from collections.abc import Iterator
from typing import TYPE_CHECKING, Any

from splitbrain.harness.contracts.faults import Effect, Status, phases, spans
from splitbrain.harness.contracts.observations import is_silence, markers
from splitbrain.harness.contracts.operation import Operation, Type
from splitbrain.harness.judging._pass_rule.attempts import TXN
from splitbrain.harness.judging._pass_rule.members import removed_nodes

if TYPE_CHECKING:
    from splitbrain.harness.contracts.history import History

START, MARKER = "extra-reads", "extra-read"
"""The names (`f`) of the operation that starts these reads, and of the marker of each."""

_Values = dict[tuple[str, str], str]
"""The last value, as JSON, that each node has returned for each key."""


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


def objection(history: History) -> str:
    """Describes a node without a client that does not answer, or differs where the other nodes agree. Else ""."""
    removed = removed_nodes(history)
    reads = [marker for marker in markers(history, MARKER) if marker.node not in removed]
    if not reads or any(fault.has(Effect.DAMAGES) and fault.status is not Status.SKIPPED for fault in spans(history)):
        return ""
    answering = {marker.node for marker in reads if not _is_unanswered(marker)}
    if silent := next((marker.node for marker in reads if marker.node not in answering), None):
        return f"{silent} has no client, and did not answer its final reads"
    final_values: defaultdict[str, set[str]] = defaultdict(set)
    for (_, key), value in _final_values(history).items():
        final_values[key].add(value)
    extra_values: _Values = {}
    for marker in (marker for marker in reads if "value" in marker.value):
        extra_values |= _values(marker.node, marker.value["f"], marker.value["key"], marker.value["value"])
    for (node, key), value in extra_values.items():
        if len(final_values[key]) == 1 and value not in final_values[key]:
            subject = "" if key == str(None) else f" of key {key}"
            return f"{node} has no client, and its final read{subject} differs from that of the other nodes"
    return ""


def _is_unanswered(marker: Operation) -> bool:
    error = marker.value.get("error")
    return is_silence(Type.INFO, error) or is_silence(Type.FAIL, error)


def _final_values(history: History) -> _Values:
    values: _Values = {}
    for row in range(phases(history)["final"].index, len(history)):
        op = history[row]
        if op.type is Type.OK and (op.process or 0) >= 0:
            values |= _values(op.node, op.f, op.key, op.value)
    return values


def _values(node: str | None, f: str, key: Any, value: Any) -> _Values:
    pairs = [(step_key, seen) for _, step_key, seen in value] if f == TXN else [(key, value)]
    return {(str(node), str(name)): json.dumps(seen, sort_keys=True) for name, seen in pairs}
