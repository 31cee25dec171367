"""Clock faults on real nodes: the capability, which controls each node's `clock_tracer`, and its self-test."""

from __future__ import annotations

import asyncio
import json
import os
import signal
import socket
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

import splitbrain
from splitbrain.harness.basics import procfs
from splitbrain.harness.basics.errors import ClusterError, UsageError, check_nodes
from splitbrain.harness.clusters.clock_tracer import ptrace
from splitbrain.harness.clusters.linux.commands import to_its_end
from splitbrain.harness.clusters.linux.node import ServiceNode, TrackedNode
from splitbrain.harness.contracts.cluster import Clocks
from splitbrain.harness.history.faults import Evidence, Status

# The handle through which a cluster starts a node's tracer and sends it requests.


class TracerHandle:
    """A running tracer. Any thread may call the methods, which block and raise `ClusterError`.

    The tracer is a process of its own, so that a node never waits for the controller's interpreter lock.
    """

    def __init__(self) -> None:
        self._started_s = time.monotonic()
        self._lock = threading.Lock()
        self._socket, theirs = socket.socketpair()
        self._socket.settimeout(_TIMEOUT_S)
        self._replies = self._socket.makefile("rb")
        with theirs:
            self._process = subprocess.Popen(
                [sys.executable, "-S", "-P", "-m", "splitbrain.harness.clusters.clock_tracer.tracer"],
                stdin=theirs.fileno(),
                stdout=theirs.fileno(),
                stderr=subprocess.PIPE,
                env={**os.environ, "PYTHONPATH": str(Path(splitbrain.__file__).parent.parent)},
                start_new_session=True,  # Ctrl-C must not end the nodes before the run has collected their state
            )
        self._failure = ""

    def adopt(self, pids: Sequence[int]) -> bool:
        """Puts processes and their future children on the node's clock. Returns whether any of them was new."""
        return bool(self._ask("adopt", pids))

    def set(self, offset_ns: int | None, ppm: int = 0) -> str:
        """Sets the clock's offset, unless that is None, and its drift.

        If the clock is true and a process cannot follow it, changes nothing and returns the reason.
        """
        return str(self._ask("set", offset_ns, ppm))

    def read(self, pids: Sequence[int]) -> dict[int, int]:
        """Returns the offset in the memory of each of the processes that is patched, all for the same instant."""
        return dict(self._ask("read", pids))

    def flaws(self) -> dict[str, float]:
        try:
            return dict(self._ask("flaws"))
        except ClusterError as failure:
            return {str(failure): time.monotonic() - self._started_s}  # its record of earlier flaws is lost

    def close(self) -> None:
        """Ends the tracer, which kills the traced processes. Idempotent."""
        self._process.kill()
        with self._lock:
            self._end("it was closed")

    def _ask(self, method: str, *arguments: Any) -> Any:
        with self._lock:
            try:
                self._socket.sendall(json.dumps([method, *arguments]).encode() + b"\n")
                return json.loads(self._replies.readline())
            except (OSError, ValueError) as problem:
                self._end("it did not answer")
                raise ClusterError(f"the node's programs ended with its clock tracer: {self._failure}") from problem

    def _end(self, why: str) -> None:
        if self._failure:
            return
        self._process.kill()
        _, errors = self._process.communicate()
        self._failure = errors.decode(errors="replace").strip().rpartition("\n")[2] or why
        self._replies.close()
        self._socket.close()


# The clock capability for services that run on this machine.

RESCAN_S = 0.05
"""The time for which a list of a node's processes is reused as evidence. A scan costs more than a clock change."""

PROVING_S = 0.05
"""The time spent measuring a clock's drift, to confirm that the fault took effect."""

NS_PER_MS = 1_000_000

_SCANS_MAX = 5
"""The limit on consecutive scans. One is not enough, because a process may fork just before it is adopted."""

_DOWN = Evidence(Status.SKIPPED, why="the node was not running; its clock will start with this offset")


@dataclass(slots=True)
class _State:
    """The clock of one node. It gets a tracer when it is prepared or first changed.

    Hold the node's lock to change this.
    """

    tracer: TracerHandle | None = None
    is_wrong: bool = False
    pids: Sequence[int] = ()
    scanned_s: float = float("-inf")


