"""A client for databases whose replicas can answer reads."""

from __future__ import annotations

from splitbrain.harness.contracts._replies import OfClient
from splitbrain.harness.contracts.client import Client
from splitbrain.harness.contracts.operation import Operation


class LocalReads:
    """A client that writes to the primary and reads from its assigned node."""

    def __init__(self, writer: Client, reader: Client) -> None:
        self._writer = writer
        self._reader = reader
        self._used = writer

    @property
    def server(self) -> str | None:
        return OfClient(self._used).server

    async def open(self) -> None:
        """Does nothing, because the client connects on demand. It uses two nodes, and either of them may be down."""

    async def invoke(self, op: Operation) -> Operation:
        reads = op.f == "read" or (op.f == "txn" and all(f == "r" for f, _, _ in op.value))
        self._used = self._reader if reads else self._writer
        return await self._used.invoke(op)

    async def close(self) -> None:
        await self._writer.close()
        await self._reader.close()
