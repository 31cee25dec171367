"""The network of the Python simulator: links between nodes, connections of clients, and their faults."""

import asyncio
import json
import random
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import asdict
from heapq import heappush
from typing import Any, Protocol

from splitbrain.harness.basics.errors import Unsupported, UsageError
from splitbrain.harness.clusters.sim.loop import SimLoop
from splitbrain.harness.clusters.sim.machine import PAUSED, STOPPED, Machine, Process, copy_body
from splitbrain.harness.contracts.abilities import Dependency, Disruption
from splitbrain.harness.contracts.cluster import Drops, Network, Shape, combine
from splitbrain.harness.contracts.system import Delays
from splitbrain.harness.history.faults import Evidence, Status
from splitbrain.harness.node import RpcError
from splitbrain.harness.traffic.messages import Fate, Message, MessageObserver

# One direction of the network between two nodes, with the faults that affect this direction.
#
# Like TCP, a link delivers messages in order, unless a packet fault reorders them. A lost message is never
# retransmitted and does not delay later messages. This resembles a dropped TCP connection.

MS_NS = 1_000_000

FRAME_BYTES = 66
"""The size of the Ethernet, IPv4 and TCP headers (with timestamps) of a message. Only rate-limited links count these
bytes."""

QUEUE_BYTES_MAX = 131_072
"""The queue size of a rate-limited link. Excess messages are dropped, as in a router."""

REORDER_NS_MAX = 20 * MS_NS
"""The maximum extra delay of a reordered message."""

CHANCE_BITS = 32

Deliver = Callable[[str, dict[str, Any]], None]


class Link:
    """A link that carries messages from `source` to `dest` and passes them to `deliver(source, body)`.

    Without faults, each message's latency is drawn uniformly from the range `latency_ns`, using the random generator
    `stream`. The link's message counters are never reset.
    """

    __slots__ = (
        "_chance",
        "_copy",
        "_deliver",
        "_draw",
        "_free_ns",
        "_last_ns",
        "_loop",
        "_max_ns",
        "_min_ns",
        "_shaped",
        "_span_ns",
        "cuts",
        "dest",
        "dropped",
        "duplicated",
        "lost",
        "reordered",
        "sent",
        "shape",
        "source",
    )

    def __init__(
        self,
        loop: SimLoop,
        source: str,
        dest: str,
        deliver: Deliver,
        *,
        latency_ns: tuple[int, int],
        stream: random.Random,
    ) -> None:
        self.source = source
        self.dest = dest
        self.cuts = 0
        self.shape = Shape()
        self.sent = self.dropped = self.lost = self.duplicated = self.reordered = 0
        self._loop = loop
        self._deliver = deliver
        self._copy = copy_body
        self._draw = stream.getrandbits
        self._min_ns, self._max_ns = latency_ns
        self._span_ns = self._max_ns - self._min_ns
        self._last_ns = self._free_ns = 0
        self._shaped = False
        self._chance = {"loss": 0, "duplicate": 0, "reorder": 0}

    def send(self, body: dict[str, Any]) -> None:
        """Sends a copy of `body`."""
        self.sent += 1
        if self.cuts:
            self.dropped += 1
            return
        if self._shaped:
            self._send_shaped(body)
            return
        loop = self._loop
        when_ns = loop.now_ns + self._min_ns + (self._span_ns * self._draw(16) >> 16)
        if when_ns < self._last_ns:
            when_ns = self._last_ns
        self._last_ns = when_ns
        heappush(loop.heap, (when_ns, loop.sequence(), self._arrive, (self._copy(body),)))

    def reshape(self, shapes: Iterable[Shape]) -> None:
        """Replaces the link's packet faults with the combination of `shapes`. Only later messages are affected."""
        self.shape = shape = combine(shapes)
        self._shaped = shape != Shape()
        self._chance = {name: round(getattr(shape, name) * (1 << CHANCE_BITS)) for name in self._chance}

    def counters(self) -> dict[str, int]:
        """Returns the link's message counts since the start of the run, keyed by the names used in fault evidence."""
        return {
            "dropped_packets": self.dropped,
            "lost_packets": self.lost,
            "duplicated_packets": self.duplicated,
            "reordered_packets": self.reordered,
            "sent_packets": self.sent,
        }

    def _arrive(self, body: dict[str, Any]) -> None:
        if self.cuts:
            self.dropped += 1
        else:
            self._deliver(self.source, body)

    def _send_shaped(self, body: dict[str, Any]) -> None:
        if self._happens("loss"):
            self.lost += 1
            return
        copies = 1
        if self._happens("duplicate"):
            self.duplicated += 1
            copies = 2
        for _ in range(copies):
            self._transmit(self._copy(body))

    def _transmit(self, body: dict[str, Any]) -> None:
        departs_ns = self._serialise(body) if self.shape.rate_kbit else self._loop.now_ns
        if departs_ns is None:
            self.lost += 1
            return
        jitter_ns = round(self.shape.jitter_ms * MS_NS)
        delay_ns = round(self.shape.delay_ms * MS_NS) + self._between(-jitter_ns, jitter_ns)
        when_ns = departs_ns + max(0, delay_ns) + self._between(self._min_ns, self._max_ns)
        if self._happens("reorder"):
            self.reordered += 1
            when_ns += self._between(0, REORDER_NS_MAX)
        else:
            self._last_ns = when_ns = max(when_ns, self._last_ns)
        self._loop.post(when_ns, self._arrive, body)

    def _serialise(self, body: dict[str, Any]) -> int | None:
        """Returns the time at which the message's last bit is sent, or None if the link's queue is full."""
        now_ns, rate_kbit = self._loop.now_ns, self.shape.rate_kbit
        size = FRAME_BYTES + len(json.dumps(body, separators=(",", ":")))
        starts_ns = max(now_ns, self._free_ns)
        if (starts_ns - now_ns) * rate_kbit / (8 * MS_NS) + size > QUEUE_BYTES_MAX:
            return None
        self._free_ns = starts_ns + round(size * 8 * MS_NS / rate_kbit)
        return self._free_ns

    def _happens(self, what: str) -> bool:
        chance = self._chance[what]
        return chance > 0 and self._draw(CHANCE_BITS) < chance

    def _between(self, low: int, high: int) -> int:
        return low + ((high - low) * self._draw(32) >> 32)


