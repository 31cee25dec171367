"""What the clocks of some clusters offer beyond `harness.contracts.cluster.Clocks`."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Protocol, runtime_checkable


@runtime_checkable
class ImitatedClocks(Protocol):
    """Clocks that are imitated for each program, because the nodes share the clock of a real kernel."""

    async def flaws(self) -> Mapping[str, Sequence[str]]:
        """Returns, by node, the cases in which a program did not get what a machine with its clock would give it."""
        ...
