"""Simulated clocks. Each node's wall clock has its own offset and rate, and its monotonic clock has its own rate."""

from __future__ import annotations

from collections.abc import Mapping

from splitbrain.harness.clusters.sim._monotonic import MonotonicClock
from splitbrain.harness.clusters.sim.loop import SimLoop
from splitbrain.harness.contracts.errors import check_nodes
from splitbrain.harness.contracts.faults import Evidence, Status

EPOCH_NS = 1_767_225_600 * 1_000_000_000
"""The true wall-clock time at the start of a simulation: 2026-01-01T00:00:00Z."""

MS_NS = 1_000_000


class SimClock:
    """The wall clock and monotonic clock of one node. The wall clock's offset persists when the node restarts."""

    def __init__(self, loop: SimLoop) -> None:
        self.ppm = 0
        self.is_wall_read = False
        """Whether the node has read its wall clock."""
        self._offset_ns = 0
        self._since_ns = 0
        self._loop = loop
        self.monotonic_clock = MonotonicClock(loop)

    def set(self, offset_ns: int, ppm: int = 0, monotonic_ppm: int = 0) -> None:
        """Sets the current offset from true time, and the future drift of each clock in parts per million."""
        self.monotonic_clock.set_drift(monotonic_ppm)
        self._offset_ns, self.ppm, self._since_ns = offset_ns, ppm, self._loop.now_ns

    @property
    def offset_ns(self) -> int:
        return self._offset_ns + (self._loop.now_ns - self._since_ns) * self.ppm // 1_000_000

    def wall(self) -> int:
        self.is_wall_read = True
        if self.ppm:
            return EPOCH_NS + self._loop.now_ns + self.offset_ns
        return EPOCH_NS + self._loop.now_ns + self._offset_ns

    def monotonic(self) -> int:
        return self.monotonic_clock.shown_ns(self._loop.now_ns)


class SimClocks:
    """The capability to skew the nodes' wall clocks in the Python simulator, or to make them drift."""

    def __init__(self, clocks: Mapping[str, SimClock], loop: SimLoop) -> None:
        self._clocks = clocks
        self._loop = loop

    async def skew(self, node: str, offset_ms: float) -> Evidence:
        self._clock(node).set(round(offset_ms * MS_NS))
        return Evidence(Status.APPLIED, {"offset_ms": self._read_ms(node)})

    async def drift(self, node: str, ppm: int) -> Evidence:
        """See `harness.contracts.cluster.Clocks`. The drift is exact to the nanosecond."""
        clock = self._clock(node)
        clock.set(clock.offset_ns, ppm)
        return Evidence(Status.APPLIED, {"offset_ms": self._read_ms(node), "ppm": clock.ppm})

    async def drift_all(self, node: str, ppm: int) -> Evidence:
        """See `harness.contracts._abilities.clocks.SimulatedClocks`."""
        clock = self._clock(node)
        clock.set(clock.offset_ns, ppm, ppm)
        rates = {"ppm": clock.ppm, "monotonic_ppm": clock.monotonic_clock.ppm}
        return Evidence(Status.APPLIED, {"offset_ms": self._read_ms(node), **rates})

    async def offsets(self) -> Mapping[str, float]:
        return {node: self._read_ms(node) for node in self._clocks}

    def _clock(self, node: str) -> SimClock:
        check_nodes(self._clocks, [node])
        return self._clocks[node]

    def _read_ms(self, node: str) -> float:
        return self._clocks[node].offset_ns / MS_NS
