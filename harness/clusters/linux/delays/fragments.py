"""IPv4 fragmentation of packets that exceed the path MTU (RFC 791, section 3.2).

The delay daemon must fragment packets itself. It receives a large datagram before the kernel has fragmented the
datagram, and its raw socket rejects packets larger than the device's MTU.
"""

from __future__ import annotations

import os
import socket
import struct

_IP_MTU = 14
_DO_NOT, _MORE, _OFFSET = 0x4000, 0x2000, 0x1FFF
_IDENTITY_AND_PLACE = slice(4, 8)


def room_to(address: str) -> int:
    """Returns the path MTU toward an address, without sending anything. Raises OSError if there is no route."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as asking:
        asking.connect((address, 9))
        return asking.getsockopt(socket.IPPROTO_IP, _IP_MTU)


def cut(packet: bytes, room: int) -> list[bytes]:
    """Splits an IPv4 packet into fragments of at most `room` bytes.

    Returns an empty list if the packet must not be fragmented. IP options are copied to every fragment. Lengths and
    checksums are not updated, because the kernel fills them in when the fragments are sent through a raw socket.
    """
    header_bytes = (packet[0] & 0xF) * 4
    header, body = packet[:header_bytes], packet[header_bytes:]
    identity, place = struct.unpack("!HH", header[_IDENTITY_AND_PLACE])
    step = (room - header_bytes) & ~7
    if place & _DO_NOT or step <= 0:
        return []
    # If the identification is zero, the kernel assigns a different one to each fragment.
    identity = identity or int.from_bytes(os.urandom(2), "big") or 1
    found = []
    for at in range(0, len(body), step):
        more = _MORE if at + step < len(body) else place & _MORE
        new = struct.pack("!HH", identity, more | ((place & _OFFSET) + at // 8))
        found.append(header[:4] + new + header[8:] + body[at : at + step])
    return found
