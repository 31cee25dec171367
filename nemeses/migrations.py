"""The first step of an upgrade: the changed nodes that run once, such as a migration, run in their new version."""

import asyncio
from collections.abc import Collection
from contextlib import suppress
from graphlib import TopologicalSorter

from splitbrain.harness.basics.errors import NodeError
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.system import System
from splitbrain.harness.contracts.target import Target
from splitbrain.nemeses import down, graceful

_POLL_S, _FIRST_PAUSE_S = 0.1, 1.0


class Migrations:
    """Runs the one-shot nodes among `changed`. `pending` lists those that have not yet succeeded, in start order.

    A failed attempt is repeated, as an operator would repeat it, because another fault may be its cause. The checker
    `no-crash` decides whether one was.
    """

    def __init__(self, target: Target, system: System, changed: Collection[str]) -> None:
        order = TopologicalSorter({node.name: node.after for node in system.nodes}).static_order()
        self.pending = [node for node in order if node in changed and system.node(node).one_shot]
        self._target = target
        self._system = system
        self._exits_before: dict[str, int] = {}

    async def run(self, cluster: Cluster, patience_s: float) -> str | None:
        """Runs the pending nodes for up to `patience_s` seconds. Returns the first that has not succeeded, if any."""
        with suppress(TimeoutError):
            async with asyncio.timeout(patience_s):
                while self.pending:
                    await self._complete(cluster, self.pending[0])
                    del self.pending[0]
        return next(iter(self.pending), None)

    async def _complete(self, cluster: Cluster, node: str) -> None:
        if node not in self._exits_before:
            await cluster.switch(node, is_new=True)
            self._exits_before[node] = len(await _statuses(cluster, node))
        pause_s = _FIRST_PAUSE_S
        while 0 not in (await _statuses(cluster, node))[self._exits_before[node] :]:
            if not await self._attempt(cluster, node):
                await asyncio.sleep(pause_s)
                pause_s *= 2

    async def _attempt(self, cluster: Cluster, node: str) -> bool:
        """Runs a node once the nodes that it waits for are healthy. Returns whether it exited with 0."""
        ended = len(await _statuses(cluster, node))
        try:
            for other, condition in self._system.node(node).after.items():
                if condition == "healthy":
                    await graceful.ready(cluster, self._target, self._system.node(other))
            await down.processes(cluster).start([node])
        except NodeError:
            return False
        while len(statuses := await _statuses(cluster, node)) == ended:  # noqa: ASYNC110 - clusters have no such event
            await asyncio.sleep(_POLL_S)
        return statuses[-1] == 0


async def _statuses(cluster: Cluster, node: str) -> list[int | None]:
    return [one.status for one in await cluster.exits() if one.node == node]
