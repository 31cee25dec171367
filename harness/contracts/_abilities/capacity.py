"""The ability of the simulators to limit how many requests a node answers, and to count those requests."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Protocol, runtime_checkable


@runtime_checkable
class ProvidesCapacity(Protocol):
    """A cluster whose nodes can have a virtual CPU. Its `limits` take away a part of that CPU."""

    def set_capacities(self, capacities: Mapping[str, float]) -> None:
        """Sets the requests a second of some nodes. All others are unlimited. Replies are counted from then on."""
        ...

    def traffic(self) -> Mapping[str, Any]:
        """Returns the counts so far, as JSON for `harness.judging._overload.Traffic`.

        Its `origin_ns` is on the cluster's clock.
        """
        ...
