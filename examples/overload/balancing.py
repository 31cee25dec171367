"""A load balancer that gives each request to the next replica that accepts connections: balancing.py HOST,HOST,..."""

import asyncio
import sys
from collections import deque
from contextlib import closing, suppress

from serving import PORT, Busy, serve

TIMEOUT_S = 0.8

replicas = deque(sys.argv[1].split(","))


async def connect() -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
    replicas.rotate()
    for replica in list(replicas):
        with suppress(ConnectionRefusedError):
            return await asyncio.open_connection(replica, PORT)
    raise Busy


async def handle(key: str, value: str | None) -> str | None:
    request = f"GET /kv/{key}" if value is None else f"PUT /kv/{key}/{value}"
    async with asyncio.timeout(TIMEOUT_S):
        reader, writer = await connect()
        with closing(writer):
            writer.write(f"{request} HTTP/1.1\r\n\r\n".encode())
            _, status, *_, length = (await reader.readuntil(b"\r\n\r\n")).split()
            body = await reader.readexactly(int(length))
    if status == b"503":
        raise Busy
    if status == b"504":
        raise TimeoutError
    return body.decode() if status == b"200" else None


asyncio.run(serve(handle))
