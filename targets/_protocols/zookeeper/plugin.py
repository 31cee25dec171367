"""The protocol `zookeeper`: its options and claims."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import partial
from typing import Any

from splitbrain.harness.contracts._copies import Copies
from splitbrain.harness.contracts._deployment import Deployment
from splitbrain.harness.contracts._wire_protocol import Servers
from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.contracts.workload import Workload
from splitbrain.targets._protocols.copies import on_each
from splitbrain.targets._protocols.durability import except_under, lost_under, reason
from splitbrain.targets._protocols.preparing import prepared
from splitbrain.targets._protocols.zookeeper.clients import CLIENTS, LOCAL, QUORUM, READS, SYNC, ZooKeeperClient
from splitbrain.targets._protocols.zookeeper.members import PORT, leaders
from splitbrain.targets._protocols.zookeeper.setup import GREETING, NAME, create
from splitbrain.workloads.register import Register

FAULTS = ("partition", "kill", "pause", "clock", "packet", "power", "membership")

CRASHES = ("kill", "power")
"""The faults that end a node's process.

These faults cannot cause stale reads, because a crashed leader serves no requests.
"""


class Zookeeper:
    """ZooKeeper 3.4 and later, and compatible servers.

    The clients use the znodes under `/splitbrain`, without a login or TLS.

    Args:
        reads: `quorum` precedes each read with a request that needs a quorum. `sync` precedes it with a `sync`, and may
            return stale data after a leader change. `local` reads the node's local state.
    """

    port = PORT
    server_names = ("zookeeper", "cp-zookeeper", "clickhouse-keeper")
    proxy_ports: Mapping[str, int] = {}
    starts_empty = True
    workloads = tuple(CLIENTS)
    large_values = ("register",)
    root = "/splitbrain"

    def __init__(self, *, reads: str = QUORUM) -> None:
        if reads not in READS:
            raise UsageError(f"{NAME}: reads must be one of {', '.join(READS)}, not {reads!r}")
        self.reads = reads
        self.files_vanish = False
        self._skips_syncs = False

    @property
    def claims(self) -> Sequence[Mapping[str, Any]]:
        """The guarantees that ZooKeeper is expected to keep. Writes are always linearizable.

        The guarantee for reads depends on the option `reads`:

        - `quorum` reads are linearizable.
        - `sync` reads can be stale, but only if a replaced leader is still serving requests.
        - `local` reads can be stale, but preserve the order of each client's operations.
        """
        fresh = {QUORUM: FAULTS, SYNC: CRASHES}.get(self.reads)
        claims = (
            *(() if fresh is None else (_claim("register", "linearizable", fresh),)),
            *(() if fresh is FAULTS else (_claim("register", "sequential"),)),
            _claim("set", {"set-full": {"linearizable": self.reads == QUORUM}}),
            _claim("append", "strict-serializable"),
        )
        return except_under(claims, ["power"] if self._skips_syncs else [])

    @property
    def claim_reasons(self) -> Sequence[str]:
        reasons = []
        if self.reads != QUORUM:
            reasons.append(reason("allow stale reads", f"{self.reads} reads need no quorum", "set `reads: quorum`"))
        if self._skips_syncs:
            reasons.append(lost_under("in a power loss", "the servers run with `forceSync=no`"))
        return reasons

    def follow(self, deployment: Deployment) -> None:
        self._skips_syncs = deployment.sets("force_?Sync", "no|false")  # ClickHouse Keeper has the underscore

    def meet(self, workload: Workload) -> None:
        """Records whether the workload deletes znodes."""
        self.files_vanish = isinstance(workload, Register) and workload.deletes

    async def prepare(self, workload: str, servers: Servers) -> None:
        await prepared(NAME, servers, GREETING, partial(create, servers, self.root))

    def client(self, workload: str, servers: Servers, node: str) -> ZooKeeperClient:
        dial = partial(servers.dial, node)
        return CLIENTS[workload](dial, reads=self.reads, files_vanish=self.files_vanish, root=self.root)

    def own_copies(self, workload: str, servers: Servers) -> Copies:
        def reader(node: str) -> ZooKeeperClient:
            dial = partial(servers.dial, node)
            return CLIENTS[workload](dial, reads=LOCAL, files_vanish=self.files_vanish, root=self.root)

        return on_each(servers.nodes, reader)

    async def primaries(self, servers: Servers) -> Sequence[str]:
        """Returns the nodes that report being the leader in the highest epoch."""
        return await leaders(servers)


def _claim(workload: str, expect: Any, nemeses: Sequence[str] = FAULTS) -> Mapping[str, Any]:
    return {"expect": expect, "workload": workload, "nemeses": list(nemeses)}
