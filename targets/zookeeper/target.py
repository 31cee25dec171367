"""The ZooKeeper target, with its options, claims, readiness check and leader lookup."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, ClassVar

from splitbrain.harness.contracts._load.endpoints import Endpoint
from splitbrain.harness.contracts.claims import Claim
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.errors import NodeError, UnknownName
from splitbrain.harness.contracts.options import integer
from splitbrain.harness.contracts.target import Bug, CommandService, Daemon, Membership, Trial
from splitbrain.harness.contracts.workload import Workload
from splitbrain.targets._protocols.nodes import equals
from splitbrain.targets._protocols.zookeeper.clients import CLIENTS, QUORUM, ZooKeeperClient
from splitbrain.targets._protocols.zookeeper.plugin import CRASHES as CRASHES
from splitbrain.targets._protocols.zookeeper.plugin import FAULTS as FAULTS
from splitbrain.targets._protocols.zookeeper.plugin import Zookeeper
from splitbrain.targets.versions import downloads
from splitbrain.targets.zookeeper.daemons import CLIENT_PORT, zookeeper_daemon
from splitbrain.targets.zookeeper.membership import ZooKeeperMembership
from splitbrain.targets.zookeeper.status import copy, status
from splitbrain.workloads.register import Register

READY_S_MAX = 60.0
POLL_S = 0.1


class _Protocol(Zookeeper):
    root = "/"  # the servers hold no other znodes


@dataclass(slots=True)
class ZooKeeper:
    """The ZooKeeper target, created by `zookeeper`. `files_vanish` is true if the workload deletes znodes."""

    service: CommandService
    reads: str
    name: str = "zookeeper"
    workloads: Sequence[str] = tuple(CLIENTS)
    large_values = ("register",)
    is_database = True
    membership: Membership | None = None
    trials: Sequence[Trial] = ()
    bugs: Sequence[Bug] = ()
    recovery_s: float = 3
    variants: ClassVar[Sequence[Mapping[str, int]]] = ({"snapshot_count": 50},)
    files_vanish: bool = False

    @property
    def claims(self) -> Sequence[Claim]:
        """The guarantees of the protocol, and that the replicas agree."""
        return (
            *(_claim(**claim) for claim in self._protocol.claims),
            *(
                Claim.of(f"zookeeper-{workload}-replicas", "replicas-agree", workload=workload, nemeses=FAULTS)
                for workload in CLIENTS
            ),
        )

    def meet(self, workload: Workload) -> None:
        """Records whether the workload deletes znodes."""
        self.files_vanish = isinstance(workload, Register) and workload.deletes

    def endpoint_of(self, nodes: Sequence[str], node: str) -> Endpoint:
        return Endpoint(CLIENT_PORT)

    def client(self, workload: str, cluster: Cluster, node: str) -> ZooKeeperClient:
        """Returns a client for the workload. The client opens a session with `node`."""
        if workload not in CLIENTS:
            raise UnknownName(f"zookeeper has no client for workload {workload!r}; supported: {', '.join(CLIENTS)}")
        return self._protocol.client(workload, equals(cluster, CLIENT_PORT), node)

    async def ready(self, cluster: Cluster) -> None:
        """Waits until every node serves clients, which requires a leader with a quorum."""
        try:
            async with asyncio.timeout(READY_S_MAX):
                await asyncio.gather(*(_serves(cluster, node) for node in cluster.nodes))
        except TimeoutError:
            raise NodeError(
                f"zookeeper did not become ready: not every node served clients within {READY_S_MAX:g} s"
            ) from None

    async def primaries(self, cluster: Cluster) -> Sequence[str]:
        """Returns the nodes that report being the leader.

        If several do, returns only the nodes with the highest epoch.
        """
        return await self._protocol.primaries(equals(cluster, CLIENT_PORT))

    async def replica(self, cluster: Cluster, node: str) -> Mapping[str, str] | None:
        """Returns the node's znodes with their data and versions."""
        return await copy(cluster, node)

    @property
    def _protocol(self) -> _Protocol:
        protocol = _Protocol(reads=self.reads)
        protocol.files_vanish = self.files_vanish
        return protocol


def zookeeper(
    *,
    reads: str = QUORUM,
    tick_ms: int = 500,
    sync_limit: int = 5,
    snapshot_count: int = 1000,
    version: str | None = None,
) -> ZooKeeper:
    """ZooKeeper: a tree of znodes replicated by a leader and its followers, version 3.8 or later.

    Args:
        reads: `quorum` precedes each read with a request that needs a quorum. `sync` precedes it with a `sync`, and may
            return stale data after a leader change. `local` reads the node's local state.
        tick_ms: ZooKeeper's `tickTime`, in milliseconds.
        sync_limit: ZooKeeper's `syncLimit`: the number of ticks for which a follower may be unresponsive or lag. The
            limit for connecting to a leader is twice as long.
        snapshot_count: number of transactions after which ZooKeeper writes a snapshot.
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

    return ZooKeeper(
        CommandService(daemons, ("zookeeper", "libslf4j-java"), ("java",), downloads=downloads("zookeeper", version)),
        protocol.reads,
        membership=ZooKeeperMembership(),
    )


def _claim(workload: str, expect: Any, nemeses: Sequence[str]) -> Claim:
    suffix = "-order" if expect == "sequential" else ""
    return Claim.of(f"zookeeper-{workload}{suffix}", expect, workload=workload, nemeses=nemeses)


async def _serves(cluster: Cluster, node: str) -> None:
    for _ in range(round(READY_S_MAX / POLL_S)):
        if await status(cluster, node):
            return
        await asyncio.sleep(POLL_S)
    raise TimeoutError
