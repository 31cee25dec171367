"""A server that sometimes forges a value, as a real program: `program.py PROTOCOL ADDRESS PORT`."""

import asyncio
import sys
from contextlib import closing, suppress

from tests.saboteurs.saboteur import Saboteur, Scope
from tests.saboteurs.servers.session import server_of
from tests.saboteurs.store import Store, View


async def main(protocol: str, address: str, port: str) -> None:
    store, server = Store(Saboteur("forge", Scope("rarely"))), server_of(protocol)

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with closing(writer), closing(server(View(store, "n1"), writer.write)) as session, suppress(OSError):
            writer.write(session.banner)
            while data := await reader.read(1 << 16):
                writer.write(session.receive(data))

    await (await asyncio.start_server(serve, address, int(port))).serve_forever()


asyncio.run(main(*sys.argv[1:]))
