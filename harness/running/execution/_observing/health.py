"""Records whether each node is healthy again after the faults. The `healthy` checker reads these events."""

from __future__ import annotations

import asyncio
import shlex
from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace

from splitbrain.harness.contracts._abilities.containers import as_running
from splitbrain.harness.contracts._abilities.probes import probing
from splitbrain.harness.contracts.cluster import Cluster, ReportsExits, RunsCommands
from splitbrain.harness.contracts.errors import NodeError
from splitbrain.harness.contracts.observations import HEALTH
from splitbrain.harness.contracts.system import Command, Exit, HealthCheck, SystemNode
from splitbrain.harness.judging._failures.crash_loops import steady_at_ns
from splitbrain.harness.judging._failures.log_excerpt import excerpt
from splitbrain.harness.running.execution.journal import Journal

_LIMIT_S = 60.0
"""The time that a node gets in addition to the start period and the retries of its health check."""

_LIMIT_S_MAX = 600.0
_PAUSE_S, _PAUSE_S_MAX = 0.5, 5.0
_PORT_PAUSE_SHARE = 0.1
"""The pause between attempts at an unused port is this fraction of the time so far, so a long run makes few."""

_STEADY_S = 1.0
_CONNECT_S = 2.0

_LOOP_EXITS = 3
"""The number of further exits after which `no-crash` is certain to see a crash loop."""


