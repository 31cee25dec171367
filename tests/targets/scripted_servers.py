"""Nodes whose servers answer each request with the result of a function."""

from __future__ import annotations

import asyncio
import socket
import ssl
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Any

from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.protocol import Servers
from splitbrain.harness.contracts.system import System

Script = Callable[[bytes], bytes | None]
"""Returns the answer to the bytes of a request, or None to close the connection."""


class _Nodes(Cluster):
    def __init__(self, scripts: dict[str, Script], banner: bytes, tls: ssl.SSLContext | None) -> None:
        self.nodes = tuple(scripts)
        self.tasks: list[asyncio.Task[None]] = []
        self._scripts = scripts
        self._banner = banner
        self._tls = tls

    async def dial(self, node: str, port: int) -> socket.socket:
        client, server = socket.socketpair()
        server.setblocking(False)
        serve = self._serve_with_tls if self._tls else self._serve
        self.tasks.append(asyncio.create_task(serve(self._scripts[node], server)))
        return client

    async def _serve(self, script: Script, server: socket.socket) -> None:
        receive = asyncio.get_running_loop().sock_recv
        with server, suppress(ConnectionError):
            server.sendall(self._banner)
            while (request := await receive(server, 1 << 16)) and (answer := script(request)) is not None:
                server.sendall(answer)

    async def _serve_with_tls(self, script: Script, server: socket.socket) -> None:
        """Sends the banner in the clear, as NATS does."""
        loop, reader = asyncio.get_running_loop(), asyncio.StreamReader()
        with server, suppress(OSError):
            server.sendall(self._banner)
            protocol = asyncio.StreamReaderProtocol(reader)
            transport, _ = await loop.connect_accepted_socket(lambda: protocol, server.dup(), ssl=self._tls)
            try:
                while (request := await reader.read(1 << 16)) and (answer := script(request)) is not None:
                    transport.write(answer)
            finally:
                transport.abort()


def against[Result](
    scripts: Script | dict[str, Script],
    action: Callable[[Servers], Awaitable[Result]],
    *,
    banner: bytes = b"",
    tls: ssl.SSLContext | None = None,
    ready_timeout_s: float = 60,
) -> Result:
    """Runs `action` on scripted servers, which begin each connection with `banner`. One script is the node `db`."""

    async def main() -> Result:
        nodes: Any = _Nodes(scripts if isinstance(scripts, dict) else {"db": scripts}, banner, tls)
        system = System(System.of_equals(nodes.nodes).nodes, ready_timeout_s=ready_timeout_s)
        try:
            return await action(Servers(nodes, system, lambda _: 1234))
        finally:
            await asyncio.sleep(0)  # lets the last server start, so that it closes its connection
            for task in nodes.tasks:
                task.cancel()
            await asyncio.gather(*nodes.tasks, return_exceptions=True)

    return asyncio.run(main())
