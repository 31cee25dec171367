"""Subnet allocation: each run gets one /24 out of 198.18.0.0/15.

That range is reserved for benchmarking network devices (RFC 2544), so it does not collide with a user's private
network. A lock and the ledger prevent collisions between runs, and the routing table reveals subnets that other
programs use. If an address in the range has no specific route, packets for that address leave this machine by the
default route.
"""

from __future__ import annotations

from collections.abc import Iterable
from ipaddress import IPv4Network
from pathlib import Path

from splitbrain.harness.contracts.errors import ClusterError

RANGE = IPv4Network("198.18.0.0/15")

ENCLOSED = IPv4Network("198.19.255.0/24")
"""The subnet of every `process` cluster. The subnet exists only inside the cluster's namespaces, and is never assigned
to nodes that are reachable from the host. Sending a packet to this subnet from outside is therefore a mistake (see
`address_guard`)."""

FIRST_NODE = 10
"""The host number of a run's first node. Lower numbers are reserved for gateways and controllers."""

MAX_NODES = 240

_NO_DEVICE = "*"


def free(taken: Iterable[IPv4Network]) -> IPv4Network:
    """Returns the first /24 that overlaps none of `taken`. Raises `ClusterError` if all 511 are in use."""
    used = [ENCLOSED, *taken]
    for candidate in RANGE.subnets(new_prefix=24):
        if not any(candidate.overlaps(other) for other in used):
            return candidate
    raise ClusterError(f"no free network is left in {RANGE}: `splitbrain clean` frees the networks of dead runs")


def routed(table: str | None = None) -> list[IPv4Network]:
    """Returns the networks that this machine has routes to, ignoring default routes and routes without a device
    (unreachable, prohibit, blackhole). `table` is the text of /proc/net/route."""
    text = Path("/proc/net/route").read_text(encoding="ascii") if table is None else table
    found = []
    for line in text.splitlines()[1:]:
        device, destination, _, _, _, _, _, mask, *_ = line.split()
        # Both are 32-bit integers in host byte order, which is little-endian on every supported machine.
        address = int.from_bytes(bytes.fromhex(destination), "little")
        prefix = int(mask, 16).bit_count()
        if prefix and device != _NO_DEVICE:
            found.append(IPv4Network((address, prefix)))
    return found


def node_address(subnet: IPv4Network, index: int) -> str:
    """Returns the address of the node with this zero-based index."""
    if not 0 <= index < MAX_NODES:
        raise ClusterError(f"a run has at most {MAX_NODES} nodes")
    return str(subnet[FIRST_NODE + index])
