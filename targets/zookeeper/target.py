"""The bundled target `zookeeper`: its options and claims, the startup of its nodes, and membership changes."""

import asyncio
import re
import sys
from collections.abc import Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import Any

from splitbrain.harness.basics.options import integer
from splitbrain.harness.contracts.checker import Claim
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.protocol import Servers
from splitbrain.harness.contracts.system import CommandService, Daemon
from splitbrain.targets.database import (
    Database,
    change_members,
    claim_of,
    downloads,
    equal_servers,
    java,
    read_members,
    replicas_agree,
)
from splitbrain.targets.protocols.preparing import until_ready
from splitbrain.targets.protocols.request_errors import NotSent, Unanswered
from splitbrain.targets.zookeeper import wire
from splitbrain.targets.zookeeper.clients import CLIENTS, QUORUM
from splitbrain.targets.zookeeper.protocol import FAULTS, NAME, PORT, Zookeeper, leaders, status
from splitbrain.targets.zookeeper.wire import DEFINITE, Session


class _Protocol(Zookeeper):
    root = "/"  # the servers hold no other znodes

    async def prepare(self, workload: str, servers: Servers) -> None:
        """Waits until every node serves clients, which requires a leader with a quorum."""
        await until_ready(NAME, servers, *(partial(self._check_role, servers, node) for node in servers.nodes))

    async def _check_role(self, servers: Servers, node: str) -> None:
        if not await status(self._security.access(servers), node):
            raise NotSent(f"{node} serves no clients")


def zookeeper(
    *,
    reads: str = QUORUM,
    tick_ms: int = 500,
    sync_limit: int = 5,
    snapshot_count: int = 1000,
    version: str | None = None,
) -> Database:
    """ZooKeeper: a tree of znodes replicated by a leader and its followers, version 3.8 or later.

    Args:
        reads: `quorum` precedes each read with a request that needs a quorum. `sync` precedes it with a `sync`, and may
            return stale data after a leader change. `local` reads the node's local state.
        tick_ms: ZooKeeper's `tickTime`, in milliseconds.
        sync_limit: ZooKeeper's `syncLimit`: the number of ticks for which a follower may be unresponsive or lag.
        snapshot_count: number of log entries between snapshots.
        version: a release to download from Maven Central; by default the installed one.
    """
    protocol = _Protocol(reads=reads)
    settings: dict[str, Any] = {
        "tick_ms": integer("zookeeper", "tick_ms", tick_ms, min=50, max=60_000),
        "sync_limit": integer("zookeeper", "sync_limit", sync_limit, min=2, max=1000),
        "snapshot_count": integer("zookeeper", "snapshot_count", snapshot_count, min=10, max=10_000_000),
    }

    def daemons(node: str, addresses: Mapping[str, str], data: str) -> Sequence[Daemon]:
        return [zookeeper_daemon(node, addresses, data, **settings)]

    return Database(
        name=NAME,
        protocol=protocol,
        service=CommandService(daemons, ("zookeeper", "libslf4j-java"), ("java",), downloads=downloads(NAME, version)),
        claims=[*map(_claim, protocol.claims), *replicas_agree(NAME, CLIENTS, FAULTS)],
        recovery_s=3,
        membership=ZooKeeperMembership(),
        replica=local_copy,
        variants=({"snapshot_count": 50},),
    )


def _claim(promise: Mapping[str, Any]) -> Claim:
    return claim_of(NAME, **promise, suffix="-order" if promise["expect"] == "sequential" else "")


# Membership changes through ZooKeeper's dynamic reconfiguration.

REFUSED = (*DEFINITE, -13, -14)
"""The error codes that guarantee that a reconfiguration had no effect.

Code -13 means that the new configuration has no quorum, and -14 means that another reconfiguration is in progress.
"""

_SERVER = re.compile(r"^server\.([0-9]{1,3})=([0-9.]+):", re.MULTILINE)


