"""A proxy that interferes with commits: `commit_proxy.py PROTOCOL ADDRESS PORT SERVER SERVER_PORT`.

It loses, delays or falsifies the reply to some commits.
"""

import asyncio
import itertools
import struct
import sys
from contextlib import suppress

PROTOCOL, ADDRESS, PORT, SERVER, SERVER_PORT = sys.argv[1:]

IDLE = b"Z\0\0\0\5I"


def message(kind: bytes, body: bytes) -> bytes:
    return kind + struct.pack("!i", len(body) + 4) + body


def packet(body: bytes) -> bytes:
    return len(body).to_bytes(3, "little") + b"\1" + body


if PROTOCOL == "postgresql":
    COMMIT = message(b"Q", b"COMMIT\0")
    CODES = (b"40001", b"40P01", b"23505", b"25P02", b"25006", b"08P01", b"XX000")
    ERRORS = [message(b"E", b"SERROR\0C%b\0Mfalse\0\0" % code) + IDLE for code in CODES]
    ERRORS.append(message(b"C", b"ROLLBACK\0") + IDLE)
else:
    COMMIT = b"\7\0\0\0\3COMMIT"
    ERRORS = [
        packet(b"\xff" + struct.pack("<H", code) + b"#40001false") for code in (1213, 1047, 1290, 1205, 3100, 3101)
    ]


def falsified(reply: bytes, number: int) -> tuple[float, bytes | None]:
    """Returns the delay and the reply. None closes the connection."""
    choices = [
        (0, None),
        (0, b""),
        (0.3, reply),
        (3, reply),
        (0, reply[:-3]),
        (0, b"\x93garbage" * 3),
        *((0, error) for error in ERRORS),
        *((0, error + reply) for error in ERRORS[:2]),
    ]
    return choices[number % len(choices)]


commits = itertools.count(1)


async def serve(from_client: asyncio.StreamReader, to_client: asyncio.StreamWriter) -> None:
    from_server, to_server = await asyncio.open_connection(SERVER, int(SERVER_PORT))
    victims = []

    async def requests() -> None:
        while data := await from_client.read(1 << 16):
            if data == COMMIT and (number := next(commits)) % 4 == 0:
                victims.append(number // 4)
            to_server.write(data)

    async def replies() -> None:
        while data := await from_server.read(1 << 16):
            if victims:
                number = victims.pop()
                delay_s, data = falsified(data, number)
                await asyncio.sleep(delay_s)
            if data is None:
                return
            to_client.write(data)

    tasks = [asyncio.create_task(requests()), asyncio.create_task(replies())]
    await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
    for task in tasks:
        task.cancel()
        with suppress(asyncio.CancelledError, OSError):
            await task
    to_server.close()
    to_client.close()


async def main() -> None:
    await (await asyncio.start_server(serve, ADDRESS, int(PORT))).serve_forever()


asyncio.run(main())
