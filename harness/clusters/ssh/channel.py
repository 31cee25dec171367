"""An asynchronous byte stream over an SSH channel."""

from __future__ import annotations

import asyncio
import threading
from contextlib import suppress
from typing import TYPE_CHECKING

from splitbrain.harness.clusters.linux.agent.byte_streams import CHUNK

if TYPE_CHECKING:
    from paramiko import Channel


class SshStream:
    """A `harness.clusters.linux.agent.byte_streams.Stream` over a paramiko channel. The channel's methods block, so
    reads run on a dedicated thread and writes run in the event loop's executor."""

    def __init__(self, channel: Channel, rest: bytes = b"") -> None:
        """Starts reading from the channel. `rest` holds any data that was already received. Call this from the event
        loop that will use the stream."""
        self._channel = channel
        self._loop = asyncio.get_running_loop()
        self._pieces: asyncio.Queue[bytes] = asyncio.Queue()
        self._ended = False
        if rest:
            self._pieces.put_nowait(rest)
        threading.Thread(target=self._read, name="ssh channel", daemon=True).start()

    async def read(self) -> bytes:
        if self._ended and self._pieces.empty():
            return b""
        return await self._pieces.get()

    async def write(self, data: bytes) -> None:
        if self._ended:
            raise ConnectionResetError("the channel is closed")
        try:
            await asyncio.to_thread(self._channel.sendall, data)
        except (OSError, EOFError) as gone:
            raise ConnectionResetError(str(gone)) from gone

    def close(self) -> None:
        """Closes the stream. If the peer has already ended the stream, the SSH channel is left open so that the exit
        status can still arrive."""
        if not self._ended:
            with suppress(OSError, EOFError):
                self._channel.close()
            self._end()

    def _read(self) -> None:
        with suppress(RuntimeError):  # the event loop has ended, so the data is not needed
            with suppress(OSError, EOFError):
                while data := self._channel.recv(CHUNK):
                    self._loop.call_soon_threadsafe(self._pieces.put_nowait, data)
            self._loop.call_soon_threadsafe(self._end)

    def _end(self) -> None:
        self._ended = True
        self._pieces.put_nowait(b"")