class PatchedClocks(Clocks):
    """The capability to change the nodes' wall clocks. A node keeps its clock while it is down."""

    def __init__(self, nodes: Mapping[str, ServiceNode], locks: Mapping[str, asyncio.Lock]) -> None:
        self._nodes = nodes
        self._locks = locks
        self._states = {name: _State() for name in locks}

    async def skew(self, node: str, offset_ms: float) -> Evidence:
        """Sets a node's clock offset, and ends its drift."""
        offset_ns = round(offset_ms * NS_PER_MS)
        if not 0 < time.time_ns() + offset_ns < 2**63:
            raise UsageError(f"an offset of {offset_ms:g} ms sets the clock outside Linux's range, 1970 to 2262")
        return await self._change(node, offset_ns, 0)

    async def drift(self, node: str, ppm: int) -> Evidence:
        """Makes a node's clock drift. The evidence shows how far it drifted in the first `PROVING_S` seconds."""
        if not -1_000_000 < ppm <= 100_000_000:
            raise UsageError(f"a drift of {ppm} ppm stops the clock, or makes it over 100 times too fast")
        before = await self._change(node, None, ppm)
        if before.status is not Status.APPLIED:
            return before
        began = time.monotonic()
        await asyncio.sleep(PROVING_S)
        read = await to_its_end(partial(self._read, node))
        if not read:
            return Evidence(Status.SKIPPED, why="the node went down; its clock will restart with the accumulated drift")
        after_ms = next(iter(read.values())) / NS_PER_MS
        gained_ms = after_ms - before.measured["offset_ms"]
        measured = {"offset_ms": after_ms, "gained_ms": gained_ms, "in_ms": (time.monotonic() - began) * 1000}
        if gained_ms * ppm <= 0:
            return Evidence(Status.INDETERMINATE, measured, "no drift was measured")
        return Evidence(Status.APPLIED, measured)

    async def offsets(self) -> Mapping[str, float]:
        """Returns the clock offset of each running node, checked against the time that its service reports.

        If a service cannot report the time, for example while paused, returns the offset stored in its clock patch.
        """
        found = await asyncio.gather(*(to_its_end(partial(self._read_ms, name)) for name in self._nodes))
        return {name: offset_ms for name, offset_ms in zip(self._nodes, found, strict=True) if offset_ms is not None}

    async def prepare(self, node: str) -> None:
        check_nodes(self._states, [node])
        async with self._locks[node]:
            await to_its_end(partial(self._traced, node))

    async def flaws(self) -> Mapping[str, Mapping[str, float]]:
        return {name: await to_its_end(state.tracer.flaws) for name, state in self._states.items() if state.tracer}

    def apply(self, node: str) -> Evidence:
        """Puts every process of a node on the node's clock. This method blocks. The caller holds the node's lock."""
        self._adopt(node)
        return self._evidence(node)

    def in_use(self, node: str) -> bool:
        """Returns whether the node's clock is shifted or drifts."""
        return self._states[node].is_wrong

    def close(self) -> None:
        """Ends the tracers, and with them the processes that they follow. Idempotent."""
        for state in self._states.values():
            if state.tracer is not None:
                state.tracer.close()

    async def _change(self, node: str, offset_ns: int | None, ppm: int) -> Evidence:
        check_nodes(self._states, [node])
        async with self._locks[node]:
            return await to_its_end(partial(self._set, node, offset_ns, ppm))

    def _set(self, node: str, offset_ns: int | None, ppm: int) -> Evidence:
        state = self._states[node]
        if state.tracer is None and not (offset_ns or ppm):
            return self._evidence(node)
        if refusal := self._traced(node).set(offset_ns, ppm):
            return Evidence(Status.SKIPPED, why=refusal)
        state.is_wrong = offset_ns != 0
        return self._evidence(node, offset_ns)

    def _traced(self, node: str) -> TracerHandle:
        """Returns a node's tracer, once it follows the node's processes."""
        state = self._states[node]
        state.tracer = state.tracer or TracerHandle()
        if time.monotonic() - state.scanned_s >= RESCAN_S or not any(map(procfs.is_alive, state.pids)):
            self._adopt(node)
        return state.tracer

    def _adopt(self, name: str) -> None:
        node, state = self._nodes[name], self._states[name]
        if state.tracer is None:
            return
        for _ in range(_SCANS_MAX):
            state.pids = node.follow(state.tracer.adopt) if isinstance(node, TrackedNode) else node.pids()
            if not state.tracer.adopt(state.pids):
                break
        state.scanned_s = time.monotonic()

    def _evidence(self, node: str, wanted_ns: int | None = None) -> Evidence:
        state = self._states[node]
        read = state.tracer.read(state.pids) if state.tracer else {}
        if not read:
            offset_ms = self._read_ms(node)
            return _DOWN if offset_ms is None else Evidence(Status.APPLIED, {"offset_ms": offset_ms})
        pid = next(iter(read))
        measured = {"offset_ms": read[pid] / NS_PER_MS, "pid": pid, "processes": len(read)}
        if set(read.values()) != {read[pid] if wanted_ns is None else wanted_ns}:
            return Evidence(Status.INDETERMINATE, measured, "the offset read back differs from the offset that was set")
        return Evidence(Status.APPLIED, measured)

    def _read(self, node: str) -> dict[int, int]:
        state, pids = self._states[node], self._nodes[node].pids()
        return state.tracer.read(pids) if state.tracer and state.is_wrong else dict.fromkeys(pids, 0)

    def _read_ms(self, node: str) -> float | None:
        read = self._read(node)
        if not read:
            return None
        pid, patched_ns = next(iter(read.items()))
        return (patched_ns if procfs.is_stopped(pid) else _confirmed(self._nodes[node], patched_ns)) / NS_PER_MS


