"""The servers that hold a copy of the data, and the clients that read from those replicas."""

from collections import Counter
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from functools import partial
from typing import Any, NamedTuple, Protocol

from pydantic import BaseModel, ConfigDict

from splitbrain.checkers.replica_reads import NAME, PRIMARY, REPLICA, Level, weaker
from splitbrain.harness.contracts.client import Client
from splitbrain.harness.contracts.protocol import Servers
from splitbrain.harness.contracts.target import AskPosition, Copies, Position
from splitbrain.harness.history.operation import Operation, state_of
from splitbrain.targets.protocols.access import Address

# The servers that hold a copy of the data, as a probe finds them and the plan stores them.

DELAYED = "it is a delayed replica"
ARBITER = "it is an arbiter"
SENTINEL = "it is a sentinel"
NO_TABLES = "the tables have not reached it"

_WITHOUT_COPY = (ARBITER, SENTINEL, NO_TABLES)
"""The reasons which show that a server gets no writes. Any other unread server may have confirmed a commit."""


class Holders(BaseModel):
    """The result of the search for copies."""

    model_config = ConfigDict(frozen=True, extra="forbid", defer_build=True)

    readable: list[Address]
    unread: dict[str, str] = {}
    """The reason for each node whose server has no copy to compare."""
    read_only: list[Address] = []
    """Those of `readable` that said that they accept no writes."""
    replica_level: Level | None = None
    """What the replicas promise their readers while no commit is discarded. None if they are not to serve reads."""
    never_diverge: bool = False
    """Whether a server never combines a commit that was discarded with those that have replaced it."""

    @property
    def delayed(self) -> list[str]:
        """The nodes whose replicas lag on purpose. They are not read, but may confirm commits and be promoted."""
        return [node for node, why in self.unread.items() if why == DELAYED]

    def by_name(self) -> dict[str, Address]:
        """Names each readable server by its node, or by `node:port` if the node has several."""
        servers = Counter(node for node, _ in self.readable)
        return {node if servers[node] == 1 else f"{node}:{port}": (node, port) for node, port in self.readable}

    def copies(self, reader: Callable[[str, int], Client]) -> Copies:
        """Returns the copies, given the function that creates the reader of a node and a port."""
        readers = {name: partial(reader, *address) for name, address in self.by_name().items()}
        return Copies(readers, self.unread)

    def positions(
        self, servers: Servers, position: Callable[[str, int], Awaitable[Position | None]]
    ) -> dict[str, AskPosition]:
        """Returns the question for each node that may be promoted, given the function that asks a node and a port."""
        unread = (node for node, why in self.unread.items() if why not in _WITHOUT_COPY)
        addresses = [*self.readable, *((node, servers.port_of(node)) for node in unread)]
        return {node: partial(position, node, port) for node, port in addresses}


def agreement_claims(holders: Holders | None, workloads: Iterable[str], nemeses: Sequence[str]) -> list[dict[str, Any]]:
    """Returns the claims that the copies become equal again, if there are several."""
    if holders is None or len(holders.readable) < 2:
        return []
    return [{"expect": "replicas-agree", "workload": workload, "nemeses": list(nemeses)} for workload in workloads]


def on_each(nodes: Iterable[str], reader: Callable[[str], Client]) -> Copies:
    """Returns the copies of a system in which each of `nodes` has one."""
    return Copies({node: partial(reader, node) for node in nodes})


def candidates(servers: Servers, *usual_ports: int) -> list[Address]:
    """Returns the addresses at which a server may listen. Those of the clients, which may be proxies, come last."""
    bound = [(node, servers.port_of(node)) for node in servers.nodes]
    ports = dict.fromkeys((*usual_ports, *(port for _, port in bound)))
    lasting = [node for node in servers.system.nodes if not node.one_shot and not node.idle]
    others = [
        (node.name, port)
        for node in lasting
        for port in ports
        if node.name in servers.nodes or port in (*node.ports, servers.port_of(node.name))
    ]
    return [*(address for address in others if address not in bound), *bound]


# What the protocols share for the workload `replica-reads`: its client, and the form of its claims.

WRITES_LIKE = "append"
"""The workload whose lists and writing client `replica-reads` uses."""


