"""The clock capability for services that run on this machine, implemented by patching each process's `vdso`."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass, field
from functools import partial

from splitbrain.harness.clusters.linux import processes, vdso
from splitbrain.harness.clusters.linux.node import ServiceNode
from splitbrain.harness.clusters.linux.vdso_image import CannotPatch
from splitbrain.harness.clusters.linux.work import to_its_end
from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.contracts.faults import Evidence, Status

RESCAN_S = 0.05
"""The minimum interval between scans for newly forked processes.

A scan costs a millisecond, but setting a known process's offset costs microseconds. During rapid offset changes, a new
process keeps its inherited offset for at most this long.
"""

STEP_S = 0.005
"""The interval at which the offset of a drifting clock is updated.

The clock patch supports an offset but not a rate, so a slow clock jumps back at each update. A clock that is 10 % slow
jumps back by 0.5 ms.
"""

PROVING_S = 0.05
"""The time spent measuring a clock's drift, to confirm that the fault took effect."""

NS_PER_MS = 1_000_000


@dataclass(slots=True)
class _State:
    """The clock state of one node: the requested offset and the patched processes. Hold the node's lock to change
    `patched`."""

    wanted_ns: int = 0
    patched: dict[int, vdso.Clock] = field(default_factory=dict)
    scanned_s: float = float("-inf")
    drifting: asyncio.Task[None] | None = None


