"""What the clocks of some clusters offer beyond `harness.contracts.cluster.Clocks`."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Protocol, runtime_checkable

from splitbrain.harness.contracts.faults import Evidence

CLOCK_RATE = "clock-rate"
"""The capability of a cluster whose clocks are `SimulatedClocks`."""


@runtime_checkable
class SimulatedClocks(Protocol):
    """Clocks on virtual time, where everything that a node measures can run at a wrong rate."""

    async def drift_all(self, node: str, ppm: int) -> Evidence:
        """Acts like `drift`, and gives the node's monotonic clocks and timers the same rate.

        The next `skew` or `drift` restores their rate. They keep the time that they have gained or lost.
        """
        ...


@runtime_checkable
class ImitatedClocks(Protocol):
    """Clocks that are imitated for each program, because the nodes share the clock of a real kernel."""

    async def prepare(self, node: str) -> None:
        """Does the slow part of a clock's first change in advance. That part briefly stops the node's programs."""
        ...

    async def flaws(self) -> Mapping[str, Mapping[str, float]]:
        """Returns, by node, the cases in which a program did not get what a machine with its clock would give it.

        Each description has the seconds since the case first occurred. Unlike a time, an age is valid on any machine.
        """
        ...
