"""The NATS clients of each workload, and the lookup and reading of the stream's leader and replicas."""

import asyncio
from collections import Counter
from collections.abc import Awaitable, Callable, Mapping, Sequence
from functools import partial
from itertools import count
from socket import socket
from typing import Any, ClassVar

from splitbrain.harness.contracts.client import Failed
from splitbrain.harness.contracts.target import Copies, OnAnotherShard
from splitbrain.harness.history.operation import Operation
from splitbrain.targets.nats.wire import NO_RESPONDERS, NO_STREAM, Connection, JetStream, Stored, failure
from splitbrain.targets.protocols.access import Access
from splitbrain.targets.protocols.connections import Tls
from splitbrain.targets.protocols.request_errors import NotSent, Refusal, Unanswered

# The NATS clients of each workload. Writers publish to a subject, and readers fetch messages from a consumer.
#
# Like a typical application, a client creates the stream if the stream is missing. A client never sends a message
# twice, because retries would hide how often responses are lost.

LOOK_S_MAX = 1.0
"""The time in seconds that a client may take to find or create a missing stream. After that, its operation fails."""

CONSUMER_S_MAX = 60
"""The time after which the server deletes an idle consumer."""


class NatsClient:
    """The base class of the NATS clients. A client connects to one node and dispatches operations to its methods.

    `name` must be unique among the clients. If the client has to create the stream, the stream gets `replicas`
    replicas.
    """

    does: ClassVar[dict[str, Callable[[Any, Operation], Awaitable[Any]]]]
    reads: ClassVar[str]

    def __init__(
        self,
        dial: Callable[[], Awaitable[socket]],
        name: str,
        replicas: int,
        login: tuple[str, str] | None = None,
        tls: Tls | None = None,
    ) -> None:
        self.stream = JetStream(Connection(dial, name, login, tls))
        self._replicas = replicas
        self._missing = False

    async def open(self) -> None:
        await self.stream.connection.open()

    async def invoke(self, op: Operation) -> Operation:
        function = self.does.get(op.f)
        if function is None:
            raise Failed({"type": "unknown", "text": f"this client does not support the operation {op.f!r}"})
        if self._missing:
            await self._make_stream()
        try:
            return op.ok(await function(self, op))
        except Unanswered as problem:
            self._missing = isinstance(problem, Refusal) and problem.code in (NO_RESPONDERS, NO_STREAM)
            raise failure(problem, harmless=op.f == self.reads) from problem

    async def close(self) -> None:
        self.stream.connection.drop()

    async def _make_stream(self) -> None:
        try:
            async with asyncio.timeout(LOOK_S_MAX):
                await self.stream.create(self._replicas)
        except (Unanswered, TimeoutError) as problem:  # the operation has not been sent yet
            text = str(problem) or f"the stream lookup timed out after {LOOK_S_MAX:g} s"
            raise Failed({"type": "no-stream", "text": text}) from problem
        self._missing = False


class SetClient(NatsClient):
    """A client that stores each set in a subject. A read creates a consumer and fetches all messages in the subject."""

    async def add(self, op: Operation) -> Any:
        await self.stream.publish(f"set.{op.key}", op.value)
        return op.value

    async def read(self, op: Operation) -> list[int]:
        consumer = await self.stream.consumer(f"set.{op.key}", first=1, unused_s=1)
        return sorted(message.value for message in await self.stream.fetch(consumer))

    does: ClassVar = {"add": add, "read": read}
    reads: ClassVar = "read"


class LogClient(NatsClient):
    """A client that stores each log in a NATS subject. The offset of a message is its sequence number in the stream.

    One JetStream consumer delivers the messages of all logs. The client remembers the last sequence number read, so a
    new consumer can continue from there.
    """

    _logs: frozenset[str] = frozenset()
    _place: int = 0
    _consumer: str | None = None

    async def assign(self, op: Operation) -> Any:
        self._logs = frozenset(f"log.{key}" for key in op.value)
        return op.value

    async def send(self, op: Operation) -> Any:
        [[_, key, message]] = op.value
        return [["send", key, [await self.stream.publish(f"log.{key}", message), message]]]

    async def poll(self, op: Operation) -> Any:
        consumer, self._consumer = self._consumer, None  # the consumer's position is unknown until it responds
        consumer = consumer or await self.stream.consumer("log.>", first=self._place + 1, unused_s=CONSUMER_S_MAX)
        found = await self.stream.fetch(consumer)
        self._consumer = consumer
        polled: dict[str, list[list[int]]] = {}
        for message in found:
            self._place = message.sequence
            if message.subject in self._logs:
                polled.setdefault(message.subject.removeprefix("log."), []).append([message.sequence, message.value])
        return [["poll", polled]]

    does: ClassVar = {"assign": assign, "send": send, "poll": poll}
    reads: ClassVar = "poll"


