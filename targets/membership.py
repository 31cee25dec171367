"""Shared code for membership changes of real systems: timeouts, error classification and replica moves."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Collection, Sequence
from dataclasses import dataclass, field
from functools import partial

from splitbrain.harness.contracts.client import Failed, Indeterminate
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.errors import NodeError
from splitbrain.targets.request_errors import Unanswered, failure

READ_S_MAX, CHANGE_S_MAX = 5.0, 10.0
TRIES, PAUSE_S = 5, 1.0


async def read[T](system: str, ask: Callable[[], Awaitable[T]]) -> T:
    """Calls `ask` to query the members of a cluster, and returns the result.

    A failed query is retried, because an election may be in progress. Raises `NodeError` after `TRIES` failures.
    """
    why = ""
    for _ in range(TRIES):
        try:
            return await asyncio.wait_for(ask(), READ_S_MAX)
        except (Unanswered, TimeoutError) as problem:
            why = str(problem) or f"no response within {READ_S_MAX:g} s"
        await asyncio.sleep(PAUSE_S)
    raise NodeError(f"{system} did not report its members: {why}")


async def change(system: str, request: Awaitable[object], definite: Collection[int | str] = ()) -> None:
    """Sends a request to change the membership, without retrying.

    Raises `Failed` if the request was not sent, or if the server's error code is in `definite`. Raises `Indeterminate`
    for any other error.
    """
    try:
        await asyncio.wait_for(request, CHANGE_S_MAX)
    except Unanswered as problem:
        raise failure(problem, system, lambda refusal: refusal.code in definite, harmless=False) from problem
    except TimeoutError as late:
        raise Indeterminate({"type": "timeout", "text": f"no response within {CHANGE_S_MAX:g} s"}) from late


@dataclass(frozen=True, slots=True)
class MovedReplicas:
    """Membership changes for a log that has replicas on only some nodes.

    Implements `harness.contracts.target.Membership`.

    To remove a node, this class moves the node's replica to another node. Rejoining only makes the node eligible for a
    replica again.

    The function `holders` returns the nodes that have a replica. The function `move` moves a replica off the given
    node. Both functions raise `Unanswered`.
    """

    system: str
    holders: Callable[[Cluster], Awaitable[Sequence[str]]]
    move: Callable[[Cluster, str], Awaitable[None]]
    _leaving: set[str] = field(default_factory=set)

    async def members(self, cluster: Cluster) -> Sequence[str]:
        """Returns the current members. A removed node stays a member until its replica has moved away."""
        holders = await read(self.system, partial(self.holders, cluster))
        return [node for node in cluster.nodes if node in holders or node not in self._leaving]

    async def leave(self, cluster: Cluster, node: str) -> None:
        """Moves the node's replica to another node.

        Raises `Failed` if the node has no replica, or if every other node already has a replica.
        """
        holders = await read(self.system, partial(self.holders, cluster))
        if node not in holders or len(holders) >= len(cluster.nodes):
            why = "every node has a replica" if node in holders else f"{node} has no replica"
            raise Failed({"type": "not-movable", "text": why})
        self._leaving.add(node)
        await change(self.system, self.move(cluster, node))

    async def join(self, cluster: Cluster, node: str) -> None:
        """Marks the node as a member again, so that it can receive a replica later. Sends no request to the cluster."""
        self._leaving.discard(node)
