"""The clocks of simulated programs."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from splitbrain.harness.clusters.supervised.control import Control
from splitbrain.harness.contracts.errors import check_nodes
from splitbrain.harness.contracts.faults import Evidence, Status


class Clocks:
    """The capability to change the clocks of simulated programs. A node's offset persists across restarts."""

    def __init__(self, control: Control, nodes: Sequence[str]) -> None:
        self._control = control
        self._nodes = nodes

    async def skew(self, node: str, offset_ms: float) -> Evidence:
        """See `harness.contracts.cluster.Clocks`."""
        check_nodes(self._nodes, [node])
        found = self._control.ask("clock", node=node, offset_ms=offset_ms)
        return Evidence(Status.APPLIED, {"offset_ms": found["offset_ms"]})

    async def drift(self, node: str, ppm: int) -> Evidence:
        """See `harness.contracts.cluster.Clocks`."""
        check_nodes(self._nodes, [node])
        found = self._control.ask("clock", node=node, drift_ppm=ppm)
        return Evidence(Status.APPLIED, {"offset_ms": found["offset_ms"], "ppm": ppm})

    async def drift_all(self, node: str, ppm: int) -> Evidence:
        """See `harness.contracts._abilities.clocks.SimulatedClocks`."""
        check_nodes(self._nodes, [node])
        found = self._control.ask("clock", node=node, drift_ppm=ppm, monotonic=True)
        return Evidence(Status.APPLIED, {"offset_ms": found["offset_ms"], "ppm": ppm, "monotonic_ppm": ppm})

    async def offsets(self) -> Mapping[str, float]:
        """See `harness.contracts.cluster.Clocks`."""
        return {node: self._control.ask("clock", node=node)["offset_ms"] for node in self._nodes}
