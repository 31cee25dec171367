"""The base class of the nemeses that stop a node, with the options `when` and `aim`.

At a random moment a node is almost always idle. A fault with an `aim` instead waits until one of its nodes syncs,
renames a file, or sends something while it has unsynced data.
"""

from __future__ import annotations

import random as _random
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from splitbrain.harness.contracts import options
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.faults import Evidence, Fault, Injection
from splitbrain.harness.contracts.simulated_disks import AIMED_FAULTS, EVENTS, Aim, SimulatedDisks
from splitbrain.nemeses import fault_timing
from splitbrain.nemeses.targeted import Targeted

ANY = "any"

PATIENCE_S_MAX = 5.0
"""The longest wait for an event. A nemesis with a shorter interval waits for one interval."""

GRACES_S = (0.0, 0.01, 0.05)
"""The times for which the other nodes of a fault go on, so that what the first node has sent can have an effect."""

SYNC_DELAYS_S = (0.0, 0.005, 0.03)
"""The times by which a node's syncs are slowed down during the wait, which leaves its data unsynced for longer."""


@dataclass(frozen=True, slots=True)
class Hits:
    """The file at which each node met the event of a fault. `event` is None if the fault has no aim."""

    event: str | None = None
    files: Mapping[str, str] = field(default_factory=dict)

    def injection(self, nodes: Sequence[str], evidence: Mapping[str, Evidence]) -> Injection:
        """Returns the result of a fault, with a description of the events."""
        if self.event is None:
            return Injection({"nodes": nodes}, evidence)
        met = {
            node: replace(one, measured={**one.measured, "event": self.event, "event_file": self.files[node]})
            for node, one in evidence.items()
            if node in self.files
        }
        words = " and ".join(EVENTS[self.event].format(node=node, file=file) for node, file in self.files.items())
        return Injection(
            {"nodes": nodes, "aimed": words or f"after waiting in vain for {self.event}"}, {**evidence, **met}
        )


class Stopping(Targeted):
    """A nemesis whose faults stop the service on selected nodes.

    Args:
        when: `scheduled`, or `election` to wait for the next leader election, for at most two intervals.
        aim: the event at which a fault strikes: `before-sync`, `during-sync`, `after-sync`, `before-rename`,
            `after-rename`, `unsynced-send` (to another node), `unsynced-reply` (to a client), `any`, or a list from
            which each fault picks one. A fault waits for at most one interval or 5 s, and then strikes anyway. Only
            for real programs in the simulator.
    """

    needs: frozenset[str]

    def __init__(
        self, *, interval: float | str = 10, targets: Any = None, when: Any = "scheduled", aim: Any = None
    ) -> None:
        super().__init__(interval=interval, targets=targets)
        self.when = fault_timing.part_of_draw(self.family, when)
        events = () if aim is None else options.choices(self.family, "aim", aim, (*EVENTS, ANY))
        self.events = tuple(EVENTS) if ANY in events else events
        if self.events:
            self.needs = self.needs | {AIMED_FAULTS}

    def draw(self, random: _random.Random) -> Mapping[str, Any]:
        """Returns the random parameters of one fault: `targets` and `seed`, plus `when` and `aim` if it waits."""
        draw = {**self.victims.draw(random), **self.when}
        return {**draw, "aim": random.choice(self.events)} if self.events else draw

    async def await_event(self, cluster: Cluster, fault: Fault, nodes: Sequence[str]) -> Hits:
        """Waits for the event at which the fault is aimed, if any. The nodes that met it are then paused."""
        event = fault.draw.get("aim")
        if event is None:
            return Hits()
        disks: object = cluster.disks
        assert isinstance(disks, SimulatedDisks), "a run is refused before it starts on any other cluster"
        random = _random.Random(f"aim/{fault.draw['seed']}")
        patience_s = min(self.interval_s, PATIENCE_S_MAX)
        delays_s = {node: random.choice(SYNC_DELAYS_S) for node in nodes}
        aim = Aim(event, patience_s, random.random() * patience_s / 2, random.choice(GRACES_S), delays_s)
        return Hits(event, await disks.pause_at(fault.id, nodes, aim))
