"""tc commands that limit a node's outgoing bandwidth, and that delay, duplicate or reorder its packets with netem.

    qdisc htb 5b11: root                      packets that match no filter are not shaped
      class 5b11:1  rate 1000kbit             one per peer, chosen by its address
        qdisc netem 8001: delay 50ms 10ms     or bfifo, like the buffer of a router's slow link
      class 5b11:2 ...

This module only generates and parses text. A root qdisc configured by a user or another program is never replaced.
splitbrain replaces only the default qdisc (handle 0:). The kernel restores the default when splitbrain's qdisc is
deleted.
"""

from __future__ import annotations

import json
import zlib
from collections.abc import Sequence
from dataclasses import dataclass

from splitbrain.harness.contracts.cluster import Shape

QUEUE_BYTES_MAX = 131_072
"""The queue size of a rate-limited link. The simulator uses the same size."""

NETEM_PACKETS_MAX = 20_000
"""The maximum number of packets that netem queues on a delayed link."""

REORDER_MS = 10.0
"""The delay given to reordered packets if the link has no configured delay."""

_UNLIMITED = "100gbit"


@dataclass(frozen=True, slots=True)
class Counts:
    """The packet counters of a device's tc classes: the number of packets sent, and the number dropped because the
    queue was full."""

    sent: int
    dropped: int


def handle(run: str) -> int:
    """Returns the major number of a run's qdisc.

    Qdiscs have no names, so this number is what identifies the qdisc. It is below 0x8001, to avoid the numbers that the
    kernel assigns automatically.
    """
    return 0x1000 + zlib.crc32(run.encode()) % 0x6000


def create(device: str, major: int, peers: Sequence[str]) -> str:
    """Returns `tc -batch` commands that create a traffic class without a rate limit for each peer."""
    lines = [f"qdisc add dev {device} root handle {major:x}: htb"]
    for minor, peer in enumerate(peers, 1):
        lines += [
            f"class add dev {device} parent {major:x}: classid {major:x}:{minor:x} htb {_rate(0)}",
            f"filter add dev {device} parent {major:x}: protocol ip prio 1 u32 match ip dst {peer}/32 "
            f"flowid {major:x}:{minor:x}",
        ]
    return "\n".join(lines) + "\n"


def reshape(device: str, major: int, peers: int, shape: Shape, *, netem: bool) -> str:
    """Returns the tc commands that apply `shape` in place of the current traffic shaping."""
    leaf = netem_options(shape) if netem else ""
    below = f"netem {leaf}" if leaf else f"bfifo limit {QUEUE_BYTES_MAX}"
    lines = []
    for minor in range(1, peers + 1):
        lines += [
            f"class change dev {device} parent {major:x}: classid {major:x}:{minor:x} htb {_rate(shape.rate_kbit)}",
            # A different kind of qdisc needs a new handle, so let the kernel choose one.
            f"qdisc replace dev {device} parent {major:x}:{minor:x} {below}",
        ]
    return "\n".join(lines) + "\n"


def delete(device: str) -> str:
    """Returns the command that restores a device's default qdisc."""
    return f"qdisc del dev {device} root\n"


def netem_options(shape: Shape) -> str:
    """Returns the netem(8) options for the delay, jitter, reordering and duplication in `shape`. Returns an empty
    string if `shape` has none of these.

    With jitter but no reordering, the options include a very high rate. Any rate makes netem preserve packet order.
    """
    reorder, delay_ms = shape.reorder, shape.delay_ms
    if reorder and not delay_ms:
        # netem sends the "reordered" fraction immediately and delays the rest, so invert the probability.
        reorder, delay_ms = 1 - reorder, REORDER_MS
    words = []
    if delay_ms or shape.jitter_ms:
        words.append(f"delay {delay_ms:g}ms" + (f" {shape.jitter_ms:g}ms" if shape.jitter_ms else ""))
        if shape.reorder:
            words.append(f"reorder {reorder * 100:g}%")
        elif shape.jitter_ms:
            words.append(f"rate {_UNLIMITED}")
    if shape.duplicate:
        words.append(f"duplicate {shape.duplicate * 100:g}%")
    return " ".join([f"limit {NETEM_PACKETS_MAX}", *words]) if words else ""


def root(listing: str) -> tuple[str, str]:
    """Returns (kind, handle) of the root qdisc in the output of `tc -j qdisc show dev DEVICE`. Returns ("", "0:") if
    the output lists no root qdisc."""
    for qdisc in json.loads(listing or "[]"):
        if qdisc.get("root"):
            return qdisc["kind"], qdisc["handle"]
    return "", "0:"


def leaves(listing: str, major: int) -> list[str]:
    """Returns the kinds of the qdiscs under splitbrain's classes."""
    own = f"{major:x}:"
    return [qdisc["kind"] for qdisc in json.loads(listing or "[]") if str(qdisc.get("parent", "")).startswith(own)]


def counts(listing: str, major: int) -> Counts:
    """Returns the summed packet counters of the qdiscs under splitbrain's classes. `listing` is the output of `tc -s -j
    qdisc show dev DEVICE`."""
    own = f"{major:x}:"
    below = [qdisc for qdisc in json.loads(listing or "[]") if str(qdisc.get("parent", "")).startswith(own)]
    return Counts(sum(one.get("packets", 0) for one in below), sum(one.get("drops", 0) for one in below))


def _rate(kbit: float) -> str:
    rate = f"rate {round(kbit * 1000)}bit" if kbit else f"rate {_UNLIMITED}"
    return f"{rate} quantum 60000"
