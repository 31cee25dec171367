"""Finds out from a run without faults how many clients a system admits at a time."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable

from splitbrain.harness.contracts._described_requests import is_unanswered
from splitbrain.harness.contracts.operation import Operation, Type


def admitted_per_node(history: Iterable[Operation], clients_per_node: int) -> int | None:
    """Returns the fewest clients that a node answered while it shut others out, or None if no node did that.

    A client that times out is replaced. If its successors are answered, the node is only slow. A node that answers
    nobody has another problem than a limit.
    """
    answered = defaultdict[str | None, set[int]](set)
    unanswered = defaultdict[str | None, set[int]](set)
    for event in history:
        if event.type is not Type.INVOKE and event.process is not None and event.process >= 0:
            (unanswered if is_unanswered(event.error) else answered)[event.node].add(event.process)
    limits = [len(clients) for node, clients in answered.items() if unanswered[node] - clients]
    return min((limit for limit in limits if limit < clients_per_node), default=None)
