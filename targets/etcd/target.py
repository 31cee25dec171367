"""The etcd target, with its options, claims, readiness check and leader lookup."""

from __future__ import annotations

import asyncio
import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, ClassVar

from splitbrain.harness.contracts._load.endpoints import Endpoint
from splitbrain.harness.contracts.claims import Claim
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.errors import NodeError, UnknownName, UsageError
from splitbrain.harness.contracts.options import flag, integer
from splitbrain.harness.contracts.target import Bug, CommandService, Daemon, Membership, OperatorCommand, Trial
from splitbrain.targets._protocols.etcd import plugin
from splitbrain.targets._protocols.etcd.clients import CLIENTS, EtcdClient
from splitbrain.targets._protocols.etcd.keys import copy, everything, get
from splitbrain.targets._protocols.etcd.plugin import FAULTS as FAULTS
from splitbrain.targets._protocols.nodes import equals
from splitbrain.targets.etcd.asking import ask
from splitbrain.targets.etcd.daemons import CLIENT_PORT, SNAPSHOT_COUNT, etcd_daemon
from splitbrain.targets.etcd.maintenance import COMMANDS
from splitbrain.targets.etcd.membership import EtcdMembership
from splitbrain.targets.request_errors import Malformed
from splitbrain.targets.versions import downloads

READY_S_MAX = 60.0
ANSWER_S_MAX = 5.0
POLL_S = 0.1


class _Protocol(plugin.Etcd):
    prefix = ""  # the servers hold no other keys


@dataclass(frozen=True, slots=True)
class Etcd:
    service: CommandService
    serializable: bool
    lease_s: int | None
    fencing: bool = True
    name: str = "etcd"
    workloads: Sequence[str] = tuple(CLIENTS)
    large_values = ("register",)
    is_database = True
    every_node_serves = True
    membership: Membership = field(default_factory=EtcdMembership)
    trials: Sequence[Trial] = ()
    bugs: Sequence[Bug] = ()
    recovery_s: float = 1
    standalone: ClassVar[bool] = True
    operator_commands: ClassVar[Mapping[str, OperatorCommand]] = COMMANDS
    variants: ClassVar[Sequence[Mapping[str, int]]] = ({"snapshot_count": 20, "catch_up_entries": 10},)

    @property
    def claims(self) -> Sequence[Claim]:
        """The guarantees that etcd is expected to keep under `FAULTS`.

        By default, these include linearizability and strict serializability. Some options weaken or remove claims.
        """
        expected: dict[str, Any] = {}
        for claim in self._protocol.claims:  # a claim is named after its workload, so each workload has its first
            expected.setdefault(claim["workload"], claim["expect"])
        return (
            *(_claim(workload, expect) for workload, expect in expected.items()),
            *(
                Claim.of(f"etcd-{workload}-replicas", "replicas-agree", workload=workload, nemeses=FAULTS)
                for workload in CLIENTS
            ),
        )

    def endpoint_of(self, nodes: Sequence[str], node: str) -> Endpoint:
        return Endpoint(CLIENT_PORT)

    def client(self, workload: str, cluster: Cluster, node: str) -> EtcdClient:
        if workload not in CLIENTS:
            raise UnknownName(f"etcd has no client for workload {workload!r}; supported: {', '.join(CLIENTS)}")
        return self._protocol.client(workload, equals(cluster, CLIENT_PORT), node)

    async def ready(self, cluster: Cluster) -> None:
        """Waits until every node has served a linearizable read, which requires a leader with a quorum."""
        try:
            async with asyncio.timeout(READY_S_MAX):
                await asyncio.gather(*(_answers(cluster, node) for node in cluster.nodes))
        except TimeoutError:
            raise NodeError(
                f"etcd did not become ready: not every node answered a read within {READY_S_MAX:g} s"
            ) from None

    async def node_ready(self, cluster: Cluster, node: str) -> None:
        """Waits until the node has served a linearizable read, for which it must have caught up."""
        await _answers(cluster, node)

    async def primaries(self, cluster: Cluster) -> Sequence[str]:
        """Returns the nodes that report being the leader.

        If several do, returns only the nodes with the highest term.
        """
        return await self._protocol.primaries(equals(cluster, CLIENT_PORT))

    async def replica(self, cluster: Cluster, node: str) -> Mapping[str, str] | None:
        """Returns the data on `node`, or None if the node sends no valid response.

        The data consists of the value and revision of each key, and the revision of the whole store.
        """
        answer = await ask(cluster, node, "/v3/kv/range", everything(), seconds=ANSWER_S_MAX)
        try:
            return None if answer is None else copy(answer)
        except Malformed:
            return None

    @property
    def _protocol(self) -> _Protocol:
        return _Protocol(serializable=self.serializable, lease=self.lease_s, fencing=self.fencing)


