"""Starts a system's nodes and waits until the system is ready. The steps are the same on every cluster.

1. Each node starts once its dependencies (`after`) are started, healthy or completed, as required.
2. Every node becomes healthy, and every one-shot node completes.
3. The setup steps run, one after the other.
4. Every container that has a restart policy but no health check keeps running for `STEADY_S`.
5. The target's own `ready` returns, if a target is given.

A program that exits meanwhile ends the run with an error, unless its node has finished or is restarted. So does a
node that keeps exiting in the same way while nothing else is starting.
"""

from __future__ import annotations

import asyncio
import shlex
from collections.abc import Callable, Coroutine, Iterable, Sequence
from dataclasses import replace
from typing import Any

from splitbrain.harness.contracts.cluster import Cluster, ReportsExits, RunsCommands
from splitbrain.harness.contracts.errors import NodeError, Unsupported
from splitbrain.harness.contracts.foreign_text import printable
from splitbrain.harness.contracts.system import (
    NOT_FOUND,
    Command,
    Condition,
    Exit,
    Finished,
    HealthCheck,
    PlacedCommand,
    SetupStep,
    System,
    SystemNode,
)
from splitbrain.harness.contracts.target import Target
from splitbrain.harness.running.execution._faults.active_faults import InForce
from splitbrain.harness.running.execution._starting.crash_loops import CrashLoops
from splitbrain.harness.running.execution._starting.restarts import LOOK_S, Restarts

RETRY_S, RETRY_S_MAX = 0.25, 4.0
"""The initial and the maximum delay before a setup step is repeated. The delay doubles after each attempt."""

STEADY_S = 1.0

SETUP_LOG = "setup"
OUTPUT_LINES = 10