def data_of(workload: str) -> str:
    """Returns the workload whose tables or collections hold the data of `workload`."""
    return WRITES_LIKE if workload == NAME else workload


class Seen(NamedTuple):
    """The result of a read-only transaction."""

    lists: Mapping[int, Sequence[int]]
    is_of_replica: bool
    connection: object
    """Differs from the previous result's if the client has reconnected, or the server has restarted."""


class Reader(Protocol):
    """A connection to one server, whatever its role. It opens, and reopens, when a read needs it."""

    async def read(self, keys: Sequence[int]) -> Seen:
        """Reads lists from one snapshot, if the server offers snapshots. Raises `Failed`."""
        ...

    def close(self) -> None: ...


class ReplicaReadsClient:
    """A client that writes as that of `append` does, and reads from one server.

    That server is on the client's own node, so that a fault of another replica does not hold the client up. The servers
    without clients, such as those behind a proxy, are shared out among all clients.
    """

    def __init__(
        self, writer: Client, reader: Callable[[str, int], Reader], holders: Holders, servers: Servers, node: str
    ) -> None:
        self._writer = writer
        self._make_reader = reader
        self._node_count = len(servers.nodes)
        named = holders.by_name().items()
        own = [(name, address) for name, address in named if address[0] == node or address[0] not in servers.nodes]
        self._choices = own or list(named)
        self._readers: dict[str, Reader] = {}
        self._connection: object = None
        self._connected_ns = 0
        self._read_from: str | None = None

    @property
    def server(self) -> str | None:
        return self._read_from or state_of(self._writer).server

    async def open(self) -> None:
        """Connects to nothing yet, because a replica serves reads even while there is no primary."""

    async def invoke(self, op: Operation) -> Operation:
        if op.f != "read":
            self._read_from = None
            return await self._writer.invoke(op)
        turn = (op.process or 0) // self._node_count
        server, address = self._choices[turn % len(self._choices)]
        self._read_from, _ = address
        if server not in self._readers:
            self._readers[server] = self._make_reader(*address)
        seen = await self._readers[server].read(op.value["keys"])
        if seen.connection != self._connection:  # the time names it, since a counter would start again in a new client
            self._connection, self._connected_ns = seen.connection, op.time
        lists = {str(key): list(elements) for key, elements in seen.lists.items()}
        role = REPLICA if seen.is_of_replica else PRIMARY
        return op.ok({"server": server, "role": role, "connection": self._connected_ns, "lists": lists})

    async def close(self) -> None:
        for reader in self._readers.values():
            reader.close()
        await self._writer.close()


def replica_claims(best: Level, ordered_despite: Sequence[str], whole_despite: Sequence[str]) -> list[dict[str, Any]]:
    """Returns the claims of replicas that keep the level `best` as long as no commit is discarded.

    No commit is discarded under the faults `ordered_despite`. Under `whole_despite`, commits vanish only as a whole.
    """
    remaining = weaker(best, "atomic")
    if remaining == best:
        return [_claim(best, whole_despite)]
    despite_losses = [] if set(whole_despite) <= set(ordered_despite) else [_claim(remaining, whole_despite)]
    return [_claim(best, ordered_despite), *despite_losses]


def _claim(level: Level, nemeses: Sequence[str]) -> dict[str, Any]:
    return {"id": f"{NAME}-{level}", "expect": {NAME: {"level": level}}, "workload": NAME, "nemeses": list(nemeses)}


# A client for databases whose replicas can answer reads.


class LocalReads:
    """A client that writes to the primary and reads from its assigned node."""

    def __init__(self, writer: Client, reader: Client) -> None:
        self._writer = writer
        self._reader = reader
        self._used = writer

    @property
    def server(self) -> str | None:
        return state_of(self._used).server

    async def open(self) -> None:
        """Does nothing, because the client connects on demand. It uses two nodes, and either of them may be down."""

    async def invoke(self, op: Operation) -> Operation:
        reads = op.f == "read" or (op.f == "txn" and all(f == "r" for f, _, _ in op.value))
        self._used = self._reader if reads else self._writer
        return await self._used.invoke(op)

    async def close(self) -> None:
        await self._writer.close()
        await self._reader.close()
