"""A client's connection to a simulated node. Network faults between nodes do not affect client connections.

Killing the node breaks the connection, and the next request reconnects. A request that cannot be sent raises
`ConnectionRefusedError`. If the connection breaks after a request was sent, the request raises `ConnectionResetError`
and its outcome is indeterminate.
"""

from __future__ import annotations

import asyncio
import random
from collections.abc import Mapping
from typing import Any

from splitbrain.harness.clusters.sim.bodies import copy_body
from splitbrain.harness.clusters.sim.machine import STOPPED, Machine, Process
from splitbrain.harness.node import RpcError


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