class HealthObserver:
    """Checks the health of `nodes`. `ports` has a port for some nodes without a health check.

    A node is healthy if its health check succeeds. A node without one must keep running for a second, and must accept
    connections on its port if it ever did. A node that has crashed must also outlive its previous life.
    `has_watchdog` is true if every node that stops is started again. The nodes in `restarting` are only watched until
    they run steadily, so that `no-crash` sees a crash loop.
    """

    def __init__(
        self,
        cluster: Cluster,
        nodes: Sequence[SystemNode],
        ports: Mapping[str, int],
        journal: Journal,
        *,
        has_watchdog: bool,
        restarting: Sequence[SystemNode] = (),
    ) -> None:
        self.nodes = nodes
        self.has_work = bool(nodes or restarting)
        self._restarting = restarting
        self._began_ns = cluster.now()
        self._cluster = cluster
        self._ports = {node.name: ports[node.name] for node in nodes if node.name in ports and not node.health}
        self._journal = journal
        self._has_watchdog = has_watchdog
        self._listened: set[str] = set()

    async def watch_ports(self) -> None:
        """Finds out which nodes accept connections. A declared port may be unused."""
        now = asyncio.get_running_loop().time
        began_s = now()
        while waiting := [node for node in self._ports if node not in self._listened]:
            for node, accepts in zip(waiting, await asyncio.gather(*map(self._accepts, waiting)), strict=True):
                if accepts:
                    self._listened.add(node)
            await asyncio.sleep(max(_PAUSE_S, (now() - began_s) * _PORT_PAUSE_SHARE))

    async def check(self, retired: Collection[str] = ()) -> None:
        """Waits until each node that is not `retired` is healthy or its time is up, and records the results."""
        awaited = (self._await(node) for node in self.nodes if node.name not in retired)
        watched = (self._watch(node) for node in self._restarting if node.name not in retired)
        await asyncio.gather(*awaited, *watched)

    async def _watch(self, node: SystemNode) -> None:
        """Waits until a node runs steadily, or has exited often enough to show a crash loop."""
        for _ in range(_LOOP_EXITS):
            if await self._outlives_crashes(node.name):
                return

    async def _outlives_crashes(self, node: str) -> bool:
        """Waits until a node has outlived its previous life. Returns false as soon as it crashes again."""
        if not (crashes := await self._crashes_ns(node)):
            return True
        while self._cluster.now() < steady_at_ns(crashes, self._began_ns):
            await asyncio.sleep(_PAUSE_S)
            if await self._crashes_ns(node) != crashes:
                return False
        return True

    async def _time_to_steady_s(self, node: str) -> float:
        crashes = await self._crashes_ns(node)
        return (steady_at_ns(crashes, self._began_ns) - self._cluster.now()) / 1e9 if crashes else 0.0

    async def _crashes_ns(self, node: str) -> list[int]:
        return [ended.at_ns for ended in await self._exits(node) if ended.status != 0 and ended.at_ns > self._began_ns]

    async def _await(self, node: SystemNode) -> None:
        node = as_running(self._cluster, node)
        now = asyncio.get_running_loop().time
        began_s, pause_s = now(), _PAUSE_S
        limit_s = max(_limit_s(node), await self._time_to_steady_s(node.name))  # a restart may be pending
        while True:
            exits = await self._exits(node.name)
            if not await self._is_alive(node.name) and exits and node.finishes(exits[-1].status):
                return
            problem, output = await self._problem(node, exits)
            if not problem and not await self._outlives_crashes(node.name):
                problem, output = "it keeps exiting", (await self._exits(node.name))[-1].log
            is_stopped = bool(problem) and await self._stays_stopped(node)
            if not problem or is_stopped or now() - began_s >= limit_s:
                break
            await asyncio.sleep(pause_s)
            pause_s = min(2 * pause_s, _PAUSE_S_MAX)
        if is_stopped and (exits := await self._exits(node.name)) and node.finishes(exits[-1].status):
            return
        state = "stopped" if is_stopped else "unhealthy" if problem else "healthy"
        log = excerpt(self._journal.hide(output))[0] if problem else []
        value = {"state": state, "text": problem, "log": log, "waited_s": round(now() - began_s, 3)}
        self._journal.mark(HEALTH, value, node.name)

    async def _problem(self, node: SystemNode, exits: Sequence[Exit]) -> tuple[str, str]:
        """Checks a node once. Returns what is wrong, if anything, and the output that explains it."""
        was_alive = await self._is_alive(node.name)
        if was_alive and node.health:
            return await self._run(node.name, node.health)
        await asyncio.sleep(_STEADY_S if was_alive else 0)
        later = await self._exits(node.name)
        if not was_alive or len(later) > len(exits):
            if later and later[-1].status == 0 and not node.health and node.restart.follows(0):
                return "", ""  # a job that its restart policy repeats
            return ("it keeps exiting", later[-1].log) if later else ("it is not running", "")
        if node.name in self._listened and not await self._accepts(node.name):
            return f"it no longer accepts connections on port {self._ports[node.name]}", ""
        return "", ""

    async def _run(self, node: str, check: HealthCheck) -> tuple[str, str]:
        assert isinstance(self._cluster, RunsCommands), "the health check has run during the start"
        command = check.command if isinstance(check.command, Command) else check.command(self._cluster.place(node))
        try:
            finished = await self._cluster.execute(node, replace(command, timeout_s=command.timeout_s or _LIMIT_S))
        except NodeError:
            return "it is not running", ""
        ending = "timed out" if finished.timed_out else f"ended with status {finished.status}"
        return f"its health check {shlex.join(command.argv)} {ending}" if finished.status else "", finished.output

    async def _stays_stopped(self, node: SystemNode) -> bool:
        if self._has_watchdog or await self._is_alive(node.name):
            return False
        exits = await self._exits(node.name)
        return not (exits and node.restart.follows(exits[-1].status, len(exits) - 1))

    async def _is_alive(self, node: str) -> bool:
        return self._cluster.processes is None or (await self._cluster.processes.alive())[node]

    async def _exits(self, node: str) -> list[Exit]:
        exits = await self._cluster.exits() if isinstance(self._cluster, ReportsExits) else ()
        return [one for one in exits if one.node == node]

    async def _accepts(self, node: str) -> bool:
        return await accepts(self._cluster, node, self._ports[node], _CONNECT_S)


def _limit_s(node: SystemNode) -> float:
    check = node.health
    own_s = check.start_period_s + (check.retries or 0) * check.interval_s if check else 0.0
    return min(node.start_timeout_s or _LIMIT_S + own_s, _LIMIT_S_MAX)


async def accepts(cluster: Cluster, node: str, port: int, timeout_s: float) -> bool:
    """Returns whether a port of a node accepts a connection in time."""
    try:
        async with asyncio.timeout(timeout_s):
            with probing():
                (await cluster.dial(node, port)).close()
    except OSError:
        return False
    return True
