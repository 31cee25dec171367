"""`python3 server.py OWN-ADDRESS FIRST-ADDRESS FILE`: the first server has the data, the others forward requests."""

import asyncio
import json
import sys
from pathlib import Path

PORT = 7000
own, first, file = sys.argv[1], sys.argv[2], Path(sys.argv[3])
values = dict(json.loads(file.read_text())) if file.exists() else {}


def answer(line: bytes) -> bytes:
    f, key, value = json.loads(line)
    if f == "write":
        values[key] = value
        new = file.with_suffix(".new")
        new.write_text(json.dumps(list(values.items())))
        new.replace(file)
    return json.dumps(values.get(key)).encode() + b"\n"


async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    there = None if own == first else await asyncio.open_connection(first, PORT)
    while line := await reader.readline():
        if there:
            there[1].write(line)
        reply = await there[0].readline() if there else answer(line)
        if not reply:
            break
        writer.write(reply)
    writer.close()


async def main() -> None:
    async with await asyncio.start_server(serve, own, PORT) as server:
        await server.serve_forever()


asyncio.run(main())