class PatchedClocks:
    """The capability to shift the nodes' wall clocks. A node keeps its offset across restarts, because `apply` sets the
    offset again."""

    def __init__(self, nodes: Mapping[str, ServiceNode], locks: Mapping[str, asyncio.Lock]) -> None:
        self._nodes = nodes
        self._locks = locks
        self._states = {name: _State() for name in locks}

    async def skew(self, node: str, offset_ms: float) -> Evidence:
        """Sets a node's clock offset. If the node is down, the offset takes effect when the node next starts."""
        state = self._state(node)
        _end_drift(state)
        return await self._offset(node, state, round(offset_ms * NS_PER_MS))

    async def drift(self, node: str, ppm: int) -> Evidence:
        """Makes a node's clock drift by adjusting the clock every `STEP_S` seconds. The returned evidence shows how far
        the clock drifted in the first `PROVING_S` seconds."""
        state = self._state(node)
        _end_drift(state)
        before = await self._offset(node, state, state.wanted_ns)
        began = time.monotonic()
        step = partial(self._step, node, state, ppm, state.wanted_ns, time.monotonic_ns())
        state.drifting = asyncio.create_task(_repeatedly(step), name=f"drift of {node}")
        if before.status is not Status.APPLIED:
            return before
        await asyncio.sleep(PROVING_S)
        if state.drifting:  # on a busy machine, the task may not have made a step yet
            await step()
        after_ms = await to_its_end(partial(self._read_patched_ms, node))
        if after_ms is None:
            return Evidence(Status.SKIPPED, why="the node went down; its clock will restart with the accumulated drift")
        gained_ms = after_ms - before.measured["offset_ms"]
        measured = {"offset_ms": after_ms, "gained_ms": gained_ms, "in_ms": (time.monotonic() - began) * 1000}
        if gained_ms * ppm <= 0:
            return Evidence(Status.INDETERMINATE, measured, "no drift was measured")
        return Evidence(Status.APPLIED, measured)

    async def _step(self, node: str, state: _State, ppm: int, from_ns: int, began_ns: int) -> None:
        # The result is ignored, because a node that is down gets the offset at its next start.
        await self._offset(node, state, from_ns + (time.monotonic_ns() - began_ns) * ppm // 1_000_000)

    async def _offset(self, node: str, state: _State, offset_ns: int) -> Evidence:
        state.wanted_ns = offset_ns
        if state.patched and not self._locks[node].locked() and time.monotonic() - state.scanned_s < RESCAN_S:
            try:
                return _evidence({pid: _set(clock, offset_ns) for pid, clock in state.patched.items()}, offset_ns)
            except (ProcessLookupError, CannotPatch):
                pass  # the process has exited, so scan again
        async with self._locks[node]:
            return await to_its_end(partial(self.apply, node))

    async def offsets(self) -> Mapping[str, float]:
        """Returns the clock offset of each running node. Each offset is checked against the time that the node's
        service reports.

        If a service cannot report the time, for example while paused, returns the offset stored in its clock patch.
        """
        found = await asyncio.gather(*(to_its_end(partial(self._read_ms, name)) for name in self._nodes))
        return {name: offset_ms for name, offset_ms in zip(self._nodes, found, strict=True) if offset_ms is not None}

    def apply(self, node: str) -> Evidence:
        """Sets the requested offset in every process of a node's service. This method blocks. The caller must hold the
        node's lock."""
        state = self._state(node)
        pids, wanted_ns = self._nodes[node].pids(), state.wanted_ns
        for gone in set(state.patched) - set(pids):
            state.patched.pop(gone).close()
        read: dict[int, int] = {}
        for pid in pids:
            try:
                if clock := self._patch(state, pid):
                    read[pid] = _set(clock, wanted_ns)
            except ProcessLookupError:
                continue  # the process has exited or executed another program since it was listed
            except CannotPatch as problem:
                return Evidence(Status.INDETERMINATE, {"pid": pid}, str(problem))
        state.scanned_s = time.monotonic()
        return _evidence(read, wanted_ns) if read else self._untouched(node)

    def in_use(self, node: str) -> bool:
        """Returns whether the node's clock is set to be shifted or to drift. If so, the node's service needs a clock
        patch when it starts."""
        state = self._state(node)
        return state.wanted_ns != 0 or state.drifting is not None

    def close(self) -> None:
        """Stops all drifts and closes the handles to the patched processes. The patches stay in place. Idempotent."""
        for state in self._states.values():
            _end_drift(state)
            while state.patched:
                state.patched.popitem()[1].close()

    @staticmethod
    def _patch(state: _State, pid: int) -> vdso.Clock | None:
        """Returns a process's patched clock, or None if the node needs no patch."""
        clock = state.patched.get(pid)
        if clock is not None:
            try:
                clock.offset_ns()
                return clock
            except (ProcessLookupError, CannotPatch):
                state.patched.pop(pid).close()  # the pid was reused, or the process has executed another program
        if state.wanted_ns or state.patched:
            state.patched[pid] = vdso.attach(pid)
        return state.patched.get(pid)

    def _untouched(self, node: str) -> Evidence:
        """Returns the evidence of a clock fault on a node that has no patched processes.

        Such a node is down, or its clock has never been shifted.
        """
        offset_ms = self._read_ms(node)
        if offset_ms is None:
            return Evidence(Status.SKIPPED, {}, "the node was not running; its clock will start with this offset")
        return Evidence(Status.APPLIED, {"offset_ms": offset_ms})

    def _read_patched_ms(self, name: str) -> float | None:
        for pid in self._nodes[name].pids():
            try:
                return vdso.offset_ns(pid) / NS_PER_MS
            except (ProcessLookupError, CannotPatch):
                continue
        return None

    def _read_ms(self, name: str) -> float | None:
        node = self._nodes[name]
        for pid in node.pids():
            try:
                patched_ns = vdso.offset_ns(pid)
            except (ProcessLookupError, CannotPatch):
                continue
            return (patched_ns if processes.stopped(pid) else _confirmed(node, patched_ns)) / NS_PER_MS
        return None

    def _state(self, node: str) -> _State:
        try:
            return self._states[node]
        except KeyError:
            raise UsageError(f"there is no node {node!r}; nodes are {', '.join(self._nodes)}") from None


async def _repeatedly(step: Callable[[], Awaitable[None]]) -> None:
    while True:
        await asyncio.sleep(STEP_S)
        await step()


def _set(clock: vdso.Clock, offset_ns: int) -> int:
    """Sets a process's clock offset, and returns the offset that is read back. Does not block."""
    clock.set(offset_ns)
    return clock.offset_ns()


def _evidence(read: Mapping[int, int], wanted_ns: int) -> Evidence:
    """Returns the evidence of a clock change. `read` maps pids to the offsets that were read back."""
    pid = next(iter(read))
    measured = {"offset_ms": read[pid] / NS_PER_MS, "pid": pid, "processes": len(read)}
    if any(offset_ns != wanted_ns for offset_ns in read.values()):
        return Evidence(Status.INDETERMINATE, measured, "the offset read back differs from the offset that was set")
    return Evidence(Status.APPLIED, measured)


def _end_drift(state: _State) -> None:
    task, state.drifting = state.drifting, None
    if task is not None and not task.done():
        task.cancel()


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
