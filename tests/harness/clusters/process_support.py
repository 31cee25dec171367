"""What the process tests share: a small cluster of nodes that hear one another."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from typing import Any

from docker_support import Target, heard_all

from splitbrain.harness.basics.randomness import Streams
from splitbrain.harness.clusters.process.cluster import ProcessCluster

NODES = ("n1", "n2", "n3")


def cluster(nodes: Sequence[str] = NODES) -> ProcessCluster:
    return ProcessCluster(nodes, streams=Streams(7), run_id="test")


def on_cluster[T](main: Callable[[ProcessCluster], Awaitable[T]], target: Any = None) -> T:
    """Runs a test on a cluster, and takes it down. Where no other target is named, all nodes have heard one another."""
    made = cluster()

    async def with_cluster() -> T:
        try:
            await made.create(target or Target())
            await made.processes.start(made.nodes)
            if target is None:
                await asyncio.gather(*(heard_all(made, node) for node in NODES))
            return await main(made)
        finally:
            await made.destroy()

    return made.run(with_cluster)
