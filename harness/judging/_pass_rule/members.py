"""The nodes from which no evidence is required, because they are no longer members of the cluster."""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Mapping
from typing import TYPE_CHECKING

from splitbrain.harness.contracts.faults import Effect, FaultSpan, Status, nemesis_ops, phases, spans

if TYPE_CHECKING:
    from splitbrain.harness.contracts.history import History


def removed_nodes(history: History) -> set[str]:
    """Returns the nodes that a fault removed, and that were not seen to rejoin."""
    removed: set[str] = set()
    for fault in spans(history):
        if fault.has(Effect.REMOVES) and fault.status is not Status.SKIPPED:
            removed.update(fault.resolved.get("nodes", fault.nodes))
            removed -= _rejoined(history, fault)
    return removed


def without_former_members(history: History) -> History:
    """Leaves out the final reads of the removed nodes, which need not receive any further write."""
    final = phases(history).get("final")
    if final is None or not (removed := removed_nodes(history)):
        return history
    first_row = bisect_left(history.column("index"), final.index)
    return history.select(row for row in range(len(history)) if row < first_row or history[row].node not in removed)


def _rejoined(history: History, fault: FaultSpan) -> set[str]:
    """Reads the evidence of the heals, because a fault also counts as healed if its heal did nothing."""
    heals = [op.value for op in nemesis_ops(history) if op.index in fault.ops and op.f.startswith("stop-")]
    return {
        node
        for heal in heals
        if isinstance(heal, Mapping)
        for node, evidence in heal.get("nodes", {}).items()
        if evidence["status"] == Status.APPLIED
    }
