"""Brings up the system of an experiment, and applies the restart policies of its nodes."""

import asyncio
import re
import shlex
from collections import Counter
from collections.abc import Callable, Collection, Coroutine, Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from typing import Any

from splitbrain.harness.basics.errors import HarnessError, NodeError, Unsupported
from splitbrain.harness.basics.text import printable, status_in_words
from splitbrain.harness.contracts.abilities import state_pacer
from splitbrain.harness.contracts.cluster import (
    Cluster,
    Processes,
    starts_by_heals_ns,
)
from splitbrain.harness.contracts.system import (
    NOT_FOUND,
    Command,
    Condition,
    Exit,
    Finished,
    HealthCheck,
    LineService,
    PlacedCommand,
    SetupStep,
    System,
    SystemNode,
)
from splitbrain.harness.contracts.target import Target
from splitbrain.harness.faults.injector import InForce
from splitbrain.harness.observers.health import accepts
from splitbrain.harness.plans.experiment import Experiment
from splitbrain.harness.plans.plan import BEFORE_SETUP

# Applies the restart policies of a system's nodes, from the first start until the end of the run.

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
        exits = await self._cluster.exits(self._seen)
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


# Starts a system's nodes and waits until the system is ready. The steps are the same on every cluster.
#
# 1. Each node starts once its dependencies (`after`) are started, healthy or completed, as required.
# 2. Every node becomes healthy, and every one-shot node completes.
# 3. The setup steps run, one after the other.
# 4. Every container that has a restart policy but no health check keeps running for `STEADY_S`.
# 5. The target's own `ready` returns, if a target is given.
#
# A program that exits meanwhile ends the run with an error, unless its node has finished or is restarted. So does a
# node that keeps exiting in the same way while nothing else is starting.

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
                failure = f"{ended.node} stopped before the system was ready: {ended.program} ended with"
                raise NodeError(f"{failure} {status_in_words(ended.status)}{_quoted('its log', ended.log)}")

    async def _check_crash_loops(self) -> None:
        ready = [node for node in self._launched if self._event(node, "completed").is_set()]
        if loop := await self._crash_loops.hopeless(self._launched, ready, in_setup=self._in_setup):
            last = loop.exits[-1]
            ending = f"{last.program} ended {len(loop.exits)} times in a row with {status_in_words(last.status)}"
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
        if not self._cluster.reports_exits or self._cluster.processes is None:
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
        exits = await self._cluster.exits()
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
        return command if isinstance(command, Command) else command(self._cluster.place(node))

    async def _attempt(self, node: str, command: Command) -> Finished:
        """Runs a command, with the remaining startup time as its timeout. At least one second is assumed to remain."""
        limit_s = min(command.timeout_s or float("inf"), max(self._left_s(), 1.0))
        try:
            return await self._cluster.execute(node, replace(command, timeout_s=limit_s))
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
    ending = "timed out" if finished.timed_out else f"ended with {status_in_words(finished.status)}"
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


# Detects a node that will never start, so that the run does not wait for `ready_timeout`.
#
# A node that exits again and again may only be waiting for another, such as its database. Its exits therefore count
# only once nothing else is starting. Where that cannot be known, the node keeps the benefit of the doubt.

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
        exits = await self._cluster.exits(self._seen)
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


# Brings up the system of an experiment. Runs, first starts and the pytest fixtures all start it this way.


class RunningSystem:
    """The system of an experiment on a cluster. `system` replaces the experiment's, to leave out steps or nodes.

    Call `stop_restarting` before the cluster is destroyed, even if `start` failed.
    """

    def __init__(self, experiment: Experiment, cluster: Cluster, *, system: System | None = None) -> None:
        self._experiment = experiment
        self._cluster = cluster
        self._system = system or experiment.system
        self.in_force = InForce(cluster.nodes, keep_quorum=experiment.plan.keep_quorum, roles=self._system.roles)
        self._restarts = Restarts(cluster, self._system, self.in_force)

    async def start(self, needs: frozenset[str]) -> None:
        """Creates the nodes with the capabilities `needs`, and waits until the system is ready. Raises `HarnessError`.

        The restart policies of the nodes apply from then on.
        """
        target = self._experiment.target
        await self._cluster.create(target, needs)
        # A Maelstrom program is ready once it has answered the cluster's `init`. Any later exit is a crash to judge.
        if not isinstance(getattr(target, "service", None), LineService):
            await self.set_up()
        self._restarts.watch()

    async def start_nodes(self) -> None:
        """Like `start`, but waits only until the nodes are healthy, and not for the target's `ready`."""
        await self._cluster.create(self._experiment.target, frozenset())
        await Startup(self._cluster, self._system, self.in_force, self._restarts).run(None)
        self._restarts.watch()

    async def set_up(self) -> None:
        """Starts the nodes that are not running, and makes the system ready. Raises `HarnessError`."""
        await Startup(self._cluster, self._system, self.in_force, self._restarts).run(self._experiment.target)

    async def stop_restarting(self) -> None:
        await self._restarts.stop()


# Starts a system for the first time, sets it up and stops it, so that later runs can begin with its disks.

_INITIALIZING_S = 10.0
"""The time that nodes get to finish their own initialization, if the system cannot be ready without its setup."""


def set_up_and_stop(experiment: Experiment, run_id: str) -> None:
    """Stops the nodes in reverse order, as a service manager would. Raises `HarnessError`."""
    cluster = experiment.cluster(run_id)
    cluster.run(lambda: _set_up_and_stop(experiment, cluster))


def before_setup(system: System) -> System:
    """Returns a system without its setup steps, its one-shot nodes, and the nodes that wait for any of those nodes."""
    awaited = {name for node in system.nodes for name, condition in node.after.items() if condition == "completed"}
    nodes = [node for node in system.nodes if not node.one_shot and node.name not in awaited]
    while waiting := [node for node in nodes if not node.after.keys() <= {other.name for other in nodes}]:
        nodes = [node for node in nodes if node not in waiting]
    return replace(system, nodes=tuple(nodes), setup=())


async def _set_up_and_stop(experiment: Experiment, cluster: Cluster) -> None:
    system = before_setup(experiment.system) if experiment.plan.reuse_disks == BEFORE_SETUP else experiment.system
    running = RunningSystem(experiment, cluster, system=system)
    if system == experiment.system:
        await running.start(frozenset())
    else:
        await running.start_nodes()
        await asyncio.sleep(_INITIALIZING_S)
    await running.stop_restarting()
    if processes := cluster.processes:
        for node in reversed(system.nodes):
            await processes.signal(node.name, node.stop_signal, node.stop_grace_s, main_only=bool(node.container))
            await processes.kill([node.name])
    await cluster.destroy()
