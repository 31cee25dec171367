"""Checks that the nodes are running and healthy, and restarts those that have crashed or hang."""

import asyncio
import logging
import shlex
from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import Any

from splitbrain.harness.basics.errors import HarnessError, NodeError
from splitbrain.harness.basics.text import status_in_words
from splitbrain.harness.contracts.abilities import IDLE_NS, as_running, probing, state_pacer
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.nemesis import FaultImpact
from splitbrain.harness.contracts.system import Command, Exit, HealthCheck, SystemNode
from splitbrain.harness.faults.injector import InForce
from splitbrain.harness.generators import nemesis as on_nemesis
from splitbrain.harness.generators import protocol
from splitbrain.harness.generators.protocol import Answer, Context, Generator, Pending
from splitbrain.harness.history.events import HEALTH
from splitbrain.harness.history.faults import Evidence, Status
from splitbrain.harness.history.operation import Operation
from splitbrain.harness.impact.overload import UNHEALTHY_RESTART
from splitbrain.harness.interpreter.journal import Journal
from splitbrain.harness.test_output.logs import excerpt
from splitbrain.harness.verdicts.crashes import CRASH, RESTART, steady_at_ns

# Records whether each node is healthy again after the faults. The `healthy` checker reads these events.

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
        command = check.command if isinstance(check.command, Command) else check.command(self._cluster.place(node))
        try:
            finished = await self._cluster.execute(node, replace(command, timeout_s=command.timeout_s or _LIMIT_S))
        except NodeError:
            return "it is not running", ""
        ending = "timed out" if finished.timed_out else f"ended with {status_in_words(finished.status)}"
        return f"its health check {shlex.join(command.argv)} {ending}" if finished.status else "", finished.output

    async def _stays_stopped(self, node: SystemNode) -> bool:
        if self._has_watchdog or await self._is_alive(node.name):
            return False
        exits = await self._exits(node.name)
        return not (exits and node.restart.follows(exits[-1].status, len(exits) - 1))

    async def _is_alive(self, node: str) -> bool:
        return self._cluster.processes is None or (await self._cluster.processes.alive())[node]

    async def _exits(self, node: str) -> list[Exit]:
        exits = await self._cluster.exits()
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


# Records service crashes that no fault caused, and restarts the services if the plan enables the watchdog.
#
# The watchdog polls every service a few times per second, unless the cluster reports that nothing has changed. A
# stopped service counts as crashed unless an active fault keeps the node down (`harness.faults.injector`). A poll is
# discarded if a fault started or ended during the poll. A restart holds the node's lock, so a fault that would stop the
# node waits for the restart to finish. Under that lock, the watchdog checks again that no fault keeps the node down.
#
# A service may notice a failed disk only after the fault has been healed. If the fault still excuses that exit, the
# service is restarted whatever the plan says, as the heal would have done.
#
# A failed restart is retried with exponential backoff.

WATCHDOG = "watchdog"
"""The name of the watchdog's nemesis thread."""

LOOK_S = 0.25
"""The interval at which the services and the watchdog's generator are polled."""

PAUSE_S, PAUSE_S_MAX = 0.5, 30.0
"""The initial and the maximum delay between restart attempts. The delay doubles after each attempt."""

_log = logging.getLogger("splitbrain")


@dataclass(slots=True)
class _Down:
    """The state of a node whose crash was not caused by a fault."""

    needs_restart: bool
    reported: bool = False
    restarts: int = 0
    due_ns: int = 0


