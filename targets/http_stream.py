"""An endless HTTP/1.1 response, read line by line as it arrives."""

from __future__ import annotations

import asyncio
import socket
from collections import deque
from collections.abc import Awaitable, Callable
from contextlib import suppress

from splitbrain.targets.http import ResponseReader, check_length, connect
from splitbrain.targets.request_errors import Broken, Malformed


class HttpStream:
    """A streaming response on a dedicated connection, read line by line. Cancelling `line` loses no data."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._writer = writer
        self._response = ResponseReader(reader)
        self._rest = b""
        self._lines: deque[bytes] = deque()

    @classmethod
    async def open(cls, dial: Callable[[], Awaitable[socket.socket]], request: bytes) -> HttpStream:
        """Connects and sends the request. Raises `Unanswered` if the request fails or the response is not a stream."""
        stream = cls(*await connect(dial))
        try:
            stream._writer.write(request)
            head = await stream._response.head()
            if head.status_code != 200 or (b"transfer-encoding", b"chunked") not in head.headers:
                raise Malformed(f"the server responded with HTTP {head.status_code} instead of opening a stream")
        except BaseException:
            stream.drop()
            raise
        return stream

    async def line(self) -> bytes:
        """Returns the next complete line. Raises `Unanswered` when the stream has ended."""
        while not self._lines:
            if not (part := await self._response.part()):
                raise Broken("the server ended the streaming response")
            *lines, self._rest = (self._rest + part).split(b"\n")
            check_length(len(self._rest))
            self._lines += lines
        return self._lines.popleft()

    def drop(self) -> None:
        with suppress(OSError, RuntimeError):
            self._writer.transport.abort()
