"""Puts the distance between regions between a client and the nodes of other regions.

A client belongs to the region of its node, but some clients connect to other nodes, as to a primary. Such a connection
passes through the harness, which delays the data in each direction. While a partition cuts the other node off from
all nodes with clients in the client's region, the data waits, as it would in TCP's retransmission queue.
"""

import asyncio
import socket
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, cast

from splitbrain.harness.basics.plugins import Wrapper
from splitbrain.harness.contracts.cluster import Cluster, Connection
from splitbrain.harness.contracts.system import Layout
from splitbrain.harness.faults.injector import InForce
from splitbrain.harness.interpreter.journal import Spawn

_CHUNK_BYTES = 65_536
_CHUNKS_IN_FLIGHT_MAX = 64
"""The limit on the data in flight in one direction: 4 MiB, as in the largest send buffer of Linux."""


def views(
    cluster: Cluster, layout: Layout, serving: Sequence[str], in_force: InForce, spawn: Spawn
) -> dict[str, Cluster]:
    """Returns the cluster as the clients of each node in `serving` see it."""
    if cluster.has_real_network:
        layout = Layout(layout.regions)  # the network has its own delays
    seen = dict.fromkeys(serving, cluster)
    for nodes in layout.regions.values():
        if near := [node for node in nodes if node in seen]:
            seen |= dict.fromkeys(near, cast(Cluster, _View(cluster, layout, near, in_force, spawn)))
    return seen


@dataclass(frozen=True, slots=True)
class _Direction:
    """One direction between a region and a distant node. It is cut if all of its `links` are."""

    links: Sequence[tuple[str, str]]
    delay_s: float
    in_force: InForce

    async def cross(self, sent_s: float | None = None) -> None:
        """Waits until data arrives that was sent at `sent_s` on the loop's clock, or now."""
        if sent_s is None:
            await asyncio.sleep(self.delay_s)
        else:
            await asyncio.sleep(sent_s + self.delay_s - asyncio.get_running_loop().time())
        while all(self.in_force.is_cut(*link) for link in self.links):
            await self.in_force.next_heal()


class _View(Wrapper[Cluster]):
    """A cluster as the clients of the nodes `near` see it: connections to other regions are slow, and can be cut."""

    def __init__(self, cluster: Cluster, layout: Layout, near: Sequence[str], in_force: InForce, spawn: Spawn) -> None:
        super().__init__(cluster)
        self._layout = layout
        self._near = near
        self._region = layout.region_of(near[0])
        self._in_force = in_force
        self._spawn = spawn

    async def dial(self, node: str, port: int) -> socket.socket:
        if not self._is_distant(node):
            return await self.wrapped.dial(node, port)
        out, back = await self._handshake(node)
        remote = await self.wrapped.dial(node, port)
        own, relayed = socket.socketpair()
        for end in own, relayed, remote:
            end.setblocking(False)
        relay = self._spawn(_relay(relayed, remote, out, back))
        relay.add_done_callback(lambda _: relayed.close())
        relay.add_done_callback(lambda _: remote.close())
        return own

    async def connect(self, node: str) -> Connection:
        if not self._is_distant(node):
            return await self.wrapped.connect(node)
        out, back = await self._handshake(node)
        return _DistantConnection(await self.wrapped.connect(node), out, back)

    def _is_distant(self, node: str) -> bool:
        return self._layout.region_of(node) not in (None, self._region)

    async def _handshake(self, node: str) -> tuple[_Direction, _Direction]:
        """Waits for one round trip to `node`, and returns the way out and the way back."""
        delay_s = self._layout.round_trip_s(self._region, self._layout.region_of(node)) / 2
        out = _Direction([(sender, node) for sender in self._near], delay_s, self._in_force)
        back = _Direction([(node, receiver) for receiver in self._near], delay_s, self._in_force)
        await out.cross()
        await back.cross()
        return out, back


@dataclass(frozen=True, slots=True)
class _DistantConnection:
    """A connection to a Python store's node in another region."""

    connection: Connection
    out: _Direction
    back: _Direction

    async def call(self, body: Mapping[str, Any]) -> dict[str, Any]:
        await self.out.cross()
        try:
            reply = await self.connection.call(body)
        except Exception:
            await self.back.cross()
            raise
        await self.back.cross()
        return reply

    async def close(self) -> None:
        await self.connection.close()


async def _relay(client: socket.socket, node: socket.socket, out: _Direction, back: _Direction) -> None:
    """Carries data both ways until either side has closed, and its last data has arrived."""
    async with asyncio.TaskGroup() as group:
        requests = group.create_task(_carry(client, node, out))
        replies = group.create_task(_carry(node, client, back))
        await asyncio.wait([requests, replies], return_when=asyncio.FIRST_COMPLETED)
        requests.cancel()
        replies.cancel()


async def _carry(source: socket.socket, destination: socket.socket, direction: _Direction) -> None:
    loop = asyncio.get_running_loop()
    in_flight: asyncio.Queue[tuple[float, bytes]] = asyncio.Queue(_CHUNKS_IN_FLIGHT_MAX)

    async def receive() -> None:
        with suppress(OSError):  # a reset arrives like the end of the data
            while data := await loop.sock_recv(source, _CHUNK_BYTES):
                await in_flight.put((loop.time(), data))
        await in_flight.put((loop.time(), b""))

    async with asyncio.TaskGroup() as group:
        group.create_task(receive())
        while True:
            sent_s, data = await in_flight.get()
            await direction.cross(sent_s)
            if not data:
                return
            with suppress(OSError):  # the other direction reports that the destination has closed
                await loop.sock_sendall(destination, data)
