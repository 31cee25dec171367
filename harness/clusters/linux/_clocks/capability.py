"""The clock capability for services that run on this machine."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import partial

from splitbrain.harness.clusters.linux import processes
from splitbrain.harness.clusters.linux._clocks.handle import TracerHandle
from splitbrain.harness.clusters.linux.node import ServiceNode
from splitbrain.harness.clusters.linux.tracked_node import TrackedNode
from splitbrain.harness.clusters.linux.work import to_its_end
from splitbrain.harness.contracts.errors import UsageError, check_nodes
from splitbrain.harness.contracts.faults import Evidence, Status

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


class PatchedClocks:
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
        """See `harness.contracts._abilities.clocks.ImitatedClocks`."""
        check_nodes(self._states, [node])
        async with self._locks[node]:
            await to_its_end(partial(self._traced, node))

    async def flaws(self) -> Mapping[str, Mapping[str, float]]:
        """See `harness.contracts._abilities.clocks.ImitatedClocks`."""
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
        if time.monotonic() - state.scanned_s >= RESCAN_S or not any(map(processes.alive, state.pids)):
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
        return (patched_ns if processes.stopped(pid) else _confirmed(self._nodes[node], patched_ns)) / NS_PER_MS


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
