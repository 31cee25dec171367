"""Detects a node that will never start, so that the run does not wait for `ready_timeout`.

A node that exits again and again may only be waiting for another, such as its database. Its exits therefore count only
once nothing else is starting. Where that cannot be known, the node keeps the benefit of the doubt.
"""

from __future__ import annotations

import asyncio
import re
from collections.abc import Collection, Sequence
from dataclasses import dataclass, field

from splitbrain.harness.contracts.cluster import Cluster, ReportsExits
from splitbrain.harness.contracts.system import Exit, System, SystemNode
from splitbrain.harness.running.execution._observing.health import accepts

EXITS_MIN = 3
"""The number of identical exits in a row that make a crash loop."""

CALM_S = 5.0
"""The time for which a crash loop must continue after the other nodes have started. A database may still be creating
its first tables when it passes its health check."""

RECOVERED_S = 3.0
"""The time after which a running node no longer counts as exiting at once. It is then starting like any other."""

_CONNECT_S = 1.0


@dataclass(slots=True)
class CrashLoop:
    """The latest exits of a node, all with the same status and the same last line of output."""

    exits: list[Exit] = field(default_factory=list)
    exits_in_calm: int = 0
    last_exit_s: float = 0.0
    alive_since_s: float | None = None


class CrashLoops:
    """Watches the exits of a system's nodes while it starts."""

    def __init__(self, cluster: Cluster, system: System) -> None:
        self._cluster = cluster
        self._system = system
        self._seen = 0
        self._loops: dict[str, CrashLoop] = {}
        self._listening: set[tuple[str, int]] = set()
        self._calm_since_s: float | None = None

    async def hopeless(self, launched: Collection[str], ready: Collection[str], *, in_setup: bool) -> CrashLoop | None:
        """Returns a crash loop that nothing can end any more, if there is one. Call it regularly.

        `launched` are the nodes that no longer wait for others. `ready` are those that have passed their health check,
        if they have one, and completed, if they must.
        """
        now_s = asyncio.get_running_loop().time()
        await self._add_exits()
        await self._forget_recovered(now_s)
        looping = {node: loop for node, loop in self._loops.items() if len(loop.exits) >= EXITS_MIN}
        others = [self._system.node(node) for node in launched if node not in looping]
        if not looping or in_setup or not await self._have_started(others, ready):
            self._calm_since_s = None
            return None
        if self._calm_since_s is None:
            self._calm_since_s = now_s
            for loop in self._loops.values():
                loop.exits_in_calm = 0
        # Each node must have tried again, because another may depend on it. Its first exit may end an earlier attempt.
        tried_until_s = min(loop.last_exit_s if loop.exits_in_calm > 1 else 0.0 for loop in looping.values())
        return next(iter(looping.values())) if tried_until_s >= self._calm_since_s + CALM_S else None

    async def _add_exits(self) -> None:
        exits = await self._cluster.exits(self._seen) if isinstance(self._cluster, ReportsExits) else ()
        self._seen += len(exits)
        for ended in exits:
            loop = self._loops.pop(ended.node, None)
            if ended.status == 0:
                continue
            if loop is None or _symptom(loop.exits[-1]) != _symptom(ended):
                loop = CrashLoop()
            loop.exits.append(ended)
            loop.exits_in_calm += 1
            loop.last_exit_s = asyncio.get_running_loop().time()
            loop.alive_since_s = None
            self._loops[ended.node] = loop

    async def _forget_recovered(self, now_s: float) -> None:
        if not self._loops or self._cluster.processes is None:
            return
        alive = await self._cluster.processes.alive()
        for node, loop in list(self._loops.items()):
            if alive[node] and loop.alive_since_s is None:
                loop.alive_since_s = now_s
            if loop.alive_since_s is not None and now_s - loop.alive_since_s >= RECOVERED_S:
                del self._loops[node]

    async def _have_started(self, nodes: Sequence[SystemNode], ready: Collection[str]) -> bool:
        for node in nodes:
            if node.name not in ready or not await self._is_known_to_work(node):
                return False
        return True

    async def _is_known_to_work(self, node: SystemNode) -> bool:
        if node.health or node.one_shot or node.idle:
            return True
        for port in node.ports:
            if not await self._accepts(node.name, port):
                return False
        return bool(node.ports)

    async def _accepts(self, node: str, port: int) -> bool:
        if (node, port) not in self._listening:
            if not await accepts(self._cluster, node, port, _CONNECT_S):
                return False
            self._listening.add((node, port))
        return True


def _symptom(ended: Exit) -> tuple[str, int | None, str]:
    """Returns what two identical exits share. Numbers are left out, because they include times and process IDs."""
    last_line = ended.log.rstrip().rpartition("\n")[2]
    return ended.program, ended.status, re.sub(r"\d+", "", last_line)
