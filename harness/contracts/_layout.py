"""The layout of a run: the region of each node, and the round trips between regions.

A client belongs to the region of the node to which it is bound. That node is the `node` of the client's operations.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Protocol, Self, runtime_checkable

Delays = Mapping[str, Mapping[str, float]]
"""The one-way delay in milliseconds from each sender to each receiver in another region."""


@dataclass(frozen=True, slots=True)
class Layout:
    """The nodes of each region, and the round trip in seconds between each pair of regions, in both orders.

    The layout of a plan without regions is empty, and false.
    """

    regions: Mapping[str, Sequence[str]] = field(default_factory=dict)
    round_trips_s: Mapping[tuple[str, str], float] = field(default_factory=dict)

    def __bool__(self) -> bool:
        return bool(self.regions)

    def region_of(self, node: str | None) -> str | None:
        """Returns the region of a node and of its clients, or None if it has none."""
        return next((region for region, nodes in self.regions.items() if node in nodes), None)

    def round_trip_s(self, region: str | None, other: str | None) -> float:
        """Returns the round trip between two regions. It is 0 within a region, and if the plan states none."""
        if region is None or other is None:
            return 0.0
        return self.round_trips_s.get((region, other), 0.0)

    @property
    def longest_round_trip_s(self) -> float:
        return max(self.round_trips_s.values(), default=0.0)

    def delays_ms(self) -> Delays:
        """Returns the delay of each link between regions, which is half of the round trip."""
        delays: dict[str, dict[str, float]] = {}
        for (region, other), round_trip_s in self.round_trips_s.items():
            for sender in self.regions[region] if round_trip_s else ():
                delays.setdefault(sender, {}).update(dict.fromkeys(self.regions[other], round_trip_s * 1000 / 2))
        return delays


@runtime_checkable
class DelaysLinks(Protocol):
    """A cluster that can put a distance between its nodes."""

    def delay_links(self, delays: Delays) -> None:
        """Delays the given links for the whole run. Packet faults add to these delays. Called before `create`."""
        ...


@runtime_checkable
class FollowsLayout(Protocol):
    """A target whose settings, such as timeouts, depend on the distances between its nodes."""

    def for_layout(self, layout: Layout, chosen: Collection[str]) -> Self:
        """Returns the target with settings that suit the layout. The options in `chosen` are the user's, and stay."""
        ...