# Network faults in the Python simulator. Faults may overlap. The evidence for a fault comes from the message counters
# of the links.


class SimNetwork(Network):
    """A network with one link for every ordered pair of nodes. Each node also has a link to itself.

    `base` holds packet faults that apply for the whole run, except on a node's link to itself. `make` creates each
    link. `delays` holds the mean latency of the links between regions.
    """

    def __init__(
        self,
        loop: SimLoop,
        deliver: Mapping[str, Deliver],
        *,
        latency_ns: tuple[int, int],
        base: Shape,
        stream: random.Random,
        make: Callable[..., Link] = Link,
        delays: Delays | None = None,
    ) -> None:
        self._links: dict[str, dict[str, Link]] = {}
        for source in deliver:
            self._links[source] = {}
            for dest, take in deliver.items():
                delay_ms = (delays or {}).get(source, {}).get(dest, 0)
                range_ns = _around(round(delay_ms * MS_NS), latency_ns) if source != dest else (0, 0)
                self._links[source][dest] = make(loop, source, dest, take, latency_ns=range_ns, stream=stream)
        self._base = base
        self._cut: dict[str, dict[Link, dict[str, int]]] = {}
        self._shaped: dict[str, dict[Link, dict[str, int]]] = {}
        self._shapes: dict[str, Shape] = {}
        self._delayed: set[str] = set()
        self._reshape(self._pairs())

    def links(self, source: str) -> Mapping[str, Link]:
        """Returns the outgoing links of a node, by destination."""
        return self._links[source]

    def cutting(self, link: Link) -> list[str]:
        """Returns the ids of the active faults that cut the link."""
        return [fault for fault, links in self._cut.items() if link in links]

    def losing(self, link: Link) -> list[str]:
        """Returns the ids of the active packet faults that can lose messages on the link."""
        shapes = [(fault, self._shapes[fault]) for fault, links in self._shaped.items() if link in links]
        return [fault for fault, shape in shapes if shape.loss or shape.rate_kbit]

    async def cut(self, fault: str, drops: Drops) -> Mapping[str, Evidence]:
        """Drops all messages in the given directions, including messages in flight. Raises `UsageError` if a fault with
        the id `fault` is already active."""
        self._check_new(fault)
        cut: dict[Link, dict[str, int]] = {}
        for dest, sources in drops.items():
            for source in sources:
                link = self._link(source, dest)
                if link not in cut:
                    cut[link] = link.counters()
                    link.cuts += 1
        self._cut[fault] = cut
        by_dest = _by(cut, lambda link: link.dest)
        return {
            dest: _applied({"drops_from": sorted(link.source for link in links if link.cuts)})
            for dest, links in by_dest.items()
        }

    async def reject(self, fault: str, drops: Drops) -> Mapping[str, Evidence]:
        """Raises `Unsupported`, because simulated messages have no connections to reset."""
        raise Unsupported("the simulator cannot reject packets, because it has no connections to reset")

    async def shape(self, fault: str, nodes: Sequence[str], shape: Shape) -> Mapping[str, Evidence]:
        """Applies a packet fault to the traffic from `nodes` to other nodes, in addition to any active faults."""
        return self._shape(fault, [link for node in nodes for link in self._others(node)], shape)

    async def dependencies(self) -> Sequence[Dependency]:
        """Returns the links that have carried a message. A node sends all of its messages on its own connections."""
        return sorted((link.source, link.dest) for link in self._pairs() if link.sent)

    async def contacts(self) -> Sequence[tuple[str, str]]:
        return await self.dependencies()

    async def disrupt(self, fault: str, links: Sequence[Dependency], disruption: Disruption) -> Mapping[str, Evidence]:
        """Degrades or drops the messages from each caller to its callee. The `replies` are those that go back."""
        if disruption.kind in ("stall", "cut"):
            return await self.cut(fault, {dest: [a for a, b in links if b == dest] for _, dest in links})
        if disruption.kind not in ("delay", "loss", "rate"):
            raise Unsupported(f"the simulator cannot inject {disruption.kind}, because it has no connections or DNS")
        if disruption.direction == "replies":
            links = [(callee, caller) for caller, callee in links]
        shape = Shape(disruption.delay_ms, disruption.jitter_ms, disruption.loss, rate_kbit=disruption.rate_kbit)
        evidence = self._shape(fault, [self._link(*link) for link in links], shape)
        if disruption.kind != "loss":
            self._delayed.add(fault)
        return evidence

    def _shape(self, fault: str, links: Sequence[Link], shape: Shape) -> Mapping[str, Evidence]:
        self._check_new(fault)
        self._shapes[fault] = shape
        self._shaped[fault] = {link: link.counters() for link in links}
        self._reshape(links)
        return {
            source: _applied({"links": [link.dest for link in own]} | asdict(own[0].shape))
            for source, own in _by(links, lambda link: link.source).items()
        }

    async def mend(self, fault: str) -> Mapping[str, Evidence]:
        """Heals a partition or packet fault. If another fault was active on the same links, the evidence also counts
        the messages that the other fault affected."""
        cut = self._cut.pop(fault, {})
        for link in cut:
            link.cuts -= 1
        shaped = self._shaped.pop(fault, {})
        self._shapes.pop(fault, None)
        self._reshape(shaped)
        evidence: dict[str, Evidence] = {}
        for dest, links in _by(cut, lambda link: link.dest).items():
            still = sorted(link.source for link in links if link.cuts)
            dropped = {link.source: link.dropped - cut[link]["dropped_packets"] for link in links}
            evidence[dest] = _applied(
                {"drops_from": still, "dropped_packets": sum(dropped.values()), "dropped_by_source": dropped}
            )
        for source, links in _by(shaped, lambda link: link.source).items():
            counts = {
                name: sum(link.counters()[name] - shaped[link][name] for link in links) for name in links[0].counters()
            }
            if fault in self._delayed:
                counts = {"delayed_packets": counts["sent_packets"]}
            evidence[source] = _applied(counts | asdict(links[0].shape))
        self._delayed.discard(fault)
        return evidence

    def _check_new(self, fault: str) -> None:
        if fault in self._cut or fault in self._shaped:
            raise UsageError(f"the fault {fault!r} is already active on the network; each fault needs its own id")

    def _link(self, source: str, dest: str) -> Link:
        link = self._links.get(source, {}).get(dest)
        if link is None or source == dest:
            raise UsageError(
                f"cannot cut the unknown link from {source!r} to {dest!r}; nodes are {', '.join(self._links)}"
            )
        return link

    def _others(self, node: str) -> list[Link]:
        if node not in self._links:
            raise UsageError(
                f"cannot degrade the links of the unknown node {node!r}; nodes are {', '.join(self._links)}"
            )
        return [link for link in self._links[node].values() if link.dest != node]

    def _pairs(self) -> list[Link]:
        return [link for node in self._links for link in self._others(node)]

    def _reshape(self, links: Iterable[Link]) -> None:
        for link in links:
            link.reshape([self._base, *(shape for fault, shape in self._shapes.items() if link in self._shaped[fault])])


