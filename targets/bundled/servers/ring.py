"""The assignment of keys to replicas and shards. Every server computes the same assignment.

Replicas are chosen by rendezvous hashing (Thaler and Ravishankar, "Using Name-Based Mappings to Increase Hit Rates",
ToN 1998), which ranks the servers by a per-key score. As with a hash ring, removing a server moves only its own keys,
but there is no ring to maintain.
"""

from __future__ import annotations

import json
import zlib
from collections.abc import Sequence


def replicas_of(key: str | int, nodes: Sequence[str]) -> list[str]:
    """Returns all servers, sorted so that the preferred replicas of `key` come first."""
    text = json.dumps(key)
    return sorted(nodes, key=lambda node: (zlib.crc32(f"{node} {text}".encode()), node), reverse=True)


def shard_of(key: str | int, shards: int) -> int:
    """Returns the shard of `key`. Hashing spreads keys evenly, and is independent of the set of servers."""
    return zlib.crc32(json.dumps(key).encode()) % shards
