"""Membership changes for the Raft store: servers leave and join a running cluster.

A server that has left keeps running and forwards requests to the leader. It rejoins with all of its data.
"""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from typing import Any

from splitbrain.harness.contracts.client import Failed, Indeterminate
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.errors import NodeError
from splitbrain.harness.running.execution._clients.rpc import call
from splitbrain.targets.toy import leaders

CHANGE_S_MAX = 5.0
"""Timeout for a membership change, including the time that a joining server needs to catch up."""

LOOK_S = 0.2
LOOKS_MAX = 5
"""Maximum number of attempts to find the leader."""


class RaftMembership:
    """The Raft store's implementation of `harness.contracts.target.Membership`."""

    async def members(self, cluster: Cluster) -> Sequence[str]:
        """Asks the leader for the current members.

        Before the leader responds, a majority must confirm its leadership.
        """
        try:
            answer = await _call_leader(cluster, {"type": "members"})
        except (Failed, Indeterminate) as problem:
            raise NodeError(f"raft did not report its members: {problem.error['text']}") from problem
        return [name for name in cluster.nodes if name in answer["members"]]

    async def leave(self, cluster: Cluster, node: str) -> None:
        """Removes `node` from the cluster and waits until the change is committed."""
        await _call_leader(cluster, {"type": "leave", "node": node})

    async def join(self, cluster: Cluster, node: str) -> None:
        """Adds `node` to the cluster and waits until the change is committed."""
        await _call_leader(cluster, {"type": "join", "node": node})


async def _leader(cluster: Cluster) -> str:
    """Returns the leader, waiting for an election if necessary. Raises `Failed` if no leader appears in time."""
    for _ in range(LOOKS_MAX):
        if found := await leaders(cluster):
            return found[0]
        await asyncio.sleep(LOOK_S)
    raise Failed({"type": "no-leader", "text": "no node reports being the leader"})


async def _call_leader(cluster: Cluster, body: dict[str, Any]) -> dict[str, Any]:
    leader = await _leader(cluster)
    try:
        connection = await cluster.connect(leader)
    except OSError as problem:
        raise Failed({"type": "unreachable", "text": str(problem)}) from problem
    try:
        async with asyncio.timeout(CHANGE_S_MAX):
            return await call(connection, body)
    except TimeoutError as late:
        error = {"type": "timeout", "text": f"{leader} did not answer {body['type']} within {CHANGE_S_MAX:g} s"}
        raise Indeterminate(error) from late
    finally:
        await connection.close()