def _around(mean_ns: int, local_ns: tuple[int, int]) -> tuple[int, int]:
    """Shifts the latencies of a local link so that they have the given mean. No link is faster than a local one."""
    added_ns = max(0, mean_ns - sum(local_ns) // 2)
    return local_ns[0] + added_ns, local_ns[1] + added_ns


def _by(links: Iterable[Link], end: Callable[[Link], str]) -> dict[str, list[Link]]:
    grouped: dict[str, list[Link]] = {}
    for link in links:
        grouped.setdefault(end(link), []).append(link)
    return grouped


def _applied(measured: Mapping[str, object]) -> Evidence:
    return Evidence(Status.APPLIED, measured)


# A client's connection to a simulated node. Network faults between nodes do not affect client connections.
#
# Killing the node breaks the connection, and the next request reconnects. A request that cannot be sent raises
# `ConnectionRefusedError`. If the connection breaks after a request was sent, the request raises `ConnectionResetError`
# and its outcome is indeterminate.


class SimConnection:
    """A simulated `harness.contracts.cluster.Connection`. `name` is the client's address, used as `src`."""

    def __init__(self, machine: Machine, name: str, *, latency_ns: tuple[int, int], stream: random.Random) -> None:
        self.name = name
        self._machine = machine
        self._root = machine.root
        self._draw = stream.getrandbits
        self._min_ns, self._max_ns = latency_ns
        self._process: Process | None = None
        self._replies: dict[int, asyncio.Future[dict[str, Any] | None]] = {}
        self._last_id = 0
        self._request_ns = self._reply_ns = 0
        self._closed = False

    async def dial(self) -> None:
        """Connects in one round trip. Raises `ConnectionRefusedError` immediately if the node is down."""
        self._attach()
        arrived = self._root.create_future()
        self._root.post(self._root.now_ns + self._latency_ns() + self._latency_ns(), _arrive, arrived, {})
        await arrived

    async def call(self, body: Mapping[str, Any]) -> dict[str, Any]:
        """Sends a request and waits for the reply, without a timeout."""
        if self._closed:
            raise ConnectionRefusedError("this connection was closed")
        if self._process is None:
            self._attach()
        self._last_id = msg_id = self._last_id + 1
        future: asyncio.Future[dict[str, Any] | None] = self._root.create_future()
        self._replies[msg_id] = future
        request = copy_body({**body, "msg_id": msg_id})
        self._request_ns = max(self._request_ns, self._root.now_ns + self._latency_ns())
        self._root.post(self._request_ns, self._request, self._process, request)
        try:
            reply = await future
        finally:
            self._replies.pop(msg_id, None)
        if reply is None:
            raise ConnectionResetError(f"{self._machine.name} closed the connection")
        if reply.get("type") == "error":
            raise RpcError.from_body(reply)
        return reply

    async def close(self) -> None:
        """Closes the connection. Calls in progress raise `ConnectionResetError`."""
        self._closed = True
        self._machine.connections.pop(self.name, None)
        self.reset()

    def reset(self) -> None:
        """Breaks the connection and fails the calls in progress."""
        self._process = None
        for future in self._replies.values():
            if not future.done():
                future.set_result(None)

    def answer(self, body: dict[str, Any]) -> None:
        self._reply_ns = max(self._reply_ns, self._root.now_ns + self._latency_ns())
        self._root.post(self._reply_ns, self._reply, copy_body(body))

    def _attach(self) -> None:
        if self._machine.state == STOPPED:
            raise ConnectionRefusedError(f"{self._machine.name} refuses connections")
        self._process = self._machine.process
        self._machine.connections[self.name] = self

    def _request(self, process: Process, body: dict[str, Any]) -> None:
        if process is self._process:
            process.deliver(self.name, body)

    def _reply(self, body: dict[str, Any]) -> None:
        number = body.get("in_reply_to", 0)
        if type(number) is not int or type(body.get("type")) is not str:
            self.reset()  # a malformed message also closes a real connection
            return
        future = self._replies.get(number)
        if future is not None:
            _arrive(future, body)

    def _latency_ns(self) -> int:
        return self._min_ns + ((self._max_ns - self._min_ns) * self._draw(16) >> 16)


def _arrive(future: asyncio.Future[dict[str, Any] | None], body: dict[str, Any]) -> None:
    if not future.done():
        future.set_result(body)


# Links and connections that report their messages to an observer, for replays that record messages.
#
# These are subclasses, so that ordinary runs have no overhead. The subclasses draw no extra random numbers and add no
# events or copies, so the history does not change. Each message in transit is a copy of the sent body, and `id(copy)`
# identifies the message.

_TAKEN = {PAUSED: Fate.HELD, STOPPED: Fate.DOWN}
"""What happens to a message that arrives while a machine is paused or stopped."""


OPEN_MAX = 16
"""The maximum number of unanswered requests to track per connection. Without a limit, abandoned requests would
accumulate."""


class Surroundings(Protocol):
    """The interface through which a `TappedLink` reads the active network faults and each node's state."""

    network: SimNetwork

    def state(self, node: str) -> str:
        """Returns `running`, `paused` or `killed`."""
        ...


class TappedLink(Link):
    """A link that reports its messages to an observer."""

    __slots__ = ("_cluster", "_in_flight", "_noted", "_tap")

    def __init__(self, *args: Any, tap: MessageObserver, cluster: Surroundings, **options: Any) -> None:
        super().__init__(*args, **options)
        self._tap = tap
        self._cluster = cluster
        self._in_flight: dict[int, Message] = {}
        self._noted = 0
        self._copy = self._copied

    def send(self, body: dict[str, Any]) -> None:
        noted = self._noted
        super().send(body)
        if self._noted == noted and (message := self._note(body)):
            self._record_loss(message)

    def _copied(self, body: dict[str, Any]) -> dict[str, Any]:
        copy = copy_body(body)
        if message := self._note(body):
            self._in_flight[id(copy)] = message
        return copy

    def _note(self, body: dict[str, Any]) -> Message | None:
        self._noted += 1
        return self._tap.sent(self.source, self.dest, body, self._loop.now_ns)

    def _transmit(self, body: dict[str, Any]) -> None:
        lost = self.lost
        super()._transmit(body)
        if self.lost > lost and (message := self._in_flight.pop(id(body), None)):
            self._record_loss(message)

    def _arrive(self, body: dict[str, Any]) -> None:
        message = self._in_flight.pop(id(body), None)
        if message is not None and self.cuts:
            self._record_loss(message)
        elif message is not None:
            state = self._cluster.state(self.dest)
            self._tap.ended(message, self._loop.now_ns, _TAKEN.get(state, Fate.ARRIVED))
        super()._arrive(body)

    def _record_loss(self, message: Message) -> None:
        network = self._cluster.network
        fate, faults = (Fate.CUT, network.cutting(self)) if self.cuts else (Fate.LOST, network.losing(self))
        self._tap.ended(message, self._loop.now_ns, fate, faults)


class TappedConnection(SimConnection):
    """A client connection that reports its messages to an observer. Replies are matched to requests by `msg_id`."""

    def __init__(self, machine: Machine, name: str, *, tap: MessageObserver, **options: Any) -> None:
        super().__init__(machine, name, **options)
        self._tap = tap
        self._open: dict[int, tuple[int | None, Mapping[str, Any]]] = {}
        self._asked: dict[int, Message] = {}
        self._answered: dict[int, Message] = {}

    async def call(self, body: Mapping[str, Any]) -> dict[str, Any]:
        number = self._last_id + 1
        reachable = self._process is not None or self._machine.state != STOPPED
        if reachable and not self._closed:
            process = self._tap.caller()
            self._open[number] = process, body
            if len(self._open) > OPEN_MAX:
                del self._open[next(iter(self._open))]
            if message := self._tap.sent(self.name, self._machine.name, body, self._root.now_ns, process):
                self._asked[number] = message
        return await super().call(body)

    def answer(self, body: dict[str, Any]) -> None:
        number = _number(body)
        process, request = self._open.pop(number, (None, None))
        message = self._tap.sent(self._machine.name, self.name, body, self._root.now_ns, process, request)
        if self._closed:
            if message:
                self._tap.ended(message, self._root.now_ns, Fate.LATE)
            return
        if message:
            self._answered[number] = message
        super().answer(body)

    async def close(self) -> None:
        """Closes the connection. It stays registered with the machine, so late replies are still recorded."""
        attached = self.name in self._machine.connections
        await super().close()
        if attached:
            self._machine.connections[self.name] = self

    def _request(self, process: Process, body: dict[str, Any]) -> None:
        if message := self._asked.pop(body["msg_id"], None):
            taken = _TAKEN.get(self._machine.state, Fate.ARRIVED) if process is self._process else Fate.CLOSED
            self._tap.ended(message, self._root.now_ns, taken)
        super()._request(process, body)

    def _reply(self, body: dict[str, Any]) -> None:
        number = _number(body)
        if message := self._answered.pop(number, None):
            awaited = number in self._replies and not self._replies[number].done()
            self._tap.ended(message, self._root.now_ns, Fate.ARRIVED if awaited else Fate.LATE)
        super()._reply(body)


def _number(body: dict[str, Any]) -> int:
    number = body.get("in_reply_to")
    return number if type(number) is int else 0
