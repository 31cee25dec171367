"""The daemon that delays packets from this network namespace to the given peers.

Usage: `python3 -m splitbrain.harness.clusters.linux.delays TABLE OWNER PEER...`. `table.queue_to` describes a peer.

Each input line is a JSON object with the fields of a `Shape`, such as `delay_ms`. The daemon applies these settings and
replies with a line of packet counters. When the input ends, for example because the parent has exited, the daemon sends
all queued packets and removes its nftables table. If the daemon cannot start, it prints `{"error": ...}` and exits.
"""

from __future__ import annotations

import errno
import json
import os
import select
import signal
import socket
import sys
import time
from collections.abc import Sequence
from contextlib import suppress

from splitbrain.harness.clusters.linux.delays import fragments, table
from splitbrain.harness.clusters.linux.delays.queue import Queue
from splitbrain.harness.clusters.linux.delays.schedule import MS_NS, Schedule

_SEND_BUFFER_FORCE = 32
_SEND_BYTES = 8 << 20


class Daemon:
    """The daemon's state: one kernel queue, one nftables table and one schedule."""

    def __init__(self, name: str, owner: str, peers: Sequence[str]) -> None:
        """Creates the queue and the table. Raises OSError."""
        self.schedule = Schedule(distances_ns=_distances_ns(peers))
        self.queue = Queue()
        self._copies = socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_RAW)
        self._copies.setsockopt(socket.SOL_SOCKET, socket.SO_PRIORITY, table.copy_priority(peers, self.queue.number))
        with suppress(OSError):  # not permitted in a user namespace
            self._copies.setsockopt(socket.SOL_SOCKET, _SEND_BUFFER_FORCE, _SEND_BYTES)
        self._copies.setblocking(False)
        self._table = table.queue_to(name, owner, peers, self.queue.number)
        self._input = b""
        self._unsent = 0

    def serve(self) -> None:
        """Forwards packets and applies new shapes until the input ends."""
        os.set_blocking(0, False)
        waiting: list[int] = [self.queue.socket.fileno(), 0]
        while True:
            readable, _, _ = select.select(waiting, [], [], self.schedule.wait_s(time.monotonic_ns()))
            self._take()
            self._send(self.schedule.due(time.monotonic_ns()))
            if 0 in readable and not self._read_shapes():
                return

    def close(self) -> None:
        """Stops queueing packets, and sends the packets that are still waiting."""
        self._table.close()
        self.schedule.reshape({})
        self._take()
        self._send(self.schedule.due(sys.maxsize))

    def _take(self) -> None:
        for packet in self.queue.packets():
            self.schedule.take(packet, packet[16:20], time.monotonic_ns())

    def _send(self, packets: Sequence[bytes]) -> None:
        for packet in packets:
            to = socket.inet_ntoa(packet[16:20])
            try:
                self._send_to(to, packet)
            except OSError:  # the packet is lost, as on a congested link
                self._unsent += 1

    def _send_to(self, to: str, packet: bytes) -> None:
        """Sends a packet, fragmenting it if necessary. Raises OSError."""
        try:
            self._copies.sendto(packet, (to, 0))
        except OSError as refused:
            if refused.errno != errno.EMSGSIZE or not (parts := fragments.cut(packet, fragments.room_to(to))):
                raise
            for part in parts:
                self._copies.sendto(part, (to, 0))

    def _read_shapes(self) -> bool:
        data = os.read(0, 65536)
        *lines, self._input = (self._input + data).split(b"\n")
        for line in lines:
            shape = json.loads(line)
            self.schedule.reshape(shape)
            say(self._counters())
        return bool(data)

    def _counters(self) -> dict[str, int]:
        return {
            "delayed_packets": self.schedule.taken,
            "duplicated_packets": self.schedule.duplicated,
            "reordered_packets": self.schedule.reordered,
            "overflowed_packets": self.schedule.overflowed + self.queue.overflowed() + self._unsent,
            **({"lost_packets": self.schedule.lost} if self.schedule.lost else {}),
        }


def _distances_ns(peers: Sequence[str]) -> dict[bytes, int]:
    """Returns the delay of each peer in another region, by its packed address."""
    distant = (peer.split("@") for peer in peers if "@" in peer)
    return {socket.inet_aton(address): round(float(delay_ms) * MS_NS) for address, delay_ms in distant}


def say(answer: object) -> None:
    """Writes one line of JSON to the parent process."""
    sys.stdout.write(json.dumps(answer) + "\n")
    sys.stdout.flush()


def main(arguments: Sequence[str]) -> int:
    # Terminal signals are meant for the parent. The daemon exits when its input ends.
    for number in (signal.SIGINT, signal.SIGHUP):
        signal.signal(number, signal.SIG_IGN)
    name, owner, *peers = arguments
    try:
        daemon = Daemon(name, owner, peers)
    except OSError as refused:
        say({"error": refused.strerror or str(refused)})
        return 1
    say({"queue": daemon.queue.number})
    try:
        daemon.serve()
    finally:
        daemon.close()
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
