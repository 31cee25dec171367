"""Writes the traffic of a replay in the pcapng format, for Wireshark and tshark.

The simulator has no IP or TCP headers, so they are made up here. Each write is one segment, at the time when it was
sent. There are no retransmissions, and the checksums are zero. A comment marks a packet that was lost or delayed.
"""

from __future__ import annotations

import struct
from collections.abc import Iterator
from socket import inet_aton

from splitbrain.harness.running._timeline.entries import seconds
from splitbrain.harness.running._timeline.packets import Connection, Packet, Traffic

_SECTION, _INTERFACE, _NAMES, _PACKET = 0x0A0D0D0A, 1, 4, 6
_COMMENT, _TIME_RESOLUTION = 1, 9
_RAW_IP = 101
_TCP, _UDP = 6, 17
_FIN, _SYN, _RST, _PSH, _ACK = 1, 2, 4, 8, 16
_FLAGS = {"open": _SYN, "accept": _SYN | _ACK, "refuse": _RST | _ACK, "reset": _RST | _ACK}
_WINDOW_SCALE = b"\x01\x03\x03\x0e"
"""The option for the largest window, because there are no separate acknowledgements."""
_SEGMENT_BYTES_MAX = 65_000


def capture(traffic: Traffic, start_utc_ns: int) -> Iterator[bytes]:
    """Yields the blocks of the file. `start_utc_ns` is the wall-clock time at which the load began."""
    comment = f"Simulated by splitbrain. The load began at the Unix time {start_utc_ns / 1e9:.6f}."
    yield _block(_SECTION, struct.pack("<IHHq", 0x1A2B3C4D, 1, 0, -1) + _options({_COMMENT: comment.encode()}))
    yield _block(_INTERFACE, struct.pack("<HHI", _RAW_IP, 0, 0) + _options({_TIME_RESOLUTION: b"\x09"}))
    ends: dict[Connection, list[tuple[bytes, int]]] = {}
    sequences: dict[Connection, list[int]] = {}
    names: dict[bytes, str] = {}
    nodes: dict[str, int] = {}
    for packet in traffic.packets:
        connection = packet.connection
        if connection.addresses[1].endswith(":0"):  # a line of a Maelstrom program
            continue
        if connection not in ends:
            ends[connection] = [_end(*one, nodes) for one in zip(connection.addresses, connection.nodes, strict=True)]
            sequences[connection] = [connection.number << 8] * 2
            for (address, _), node in zip(ends[connection], connection.nodes, strict=True):
                if address not in names:
                    names[address] = node
                    yield _block(_NAMES, _options({1: address + node.encode() + b"\0"}))
        time_ns, remark = start_utc_ns + packet.sent_ns, _remark(packet)
        for frame in _frames(packet, ends[connection], sequences[connection]):
            head = struct.pack("<5I", 0, time_ns >> 32, time_ns & 0xFFFFFFFF, len(frame), len(frame))
            yield _block(_PACKET, head + _padded(frame) + (_options({_COMMENT: remark.encode()}) if remark else b""))


def _end(address: str, node: str, nodes: dict[str, int]) -> tuple[bytes, int]:
    """Parses an address and port. Each node gets a loopback address of its own, to keep its connections apart."""
    host, _, port = address.rpartition(":")
    packed = inet_aton(host)
    if packed[0] == 127:
        packed = b"\x7f" + nodes.setdefault(node, len(nodes)).to_bytes(2) + packed[3:]
    return packed, int(port)


def _remark(packet: Packet) -> str:
    if packet.fate == "forged":
        return "forged by a fault"
    if packet.arrived_ns is None:
        return "did not arrive"
    delay_ns = packet.arrived_ns - packet.sent_ns
    return f"arrived {seconds(delay_ns)} later" if delay_ns > 20_000_000 else ""


def _frames(packet: Packet, ends: list[tuple[bytes, int]], sequences: list[int]) -> Iterator[bytes]:
    def frame(side: int, protocol: int, rest: bytes) -> bytes:
        (source, source_port), (target, target_port) = ends[side], ends[1 - side]
        ip = struct.pack(">BBHHHBBH", 0x45, 0, 24 + len(rest), 0, 0x4000, 64, protocol, 0) + source + target
        return ip + struct.pack(">HH", source_port, target_port) + rest

    def segment(side: int, flags: int, data: bytes = b"") -> bytes:
        options = _WINDOW_SCALE if flags & _SYN else b""
        numbers = sequences[side] % 2**32, sequences[1 - side] % 2**32 if flags & _ACK else 0
        sequences[side] += len(data) + bool(flags & (_SYN | _FIN))
        header = struct.pack(">IIBBHHH", *numbers, (20 + len(options)) << 2, flags, 0xFFFF, 0, 0)
        return frame(side, _TCP, header + options + data)

    if packet.kind == "datagram":
        yield frame(packet.side, _UDP, struct.pack(">HH", 8 + len(packet.data), 0) + packet.data)
    elif packet.kind in _FLAGS:
        yield segment(packet.side, _FLAGS[packet.kind])
        if packet.kind == "accept":
            yield segment(1 - packet.side, _ACK)
    else:
        for start in range(0, len(packet.data), _SEGMENT_BYTES_MAX):
            yield segment(packet.side, _PSH | _ACK, packet.data[start : start + _SEGMENT_BYTES_MAX])
        if packet.is_end:
            yield segment(packet.side, _FIN | _ACK)


def _block(type: int, body: bytes) -> bytes:
    length = struct.pack("<I", 12 + len(body))
    return struct.pack("<I", type) + length + body + length


def _options(values: dict[int, bytes]) -> bytes:
    return b"".join(struct.pack("<HH", code, len(value)) + _padded(value) for code, value in values.items()) + bytes(4)


def _padded(data: bytes) -> bytes:
    return data + bytes(-len(data) % 4)
