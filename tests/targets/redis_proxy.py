"""A faulty proxy for a Redis server on loopback. Usage: redis_proxy.py ADDRESS PORT SERVER_PORT.

It loses, delays or replaces the replies to some writes, which the server has executed.
"""

import asyncio
import itertools
import sys

address, port, server_port = sys.argv[1:]
writes = itertools.count(1)
lies = itertools.cycle([b"-ERR upstream\r\n", None, b"-READONLY replica\r\n", b"-EXECABORT errors\r\n", "late"])


async def message(reader):
    line = await reader.readuntil(b"\r\n")
    size = int(line[1:]) if line[:1] in b"*$" else -1
    if line[:1] == b"$" and size >= 0:
        return line + await reader.readexactly(size + 2)
    return line + b"".join([await message(reader) for _ in range(size)])


async def relay(requests, client):
    try:
        replies, server = await asyncio.open_connection("127.0.0.1", server_port)
        while True:
            request = await message(requests)
            is_chosen = request.split()[2] in (b"SADD", b"SET", b"EXEC", b"EVAL") and next(writes) % 10 == 0
            server.write(request)
            reply = await message(replies)
            lie = next(lies) if is_chosen else reply
            if lie is None:
                break
            if lie == "late":
                await asyncio.sleep(3)
            client.write(reply if lie == "late" else lie)
    except (OSError, EOFError):
        pass
    client.close()


async def main():
    await (await asyncio.start_server(relay, address, port)).serve_forever()


asyncio.run(main())
