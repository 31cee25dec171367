"""The bundled target `redis`: a primary, asynchronous replicas, and a sentinel on each node for failover."""

import asyncio
import math
from collections.abc import Iterable, Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass
from functools import partial

from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.basics.options import choices, duration, integer
from splitbrain.harness.contracts.checker import Claim
from splitbrain.harness.contracts.client import Client
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.protocol import Servers, WireProtocol
from splitbrain.harness.contracts.system import CommandService, Daemon
from splitbrain.harness.contracts.target import Copies
from splitbrain.targets.database import Database, downloads, numbered_port, operator_command
from splitbrain.targets.protocols.preparing import until_ready
from splitbrain.targets.protocols.replicas import LocalReads, on_each
from splitbrain.targets.protocols.request_errors import NotSent
from splitbrain.targets.redis import survey
from splitbrain.targets.redis.clients import CLIENTS
from splitbrain.targets.redis.routes import Fixed, Following, open_primary
from splitbrain.targets.redis.survey import PORT, READABLE, Deployment
from splitbrain.targets.redis.wire import Access, Dialect, Endpoint, ErrorReply, Line, Reply, info_fields, pairs, text

NAME = "redis"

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
) -> Database:
    """Redis 7 with Sentinel: a primary with asynchronous replicas and automatic failover.

    Args:
        down_after: how long a server may be unresponsive before a sentinel considers it down.
        failover_timeout: Sentinel's timeout for a failover.
        min_replicas: number of replicas that must have responded in the last 2 s for the primary to accept writes; 0
            for none.
        lock: the time after which a lock expires.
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
            server_daemon(node, addresses, data, min_replicas=replicas, sync=sync),
            sentinel_daemon(node, addresses, data, down_after_ms=down_after_ms, failover_timeout_ms=failover_ms),
        )

    programs = ("redis-server", "redis-sentinel")
    # The servers hold no other keys, and always accept `MULTI`.
    dialect = Dialect(prefix="", awaits_multi=False, lock_ms=lock_ms, copies=copies)
    # Allow for failure detection, one failover attempt, and a retry after twice the failover timeout.
    settles_s = SETTLE_S + math.ceil((down_after_ms + 3 * failover_ms) / 1000)
    return Database(
        name=NAME,
        protocol=_Protocol(dialect, reads),
        service=CommandService(daemons, programs, programs, downloads=downloads(NAME, version)),
        claims=(  # Redis guarantees nothing more, because a failover loses the writes that were not replicated
            _converges("redis-converges", settles_s + TILT_S, FAULTS),
            _converges("redis-converges-soon", settles_s, [fault for fault in FAULTS if fault not in TILTING]),
        ),
        has_numbered_ports=True,
        recovery_s=2,
        operator_commands={
            "rewrite-aof": operator_command(partial(_run_job, "BGREWRITEAOF", "aof_last_bgrewrite_status")),
            "snapshot": operator_command(partial(_run_job, "BGSAVE", "rdb_last_bgsave_status")),
            "failover": operator_command(partial(_ask_sentinel, "FAILOVER")),
        },
    )


def _converges(name: str, within_s: int, nemeses: Sequence[str]) -> Claim:
    return Claim.of(name, {"converges": {"within": within_s}}, workload="register", nemeses=nemeses)


# How the clients reach the servers. The layout is known, so nothing is probed.

_DEPLOYMENT = Deployment(layout="replicas", role_command="ROLE")


@dataclass
class _Protocol(WireProtocol):
    dialect: Dialect
    reads: str
    port = PORT
    workloads = tuple(CLIENTS)
    large_values = ("register", "set")
    ideals = survey.IDEALS
    excuses = (survey.ASYNCHRONOUS,)

    def client(self, workload: str, servers: Servers, node: str) -> Client:
        """Returns a client that asks only the sentinel on `node` which server is primary."""
        route = Following(partial(primary_of, servers, node), partial(open_primary, _access(servers), "ROLE"))
        writer = CLIENTS[workload](route, self.dialect)
        return LocalReads(writer, self._reader(workload, servers, node)) if self.reads == "local" else writer

    def own_copies(self, workload: str, servers: Servers) -> Copies | None:
        return on_each(servers.nodes, partial(self._reader, workload, servers)) if workload in READABLE else None

    async def prepare(self, workload: str, servers: Servers) -> None:
        """Waits until every sentinel has discovered all replicas and sentinels, and the replicas have their data."""
        await until_ready(NAME, servers, *(partial(_check_sentinel, servers, node) for node in servers.nodes))
        await survey.await_servers(_access(servers), _DEPLOYMENT)

    async def primaries(self, servers: Servers) -> Sequence[str]:
        return await survey.primaries(_access(servers), _DEPLOYMENT)

    def _reader(self, workload: str, servers: Servers, node: str) -> Client:
        route = Fixed(partial(Line.open, partial(servers.dial, node)), is_direct=True)
        return CLIENTS[workload](route, self.dialect)


def _access(servers: Servers) -> Access:
    return Access(servers, tls=None, user=None, password=None)


async def primary_of(servers: Servers, node: str) -> Endpoint:
    """Returns the primary that the sentinel on `node` reports. Raises `Unanswered`."""
    endpoints = {str(servers.port_of(one)): Endpoint(one, servers.port_of(one)) for one in servers.nodes}
    match reply := await _ask_sentinel("GET-MASTER-ADDR-BY-NAME", servers.cluster, node):
        case [_, port] if text(port) in endpoints:
            return endpoints[text(port)]
    raise NotSent(f"the sentinel reports no node as the primary: {reply!r:.60}")


async def _check_sentinel(servers: Servers, node: str) -> None:
    known = pairs(await _ask_sentinel("MASTER", servers.cluster, node))
    if {known.get("num-slaves"), known.get("num-other-sentinels")} != {str(len(servers.nodes) - 1)}:
        raise NotSent(f"the sentinel on {node} has not found all replicas and sentinels")


async def _ask_sentinel(command: str, cluster: Cluster, node: str) -> Reply:
    with closing(await Line.open(partial(cluster.dial, node, SENTINEL_PORT))) as line:
        return await line.call("SENTINEL", command, GROUP)


# Startup of a Redis node: a server and a sentinel, each with a configuration file in the node's data directory.
#
# The first node is the initial primary. Both programs rewrite their configuration files when roles change, so a server
# restarts in the role that it last had. A primary that was down during a failover therefore restarts as a primary,
# until the sentinels demote it. This behaviour is normal for Redis, and can lose writes.

SENTINEL_PORT = 26379

GROUP = "splitbrain"
"""The name under which the sentinels monitor the primary and its replicas."""


def server_port(nodes: Iterable[str], node: str) -> int:
    return numbered_port(PORT, nodes, node)


def server_daemon(node: str, addresses: Mapping[str, str], data: str, *, min_replicas: int, sync: str) -> Daemon:
    """Returns the server daemon of one node.

    A primary rejects writes while fewer than `min_replicas` replicas are connected. `sync` is Redis's `appendfsync`.
    """
    first, port = next(iter(addresses)), server_port(addresses, node)
    lines = [
        f"bind {addresses[node]}",
        f"port {port}",
        f"replica-announce-ip {addresses[node]}",
        f"dir {data}",
        "protected-mode no",
        'save ""',
        "appendonly yes",
        f"appendfsync {sync}",
        "repl-diskless-sync-delay 0",
        "repl-timeout 10",
        f"min-replicas-to-write {min_replicas}",
        "min-replicas-max-lag 2",
    ]
    if node != first:
        lines.append(f"replicaof {addresses[first]} {server_port(addresses, first)}")
    return Daemon(
        "redis", ("redis-server", f"{data}/redis.conf"), port, files={"redis.conf": "".join(f"{x}\n" for x in lines)}
    )


def sentinel_daemon(
    node: str, addresses: Mapping[str, str], data: str, *, down_after_ms: int, failover_timeout_ms: int
) -> Daemon:
    """Returns the sentinel daemon of `node`.

    The configuration lists the replicas in advance, because a sentinel looks for new replicas only every 10 s.
    """
    first, *replicas = addresses
    lines = [
        f"bind {addresses[node]}",
        f"port {SENTINEL_PORT}",
        f"sentinel announce-ip {addresses[node]}",
        f"dir {data}",
        "protected-mode no",
        f"sentinel monitor {GROUP} {addresses[first]} {server_port(addresses, first)} {len(addresses) // 2 + 1}",
        f"sentinel down-after-milliseconds {GROUP} {down_after_ms}",
        f"sentinel failover-timeout {GROUP} {failover_timeout_ms}",
        *(f"sentinel known-replica {GROUP} {addresses[one]} {server_port(addresses, one)}" for one in replicas),
    ]
    return Daemon(
        "sentinel",
        ("redis-sentinel", f"{data}/sentinel.conf"),
        SENTINEL_PORT,
        files={"sentinel.conf": "".join(f"{x}\n" for x in lines)},
    )


# The commands that Redis answers at once, and then executes in the background.

_POLL_S = 0.005
"""The pause between two questions. A job on little data takes tens of milliseconds, and faults aim at its duration."""

_BUSY = ("aof_rewrite_in_progress", "aof_rewrite_scheduled", "rdb_bgsave_in_progress")


async def _run_job(command: str, status: str, cluster: Cluster, node: str) -> None:
    """Starts a job and waits until it has ended. Raises `Unanswered`, also if the job fails.

    `status` is the field of `INFO persistence` that says how the job ended.
    """
    with closing(await Line.open(partial(cluster.dial, node, server_port(cluster.nodes, node)))) as line:
        await _await_idle(line)  # the server runs one job at a time
        await line.call(command)
        state = await _await_idle(line)
    if state.get(status) != "ok":
        raise ErrorReply(f"ERR {command} ended with {status}:{state.get(status)}")


async def _await_idle(line: Line) -> dict[str, str]:
    """Waits until the server has no background job, and returns the fields of `INFO persistence`."""
    while True:
        state = info_fields(await line.call("INFO", "persistence"))
        if not any(state.get(name) == "1" for name in _BUSY):
            return state
        await asyncio.sleep(_POLL_S)