def etcd(
    *,
    serializable: bool = False,
    lease: float | str | None = None,
    fencing: bool = True,
    election_ms: int = 1000,
    heartbeat_ms: int = 100,
    snapshot_count: int = SNAPSHOT_COUNT,
    catch_up_entries: int | None = None,
    learners: bool = False,
    version: str | None = None,
) -> Etcd:
    """etcd: a consistent key-value store on Raft, version 3.4 or later.

    Args:
        serializable: whether to use serializable reads, which a node serves locally and which may be stale.
        lease: the time after which an unreleased lock expires, such as `10s`, from 1 s to 1 h. By default, locks never
            expire and fenced locks use the shortest lease. etcd extends a lease to at least 1.5 election timeouts.
        fencing: whether the resources of fenced locks reject writes with an outdated fencing token.
        election_ms: etcd's election timeout, in milliseconds; at least five times `heartbeat_ms`.
        heartbeat_ms: etcd's heartbeat interval, in milliseconds.
        snapshot_count: number of log entries after which etcd writes a snapshot.
        catch_up_entries: number of log entries retained after a snapshot for lagging nodes. A node that lags further is
            sent the snapshot. By default 5,000, as in etcd.
        learners: whether a member that rejoins is added as a learner and then promoted.
        version: a release to download from the Go module proxy (before 3.5: conda-forge); by default the installed one.
    """
    lease_s = _Protocol(serializable=serializable, lease=lease, fencing=fencing).lease_s
    election = integer("etcd", "election_ms", election_ms, min=50, max=50_000)
    heartbeat = integer("etcd", "heartbeat_ms", heartbeat_ms, min=10, max=10_000)
    snapshots = integer("etcd", "snapshot_count", snapshot_count, min=10, max=10_000_000)
    catch_up = (
        None
        if catch_up_entries is None
        else integer("etcd", "catch_up_entries", catch_up_entries, min=1, max=10_000_000)
    )
    if election < 5 * heartbeat:
        raise UsageError(f"etcd: election_ms must be at least five times heartbeat_ms, not {election}")
    if lease_s is not None:
        lease_s = max(lease_s, lease_s_min(election, heartbeat))

    def daemons(node: str, addresses: Mapping[str, str], data: str) -> Sequence[Daemon]:
        return [
            etcd_daemon(
                node,
                addresses,
                data,
                election_ms=election,
                heartbeat_ms=heartbeat,
                snapshot_count=snapshots,
                catch_up_entries=catch_up,
            )
        ]

    return Etcd(
        CommandService(daemons, ("etcd-server",), ("etcd",), downloads=downloads("etcd", version)),
        serializable,
        lease_s,
        fencing,
        membership=EtcdMembership(learners=flag("etcd", "learners", learners)),
    )


def lease_s_min(election_ms: int, heartbeat_ms: int) -> int:
    """Returns the shortest lease that etcd grants, in seconds: 1.5 election timeouts, rounded up.

    etcd extends shorter leases to this length. A lease can last longer still, because a newly elected leader renews
    every lease.
    """
    return math.ceil(3 * (election_ms // heartbeat_ms) // 2 * heartbeat_ms / 1000)


def _claim(workload: str, expect: Any) -> Claim:
    return Claim.of(f"etcd-{workload}", expect, workload=workload, nemeses=FAULTS)


async def _answers(cluster: Cluster, node: str) -> None:
    for _ in range(round(READY_S_MAX / POLL_S)):
        if await ask(cluster, node, "/v3/kv/range", get("ready"), seconds=ANSWER_S_MAX) is not None:
            return
        await asyncio.sleep(POLL_S)
    raise TimeoutError
