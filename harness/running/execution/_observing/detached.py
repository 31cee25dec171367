"""Finds the former primaries that a failover manager has detached, so that only what clients are served is judged.

No manager is asked. A former primary is detached if no client is bound to it, and if new connections through every
node of the clients get the successor's data. The standbys that still follow it are detached with it.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Mapping
from functools import partial

from splitbrain.harness.contracts.client import Client
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.history import History
from splitbrain.harness.judging._impact.survivors import survivors
from splitbrain.harness.running.execution._observing.reading import Reads, client_of, node_of, read_copy
from splitbrain.harness.running.planning._resolving.experiment import Experiment

_CONNECTIONS_PER_SERVER = 3
"""A proxy that takes turns among its servers reaches each one several times. One that draws them probably does."""


async def detached_servers(
    experiment: Experiment,
    cluster: Cluster,
    history: History,
    readers: Mapping[str, Callable[[], Client]],
    reads: Reads,
    timeout_s: float,
) -> dict[str, str]:
    """Returns the reason for each server whose copy differs from the primary's, but is served to no client."""
    primaries, replaced = survivors(history)
    serving = experiment.system.serving
    successors = [server for server in readers if node_of(server) in primaries]
    unbound = [server for server in readers if node_of(server) not in serving and server not in successors]
    if len(successors) != 1 or replaced.isdisjoint(map(node_of, unbound)):
        return {}
    answers = await asyncio.gather(*(read_copy(make, reads, timeout_s) for make in readers.values()))
    copies = dict(zip(readers, answers, strict=True))
    current = copies[successors[0]]
    formers = [server for server in unbound if node_of(server) in replaced and copies[server] != current]
    if not formers or isinstance(current, str):
        return {}
    connections = [partial(client_of, experiment, cluster, node) for node in serving]
    served = [await read_copy(make, reads, timeout_s) for make in connections * _CONNECTIONS_PER_SERVER * len(readers)]
    answered = [copy for copy in served if not isinstance(copy, str)]
    if not answered or any(copy != current for copy in answered):
        return {}
    following = {
        server: f"it still has the data of the former primary {former}, and serves no client"
        for former in formers
        for server in unbound
        if copies[server] == copies[former] and not isinstance(copies[former], str)
    }
    why = f"{successors[0]} has replaced it, it has not rejoined, and it serves no client"
    return following | dict.fromkeys(formers, why)
