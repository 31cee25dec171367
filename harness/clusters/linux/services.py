"""Starts, kills, pauses and resumes the services of real nodes, and runs client programs."""

from __future__ import annotations

import asyncio
import os
import signal
import socket
import subprocess
import sys
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from signal import Signals
from typing import Any, Protocol

from splitbrain.harness.basics import procfs
from splitbrain.harness.basics.errors import ClusterError, NodeError, check_nodes
from splitbrain.harness.clusters.linux import keeper
from splitbrain.harness.clusters.linux.clocks import PatchedClocks
from splitbrain.harness.clusters.linux.commands import to_its_end
from splitbrain.harness.clusters.linux.limits import CgroupLimits
from splitbrain.harness.clusters.linux.node import ServiceNode, TrackedNode
from splitbrain.harness.clusters.linux.node_output import with_log
from splitbrain.harness.contracts.cluster import Processes
from splitbrain.harness.contracts.system import Daemon
from splitbrain.harness.history.faults import Evidence, Status

# The capability to kill, start, pause and resume services that run on this machine. It sends signals to the services'
# processes and verifies the effect.

SIGNAL_TIMEOUT_S = 5.0
START_TIMEOUT_S = 60.0
POLL_S = 0.005

ROUNDS = 50
"""The maximum number of times that a service's processes are listed and signalled.

One round may not be enough, because a process can fork while the list is being made. Rounds therefore repeat until no
new process appears.
"""

_NOT_RUNNING = Evidence(Status.SKIPPED, why="the node was not running")


class Attendant(Protocol):
    """An observer that is notified whenever a service starts.

    The observer reapplies faults that persist across restarts. It also decides whether an active fault allows a service
    to fail.
    """

    def launched(self, node: ServiceNode) -> Mapping[str, Any]:
        """Applies active faults to a service that has just started, and returns evidence fields. Never raises."""
        ...

    def allowed_failure(self, node: str) -> str | None:
        """Describes the active fault that would explain a node's crash or failed start. Returns None if there is no
        such fault."""
        ...


