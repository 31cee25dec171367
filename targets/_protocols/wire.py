"""Base classes for the connections of protocol clients. A connection closes if a response is not read completely."""

from __future__ import annotations

import asyncio
import socket
import ssl
import struct
from collections.abc import Awaitable, Callable
from contextlib import suppress
from dataclasses import dataclass
from typing import Self, TypeVar

from splitbrain.targets.request_errors import LOST, Broken, Malformed, NotSent, Refusal, plain

Said = TypeVar("Said")

Dial = Callable[[], Awaitable[socket.socket]]

LINE_BYTES_DEFAULT = 1 << 16
"""The default buffer limit of `asyncio.StreamReader`, in bytes."""


@dataclass(frozen=True, slots=True)
class Encrypted:
    """A `Dial` for a server that speaks TLS from the first byte. `streams_of` performs the handshake with `encrypt`."""

    dial: Dial
    encrypt: Callable[[asyncio.StreamWriter], Awaitable[None]]

    async def __call__(self) -> socket.socket:
        return await self.dial()


async def streams_of(dial: Dial, limit: int = LINE_BYTES_DEFAULT) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
    """Like `open_streams`, but raises `OSError` if the node is unreachable."""
    reader, writer = await asyncio.open_connection(sock=await dial(), limit=limit)
    if isinstance(dial, Encrypted):
        await dial.encrypt(writer)
    return reader, writer


async def open_streams(
    dial: Callable[[], Awaitable[socket.socket]], limit: int = LINE_BYTES_DEFAULT
) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
    """Opens a connection, and returns its reader and writer. Raises `NotSent` on failure.

    The reader accepts lines of up to `limit` bytes.
    """
    try:
        return await streams_of(dial, limit)
    except OSError as problem:
        raise NotSent(plain(str(problem))) from problem


async def start_tls(writer: asyncio.StreamWriter, context: ssl.SSLContext, server_name: str | None = None) -> None:
    """Performs a TLS handshake. Raises `OSError`. Any error also closes the connection."""
    try:
        await writer.start_tls(context, server_hostname=server_name)
    except BaseException:
        with suppress(OSError, RuntimeError):
            writer.transport.abort()
        raise


class OnDemand:
    """A connection that opens on the first request, and reopens on the next request after being closed."""

    def __init__(self, dial: Callable[[], Awaitable[socket.socket]]) -> None:
        self._dial = dial
        self._reader: asyncio.StreamReader | None = None
        self._writer: asyncio.StreamWriter | None = None

    async def open(self) -> None:
        """Opens the connection. Raises `NotSent` on failure."""
        self._reader, self._writer = await open_streams(self._dial)

    def drop(self) -> None:
        """Closes the connection without waiting. Does nothing if the connection is not open."""
        writer, self._reader, self._writer = self._writer, None, None
        if writer is not None:
            with suppress(OSError, RuntimeError):
                writer.transport.abort()

    async def _streams(self) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
        """Returns the reader and writer, opening the connection first if necessary. Raises `NotSent` on failure."""
        if self._reader is None or self._reader.at_eof():
            self.drop()
            await self.open()
        assert self._reader is not None and self._writer is not None, "open"
        return self._reader, self._writer


class Wire:
    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._reader = reader
        self._writer = writer

    @classmethod
    async def connected(cls, dial: Callable[[], Awaitable[socket.socket]]) -> Self:
        """Opens a connection without performing a handshake. Raises `NotSent`."""
        return cls(*await open_streams(dial))

    @property
    def ended(self) -> bool:
        """Whether either side has closed the connection."""
        return self._reader.at_eof() or self._writer.is_closing()

    def close(self) -> None:
        """Closes the connection without waiting."""
        with suppress(OSError, RuntimeError):
            self._writer.transport.abort()

    async def start_tls(self, context: ssl.SSLContext, server_name: str | None = None) -> None:
        """Performs a TLS handshake. Raises `OSError`. Any error also closes the connection."""
        await start_tls(self._writer, context, server_name)

    async def whole(self, talk: Callable[[], Awaitable[Said]]) -> Said:
        """Calls `talk` and returns its result. `talk` must send one request and read the whole response.

        Raises `Unanswered` if the exchange fails. Any error except a `Refusal` also closes the connection.
        """
        whole = False
        try:
            result = await talk()
            whole = True
        except Refusal:
            whole = True
            raise
        except LOST as problem:
            raise Broken(plain(f"{type(problem).__name__}: {problem}")) from problem
        except (struct.error, ValueError, IndexError) as problem:
            raise Malformed(plain(str(problem))) from problem
        finally:
            if not whole:
                self.close()
        return result
