# mypy: disallow-any-explicit
"""Reads the shards from the servers that answered, if the clients choose a server by the key.

The healthy part of a run shows these shards, so two failures suffice where an inference would need a dozen.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from itertools import pairwise

from splitbrain.harness.judging._impact.key_groups.demand import Demand, Request
from splitbrain.harness.judging._impact.key_groups.stretches import Stretch, stretches

_PAIRS_MIN = 20
"""Fewer pairs of writes to one key may meet the same server by chance."""

_STEADIER = 4
"""A key changes its server with each failover, but at least this many times less often than successive writes do."""


def of_shards(demand: Demand) -> Iterator[Stretch]:
    """Yields the stretches of each shard. A shard has the keys that the same server acknowledged first."""
    acknowledged = [request for request in demand.requests if request.write.is_acknowledged]
    if not _is_routed_by_key(acknowledged):
        return
    home = _homes(acknowledged)
    for request in demand.requests:
        for key in request.keys:
            home.setdefault(key, request.server)
    shards: dict[str | None, set[str]] = defaultdict(set)
    for key, server in home.items():
        shards[server].add(key)
    writes = Counter(home[request.keys[0]] for request in demand.requests)
    keys_of = {server: frozenset(keys) for server, keys in shards.items()}
    examined_ns = dict.fromkeys(shards, -1)
    for request in map(demand.requests.__getitem__, demand.unserved):
        server, time_ns = home[request.keys[0]], request.write.invoked_ns
        if time_ns >= examined_ns[server]:
            _, after = demand.answered_around(keys_of[server], time_ns)
            examined_ns[server] = after.ended_ns if after else demand.end_ns
            share = writes[server] / (len(demand.requests) + 1)
            yield from stretches(demand, keys_of[server], time_ns, share)


def _homes(acknowledged: Sequence[Request]) -> dict[str, str | None]:
    """A server has taken over from another if it gets one of the keys that the other had before the server appeared.

    Its new keys then belong to the same shard, even those that it gets first.
    """
    first_of_server: dict[str | None, int] = {}
    first_of_key: dict[str, int] = {}
    predecessors: dict[str | None, str | None] = {}
    for place, request in enumerate(acknowledged):
        appeared = first_of_server.setdefault(request.server, place)
        for key in request.keys:
            if (first := first_of_key.setdefault(key, place)) < appeared:
                predecessors.setdefault(request.server, acknowledged[first].server)
    shard_of_server: dict[str | None, str | None] = {}
    for server in first_of_server:  # a predecessor has appeared earlier
        shard_of_server[server] = shard_of_server[predecessors[server]] if server in predecessors else server
    return {key: shard_of_server[acknowledged[first].server] for key, first in first_of_key.items()}


def _is_routed_by_key(acknowledged: Sequence[Request]) -> bool:
    """Returns whether the clients of different nodes meet one server for one key, and other servers for others."""
    latest: dict[str, Request] = {}
    moves = []
    for request in acknowledged:
        previous = latest.get(request.keys[0])
        if previous and previous.node != request.node:
            moves.append(previous.server != request.server)
        latest[request.keys[0]] = request
    if len(moves) < _PAIRS_MIN:
        return False
    changes = [earlier.server != later.server for earlier, later in pairwise(acknowledged)]
    return _STEADIER * (sum(moves) + 1) / len(moves) < sum(changes) / len(changes)
