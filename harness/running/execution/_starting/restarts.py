"""Applies the restart policies of a system's nodes, from the first start until the end of the run."""

from __future__ import annotations

import asyncio
from collections import Counter
from contextlib import suppress

from splitbrain.harness.contracts._abilities.changes import state_pacer
from splitbrain.harness.contracts._held_nodes import starts_by_heals_ns
from splitbrain.harness.contracts.cluster import Cluster, Processes, ReportsExits
from splitbrain.harness.contracts.errors import HarnessError
from splitbrain.harness.contracts.system import Exit, System
from splitbrain.harness.running.execution._faults.active_faults import InForce

LOOK_S = 0.1

PAUSE_S, PAUSE_S_MAX = 0.1, 10.0
"""The initial and the maximum delay before a restart. The delay doubles with each restart."""

_CONTAINER_PAUSE_S_MAX = 60.0
"""The maximum delay for a container, as in Docker."""

_RECOVERED_S = 10.0
"""The time for which a node must stay up for the delay to begin at `PAUSE_S` again, as in Docker."""


class Restarts:
    """Applies a node's restart policy when one of the node's programs exits by itself.

    If the policy requires a restart, the node's other programs are killed, and then all of its programs are started
    again. If that succeeds, the node is added to `restarted`.

    If the policy does not require a restart, the exit is added to `final`. The node's container, if any, is then
    stopped.
    """

    def __init__(self, cluster: Cluster, system: System, in_force: InForce) -> None:
        self.restarted: set[str] = set()
        self.final: list[Exit] = []
        self._cluster = cluster
        self._system = system
        self._in_force = in_force
        self._seen = 0
        self._counts: Counter[str] = Counter()
        self._pauses: dict[str, tuple[float, float]] = {}
        self._waiting: set[str] = set()
        self._tasks: set[asyncio.Task[None]] = set()

    async def look(self) -> None:
        """Handles the process exits that occurred since the previous call."""
        exits = await self._cluster.exits(self._seen) if isinstance(self._cluster, ReportsExits) else ()
        self._seen += len(exits)
        for ended in exits:
            self._handle(ended)

    def watch(self) -> None:
        """Starts watching for process exits until `stop`, if any node has a restart policy or a container."""
        if any(node.restart.when != "no" or node.container for node in self._system.nodes):
            self._keep(asyncio.create_task(self._watch()))

    async def stop(self) -> None:
        """Ends the background work, including restarts that are in progress."""
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)

    async def _watch(self) -> None:
        pacer = state_pacer(self._cluster)
        while True:
            await pacer.wait(LOOK_S)
            with suppress(HarnessError, OSError):  # the watchdog reports a cluster that does not respond
                await self.look()

    def _handle(self, ended: Exit) -> None:
        node = self._system.node(ended.node)
        if node.name in self._waiting:
            return
        if starts_by_heals_ns(self._cluster).get(node.name, -1) > ended.at_ns:  # a kill would end its next life
            self._counts[node.name] += 1
            return
        if node.restart.follows(ended.status, self._counts[node.name]) and not (node.one_shot and ended.status == 0):
            self._counts[node.name] += 1
            self._waiting.add(node.name)
            self._keep(asyncio.create_task(self._restart(node.name)))
            return
        self.final.append(ended)
        if node.container:
            self._keep(asyncio.create_task(self._kill(node.name)))

    def _keep(self, task: asyncio.Task[None]) -> None:
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    @property
    def _processes(self) -> Processes:
        assert self._cluster.processes is not None, "a cluster that reports exits can kill and start nodes"
        return self._cluster.processes

    async def _kill(self, node: str) -> None:
        async with self._in_force.restarting(node):
            with suppress(HarnessError):
                await self._processes.kill([node])

    async def _restart(self, node: str) -> None:
        await self._kill(node)
        await asyncio.sleep(self._pause_s(node))
        while node in self._waiting:
            async with self._in_force.restarting(node):
                if not self._in_force.held(node):
                    self._waiting.remove(node)
                    with suppress(HarnessError):  # a crash during startup is handled as the node's next exit
                        await self._processes.start([node])
                        self.restarted.add(node)
                    return
            await self._in_force.next_heal()

    def _pause_s(self, node: str) -> float:
        now_s = asyncio.get_running_loop().time()
        last_s, started_s = self._pauses.get(node, (0.0, now_s))
        longest_s = _CONTAINER_PAUSE_S_MAX if self._system.node(node).container else PAUSE_S_MAX
        pause_s = min(2 * last_s, longest_s) if last_s and now_s - started_s < _RECOVERED_S else PAUSE_S
        self._pauses[node] = pause_s, now_s + pause_s
        return pause_s
