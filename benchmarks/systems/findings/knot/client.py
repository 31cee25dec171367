"""A set is the A records of a name. Updates go to the primary, and queries to the client's own server."""

import socket
import struct

ZONE = b"\x07example\x04test\x00"
A, SOA, IN = 1, 6, 1
UPDATE = 5 << 11
NOERROR, NXDOMAIN = 0, 3
RECORD = struct.Struct("!HHIHI")
"""What follows the name of an A record: its type, class, TTL, length and address."""


def name(key):
    label = f"k{key}".encode()
    return bytes([len(label)]) + label + ZONE


def exchange(server, flags, updates, body):
    """Sends a message with one question over TCP, and returns the number of answers and the rest of the response."""
    request = struct.pack("!6H", 0, flags, 1, 0, updates, 0) + body
    with socket.create_connection(server) as connection, connection.makefile("rb") as stream:
        connection.sendall(struct.pack("!H", len(request)) + request)
        [length] = struct.unpack("!H", stream.read(2))
        [header, rest] = struct.unpack(f"12s{length - 12}s", stream.read(length))
    _, flags, _, answers, _, _ = struct.unpack("!6H", header)
    if flags & 15 not in (NOERROR, NXDOMAIN):
        raise OSError(f"rcode {flags & 15}")
    return answers, rest


class Client:
    def __init__(self, host, port, nodes):
        self.own = host, port
        [self.primary] = [(node.host, node.port) for node in nodes if node.role == "primary"]

    def add(self, key, value):
        self.server = self.primary[0]
        zone = ZONE + struct.pack("!HH", SOA, IN)
        exchange(self.primary, UPDATE, 1, zone + name(key) + RECORD.pack(A, IN, 60, 4, value))

    def read(self, key):
        self.server = self.own[0]
        question = name(key) + struct.pack("!HH", A, IN)
        answers, rest = exchange(self.own, 0, 0, question)
        # The name of each answer is a pointer of two bytes.
        return [RECORD.unpack_from(rest, len(question) + 16 * index + 2)[-1] for index in range(answers)]
