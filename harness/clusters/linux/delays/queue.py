"""A kernel packet queue (nfnetlink_queue) from which whole packets are copied to user space.

Packets are not held in the kernel. A held packet would still count against the sending socket, and Linux's "TCP small
queues" limit would stall the sender after a few packets. (netem detaches packets from their socket for the same
reason.) Instead, the original packet is dropped immediately and a copy is sent later. The sender treats the dropped
packet as sent. This approach has two costs: packets are copied, and large packets are segmented early.
"""

from __future__ import annotations

import errno
import socket
import struct
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

from splitbrain.harness.clusters.linux.delays.netlink import (
    ACK,
    HEADER_BYTES,
    RECEIVE_BYTES,
    ask,
    attribute,
    attributes,
    message,
    number,
    opened,
)
from splitbrain.harness.clusters.linux.delays.schedule import PACKETS_MAX

NUMBERS = range(23_000, 23_100)
"""The queue numbers that are tried when looking for a free queue."""

_PACKET, _VERDICT, _CONFIG, _VERDICTS = (3 << 8 | kind for kind in range(4))
_BIND = 1
_COPY_PACKET, _WHOLE_BYTES = 2, 0xFFFF
_PACKET_HEADER, _PAYLOAD = 1, 10
_DROP, _ACCEPT = 0, 1
_SOCKET_BYTES = 8 << 20
_NO_ENOBUFS = 5
_RECEIVE_BUFFER_FORCE = 33
_SOL_NETLINK = 270
_PACKETS_A_ROUND = 256
_TYPE = struct.Struct("=4xH")


class Queue:
    """A receiver of the packets sent to queue `number` in this network namespace."""

    def __init__(self) -> None:
        """Binds an unused queue number. Raises OSError if the kernel does not support packet queues or denies access to
        them."""
        self.socket = opened()
        self.number = self._bind()
        self._buffer = bytearray(RECEIVE_BYTES)
        self.socket.setsockopt(_SOL_NETLINK, _NO_ENOBUFS, 1)
        with suppress(OSError):  # not permitted in a user namespace
            self.socket.setsockopt(socket.SOL_SOCKET, _RECEIVE_BUFFER_FORCE, _SOCKET_BYTES)
        # No acknowledgement is requested, since it would arrive between packets. The parameters are constant.
        parameters = number(3, PACKETS_MAX) + attribute(2, struct.pack("!IB", _WHOLE_BYTES, _COPY_PACKET))
        self.socket.send(message(_CONFIG, 0, 0, self.number, parameters))

    def packets(self) -> Iterator[bytes]:
        """Yields up to 256 pending packets, each starting at its IPv4 header. Does not block."""
        buffer, last = self._buffer, b""
        try:
            for _ in range(_PACKETS_A_ROUND):
                try:
                    size = self.socket.recv_into(buffer, 0, socket.MSG_DONTWAIT)
                except BlockingIOError:
                    return
                if _TYPE.unpack_from(buffer)[0] != _PACKET:
                    continue
                for kind, begin, end in attributes(buffer, HEADER_BYTES, size):
                    if kind == _PACKET_HEADER:
                        last = bytes(buffer[begin : begin + 4])
                    elif kind == _PAYLOAD:
                        packet = bytes(memoryview(buffer)[begin:end])
                        if len(packet) < int.from_bytes(packet[2:4], "big"):
                            self._let_pass(last)
                        else:
                            yield packet
        finally:
            if last:
                self._drop_up_to(last)

    def overflowed(self) -> int:
        """Returns the number of packets that the kernel dropped because the queue was full."""
        for line in Path("/proc/net/netfilter/nfnetlink_queue").read_text(encoding="ascii").splitlines():
            fields = [int(one) for one in line.split()]
            if fields[0] == self.number:
                return fields[5] + fields[6]
        return 0

    def _let_pass(self, packet: bytes) -> None:
        """Lets a packet pass without delay because it is too large for the kernel to copy in full. Such a packet
        exceeds the copy limit by at most 4 bytes."""
        self.socket.send(message(_VERDICT, 0, 0, self.number, attribute(2, _ACCEPT.to_bytes(4, "big") + packet)))

    def _drop_up_to(self, packet: bytes) -> None:
        verdict = attribute(2, _DROP.to_bytes(4, "big") + packet)
        self.socket.send(message(_VERDICTS, 0, 0, self.number, verdict))

    def _bind(self) -> int:
        for candidate in NUMBERS:
            command = attribute(1, struct.pack("!BBH", _BIND, 0, socket.AF_INET))
            try:
                ask(self.socket, message(_CONFIG, ACK, 0, candidate, command), 1)
            except OSError as refused:
                if refused.errno not in (errno.EBUSY, errno.EPERM) or candidate == NUMBERS[-1]:
                    raise
            else:
                return candidate
        raise AssertionError("unreachable code")