class Services(Processes):
    """Operations that kill, start, pause and resume services. A per-node lock prevents two faults from acting on the
    same node concurrently."""

    def __init__(
        self,
        nodes: Mapping[str, ServiceNode],
        locks: Mapping[str, asyncio.Lock],
        clocks: PatchedClocks,
        closing: Callable[[], bool],
        limits: CgroupLimits | None = None,
    ) -> None:
        self._nodes = nodes
        self._locks = locks
        self._clocks = clocks
        self._closing = closing
        self._limits = limits
        self._paused_at: dict[str, float] = {}
        self._seen: dict[str, procfs.Process | None] = {}
        self._attendant: Attendant | None = None

    def attend(self, attendant: Attendant) -> None:
        """Registers an observer that is notified whenever a service starts. The observer also decides whether a fault
        caused a failure."""
        self._attendant = attendant

    async def kill(self, nodes: Sequence[str]) -> Mapping[str, Evidence]:
        """Sends SIGKILL to every process of each service, and returns evidence once all of those processes have
        exited."""
        return await self._on_each(nodes, self.end)

    async def signal(self, node: str, number: int, wait_s: float, *, main_only: bool = False) -> Evidence:
        """The node is not locked during the wait."""
        check_nodes(self._nodes, [node])
        service, began = self._nodes[node], time.monotonic()
        async with self._locks[node]:
            first, pids = await to_its_end(partial(_ask_to_exit, service, number, main_only))
        if not pids:
            return Evidence(Status.SKIPPED, why="the node was paused or not running")
        while (runs := any(map(procfs.is_alive, pids))) and time.monotonic() - began < wait_s:  # noqa: ASYNC110
            await asyncio.sleep(POLL_S)
        measured = {"signalled_pids": pids, "exited": not runs, "stop_ms": round((time.monotonic() - began) * 1000)}
        if isinstance(service, TrackedNode):
            statuses = await to_its_end(lambda: [one for one in map(service.status, first) if one is not None])
            measured |= {"exit_status": max(statuses)} if statuses else {}
        return Evidence(Status.APPLIED, measured)

    async def replace(self, node: str, daemons: Sequence[Daemon]) -> Sequence[Daemon]:
        check_nodes(self._nodes, [node])
        service = self._nodes[node]
        assert isinstance(service, TrackedNode), "every node that runs installed programs tracks them"
        async with self._locks[node]:
            previous, service.daemons = service.daemons, daemons
            service.port = next((daemon.port for daemon in daemons if daemon.port), 0)
        return previous

    async def start(self, nodes: Sequence[str]) -> Mapping[str, Evidence]:
        """Starts each service that is not running, and waits until it responds. A node's clock offset is applied as
        soon as its service has been launched.

        A failure on one node does not stop the other nodes from starting. Raises `NodeError` if a node fails to start
        and no active fault allows the failure. The error quotes the end of each failed node's log.
        """
        return await self._on_each(nodes, self._start_if_it_can)

    async def pause(self, nodes: Sequence[str]) -> Mapping[str, Evidence]:
        """Sends SIGSTOP to every process of each service, and returns evidence once all threads have stopped (state
        T)."""
        return await self._on_each(nodes, self._pause)

    async def resume(self, nodes: Sequence[str]) -> Mapping[str, Evidence]:
        """Sends SIGCONT to every process of each service, and returns evidence that includes the pause's duration."""
        return await self._on_each(nodes, self._resume)

    async def alive(self) -> Mapping[str, bool]:
        """Returns whether each service is running.

        Only one known process of each service is checked. /proc is scanned again only if that process has exited.
        """
        return await to_its_end(self._alive)

    def _alive(self) -> dict[str, bool]:
        for name, node in self._nodes.items():
            seen = self._seen.get(name)
            if seen is None or not _still_alive(seen):
                self._seen[name] = next((one for pid in _program_pids(node) if (one := _process(pid))), None)
        return {name: self._seen[name] is not None for name in self._nodes}

    async def _on_each(self, nodes: Sequence[str], act: Callable[[ServiceNode], Evidence]) -> Mapping[str, Evidence]:
        names = check_nodes(self._nodes, nodes)
        results = await asyncio.gather(*(self._locked(name, act) for name in names), return_exceptions=True)
        unexpected = [
            result for result in results if isinstance(result, BaseException) and not isinstance(result, NodeError)
        ]
        if unexpected:
            raise unexpected[0]
        failures = [str(result) for result in results if isinstance(result, NodeError)]
        if failures:
            raise NodeError("\n".join(failures))
        return {name: result for name, result in zip(names, results, strict=True) if isinstance(result, Evidence)}

    async def _locked(self, name: str, act: Callable[[ServiceNode], Evidence]) -> Evidence:
        async with self._locks[name]:
            return await to_its_end(partial(act, self._nodes[name]))

    def end(self, node: ServiceNode) -> Evidence:
        """Kills one node's service. Blocks. The caller holds the node's lock."""
        self._paused_at.pop(node.name, None)
        if isinstance(node, TrackedNode):
            node.before_kill()
        try:
            hit = self._signal_all(node, signal.SIGKILL, procfs.wait_gone)
        except ClusterError as resisted:
            if allowed := self._allowed_failure(node):  # the process dies once its pending disk access completes
                return Evidence(Status.INDETERMINATE, {"pids": node.pids()}, f"{resisted}: {allowed}")
            raise
        if not hit:
            return _NOT_RUNNING
        return Evidence(Status.APPLIED, {"killed_pids": hit, "living_processes": len(node.pids())})

    def _pause(self, node: ServiceNode) -> Evidence:
        pids = node.pids()
        if pids and all(procfs.is_stopped(pid) for pid in pids):
            return Evidence(Status.SKIPPED, why="the node was paused")
        hit = self._signal_all(node, signal.SIGSTOP, procfs.wait_stopped)
        if not hit:
            return _NOT_RUNNING
        self._paused_at[node.name] = time.monotonic()
        return Evidence(Status.APPLIED, {"stopped_pids": hit, "state": "".join(procfs.state_of(pid) for pid in hit)})

    def _resume(self, node: ServiceNode) -> Evidence:
        since = self._paused_at.pop(node.name, None)
        pids = node.pids()
        if not pids:
            return _NOT_RUNNING
        if not any(procfs.is_stopped(pid) for pid in pids):
            return Evidence(Status.SKIPPED, why="the node was running")
        procfs.send_signal(pids, signal.SIGCONT)
        deadline = time.monotonic() + SIGNAL_TIMEOUT_S
        while any(map(procfs.is_stopped, pids)) and time.monotonic() < deadline:
            time.sleep(POLL_S)  # a traced process continues only once its tracer has seen the pause
        measured: dict[str, Any] = {"pids": pids, "state": "".join(procfs.state_of(pid) for pid in pids)}
        if since is not None:
            measured["paused_ms"] = round((time.monotonic() - since) * 1000)
        if any(procfs.is_stopped(pid) for pid in pids):
            return Evidence(
                Status.INDETERMINATE, measured, "a process is still stopped, by something other than splitbrain"
            )
        return Evidence(Status.APPLIED, measured)

    def _allowed_failure(self, node: ServiceNode) -> str | None:
        return None if self._attendant is None else self._attendant.allowed_failure(node.name)

    def _start_if_it_can(self, node: ServiceNode) -> Evidence:
        try:
            return self._start(node)
        except NodeError as failure:
            if allowed := self._allowed_failure(node):
                measured = {"living_processes": len(node.pids())}
                return Evidence(Status.INDETERMINATE, measured, f"{allowed}, and it does not start: {failure}")
            raise

    def _start(self, node: ServiceNode) -> Evidence:
        if _program_pids(node):
            return Evidence(Status.SKIPPED, why="the node was running")
        began = time.monotonic()
        launched = node.launch()
        self._place(node)
        if self._clocks.in_use(node.name):
            self._clocks.apply(node.name)  # only a `TrackedNode` starts its programs on the node's clock
        self._wait_until_it_answers(node, launched, began)
        self._place(node)
        measured: dict[str, Any] = {
            "pids": list(launched),
            "port": node.port,
            "answered_after_ms": round((time.monotonic() - began) * 1000),
        }
        if self._attendant is not None:
            measured |= self._attendant.launched(node)
        if self._clocks.in_use(node.name):
            clock = self._clocks.apply(node.name)
            measured["clock"] = dict(clock.measured)
            if clock.status is not Status.APPLIED:
                return Evidence(Status.INDETERMINATE, measured, f"running, but its clock was not changed: {clock.why}")
        return Evidence(Status.APPLIED, measured)

    def _place(self, node: ServiceNode) -> None:
        if self._limits is not None:
            self._limits.place(node.name)

    def _wait_until_it_answers(self, node: ServiceNode, launched: Sequence[int], began: float) -> None:
        limit_s = (node.start_timeout_s if isinstance(node, TrackedNode) else None) or START_TIMEOUT_S
        while node.port:
            if self._closing():
                raise NodeError(f"{node.name}: startup was abandoned because the cluster is being removed")
            if not all(map(procfs.is_alive, launched)):
                raise NodeError(with_log(f"{node.name} crashed at start", node.log_tail()))
            if node.answers():
                return
            if time.monotonic() >= began + limit_s:
                raise NodeError(
                    with_log(f"{node.name} does not respond on port {node.port} after {limit_s:g} s", node.log_tail())
                )
            time.sleep(POLL_S)

    def _signal_all(
        self, node: ServiceNode, number: Signals, wait: Callable[[Sequence[int], float], list[int]]
    ) -> list[int]:
        """Sends a signal to all processes of a node's service, and repeats until no new process appears. Returns the
        signalled pids."""
        hit: list[int] = []
        for _ in range(ROUNDS):
            new = [pid for pid in node.pids() if number == signal.SIGKILL or pid not in hit]
            if not new:
                return hit
            procfs.send_signal(new, number)
            if left := wait(new, SIGNAL_TIMEOUT_S):
                raise ClusterError(
                    f"{node.name}: process {left[0]} did not react to {number.name} within {SIGNAL_TIMEOUT_S:g} s"
                )
            hit += [pid for pid in new if pid not in hit]
        raise ClusterError(f"{node.name}: processes were still starting after {number.name} was sent {ROUNDS} times")


