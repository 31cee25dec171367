"""The Redis Sentinel target, with its options, claims, readiness check and primary lookup."""

from __future__ import annotations

import asyncio
import math
from collections.abc import Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass
from functools import partial

from splitbrain.harness.contracts._copies import Copies
from splitbrain.harness.contracts._load.endpoints import Endpoint
from splitbrain.harness.contracts.claims import Claim
from splitbrain.harness.contracts.client import Client
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.errors import NodeError, UnknownName, UsageError
from splitbrain.harness.contracts.options import choices, duration, integer
from splitbrain.harness.contracts.target import Bug, CommandService, Daemon, Membership, OperatorCommand, Trial
from splitbrain.targets._local_reads import LocalReads
from splitbrain.targets._protocols.copies import on_each
from splitbrain.targets._protocols.redis.clients import CLIENTS
from splitbrain.targets._protocols.redis.deployment import READABLE
from splitbrain.targets._protocols.redis.resp import Line
from splitbrain.targets.operator_commands import operator_command
from splitbrain.targets.redis import _background, _routes
from splitbrain.targets.redis.daemons import GROUP, SENTINEL_PORT, sentinel, server, server_port
from splitbrain.targets.redis.sentinel import epoch, open_primary, primary_of, role
from splitbrain.targets.request_errors import Unanswered
from splitbrain.targets.versions import downloads

TILTING = ("pause", "clock")
FAULTS = ("partition", "kill", "packet", *TILTING)

TILT_S = 30
"""The duration of Sentinel's TILT mode in seconds. A sentinel enters this mode after a clock jump or a 2 s stall.

In TILT mode, a sentinel neither starts a failover nor demotes a stale primary. Healing a pause or clock fault also
triggers TILT mode, so the duration is counted from the end of the fault.
"""

SETTLE_S = 20
"""The time in seconds that a failover may take in addition to the sentinels' configured timeouts.

Sentinels take up to 10 s to poll the roles of all servers, and 8 s to demote a former primary.
"""

SYNCS = ("always", "everysec")

READY_S_MAX = 60.0
ASK_S_MAX = 1.0
POLL_S = 0.1


@dataclass(frozen=True, slots=True)
class Redis:
    service: CommandService
    lock_ms: int
    settles_s: int = 30
    copies: int = 0
    name: str = "redis"
    workloads: Sequence[str] = tuple(CLIENTS)
    large_values = ("register", "set")
    is_database = True
    membership: Membership | None = None
    trials: Sequence[Trial] = ()
    bugs: Sequence[Bug] = ()
    recovery_s: float = 2
    reads: str = "primary"

    @property
    def claims(self) -> Sequence[Claim]:
        """The claims that replicas converge after faults heal.

        Convergence may take longer after pause and clock faults, because sentinels then suspend failovers (see
        `TILT_S`). Redis guarantees nothing more, because replication is asynchronous and a failover loses unreplicated
        writes.
        """
        calm = [fault for fault in FAULTS if fault not in TILTING]
        return (
            _converges("redis-converges", self.settles_s + TILT_S, FAULTS),
            _converges("redis-converges-soon", self.settles_s, calm),
        )

    @property
    def operator_commands(self) -> Mapping[str, OperatorCommand]:
        """The commands that rewrite the append-only file, save a snapshot, and force a failover."""
        return {
            "rewrite-aof": operator_command(_background.REWRITE.run),
            "snapshot": operator_command(_background.SNAPSHOT.run),
            "failover": operator_command(_fail_over),
        }

    def endpoint_of(self, nodes: Sequence[str], node: str) -> Endpoint:
        return Endpoint(server_port(nodes, node))

    def client(self, workload: str, cluster: Cluster, node: str) -> Client:
        """Returns a client for the workload. The client asks the sentinel on `node` which server is primary."""
        if workload not in CLIENTS:
            raise UnknownName(f"redis has no client for workload {workload!r}; supported: {', '.join(CLIENTS)}")
        dialect = _routes.dialect(self.lock_ms, self.copies)
        writer = CLIENTS[workload](_routes.through_sentinel(cluster, node), dialect)
        if self.reads != "local":
            return writer
        return LocalReads(writer, CLIENTS[workload](_routes.to_own_server(cluster, node), dialect))

    def own_copies(self, workload: str, cluster: Cluster) -> Copies | None:
        def reader(node: str) -> Client:
            return CLIENTS[workload](_routes.to_own_server(cluster, node), _routes.dialect(self.lock_ms, 0))

        return on_each(cluster.nodes, reader) if workload in READABLE else None

    async def ready(self, cluster: Cluster) -> None:
        """Waits until every sentinel has discovered all replicas and sentinels, and reports a working primary."""
        try:
            async with asyncio.timeout(READY_S_MAX):
                await asyncio.gather(*(_knows_all(cluster, node) for node in cluster.nodes))
        except TimeoutError:
            raise NodeError(
                f"redis did not become ready: sentinels did not find each other and a primary within {READY_S_MAX:g} s"
            ) from None

    async def primaries(self, cluster: Cluster) -> Sequence[str]:
        """Returns the nodes whose server reports being primary.

        If several servers do, the sentinel with the newest configuration selects one of them. A partitioned primary is
        therefore returned until some sentinel reports a newer primary.
        """
        servers = await asyncio.gather(*(_role(cluster, node) for node in cluster.nodes))
        claimants = [node for node, one in zip(cluster.nodes, servers, strict=True) if one == "master"]
        if len(claimants) < 2:
            return claimants
        latest = [one for one in await asyncio.gather(*(_latest(cluster, node) for node in cluster.nodes)) if one]
        _, chosen = max(latest, default=(0, ""))
        return [chosen] if chosen in claimants else claimants


