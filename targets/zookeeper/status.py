"""Queries for a ZooKeeper node's status and its local copy of the data."""

from __future__ import annotations

import asyncio
from functools import partial

from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.targets._protocols.nodes import equals
from splitbrain.targets._protocols.zookeeper import members, records
from splitbrain.targets._protocols.zookeeper.members import ANSWER_BYTES_MAX as ANSWER_BYTES_MAX
from splitbrain.targets._protocols.zookeeper.members import ANSWER_S_MAX as ANSWER_S_MAX
from splitbrain.targets._protocols.zookeeper.members import Status as Status
from splitbrain.targets._protocols.zookeeper.session import Session
from splitbrain.targets.request_errors import Unanswered
from splitbrain.targets.zookeeper.daemons import CLIENT_PORT

COPY_S_MAX = 5.0
"""The timeout for each top-level znode of a copy."""

SYSTEM = "zookeeper"
"""The znode that ZooKeeper reserves for its own use."""


async def status(cluster: Cluster, node: str) -> Status | None:
    """Queries a node's status with the `srvr` command. Returns None if the node is not serving clients or times out."""
    return await members.status(equals(cluster, CLIENT_PORT), node)


async def leaders(cluster: Cluster) -> list[str]:
    """Returns the nodes that report being the leader. If several do, returns only the nodes with the highest epoch."""
    return await members.leaders(equals(cluster, CLIENT_PORT))


async def copy(cluster: Cluster, node: str) -> dict[str, str] | None:
    """Returns the workloads' znodes on `node`, keyed by path. Returns None on an error or a timeout.

    A top-level znode maps to its data and version. A child znode maps to an empty string.
    """
    session = Session(partial(cluster.dial, node, CLIENT_PORT))
    try:
        async with asyncio.timeout(COPY_S_MAX) as timeout:
            return await _files(session, timeout)
    except TimeoutError, Unanswered:
        return None
    finally:
        session.drop()


async def _files(session: Session, timeout: asyncio.Timeout) -> dict[str, str]:
    found: dict[str, str] = {}
    for top in await _names(session, "/"):
        if top == SYSTEM:
            continue
        timeout.reschedule(asyncio.get_running_loop().time() + COPY_S_MAX)
        answer = await session.call(records.GET_DATA, records.without_watch(f"/{top}"))
        found[f"/{top}"] = f"{answer.buffer().decode(errors='replace')} (version {answer.version()})"
        found |= {f"/{top}/{name}": "" for name in await _names(session, f"/{top}")}
    return found


async def _names(session: Session, folder: str) -> list[str]:
    return sorted((await session.call(records.GET_CHILDREN, records.without_watch(folder))).texts())
