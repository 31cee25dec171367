"""The controller's connection to an agent."""

from __future__ import annotations

import asyncio
import os
import socket
from collections.abc import Mapping
from contextlib import suppress
from itertools import count
from typing import Any

from splitbrain.harness.clusters.linux.agent.protocol import Channel, pack, unpack, unpack_error
from splitbrain.harness.clusters.linux.agent.server import LEASE_S
from splitbrain.harness.contracts.errors import ClusterError
from splitbrain.harness.contracts.faults import Evidence

PINGS_PER_LEASE = 6

PATIENCE_S = 20.0
"""The time to wait for an agent to end a cancelled request.

Even a request that starts a service ends within this time. If an agent takes longer, it is hung or stopped and must be
terminated.
"""

_GONE = "lost the connection to the nodes' agent: it was killed, or the network failed"


class Agent:
    """A handle to a remote agent.

    Call `attach` from the event loop that will use the handle. A request raises `ClusterError` if it is made before
    `attach` or after the agent has exited.
    """

    def __init__(self, *, lease_s: float = LEASE_S) -> None:
        self._lease_s = lease_s
        self._channel: Channel | None = None
        self._ids = count(1)
        self._waiting: dict[int, asyncio.Future[Any]] = {}
        self._tasks: list[asyncio.Task[None]] = []

    def attach(self, channel: Channel) -> None:
        """Starts receiving the agent's replies on `channel`. Also starts the pings that renew the agent's lease."""
        self._channel = channel
        self._tasks = [asyncio.create_task(self._listen(channel)), asyncio.create_task(self._renew(channel))]

    async def call(self, do: str, *arguments: Any, **keywords: Any) -> Any:
        """Calls a method such as `network.cut` in the agent. Returns the method's result, or raises the method's
        exception.

        If the caller is cancelled, `CancelledError` is raised only after the agent has finished the call, so two
        changes never overlap. Local capability objects behave in the same way.
        """
        channel = self._channel
        if channel is None:
            raise ClusterError(_GONE)
        number = next(self._ids)
        waiting = self._waiting[number] = asyncio.get_running_loop().create_future()
        request = {"id": number, "do": do, "with": pack(arguments), "named": pack(keywords)}
        cancelled: asyncio.CancelledError | None = None
        try:
            with suppress(ConnectionError):  # `_listen` also sees the error, and fails all pending calls
                await channel.send(request)
            while not waiting.done():
                try:
                    _, pending = await asyncio.wait([waiting], timeout=None if cancelled is None else PATIENCE_S)
                    if pending:
                        break
                except asyncio.CancelledError as request_to_stop:
                    if cancelled is None:
                        with suppress(ConnectionError):
                            await channel.send({"cancel": number})
                    cancelled = request_to_stop
        finally:
            self._waiting.pop(number, None)
        if cancelled is not None:
            if waiting.done():
                _discard(waiting)
            raise cancelled
        return waiting.result()

    async def evidence(self, do: str, *arguments: Any, **keywords: Any) -> Mapping[str, Evidence]:
        """Calls a method in the agent, and returns the resulting evidence for each node."""
        found: Mapping[str, Evidence] = await self.call(do, *arguments, **keywords)
        return found

    async def ended(self) -> None:
        """Waits until the attached agent has disconnected."""
        if self._tasks:
            await asyncio.wait(self._tasks[:1])

    def close(self) -> None:
        """Closes the connection, which makes the agent exit. Idempotent."""
        channel, self._channel = self._channel, None
        for task in self._tasks:
            with suppress(RuntimeError):  # the task has already ended with its event loop
                task.cancel()
        if channel is not None:
            channel.close()
        self._fail_all()

    async def _listen(self, channel: Channel) -> None:
        try:
            while (received := await channel.receive()) is not None:
                self._take(*received)
        finally:
            self._channel = None
            channel.close()
            self._fail_all()

    def _take(self, message: Mapping[str, Any], descriptors: list[int]) -> None:
        waiting = self._waiting.get(message.get("id", 0))
        result = socket.socket(fileno=descriptors.pop()) if descriptors else None
        for stray in descriptors:
            os.close(stray)
        if waiting is None or waiting.done():
            if result is not None:
                result.close()
        elif "error" in message:
            waiting.set_exception(unpack_error(message["error"]))
        elif result is not None:
            waiting.set_result(result)
        else:
            try:
                waiting.set_result(unpack(message.get("ok")))
            except (ValueError, TypeError, KeyError) as problem:
                waiting.set_exception(ClusterError(f"invalid response from the nodes' agent: {problem}"))

    async def _renew(self, channel: Channel) -> None:
        with suppress(ConnectionError):
            while True:
                await asyncio.sleep(self._lease_s / PINGS_PER_LEASE)
                await channel.send({"do": "ping"})

    def _fail_all(self) -> None:
        for waiting in self._waiting.values():
            if not waiting.done() and not waiting.get_loop().is_closed():
                waiting.set_exception(ClusterError(_GONE))


def _discard(waiting: asyncio.Future[Any]) -> None:
    """Discards the result of a cancelled call. A result that is a socket is closed."""
    if waiting.exception() is None and isinstance(waiting.result(), socket.socket):
        waiting.result().close()
