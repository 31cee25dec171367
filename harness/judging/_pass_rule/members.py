"""The nodes from which no evidence is required, because they are no longer members of the cluster.

A fault may have removed them, or a promotion retired them. The marker `retirement` has that node, and one of the values
`{"successor": "n2"}`, `{"rejoined": true}`, and `{"problem": "..."}` if it could not rejoin.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Mapping
from typing import TYPE_CHECKING

from splitbrain.harness.contracts.faults import Effect, FaultSpan, Status, nemesis_ops, phases, spans
from splitbrain.harness.contracts.observations import markers
from splitbrain.harness.judging._impact.failovers import Failover

if TYPE_CHECKING:
    from splitbrain.harness.contracts.history import History


RETIREMENT = "retirement"


def retirements(history: History) -> list[Failover]:
    """Returns the promotions that have retired a primary, whether or not it has rejoined since."""
    retired = (op for op in markers(history, RETIREMENT) if "successor" in op.value)
    return [Failover(op.time, str(op.node), str(op.value["successor"])) for op in retired]


def retired_nodes(history: History) -> dict[str, str]:
    """Returns the primaries that stayed retired, each with the reason why it could not rejoin, if it has tried to."""
    latest = {str(op.node): op.value for op in markers(history, RETIREMENT)}
    return {node: str(value.get("problem", "")) for node, value in latest.items() if not value.get("rejoined")}


def removed_nodes(history: History) -> set[str]:
    """Returns the nodes that were removed or retired, and that were not seen to rejoin."""
    removed: set[str] = set()
    for fault in spans(history):
        if fault.has(Effect.REMOVES) and fault.status is not Status.SKIPPED:
            removed.update(fault.resolved.get("nodes", fault.nodes))
            removed -= _rejoined(history, fault)
    return removed.union(retired_nodes(history))


def without_former_members(history: History) -> History:
    """Leaves out the final reads that went to removed nodes, which need not receive any further write."""
    final = phases(history).get("final")
    if final is None or not (removed := removed_nodes(history)):
        return history
    first_row = bisect_left(history.column("index"), final.index)
    dropped = {row for row in range(first_row, len(history)) if history[history.completion(row) or row].node in removed}
    return history.select(row for row in range(len(history)) if row not in dropped) if dropped else history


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
