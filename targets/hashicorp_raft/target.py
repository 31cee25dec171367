"""The hashicorp/raft target, with its options, claims and error codes."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import ClassVar

from splitbrain.harness.contracts._load.endpoints import Endpoint
from splitbrain.harness.contracts.claims import Claim
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.options import integer
from splitbrain.harness.contracts.target import Bug, CommandService, Daemon, Membership, Trial
from splitbrain.targets import registers
from splitbrain.targets.hashicorp_raft import building
from splitbrain.targets.line_membership import LineMembership
from splitbrain.targets.versions import release

FAULTS = ("partition", "kill", "pause", "clock", "packet", "power", "membership")

DEFINITE = frozenset(("not-leader", "no-leader", "busy"))
"""The server's error codes for requests that were not appended to the log."""


@dataclass(frozen=True, slots=True)
class HashicorpRaft:
    service: CommandService
    version: str | None = None
    name: str = "hashicorp-raft"
    workloads: Sequence[str] = registers.WORKLOADS
    membership: Membership | None = None
    trials: Sequence[Trial] = ()
    bugs: Sequence[Bug] = ()
    recovery_s: float = 2
    standalone: ClassVar[bool] = True
    variants: ClassVar[Sequence[Mapping[str, int]]] = ({"snapshot_count": 20}, {"snapshot_count": 100})

    @property
    def claims(self) -> Sequence[Claim]:
        """The guarantees that hashicorp/raft is expected to keep.

        They cover power loss, because the library syncs log entries before acknowledging them.
        """
        return registers.claims(self.name, FAULTS)

    def build(self) -> None:
        building.build(self.version)

    def endpoint_of(self, nodes: Sequence[str], node: str) -> Endpoint:
        return Endpoint(registers.PORT)

    def client(self, workload: str, cluster: Cluster, node: str) -> registers.KeyClient:
        return registers.client(workload, cluster, node, system=self.name, definite=DEFINITE)

    async def ready(self, cluster: Cluster) -> None:
        await registers.ready(cluster, self.name)

    async def primaries(self, cluster: Cluster) -> Sequence[str]:
        """Returns the nodes that report being the leader.

        If several do, returns only the nodes with the highest term.
        """
        return await registers.primaries(cluster)

    async def replica(self, cluster: Cluster, node: str) -> Mapping[str, str] | None:
        return await registers.replica(cluster, node)


def hashicorp_raft(*, snapshot_count: int = 1000, version: str | None = None) -> HashicorpRaft:
    """hashicorp/raft: a Go library for Raft, wrapped in a key-value server that is built with Go on first use.

    Args:
        snapshot_count: number of log entries after which a node writes a snapshot.
        version: the release of the library to build with, 1.4.0 or later; by default 1.7.3.
    """
    entries = integer("hashicorp-raft", "snapshot_count", snapshot_count, min=2, max=10_000_000)
    version = None if version is None else release("hashicorp-raft", version)
    program = str(building.binary(version))

    def daemons(node: str, addresses: Mapping[str, str], data: str) -> Sequence[Daemon]:
        members = [f"{name}={address}" for name, address in addresses.items()]
        return [Daemon("raft", (program, node, data, str(entries), *members), registers.PORT)]

    service = CommandService(daemons, packages=(), programs=(), files=(program,))
    return HashicorpRaft(service, version, membership=LineMembership("hashicorp-raft", DEFINITE))
