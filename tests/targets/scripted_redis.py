"""Redis servers whose replies a test scripts. Clients reach them through socket pairs."""

from __future__ import annotations

import asyncio
import socket
from collections.abc import Awaitable, Callable, Collection, Mapping
from contextlib import suppress
from typing import Any

from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.protocol import Servers
from splitbrain.harness.contracts.system import System, SystemNode

HANG_UP = object()
SILENCE = object()


def encoded(reply: Any) -> bytes:
    """Text is a whole line, such as `+OK` or `-ERR no`."""
    if isinstance(reply, str):
        return f"{reply}\r\n".encode()
    if isinstance(reply, bytes):
        return b"$%d\r\n%b\r\n" % (len(reply), reply)
    if isinstance(reply, list):
        return b"*%d\r\n" % len(reply) + b"".join(map(encoded, reply))
    return b"$-1\r\n" if reply is None else b":%d\r\n" % reply


def in_turn(*replies: Any) -> Callable[[], Any]:
    """Returns a reply that changes with each request, and then stays the last one."""
    left = list(replies)
    return lambda: left.pop(0) if len(left) > 1 else left[0]


async def _word(reader: asyncio.StreamReader) -> str:
    size = int((await reader.readline())[1:])
    return (await reader.readexactly(size + 2))[:size].decode()


class ScriptedRedis(Cluster):
    """A cluster in which each node maps the beginning of a command to its reply. A node without a script is down."""

    def __init__(
        self, ready_timeout_s: float = 60, clients: Collection[str] = (), **scripts: Mapping[str, Any] | None
    ) -> None:
        self.scripts = scripts
        self.received: list[tuple[str, str]] = []
        self._tasks: list[asyncio.Task[None]] = []
        nodes = tuple(SystemNode(name, serves_clients=name in clients) for name in scripts)
        system = System(nodes, ready_timeout_s=ready_timeout_s)
        self.servers = Servers(self, system, lambda _: 6379)

    def run(self, work: Awaitable[Any]) -> Any:
        async def main() -> Any:
            async with asyncio.timeout(60):
                return await work

        return asyncio.run(main())

    def receivers(self, command: str) -> list[str]:
        return [node for node, received in self.received if received.startswith(command)]

    async def dial(self, node: str, port: int) -> socket.socket:
        if self.scripts[node] is None or port != 6379:
            raise ConnectionRefusedError("connection refused")
        ours, theirs = socket.socketpair()
        streams = await asyncio.open_connection(sock=ours)
        self._tasks.append(asyncio.create_task(self._serve(node, *streams)))
        self._tasks[-1].add_done_callback(lambda _: ours.close())
        return theirs

    async def _serve(self, node: str, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with suppress(OSError):
            try:
                while header := await reader.readline():
                    words = [await _word(reader) for _ in range(int(header[1:]))]
                    reply = self._reply(node, " ".join(words))
                    if reply is HANG_UP:
                        break
                    if reply is not SILENCE:
                        writer.write(encoded(reply))
            finally:
                writer.transport.abort()

    def _reply(self, node: str, command: str) -> Any:
        if self.scripts[node] is None:
            return HANG_UP
        self.received.append((node, command))
        script = {"PING": "+PONG", **self.scripts[node]}
        matching = [beginning for beginning in script if command.startswith(beginning)]
        reply = script[max(matching, key=len)] if matching else "-ERR unknown command"
        return reply() if callable(reply) else reply
