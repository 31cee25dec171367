"""Connections from the controller to a node's ports, as plain sockets that any client library can use."""

from __future__ import annotations

import asyncio
import socket


async def dial(address: str, port: int, *, priority: int = 0) -> socket.socket:
    """Returns a connected, non-blocking socket with TCP_NODELAY. Raises `ConnectionError`, including for an unreachable
    host. Only the kernel's connect timeout applies. `priority` sets `SO_PRIORITY`."""
    made = socket.socket(socket.AF_INET, socket.SOCK_STREAM)
    made.setblocking(False)
    try:
        made.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if priority:
            made.setsockopt(socket.SOL_SOCKET, socket.SO_PRIORITY, priority)
        await asyncio.get_running_loop().sock_connect(made, (address, port))
    except ConnectionError:
        made.close()
        raise
    except OSError as problem:
        made.close()
        raise ConnectionError(f"{address}:{port}: {problem.strerror}") from problem
    except BaseException:
        made.close()
        raise
    return made