def _confirmed(node: ServiceNode, patched_ns: int) -> int:
    """Returns a node's clock offset in nanoseconds, checked against the time that its service reports.

    The reported time implies a range of possible offsets. The result is `patched_ns` if `patched_ns` lies in that
    range. Otherwise the result is the midpoint of the range.
    """
    before_ns = time.time_ns()
    wall_ns = node.wall_ns()
    after_ns = time.time_ns()
    if wall_ns is None:
        return patched_ns
    # The service read its clock between the two local readings.
    least, most = wall_ns - after_ns, wall_ns - before_ns
    return patched_ns if least <= patched_ns <= most else (least + most) // 2


# A self-test that checks whether the clocks of processes can be changed on this machine.

_PROGRAM = "import sys, time\nfor _ in sys.stdin: print(time.time_ns(), flush=True)"


def self_test() -> str | None:
    """Shifts the clock of a child process back and forth. Returns a description of the first failure, or None."""
    try:
        ptrace.own_patch()
        with (
            subprocess.Popen(
                [sys.executable, "-I", "-S", "-c", _PROGRAM], stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0
            ) as child,
            closing(TracerHandle()) as tracer,
        ):
            return _examine(child, tracer)
    except ptrace.CannotPatch as problem:
        return str(problem)
    except (ClusterError, OSError, ValueError) as problem:
        return f"the clock of a child process cannot be changed: {problem}"


def _examine(child: subprocess.Popen[bytes], tracer: TracerHandle) -> str | None:
    assert child.stdin and child.stdout
    tracer.adopt([child.pid])
    for offset_ns in (3_600 * 10**9, -86_400 * 10**9 - 1, 0):
        if refusal := tracer.set(offset_ns):
            return refusal
        earliest = time.time_ns()
        child.stdin.write(b"?\n")
        if not earliest <= int(child.stdout.readline()) - offset_ns <= time.time_ns():
            return f"a child process does not observe its clock offset of {offset_ns} ns"
    return next(iter(tracer.flaws()), None)


# The gate, a tiny program that lets the tracer adopt a process before that runs its real program.
#
# A container's programs are started by the engine, which is not traced. The gate (`Abi.gate_code`) stops itself, and
# executes the program when it is continued. Its arguments are the paths to try, an empty word, and the command line.

GATE_PATH = "/.splitbrain/gate"
"""The gate's path in a container."""

_TIMEOUT_S = 60.0


def gate_command_line(argv: Sequence[str], environment: Mapping[str, str], init: int) -> list[str]:
    """Returns a command line that runs `argv` behind the gate. `environment` adds to that of the process `init`."""
    words = os.fsdecode(Path(f"/proc/{init}/environ").read_bytes()).split("\0")
    inherited = {name: value for name, _, value in (word.partition("=") for word in words)}
    folders = os.get_exec_path({**inherited, **environment})
    paths = [argv[0]] if "/" in argv[0] else [f"{folder or '.'}/{argv[0]}" for folder in folders]
    return [GATE_PATH, *paths, "", *argv]


def let_through(pid: int, adopt: Callable[[Sequence[int]], object]) -> None:
    """Waits until a process has reached the gate, has it adopted, and continues it. A pid of 0 is ignored."""
    if not pid:
        return
    procfs.wait_stopped([pid], _TIMEOUT_S)
    try:
        adopt([pid])
    finally:
        procfs.send_signal([pid], signal.SIGCONT)
