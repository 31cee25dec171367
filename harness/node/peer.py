"""An outgoing connection to another node, opened on demand, with a bounded send queue.

A network fault should lose messages, not delay them. A connection is therefore dropped if sent data is not acknowledged
within one second. By default, the kernel would retry with backoff for 15 minutes, long after the fault was healed.
While there is no connection, only the newest messages are queued.

TCP needs acknowledgements to flow back to the sender. During a one-way partition, messages in the unblocked direction
therefore arrive only until the connection times out.
"""

from __future__ import annotations

import asyncio
import socket
from collections import deque

QUEUE_MESSAGES_MAX = 1000
QUEUE_BYTES_MAX = 32 * 1024 * 1024

UNACKNOWLEDGED_MS_MAX = 1000
"""The time for which sent data may stay unacknowledged before the connection is dropped (TCP_USER_TIMEOUT in
tcp(7))."""

DIAL_S_MAX = 0.5
"""The timeout for connecting to a peer.

The kernel retransmits a lost SYN after one second. This timeout is shorter, so a new attempt starts sooner.
"""

BACKOFF_S_MIN = 0.02
BACKOFF_S_MAX = 0.25


class Peer(asyncio.Protocol):
    """A connection that sends lines to one address, in order and at most once.

    `round_trip_s` is the network's round-trip time without faults.
    """

    def __init__(self, host: str, port: int, round_trip_s: float = 0.0) -> None:
        self._address = (host, port)
        self._round_trip_s = round_trip_s
        self._queue: deque[bytes] = deque()
        self._queued_bytes = 0
        self._transport: asyncio.Transport | None = None
        self._writable = False
        self._flush_due = False
        self._dialling: asyncio.Task[None] | None = None
        self.dropped = 0

    def send(self, line: bytes) -> None:
        """Queues a line for sending, and drops the oldest lines if the queue is full."""
        self._queue.append(line)
        self._queued_bytes += len(line)
        while len(self._queue) > QUEUE_MESSAGES_MAX or self._queued_bytes > QUEUE_BYTES_MAX:
            self._queued_bytes -= len(self._queue.popleft())
            self.dropped += 1
        if self._transport is None:
            self._dial()
        elif self._writable and not self._flush_due:
            # Lines produced in one iteration of the loop are sent in one write.
            self._flush_due = True
            asyncio.get_running_loop().call_soon(self._flush)

    def close(self) -> None:
        """Aborts the connection and discards the queued lines."""
        self._queue.clear()
        if self._dialling is not None:
            self._dialling.cancel()
        if self._transport is not None:
            self._transport.abort()

    # asyncio.Protocol

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        assert isinstance(transport, asyncio.Transport)
        connected: socket.socket = transport.get_extra_info("socket")
        patience_ms = UNACKNOWLEDGED_MS_MAX + round(self._round_trip_s * 1000)
        if hasattr(socket, "TCP_USER_TIMEOUT"):  # Linux only
            connected.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, patience_ms)
        self._transport = transport
        self._writable = True
        self._flush()

    def data_received(self, data: bytes) -> None:
        """Ignores incoming data, because the peer replies over its own outgoing connection."""

    def pause_writing(self) -> None:
        self._writable = False

    def resume_writing(self) -> None:
        self._writable = True
        self._flush()

    def connection_lost(self, error: Exception | None) -> None:
        self._transport = None
        self._writable = False
        if self._queue:
            self._dial()

    def _flush(self) -> None:
        self._flush_due = False
        if self._queue and self._transport is not None and self._writable:
            self._transport.write(b"".join(self._queue))
            self._queue.clear()
            self._queued_bytes = 0

    def _dial(self) -> None:
        if self._dialling is None:
            self._dialling = asyncio.get_running_loop().create_task(self._connect())

    async def _connect(self) -> None:
        loop = asyncio.get_running_loop()
        pause_s = BACKOFF_S_MIN
        try:
            while self._queue and self._transport is None:
                try:
                    async with asyncio.timeout(DIAL_S_MAX + self._round_trip_s):
                        await loop.create_connection(lambda: self, *self._address)
                except OSError:  # includes timeouts
                    await asyncio.sleep(pause_s)
                    pause_s = min(2 * pause_s, BACKOFF_S_MAX)
        finally:
            self._dialling = None
