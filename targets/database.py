"""A bundled database, which is a protocol and its daemons, and what such databases share to run their servers."""

import asyncio
import re
from collections.abc import Awaitable, Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import Any

from splitbrain.harness.basics.errors import NodeError, UnknownName, UsageError
from splitbrain.harness.contracts.checker import Claim
from splitbrain.harness.contracts.client import Client, Endpoint, Failed, Indeterminate, SyncClient
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.excuse import Excuse
from splitbrain.harness.contracts.protocol import WireProtocol
from splitbrain.harness.contracts.system import CommandService, System
from splitbrain.harness.contracts.target import Copies, Membership, OperatorCommand, ReadReplica, Target
from splitbrain.harness.contracts.workload import Workload
from splitbrain.targets.protocols.access import Access
from splitbrain.targets.protocols.request_errors import Unanswered, failure


@dataclass(kw_only=True)
class Database(Target):
    """The target that runs the daemons of `service`, and takes its clients, readiness and primaries from `protocol`.

    The servers have no other settings than those of the daemons, so they are not probed, and `claims` follows from the
    target's options. `login` has the fields of the `Endpoint` for scenarios. The fields after `has_numbered_ports`
    are those of `Target`.
    """

    name: str
    protocol: WireProtocol
    service: CommandService
    claims: Sequence[Claim]
    login: Mapping[str, str] = field(default_factory=dict)
    has_numbered_ports: bool = False
    """Whether each server has its own port (see `numbered_port`)."""

    recovery_s: float
    is_database: bool = True
    standalone: bool = False
    nodes_needed: int | None = None
    reuse_disks: bool | None = None
    membership: Membership | None = None
    operator_commands: Mapping[str, OperatorCommand] = field(default_factory=dict)
    replica: ReadReplica | None = None
    variants: Sequence[Mapping[str, Any]] = ()
    expected_exits: Sequence[str] = ()
    dropped_claims: Sequence[str] = ()
    claim_basis: str = ""
    excuses: Sequence[Excuse] = ()
    build: Callable[[], None] = lambda: None

    def __post_init__(self) -> None:
        self.workloads = self.protocol.workloads
        self.large_values = self.protocol.large_values
        self.isolation = self.protocol.isolation
        self.ideals = self.protocol.ideals
        self.excuses = self.excuses or self.protocol.excuses
        self.own_copies = self._own_copies if self.protocol.own_copies else None
        self.workload = self.workloads[0]

    def meet(self, workload: Workload) -> None:
        self.workload = workload.name
        self.protocol.meet(workload)

    def servers(self, cluster: Cluster) -> Access:
        return (numbered_servers if self.has_numbered_ports else equal_servers)(cluster, self.protocol.port)

    def endpoint_of(self, nodes: Sequence[str], node: str) -> Endpoint:
        port = self.protocol.port
        return Endpoint(numbered_port(port, nodes, node) if self.has_numbered_ports else port, **self.login)

    def client(self, workload: str, cluster: Cluster, node: str) -> Client | SyncClient:
        if workload not in self.workloads:
            supported = ", ".join(self.workloads)
            raise UnknownName(f"{self.name} has no client for workload {workload!r}; supported: {supported}")
        return self.protocol.client(workload, self.servers(cluster), node)

    async def ready(self, cluster: Cluster) -> None:
        await self.protocol.prepare(self.workload, self.servers(cluster))

    async def primaries(self, cluster: Cluster) -> Sequence[str]:
        return await self.protocol.primaries(self.servers(cluster))

    def _own_copies(self, workload: str, cluster: Cluster) -> Copies | None:
        copies = self.protocol.own_copies
        return copies(workload, self.servers(cluster)) if copies and workload in self.workloads else None


def claim_of(system: str, workload: str, expect: Any, nemeses: Collection[str], suffix: str = "") -> Claim:
    """Returns a claim that is named after its workload. An entry of a protocol's `claims` has the next three values."""
    return Claim.of(f"{system}-{workload}{suffix}", expect, workload=workload, nemeses=nemeses)


def replicas_agree(system: str, workloads: Iterable[str], nemeses: Collection[str]) -> list[Claim]:
    """Returns the claims that all nodes hold the same data again after these faults."""
    return [claim_of(system, workload, "replicas-agree", nemeses, "-replicas") for workload in workloads]


def equal_servers(cluster: Cluster, port: int) -> Access:
    """Returns the servers of a system in which every node serves clients on the same port."""
    return Access(cluster, System.of_equals(cluster.nodes), lambda _: port)


def numbered_servers(cluster: Cluster, first_port: int) -> Access:
    return Access(cluster, System.of_equals(cluster.nodes), partial(numbered_port, first_port, cluster.nodes))


def numbered_port(first_port: int, nodes: Iterable[str], node: str) -> int:
    """Returns a port that no other node has.

    Some servers report their primary by address, but clients connect to nodes by name. The port in such an address
    identifies the node on any cluster.
    """
    return first_port + sorted(nodes).index(node)


# Shared code for membership changes of real systems: timeouts, error classification and replica moves.

