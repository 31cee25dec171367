"""What the protocols share for the workload `replica-reads`: its client, and the form of its claims."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Any, NamedTuple, Protocol

from splitbrain.checkers._replica_reads import NAME, PRIMARY, REPLICA, Level, weaker
from splitbrain.harness.contracts._replies import OfClient
from splitbrain.harness.contracts._wire_protocol import Servers
from splitbrain.harness.contracts.client import Client
from splitbrain.harness.contracts.operation import Operation
from splitbrain.targets._protocols.copies import Holders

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
        return self._read_from or OfClient(self._writer).server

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