class Startup:
    """Starts one system on a cluster whose nodes already exist."""

    def __init__(self, cluster: Cluster, system: System, in_force: InForce, restarts: Restarts) -> None:
        self._cluster = cluster
        self._system = system
        self._in_force = in_force
        self._restarts = restarts
        self._deadline_s = asyncio.get_running_loop().time() + system.ready_timeout_s
        self._reached: dict[tuple[str, Condition], asyncio.Event] = {}
        self._starting: set[str] = set()
        self._launched: list[str] = []
        self._in_setup = False
        self._crash_loops = CrashLoops(cluster, system)

    async def run(self, target: Target | None) -> None:
        """Returns once the system is ready. Raises `NodeError`, or `Unsupported` if the cluster lacks a capability."""
        work = asyncio.create_task(self._prepare(target))
        try:
            while not work.done():
                await asyncio.wait([work], timeout=LOOK_S)
                await self._restarts.look()
                self._check_exits()
                await self._check_crash_loops()
            await work
        finally:
            await _cancel([work])

    async def _prepare(self, target: Target | None) -> None:
        nodes = self._system.nodes
        if together := not any(node.after or node.restart.when != "no" for node in nodes):
            await self._start(self._system.names)
        await _all(self._bring_up(node, is_started=together) for node in nodes)
        self._in_setup = True
        for step in self._system.setup:
            await self._set_up(step)
        self._in_setup = False
        unchecked = [node for node in nodes if node.container and not node.health and not node.one_shot]
        await _all(self._await_steady(node.name) for node in unchecked if node.restart.when != "no")
        if target is not None:
            await target.ready(self._cluster)

    def _check_exits(self) -> None:
        for ended in self._restarts.final:
            if ended.node not in self._starting and not self._system.node(ended.node).finishes(ended.status):
                failure = f"{ended.node} stopped before the system was ready: {ended.program} ended with status"
                raise NodeError(f"{failure} {ended.status}{_quoted('its log', ended.log)}")

    async def _check_crash_loops(self) -> None:
        ready = [node for node in self._launched if self._event(node, "completed").is_set()]
        if loop := await self._crash_loops.hopeless(self._launched, ready, in_setup=self._in_setup):
            last = loop.exits[-1]
            ending = f"{last.program} ended {len(loop.exits)} times in a row with status {last.status}"
            raise NodeError(f"{last.node} keeps exiting at its start: {ending}{_quoted('its log', last.log)}")

    def _event(self, node: str, condition: Condition) -> asyncio.Event:
        return self._reached.setdefault((node, condition), asyncio.Event())

    async def _bring_up(self, node: SystemNode, *, is_started: bool) -> None:
        for other, condition in node.after.items():
            await self._event(other, condition).wait()
        self._launched.append(node.name)
        if not is_started:
            await self._start_with_restarts(node)
        self._event(node.name, "started").set()
        if node.health and not node.one_shot:
            await self._await_health(node, node.health)
        self._event(node.name, "healthy").set()
        if node.one_shot or any(other.after.get(node.name) == "completed" for other in self._system.nodes):
            await self._await_completion(node.name)
        self._event(node.name, "completed").set()

    async def _start(self, nodes: Sequence[str]) -> None:
        """Starts nodes. A failed start is reported as the cluster's error, not as a process exit."""
        if self._cluster.processes is not None:
            self._starting.update(nodes)
            await self._cluster.processes.start(nodes)
            self._starting.difference_update(nodes)

    async def _start_with_restarts(self, node: SystemNode) -> None:
        try:
            async with self._in_force.restarting(node.name):
                await self._start([node.name])
        except NodeError:
            if node.restart.when == "no":
                raise
            self._starting.remove(node.name)
            if not await self._until(lambda: node.name in self._restarts.restarted):
                raise

    async def _await_completion(self, node: str) -> None:
        if not isinstance(self._cluster, ReportsExits) or self._cluster.processes is None:
            raise Unsupported(f"cluster {self._cluster.name} cannot detect when {node} has completed")
        while not (self._has_finished(node) and not (await self._cluster.processes.alive())[node]):
            if not self._left_s():
                raise await self._not_started(node, f"did not complete {self._within()}")
            await asyncio.sleep(LOOK_S)
        await asyncio.sleep(LOOK_S)  # lets `run` see the status of the node's last program

    def _has_finished(self, node: str) -> bool:
        return any(ended.node == node and ended.status == 0 for ended in self._restarts.final)

    async def _await_health(self, node: SystemNode, check: HealthCheck) -> None:
        command, failures = self._placed(node.name, check.command), 0
        counted_from_s = asyncio.get_running_loop().time() + check.start_period_s
        while True:
            pause_s = _pause_s(check, counted_from_s - asyncio.get_running_loop().time())
            await asyncio.sleep(min(pause_s, self._left_s()))
            finished = await self._attempt(node.name, command)
            if finished.status == 0 or (node.may_finish and self._has_finished(node.name)):
                return
            failures += asyncio.get_running_loop().time() >= counted_from_s
            if not self._left_s():
                problem = f"did not become healthy {self._within()}: {_failure(command, finished)}"
                raise await self._not_started(node.name, problem)
            if check.retries is not None and failures >= check.retries:
                problem = f"is unhealthy after {failures} checks: {_failure(command, finished)}"
                raise await self._not_started(node.name, problem)

    async def _await_steady(self, node: str) -> None:
        """Waits until a node has stayed up for `STEADY_S` or has exited with status 0.

        The wait detects a program that crashes again after every restart.
        """
        assert self._cluster.processes is not None
        now = asyncio.get_running_loop().time
        since_s, seen = now(), 0
        while True:
            exits = await self._exits_of(node)
            if any(ended.status == 0 for ended in exits):
                return
            if len(exits) > seen or not (await self._cluster.processes.alive())[node]:
                since_s, seen = now(), len(exits)
                if not self._left_s():
                    raise await self._not_started(node, f"did not keep running for {STEADY_S:g} s {self._within()}")
            elif now() - since_s >= STEADY_S:
                return
            await asyncio.sleep(LOOK_S)

    async def _exits_of(self, node: str) -> list[Exit]:
        exits = await self._cluster.exits() if isinstance(self._cluster, ReportsExits) else ()
        return [ended for ended in exits if ended.node == node]

    async def _not_started(self, node: str, problem: str) -> NodeError:
        """Returns the error for a node that did not become ready.

        If the node has exited, the error quotes the log from its last exit.
        """
        exits = await self._exits_of(node)
        if exits:
            last = exits[-1]
            problem += f"\n{last.program} last ended with status {last.status}{_quoted('its log', last.log)}"
        return NodeError(f"{node} {problem}")

    async def _set_up(self, step: SetupStep) -> None:
        command, pause_s = self._placed(step.node, step.command), RETRY_S
        command = replace(command, log=command.log or SETUP_LOG)
        while (finished := await self._attempt(step.node, command)).status != 0:
            if not step.retry or finished.status == NOT_FOUND:
                raise NodeError(f"the setup failed on {step.node}: {_failure(command, finished)}")
            if self._left_s() <= pause_s:
                failure = _failure(command, finished)
                raise NodeError(f"the setup did not succeed on {step.node} {self._within()}: {failure}")
            await asyncio.sleep(pause_s)
            pause_s = min(2 * pause_s, RETRY_S_MAX)
        if step.receive:
            step.receive(finished.output)

    def _placed(self, node: str, command: PlacedCommand) -> Command:
        return command if isinstance(command, Command) else command(self._commands().place(node))

    def _commands(self) -> RunsCommands:
        if not isinstance(self._cluster, RunsCommands):
            raise Unsupported(f"cluster {self._cluster.name} cannot run health checks and setup steps on its nodes")
        return self._cluster

    async def _attempt(self, node: str, command: Command) -> Finished:
        """Runs a command, with the remaining startup time as its timeout. At least one second is assumed to remain."""
        limit_s = min(command.timeout_s or float("inf"), max(self._left_s(), 1.0))
        try:
            return await self._commands().execute(node, replace(command, timeout_s=limit_s))
        except NodeError as problem:  # the node may be waiting for its restart
            return Finished(1, str(problem))

    async def _until(self, holds: Callable[[], bool]) -> bool:
        while not holds() and self._left_s():  # noqa: ASYNC110  (`run` changes the state when it polls the cluster)
            await asyncio.sleep(LOOK_S)
        return holds()

    def _left_s(self) -> float:
        return max(0.0, self._deadline_s - asyncio.get_running_loop().time())

    def _within(self) -> str:
        return f"within {self._system.ready_timeout_s:g} s (ready_timeout)"


def _pause_s(check: HealthCheck, period_left_s: float) -> float:
    """Returns the time until the next health check. `period_left_s` is what remains of the start period."""
    if check.start_interval_s is None or period_left_s <= 0:
        return check.interval_s
    return min(check.start_interval_s, period_left_s)


def _failure(command: Command, finished: Finished) -> str:
    ending = "timed out" if finished.timed_out else f"ended with status {finished.status}"
    return f"{printable(shlex.join(command.argv))} {ending}{_quoted('its output', finished.output)}"


def _quoted(what: str, text: str) -> str:
    lines = printable("\n".join(text.splitlines()[-OUTPUT_LINES:]), keep="\n\t")
    return f"; the last lines of {what}:\n{lines}" if lines else f"; {what} is empty"


async def _all(steps: Iterable[Coroutine[Any, Any, None]]) -> None:
    """Runs the steps in parallel. The first error cancels the other steps."""
    tasks = [asyncio.create_task(step) for step in steps]
    try:
        await asyncio.gather(*tasks)
    finally:
        await _cancel(tasks)


async def _cancel(tasks: Sequence[asyncio.Task[None]]) -> None:
    for task in tasks:
        task.cancel()
    await asyncio.gather(*tasks, return_exceptions=True)