def _ask_to_exit(node: ServiceNode, number: int, main_only: bool) -> tuple[list[int], list[int]]:
    """Signals a running service. Returns the handles of its programs, and the pids that were signalled."""
    pids = _program_pids(node)
    if all(map(procfs.is_stopped, pids)):
        return [], []
    first = node.before_signal() if isinstance(node, TrackedNode) else {}
    if main_only:
        pids = [pid for pid in pids if pid in first.values()] or pids
    procfs.send_signal(pids, number)
    return list(first), pids


def _program_pids(node: ServiceNode) -> list[int]:
    return node.program_pids() if isinstance(node, TrackedNode) else node.pids()


def _process(pid: int) -> procfs.Process | None:
    try:
        return procfs.read_stat(pid)
    except ProcessLookupError:
        return None


def _still_alive(seen: procfs.Process) -> bool:
    """Returns whether a process is still alive. A new process that has reused the pid does not count."""
    now = _process(seen.pid)
    return now is not None and now.start_ticks == seen.start_ticks and now.state not in procfs.DEAD_STATES


# Starts and stops client programs. The calling process must be in a network namespace from which the nodes are
# reachable.

CLIENTS_FOLDER = "clients"
"""The name of the clients' log directory, which is next to the nodes' log directories."""


def ending_with_this_process(argv: Sequence[str]) -> list[str]:
    """Wraps a command line so that the kernel kills the program when the calling process exits.

    The wrapper first requests this behavior from the kernel. If the calling process has already exited by then, the
    wrapper does not start the program.
    """
    started_in_time = '[ "$PPID" = "$1" ] && shift && exec "$@"'
    return ["setpriv", "--pdeathsig", "KILL", "sh", "-c", started_in_time, "sh", str(os.getpid()), *argv]