class Watchdog:
    """Monitors a cluster's services. If `restart` is true, also restarts the services that crash.

    `now` returns the current time on the history's clock. `is_crash` is asked about each node that is found
    stopped, and returns false if the node's exit was expected.
    """

    def __init__(
        self,
        cluster: Cluster,
        in_force: InForce,
        now: Callable[[], int],
        *,
        restart: bool,
        is_crash: Callable[[str], Awaitable[bool]] | None = None,
    ) -> None:
        self._is_crash = is_crash
        self._cluster = cluster
        self._in_force = in_force
        self._now = now
        self._restart = restart
        self._down: dict[str, _Down] = {}
        self._over = False
        self._changes = cluster.changes

    async def watch(self) -> None:
        pacer = state_pacer(self._cluster, self._in_force.changed)
        while True:
            await pacer.wait(LOOK_S)
            try:
                await self.look()
            except (HarnessError, OSError) as problem:
                _log.warning("cannot determine which services are running: %s", problem)
            if self._changes and self._down:
                self._changes.findings.fire()

    async def look(self) -> None:
        """Polls every service once."""
        if self._cluster.processes is None:
            return
        changes = self._in_force.changes
        alive = await self._cluster.processes.alive()
        stopped = [name for name, is_alive in alive.items() if not is_alive and name not in self._down]
        expected = [name for name in stopped if changes == self._in_force.changes and await self._is_expected(name)]
        if changes != self._in_force.changes:
            return  # a fault started or ended during the poll
        for name, is_alive in alive.items():
            if is_alive:
                self._down.pop(name, None)
                self._in_force.crashed(name, False)
            elif name in stopped and name not in expected and not self._in_force.held(name):
                is_excused = self._in_force.is_exit_excused(name, age_s=LOOK_S)
                self._down[name] = _Down(needs_restart=self._restart or is_excused)
                self._in_force.crashed(name, True)

    async def _is_expected(self, name: str) -> bool:
        return self._is_crash is not None and not self._in_force.held(name) and not await self._is_crash(name)

    def end(self) -> None:
        """Stops the reporting of crashes and the restarting of services. Called at the end of the run."""
        self._over = True

    def operations(self) -> Generator:
        """Returns a generator of the watchdog's crash and restart operations.

        The generator finishes when `end` is called.
        """
        watching = on_nemesis(WATCHDOG, Watching(self))
        return _Afresh(watching) if self._changes else watching

    def next(self, now_ns: int) -> Operation | None:
        """Returns the next operation that is due. Has no side effects.

        Raises `StopIteration` if `end` has been called.
        """
        if self._over:
            raise StopIteration
        for name, one in self._down.items():
            if not one.reported:
                return Operation(CRASH, value={"node": name, "in_force": list(self._in_force.faults)})
            if one.needs_restart and one.due_ns <= now_ns and not self._in_force.held(name):
                return Operation(RESTART, value={"node": name})
        return None

    def pause_ns(self, now_ns: int) -> int:
        """Returns how long the generator may wait before it calls `next` again."""
        if self._changes is None:
            return round(LOOK_S * 1e9)
        due = [down.due_ns for down in self._down.values() if down.needs_restart and down.due_ns > now_ns]
        return min(due) - now_ns if due else IDLE_NS

    async def perform(self, op: Operation) -> dict[str, Any]:
        """Executes a crash or restart operation and returns its completion value. Errors from a restart propagate."""
        name = op.value["node"]
        down = self._down.get(name)
        if op.f == CRASH:
            if down is not None:
                down.reported = True
            evidence = Evidence(Status.APPLIED, {"alive": False})
        else:
            evidence = await self._start(name, down)
        return {**op.value, "nodes": {name: evidence.to_json()}}

    async def _start(self, name: str, down: _Down | None) -> Evidence:
        assert self._cluster.processes is not None, "only a service that was seen to be down is started"
        if down is not None:
            pause_s = min(PAUSE_S_MAX, PAUSE_S * (1 << min(down.restarts, 10)))
            down.restarts, down.due_ns = down.restarts + 1, self._now() + round(pause_s * 1e9)
        async with self._in_force.restarting(name):
            if self._in_force.held(name):
                return Evidence(Status.SKIPPED, why="a fault holds this node down now")
            evidence = (await self._cluster.processes.start([name]))[name]
            self._down.pop(name, None)
            self._in_force.crashed(name, False)
        return evidence


@protocol.node
class Watching(Generator):
    """A generator that polls a `Watchdog` for the crash and restart operations that are due."""

    watchdog: Watchdog

    def op(self, ctx: Context) -> Answer:
        try:
            op = self.watchdog.next(ctx.time)
        except StopIteration:
            return None, None
        return (Pending(ctx.time + self.watchdog.pause_ns(ctx.time)) if op is None else op), self


@protocol.node
class _Afresh(Generator):
    """Polls `child` from its start each time. A nemesis thread that waits would otherwise not be polled early."""

    child: Generator

    def op(self, ctx: Context) -> Answer:
        op, following = self.child.op(ctx)
        return op, None if following is None else self


# Restarts a node whose health check keeps failing, as Docker Swarm and the liveness probes of Kubernetes do.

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