CLIENTS: dict[str, type[NatsClient]] = {"set": SetClient, "log": LogClient}


# The stream's leader and replicas, as NATS servers report them.

PORT = 4222
ASK_S_MAX = 1.0

Login = tuple[str, str] | None
"""A user and a password, if the servers require them."""

_numbers = count(1)


def unique_name(kind: str) -> str:
    """Returns a name for a connection that no other connection has."""
    return f"{kind}{next(_numbers)}"


def connection_to(servers: Access, node: str, login: Login = None) -> Connection:
    return Connection(servers.dialer(node), unique_name("q"), login, servers.security.tls_after_greeting(node))


def group_in(stream: Mapping[str, Any], line: Connection) -> dict[str, Any]:
    """Returns the leader and the replicas in the information on a stream. A single server may report none."""
    return stream.get("cluster") or {"leader": line.info.get("server_name")}


def holders_in(group: Mapping[str, Any]) -> list[str]:
    """Returns the names of the servers that have a replica of the stream, beginning with the leader."""
    names = (group.get("leader"), *(replica.get("name") for replica in group.get("replicas", ())))
    return [name for name in names if name]


def is_complete(group: Mapping[str, Any] | None) -> bool:
    """Returns whether the stream has a leader, and all replicas are up to date."""
    return (
        group is not None and bool(group.get("leader")) and all(one.get("current") for one in group.get("replicas", ()))
    )


async def stream_group(line: Connection) -> dict[str, Any] | None:
    """Asks for the stream's leader and replicas, and closes the connection. Returns None on an error or a timeout."""
    try:
        return group_in(await asyncio.wait_for(JetStream(line).info(), ASK_S_MAX), line)
    except TimeoutError, Unanswered:
        return None
    finally:
        line.drop()


async def stream_leaders(servers: Access, login: Login = None) -> Sequence[str]:
    """Returns the stream leader that most nodes report. Servers have their own names, which need not be the nodes'."""
    lines = {node: connection_to(servers, node, login) for node in servers.nodes}
    groups = await asyncio.gather(*map(stream_group, lines.values()))
    nodes = {line.info.get("server_name"): node for node, line in lines.items()}
    votes = Counter(str(group.get("leader")) for group in groups if group)
    return [node for name, _ in votes.most_common(1) if (node := nodes.get(name) or servers.node_at(name))]


# Reads the stream's replicas one by one.
#
# The servers place each consumer on a replica of their own choice, whichever node the client asks. The final reads may
# therefore all miss a stale replica.

PLACEMENTS_MAX = 30
"""With five replicas, this many consumers all miss a given one once in 800 times. The comparison then tries again."""


def copies_on(servers: Access, names: Mapping[str, str | None], workload: str, login: Login) -> Copies:
    """Returns the replicas. `names` has the server's name for each node, and for each replica that no node reports."""

    def reader(label: str) -> ReplicaReader:
        node = label if label in servers.nodes else servers.nodes[0]
        return ReplicaReader(JetStream(connection_to(servers, node, login)), names[label], workload)

    return Copies({label: partial(reader, label) for label in names}, serve_reads=True)


class ReplicaReader:
    """A client that reads the sets or the logs on one server. If servers report no names, it takes any consumer."""

    def __init__(self, stream: JetStream, server: str | None, workload: str) -> None:
        self._stream = stream
        self._server = server
        self._workload = workload
        self._messages: list[Stored] | None = None

    async def open(self) -> None:
        holders = holders_in(group_in(await self._stream.info(), self._stream.connection))
        if self._server is None or self._server in holders:
            self._messages = await self._stream.fetch(await self._own_consumer())

    async def invoke(self, op: Operation) -> Operation:
        if self._messages is None:
            raise OnAnotherShard
        values = [message.value for message in self._messages if message.subject == f"{self._workload}.{op.key}"]
        return op.ok(sorted(values) if self._workload == "set" else values)

    async def close(self) -> None:
        self._stream.connection.drop()

    async def _own_consumer(self) -> str:
        """Creates consumers until one is on the server. No request can choose the place."""
        for _ in range(PLACEMENTS_MAX):
            consumer = await self._stream.consumer(f"{self._workload}.>", first=1, unused_s=1)
            if self._server is None or self._stream.consumer_server in (self._server, None):
                return consumer
        raise NotSent(f"none of {PLACEMENTS_MAX} new consumers was placed on {self._server}")