class ZooKeeperMembership:
    """Membership changes for ZooKeeper. See `harness.contracts.target.Membership`."""

    def __init__(self) -> None:
        self._addresses: dict[int, str] = {}
        """A map from server ID to address, for every server that the method `members` has seen."""

    async def members(self, cluster: Cluster) -> Sequence[str]:
        ask = partial(_ask, cluster, wire.GET_DATA, wire.without_watch(f"/{SYSTEM}/config"))
        found = {int(number): at for number, at in _SERVER.findall(await read_members(SYSTEM, ask))}
        self._addresses |= found
        return [node for number, node in enumerate(cluster.nodes, 1) if number in found]

    async def leave(self, cluster: Cluster, node: str) -> None:
        """Removes the node from the membership. The node keeps running and keeps its data."""
        request = wire.reconfig_request(leaving=str(cluster.nodes.index(node) + 1))
        await change_members(SYSTEM, _ask(cluster, wire.RECONFIG, request), REFUSED)

    async def join(self, cluster: Cluster, node: str) -> None:
        """Adds `node` to the membership. The method `members` must already have found the node's address."""
        number = cluster.nodes.index(node) + 1
        at = self._addresses[number]
        request = wire.reconfig_request(joining=f"server.{number}={at}:{PEER_PORT}:{ELECTION_PORT};{at}:{PORT}")
        await change_members(SYSTEM, _ask(cluster, wire.RECONFIG, request), REFUSED)


async def _ask(cluster: Cluster, kind: int, body: bytes) -> str:
    """Sends a request to the leader, and returns the configuration in the response."""
    found = await leaders(equal_servers(cluster, PORT))
    if not found:
        raise NotSent("no node reports being the leader")
    session = Session(partial(cluster.dial, found[0], PORT))
    try:
        return (await session.call(kind, body)).buffer().decode(errors="replace")
    finally:
        session.drop()


# A node's local copy of the data.

COPY_S_MAX = 5.0
"""The timeout for each top-level znode of a copy."""

SYSTEM = "zookeeper"
"""The znode that ZooKeeper reserves for its own use."""


async def local_copy(cluster: Cluster, node: str) -> dict[str, str] | None:
    """Returns the workloads' znodes on `node`, keyed by path. Returns None on an error or a timeout.

    A top-level znode maps to its data and version. A child znode maps to an empty string.
    """
    session = Session(partial(cluster.dial, node, PORT))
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
        answer = await session.call(wire.GET_DATA, wire.without_watch(f"/{top}"))
        found[f"/{top}"] = f"{answer.buffer().decode(errors='replace')} (version {answer.version()})"
        found |= {f"/{top}/{name}": "" for name in await _names(session, f"/{top}")}
    return found


async def _names(session: Session, folder: str) -> list[str]:
    return sorted((await session.call(wire.GET_CHILDREN, wire.without_watch(folder))).texts())


# Startup of a ZooKeeper node: a foreground JVM with a configuration file.
#
# By default, the Java classes come from Debian's package. To run another version, put the directories of its unpacked
# Maven jars on PYTHONPATH. PYTHONPATH is used because the simulator passes that variable on to nodes, but not
# CLASSPATH.

PEER_PORT = 2888
ELECTION_PORT = 3888
CONFIG = "zoo.cfg"

JARS = ("/usr/share/java/zookeeper.jar", "/usr/share/java/slf4j-simple.jar")
"""The jars on the class path: Debian's ZooKeeper, and a logging backend that writes to standard error.

The ZooKeeper jar declares its other dependencies itself.
"""

SESSION_MS_MAX = 3_600_000


def zookeeper_daemon(
    node: str, addresses: Mapping[str, str], data: str, *, tick_ms: int, sync_limit: int, snapshot_count: int
) -> Daemon:
    numbers = {name: number for number, name in enumerate(addresses, 1)}
    settings = {
        "tickTime": tick_ms,
        "initLimit": 2 * sync_limit,
        "syncLimit": sync_limit,
        "dataDir": data,
        "clientPort": PORT,
        "clientPortAddress": addresses[node],
        "maxSessionTimeout": SESSION_MS_MAX,
        "maxClientCnxns": 0,
        "reconfigEnabled": "true",
        "skipACL": "yes",  # otherwise only a superuser may change the membership
        "admin.enableServer": "false",
        "4lw.commands.whitelist": "srvr",
        **{f"server.{numbers[name]}": f"{at}:{PEER_PORT}:{ELECTION_PORT}" for name, at in addresses.items()},
    }
    written = "".join(f"{name}={value}\n" for name, value in settings.items())
    argv = (
        *java(heap_mb=256),
        f"-Dzookeeper.snapCount={snapshot_count}",
        "-cp",
        ":".join([*_classes(), *JARS]),
        "org.apache.zookeeper.server.quorum.QuorumPeerMain",
        f"{data}/{CONFIG}",
    )
    return Daemon("zookeeper", argv, PORT, files={CONFIG: written, "myid": f"{numbers[node]}\n"})


def _classes() -> list[str]:
    """Returns the directories on the module path that contain ZooKeeper classes."""
    return [folder for folder in sys.path if folder and (Path(folder) / "org/apache/zookeeper").is_dir()]