class ClientPrograms:
    """The running client programs. They start in the directory `logs`, and write standard error to `clients.log`."""

    def __init__(self, logs: Path, environment: Mapping[str, str]) -> None:
        self._logs = logs
        self._environment = environment
        self._running: dict[str, subprocess.Popen[bytes]] = {}

    def start(self, name: str, argv: Sequence[str]) -> socket.socket:
        """Starts a client, and returns a socket connected to its standard input and output. Raises `ClusterError`."""
        ours, theirs = socket.socketpair()
        try:
            self._logs.mkdir(parents=True, exist_ok=True)
            with theirs, (self._logs / "clients.log").open("ab") as log:
                self._running[name] = subprocess.Popen(
                    list(argv),
                    env=self._environment,
                    cwd=self._logs,
                    stdin=theirs.fileno(),
                    stdout=theirs.fileno(),
                    stderr=log,
                    start_new_session=True,
                )
        except OSError as problem:
            ours.close()
            raise ClusterError(f"cannot start the client program {argv[0]}: {problem.strerror}") from problem
        ours.setblocking(False)
        return ours

    def end(self, name: str) -> None:
        """Kills a client and its process group."""
        if process := self._running.pop(name, None):
            with suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            process.wait()

    def end_all(self) -> None:
        for name in list(self._running):
            self.end(name)


# The client programs of a `docker` cluster, which run on the host.
#
# Once the cluster's network is removed, packets for a node follow the host's default route. No descendant of a client
# may live that long, so each client runs below a `keeper`.

_END_TIMEOUT_S = 20.0
"""The time that a keeper gets. It needs milliseconds, unless a process is stuck in the kernel."""


class KeptPrograms(ClientPrograms):
    """Client programs that end with all their descendants, at the latest when the thread that started them exits."""

    def start(self, name: str, argv: Sequence[str]) -> socket.socket:
        return super().start(name, [sys.executable, "-I", "-S", keeper.__file__, str(os.getpid()), *argv])

    def end(self, name: str) -> None:
        """Kills a client and its descendants, and waits until they are dead."""
        if keeper := self._running.get(name):
            keeper.terminate()
            try:
                keeper.wait(_END_TIMEOUT_S)
            except subprocess.TimeoutExpired:
                super().end(name)
            self._running.pop(name, None)
