"""Restarts a node whose health check keeps failing, as Docker Swarm and the liveness probes of Kubernetes do."""

from __future__ import annotations

import asyncio
from contextlib import suppress
from dataclasses import replace

from splitbrain.harness.contracts._abilities.containers import as_running
from splitbrain.harness.contracts.cluster import Cluster, RunsCommands
from splitbrain.harness.contracts.errors import NodeError
from splitbrain.harness.contracts.nemesis import FaultImpact
from splitbrain.harness.contracts.system import Command, HealthCheck, SystemNode
from splitbrain.harness.judging._overload import UNHEALTHY_RESTART
from splitbrain.harness.running.execution._faults.active_faults import InForce
from splitbrain.harness.running.execution.journal import Journal

_TIMEOUT_S, _FAILURES = 1.0, 3
"""The defaults of Kubernetes, for a health check that states neither."""

_INTERVAL_S = 1.0
"""The pause between such checks. Their own interval is meant to notice a start quickly."""


class Liveness:
    """Runs the health check of one node during the load."""

    def __init__(self, node: SystemNode, cluster: Cluster, in_force: InForce, journal: Journal) -> None:
        self._node = node
        self._cluster = cluster
        self._in_force = in_force
        self._journal = journal
        self._is_over = False

    async def watch(self) -> None:
        """Checks and restarts the node until `end` is called."""
        now = asyncio.get_running_loop().time
        failures, grace_ends_s = 0, 0.0
        while not self._is_over and (check := as_running(self._cluster, self._node).health):
            await asyncio.sleep(check.interval_s if check.retries else _INTERVAL_S)
            is_healthy = await self._is_healthy(check)
            if is_healthy is None:
                failures, grace_ends_s = 0, now() + check.start_period_s
            elif is_healthy:
                failures, grace_ends_s = 0, 0.0
            elif now() >= grace_ends_s:
                failures += 1
            if failures >= (check.retries or _FAILURES) and not self._is_over:
                await self._restart(failures)
                failures, grace_ends_s = 0, now() + check.start_period_s

    async def end(self) -> None:
        """Prevents further restarts, and waits for one that is in progress."""
        self._is_over = True
        async with self._in_force.restarting(self._node.name):
            pass

    async def _is_healthy(self, check: HealthCheck) -> bool | None:
        """Runs the check once. Returns None if the node is down, or if a fault has paused it."""
        name = self._node.name
        if self._in_force.held(name):
            return None
        assert isinstance(self._cluster, RunsCommands), "the health check has run during the start"
        command = check.command if isinstance(check.command, Command) else check.command(self._cluster.place(name))
        try:
            finished = await self._cluster.execute(name, replace(command, timeout_s=command.timeout_s or _TIMEOUT_S))
        except NodeError:
            return None
        return None if finished.killed or self._in_force.held(name) else finished.status == 0

    async def _restart(self, failures: int) -> None:
        """Holds the node as a fault does, so that its absence does not count as a crash."""
        name, processes = self._node.name, self._cluster.processes
        assert processes is not None, "a cluster that runs commands can kill and start nodes"
        holder = f"the restart of {name}"
        if await self._in_force.enter(holder, FaultImpact(held=frozenset([name]))):
            return
        try:
            async with self._in_force.restarting(name):
                self._journal.mark(UNHEALTHY_RESTART, {"failed_checks": failures}, name)
                with suppress(NodeError):  # an exit during the start is recorded like any other
                    await processes.kill([name])
                    await processes.start([name])
        finally:
            self._in_force.leave(holder)
