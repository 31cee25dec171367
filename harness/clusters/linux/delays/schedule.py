"""The departure times of delayed packets. A packet's departure time is chosen when the packet arrives, as in the
simulator (`harness.clusters.sim.link`)."""

from __future__ import annotations

import random
from collections.abc import Mapping
from dataclasses import dataclass, field
from heapq import heappop, heappush

MS_NS = 1_000_000

REORDER_NS_MAX = 20 * MS_NS
"""The maximum extra delay of a reordered packet."""


PACKETS_MAX = 20_000
"""The maximum number of queued packets (100 ms at 200,000 packets per second). Further packets are dropped."""


@dataclass(slots=True)
class Schedule:
    """A queue of packets, ordered by departure time in monotonic nanoseconds. Packets on the same link keep their order
    even under jitter, unless they are chosen for reordering. The packet counters never decrease.

    `distances_ns` holds a further delay for some links, which `reshape` does not change. `rate_kbit` limits each
    direction of each TCP connection.
    """

    delay_ns: int = 0
    jitter_ns: int = 0
    duplicate: float = 0.0
    reorder: float = 0.0
    draw: random.Random = field(default_factory=random.Random)
    taken: int = 0
    duplicated: int = 0
    reordered: int = 0
    overflowed: int = 0
    distances_ns: Mapping[bytes, int] = field(default_factory=dict)
    loss: float = field(default=0.0, kw_only=True)
    rate_kbit: float = field(default=0.0, kw_only=True)
    lost: int = field(default=0, kw_only=True)
    _heap: list[tuple[int, int, bytes]] = field(default_factory=list)
    _entered: int = 0
    _latest: dict[bytes, int] = field(default_factory=dict)

    def reshape(self, shape: Mapping[str, float]) -> None:
        """Sets how future packets are delayed, lost, duplicated and reordered. `shape` holds the fields of a
        `harness.contracts.cluster.Shape`. Other keys are ignored."""
        self.delay_ns = round(shape.get("delay_ms", 0) * MS_NS)
        self.jitter_ns = round(shape.get("jitter_ms", 0) * MS_NS)
        self.duplicate = shape.get("duplicate", 0)
        self.reorder = shape.get("reorder", 0)
        self.loss = shape.get("loss", 0)
        self.rate_kbit = shape.get("rate_kbit", 0)

    def take(self, packet: bytes, link: bytes, now_ns: int) -> None:
        """Schedules a packet on a link. If the packet is duplicated, the copy gets its own departure time."""
        self.taken += 1
        if self.loss and self.draw.random() < self.loss:
            self.lost += 1
            return
        self._enter(packet, link, now_ns)
        if self.duplicate and self.draw.random() < self.duplicate:
            self.duplicated += 1
            self._enter(packet, link, now_ns)

    def due(self, now_ns: int) -> list[bytes]:
        """Removes and returns the packets that are due, in order of departure."""
        heap = self._heap
        found: list[bytes] = []
        while heap and heap[0][0] <= now_ns:
            found.append(heappop(heap)[2])
        return found

    def wait_s(self, now_ns: int) -> float | None:
        """Returns the time until the next packet is due, or None if the queue is empty."""
        return max(0, self._heap[0][0] - now_ns) / 1e9 if self._heap else None

    def _enter(self, packet: bytes, link: bytes, now_ns: int) -> None:
        if len(self._heap) >= PACKETS_MAX:
            self.overflowed += 1
            return
        draw = self.draw.random
        due_ns = now_ns + self.delay_ns + self.distances_ns.get(link, 0)
        if self.jitter_ns:
            due_ns += round((2 * draw() - 1) * self.jitter_ns)
        if self.rate_kbit:
            link = _stream_of(packet)
            due_ns = max(due_ns, self._latest.get(link, 0)) + round(len(packet) * 8 * MS_NS / self.rate_kbit)
        if self.reorder and draw() < self.reorder:
            self.reordered += 1
            due_ns += round(draw() * REORDER_NS_MAX)
        else:
            self._latest[link] = due_ns = max(due_ns, self._latest.get(link, 0))
        self._entered += 1
        heappush(self._heap, (due_ns, self._entered, packet))


def _stream_of(packet: bytes) -> bytes:
    """Returns the addresses and ports of an IPv4 packet."""
    header_bytes = 4 * (packet[0] & 0xF)
    return packet[12:20] + packet[header_bytes : header_bytes + 4]