READ_S_MAX, CHANGE_S_MAX = 5.0, 10.0
TRIES, PAUSE_S = 5, 1.0


async def read_members[T](system: str, ask: Callable[[], Awaitable[T]]) -> T:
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


async def change_members(system: str, request: Awaitable[object], definite: Collection[int | str] = ()) -> None:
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
        holders = await read_members(self.system, partial(self.holders, cluster))
        return [node for node in cluster.nodes if node in holders or node not in self._leaving]

    async def leave(self, cluster: Cluster, node: str) -> None:
        """Moves the node's replica to another node.

        Raises `Failed` if the node has no replica, or if every other node already has a replica.
        """
        holders = await read_members(self.system, partial(self.holders, cluster))
        if node not in holders or len(holders) >= len(cluster.nodes):
            why = "every node has a replica" if node in holders else f"{node} has no replica"
            raise Failed({"type": "not-movable", "text": why})
        self._leaving.add(node)
        await change_members(self.system, self.move(cluster, node))

    async def join(self, cluster: Cluster, node: str) -> None:
        """Marks the node as a member again, so that it can receive a replica later. Sends no request to the cluster."""
        self._leaving.discard(node)


# The `version` option of real systems, and the registries that their releases are downloaded from.

Packages = tuple[Mapping[str, Any], ...]

_JAVA_LOG = {"maven": "org.slf4j:slf4j-simple", "version": "1.7.36", "dependencies": True, "modules": "."}
"""The Maven package of a logging backend that writes to standard error. Without a backend, Kafka logs nothing."""


def downloads(system: str, version: Any) -> Packages:
    """Returns the packages to download for a version of `system`. Raises `UsageError` for an invalid version.

    If `version` is None, the installed release is used and the result is empty.
    """
    if version is None:
        return ()
    number = release(system, version)
    return tuple({"version": number, **package} for package in _RELEASES[system](number))


def release(system: str, version: Any) -> str:
    """Returns `version` as a string. Raises `UsageError` if it is not a release number such as `3.5.1`."""
    if isinstance(version, float):
        raise UsageError(f"{system}: write the version in quotes, because an unquoted 3.10 is parsed as the number 3.1")
    if not re.fullmatch(r"[0-9]{1,4}(\.[0-9]{1,4}){0,3}", str(version)):
        raise UsageError(f"{system}: version must be a release number, such as 3.5.1, not {version!r}")
    return str(version)


def at_least(system: str, version: Any, first: tuple[int, ...]) -> bool:
    """Returns whether `version` is at least the release `first`. Raises `UsageError` for an invalid version.

    Returns False if `version` is None, because the number of the installed release is unknown.
    """
    return version is not None and tuple(map(int, release(system, version).split("."))) >= first


def _etcd(version: str) -> Packages:
    """Returns the packages of an etcd release: a Go module for 3.5 and later, and otherwise a conda package."""
    if not at_least("etcd", version, (3, 5)):
        return ({"conda": "etcd"},)
    return ({"go": "go.etcd.io/etcd/server/v3", "name": "etcd"},)


_RELEASES: Mapping[str, Callable[[str], Packages]] = {
    "etcd": _etcd,
    "kafka": lambda _: ({"maven": "org.apache.kafka:kafka_2.13", "dependencies": True, "modules": "."}, _JAVA_LOG),
    "mariadb": lambda _: ({"debian": "mariadb-server-core", "programs": "usr/sbin"},),
    "mongodb": lambda _: ({"conda": "mongodb"},),
    "nats": lambda _: ({"go": "github.com/nats-io/nats-server/v2"},),
    "postgresql": lambda _: ({"conda": "postgresql"},),
    "pysyncobj": lambda version: ({"pypi": "pysyncobj", "modules": f"pysyncobj-{version}"},),
    "rabbitmq": lambda _: ({"conda": "rabbitmq-server"},),
    "redis": lambda _: ({"conda": "redis-server"},),
    "zookeeper": lambda _: tuple(
        {"maven": f"org.apache.zookeeper:{name}", "modules": "."} for name in ("zookeeper", "zookeeper-jute")
    ),
}


# Shared code for the operator commands of real systems.


def operator_command(request: Callable[[Cluster, str], Awaitable[object]], on: str = "") -> OperatorCommand:
    """Returns the command that sends a request to a node. `request` raises `Unanswered`."""

    async def run(cluster: Cluster, node: str) -> None:
        try:
            await request(cluster, node)
        except Unanswered as problem:
            raise failure(problem, "refusal", lambda _: False, harmless=False) from problem

    return OperatorCommand(run, on)


# JVM options for short-lived servers.


def java(*, heap_mb: int) -> tuple[str, ...]:
    return (
        "java",
        "-XX:TieredStopAtLevel=1",  # the optimizing compiler would take most of the run
        "-XX:-UseDynamicNumberOfCompilerThreads",  # queries free memory before each compilation
        "-XX:-UsePerfData",  # reads the clock on each class load
        "-XX:+UseSerialGC",
        f"-Xms{heap_mb // 2}m",
        f"-Xmx{heap_mb}m",
        "-XX:+UseTransparentHugePages",
    )
