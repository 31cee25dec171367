"""Counts the packets between nodes at their bridge, in a second chain of the table that `nft` describes."""

from __future__ import annotations

from collections.abc import Collection
from itertools import permutations, product

from splitbrain.harness.clusters.linux import nft

_NAME = "contacts"
"""The name of the chain, and of its set of counters."""


def counting(table: nft.Table, addresses: Collection[str]) -> str:
    """Returns the transaction that begins to count the packets between `addresses`, before a partition drops any.

    A broadcast or multicast counts for the pair that has its sender twice.
    """
    path = f"{table.path} {_NAME}"
    pairs = ", ".join(f"{source} . {dest}" for source, dest in product(addresses, repeat=2))
    return (
        f"add chain {path} {{ type filter hook {table.hook} priority {table.priority - 1}; policy accept; }}\n"
        f"add set {path} {{ type ipv4_addr . ipv4_addr; counter; }}\n"
        f"add element {path} {{ {pairs} }}\n"
        f"add rule {path} ip saddr . ip daddr @{_NAME}\n"
        f"add rule {path} meta pkttype {{ broadcast, multicast }} ip saddr . ip saddr @{_NAME}\n"
    )


def counted(reading: nft.Reading, addresses: Collection[str]) -> list[nft.Pair] | None:
    """Returns the directions that had a packet, or None if the table does not count. A broadcast goes to every node."""
    packets = reading.packets.get(_NAME)
    if packets is None:
        return None
    return [
        (source, dest)
        for source, dest in permutations(addresses, 2)
        if packets[source, dest] or packets[source, source]
    ]
