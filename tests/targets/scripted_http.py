"""An HTTP server on socket pairs that sends prepared responses."""

from __future__ import annotations

import asyncio
import socket
from collections.abc import Callable
from contextlib import suppress

from splitbrain.harness.contracts.cluster import Cluster


class ScriptedServer(Cluster):
    """On each connection, sends one of `responses` for each request, then closes it. Waits for `release`, if given."""

    def __init__(self, *responses: bytes, release: asyncio.Event | None = None) -> None:
        self.requests: list[bytes] = []
        self._responses = responses
        self._release = release
        self._tasks: list[asyncio.Task[None]] = []

    @property
    def connections(self) -> int:
        return len(self._tasks)

    async def dial(self) -> socket.socket:
        ours, theirs = socket.socketpair()
        ours.setblocking(False)
        self._tasks.append(task := asyncio.create_task(self._serve(ours)))
        task.add_done_callback(lambda _: ours.close())
        return theirs

    async def _serve(self, connection: socket.socket) -> None:
        loop = asyncio.get_running_loop()
        with connection, suppress(OSError):
            for response in self._responses:
                if not (request := await loop.sock_recv(connection, 1 << 16)):
                    return
                self.requests.append(request)
                if self._release is not None:
                    await self._release.wait()
                await loop.sock_sendall(connection, response)


async def until(condition: Callable[[], object]) -> None:
    """Runs the event loop until the condition holds. Socket pairs deliver at once, so no time has to pass."""
    for _ in range(1000):
        if condition():
            return
        await asyncio.sleep(0)
    raise AssertionError("the condition does not hold")