def redis(
    *,
    down_after: float | str = "1s",
    failover_timeout: float | str = "3s",
    min_replicas: int = 0,
    lock: float | str = "10s",
    copies: int = 0,
    sync: str = "always",
    reads: str = "primary",
    version: str | None = None,
) -> Redis:
    """Redis 7 with Sentinel: a primary with asynchronous replicas and automatic failover.

    Args:
        down_after: how long a server may be unresponsive before a sentinel considers it down, such as `1s`.
        failover_timeout: Sentinel's timeout for a failover, such as `3s`.
        min_replicas: number of replicas that must have responded in the last 2 s for the primary to accept writes; 0
            for none.
        lock: the time after which a lock expires, such as `10s`.
        copies: number of replicas that must have a write before it counts as acknowledged (Redis's `WAIT`).
        sync: when servers sync changes to their disks: `always` before they are acknowledged, or `everysec`, as Redis
            does by default.
        reads: the server that answers reads: `primary`, or `local` for the one on each client's own node.
        version: a release to download from conda-forge; by default the installed one.
    """
    down_after_ms = round(1000 * duration("redis", "down_after", down_after, min_s=0.1, max_s=600))
    failover_ms = round(1000 * duration("redis", "failover_timeout", failover_timeout, min_s=0.1, max_s=600))
    replicas = integer("redis", "min_replicas", min_replicas, min=0, max=100)
    lock_ms = round(1000 * duration("redis", "lock", lock, min_s=0.01, max_s=3600))
    copies = integer("redis", "copies", copies, min=0, max=100)
    [reads] = choices("redis", "reads", str(reads), ("primary", "local"))
    if sync not in SYNCS:
        raise UsageError(f"redis: sync must be {' or '.join(SYNCS)}, not {sync!r}")

    def daemons(node: str, addresses: Mapping[str, str], data: str) -> Sequence[Daemon]:
        return (
            server(node, addresses, data, min_replicas=replicas, sync=sync),
            sentinel(node, addresses, data, down_after_ms=down_after_ms, failover_timeout_ms=failover_ms),
        )

    service = CommandService(
        daemons,
        ("redis-server", "redis-sentinel"),
        ("redis-server", "redis-sentinel"),
        downloads=downloads("redis", version),
    )
    # Allow for failure detection, one failover attempt, and a retry after twice the failover timeout.
    settles_s = SETTLE_S + math.ceil((down_after_ms + 3 * failover_ms) / 1000)
    return Redis(service, lock_ms, settles_s, copies, reads=reads)


def _converges(name: str, within_s: int, nemeses: Sequence[str]) -> Claim:
    return Claim.of(name, {"converges": {"within": within_s}}, workload="register", nemeses=nemeses)


async def _knows_all(cluster: Cluster, node: str) -> None:
    others = len(cluster.nodes) - 1
    for _ in range(round(READY_S_MAX / POLL_S)):
        try:
            async with asyncio.timeout(ASK_S_MAX):
                line = await Line.open(partial(cluster.dial, node, SENTINEL_PORT))
                try:
                    _, replicas, sentinels = await epoch(line)
                finally:
                    line.close()
                if (replicas, sentinels) == (others, others) and await _replicated(cluster, node):
                    return
        except TimeoutError, Unanswered:
            pass
        await asyncio.sleep(POLL_S)
    raise TimeoutError


async def _replicated(cluster: Cluster, node: str) -> bool:
    """Returns whether all other servers replicate from the primary. The sentinel on `node` identifies the primary."""
    line = await open_primary(cluster, await primary_of(cluster, node))
    try:
        reply = await line.call("ROLE")
    finally:
        line.close()
    return isinstance(reply, list) and isinstance(reply[-1], list) and len(reply[-1]) == len(cluster.nodes) - 1


async def _role(cluster: Cluster, node: str) -> str | None:
    """Returns the role that a server reports, or None if the server is unreachable or times out."""
    try:
        async with asyncio.timeout(ASK_S_MAX):
            line = await Line.open(partial(cluster.dial, node, server_port(cluster.nodes, node)))
            try:
                return await role(line)
            finally:
                line.close()
    except TimeoutError, Unanswered:
        return None


async def _latest(cluster: Cluster, node: str) -> tuple[int, str] | None:
    """Returns the configuration epoch and the primary that the sentinel on `node` reports.

    Returns None on an error or a timeout.
    """
    try:
        async with asyncio.timeout(ASK_S_MAX):
            line = await Line.open(partial(cluster.dial, node, SENTINEL_PORT))
            try:
                latest, _, _ = await epoch(line)
            finally:
                line.close()
            return latest, await primary_of(cluster, node)
    except TimeoutError, Unanswered:
        return None


async def _fail_over(cluster: Cluster, node: str) -> None:
    with closing(await Line.open(partial(cluster.dial, node, SENTINEL_PORT))) as line:
        await line.call("SENTINEL", "FAILOVER", GROUP)
