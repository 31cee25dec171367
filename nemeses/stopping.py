"""The base class of the nemeses that stop a node. It implements the options `when` and `aim`.

A fault at a random moment almost always finds the node idle. With the option `aim`, the fault instead waits until one
of its nodes syncs, renames a file, or sends something while it has unsynced data.
"""

import random as _random
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, ClassVar

from splitbrain.harness.basics import options
from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.contracts.abilities import AIMED_FAULTS, EVENTS, TEARING_EVENTS, Aim
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.nemesis import (
    COMMAND,
    ELECTION,
    OPERATED,
    ROLLING,
    ROTATION,
    Source,
    unless_scheduled,
)
from splitbrain.harness.history.faults import Evidence, Fault, Injection
from splitbrain.nemeses import fault_timing
from splitbrain.nemeses.targeted import Targeted
from splitbrain.nemeses.victims import Victims

ANY = "any"

_PHRASES = EVENTS | TEARING_EVENTS

VICTIMS = ("one", "minority", "majority", "all", "primaries", "followers")
"""The values of `targets` that campaigns try for a fault that restarts nodes."""

PATIENCE_S_MAX = 5.0
"""The maximum time that a fault waits for its trigger event. The option `interval` also limits the wait."""

GRACES_S = (0.0, 0.01, 0.05)
"""The possible grace periods.

When one node triggers a fault, the other affected nodes keep running for the grace period. This lets them process the
first node's last messages.
"""

SYNC_DELAYS_S = (0.0, 0.005, 0.03)
"""The possible extra delays for a sync. They apply while a fault is waiting for its trigger event.

Slower syncs keep data unsynced for longer.
"""


@dataclass(frozen=True, slots=True)
class Hits:
    """The event that triggered a fault, and the file involved on each node.

    `event` is None if the option `aim` is not set.
    """

    event: str | None = None
    files: Mapping[str, str] = field(default_factory=dict)

    def injection(self, nodes: Sequence[str], evidence: Mapping[str, Evidence]) -> Injection:
        if self.event is None:
            return Injection({"nodes": nodes}, evidence)
        met = {
            node: replace(one, measured={**one.measured, "event": self.event, "event_file": self.files[node]})
            for node, one in evidence.items()
            if node in self.files
        }
        words = " and ".join(_PHRASES[self.event].format(node=node, file=file) for node, file in self.files.items())
        return Injection({"nodes": nodes, "aimed": words or f"although no {self.event} occurred"}, {**evidence, **met})


class Stopping(Targeted):
    """A nemesis whose faults stop the service on selected nodes.

    Args:
        when: `scheduled`; `election` to wait for the next leader election, for at most two intervals; `command` to
            interrupt the next operator command, by default on its node; or `rotation` to
            stop all running nodes each time and continue with a different bare majority, which excludes `targets`.
        aim: the event that triggers a fault: `before-sync`, `during-sync`, `after-sync`, `before-rename`,
            `after-rename`, `unsynced-send` (to another node), `unsynced-reply` (to a client), `any` of those,
            `sync-across-pages`, `sync-across-files`, or a list from which each fault picks one. If no such event occurs
            soon, the fault is injected anyway. Only for real programs in the simulator.
    """

    needs: frozenset[str]
    moments: ClassVar[Sequence[str]] = (*fault_timing.MOMENTS, ROTATION)
    """The values of the option `when`."""
    aims: ClassVar[Sequence[str]] = (*_PHRASES, ANY)
    """The values of the option `aim`."""

    def __init__(
        self, *, interval: float | str = 10, targets: Any = None, when: Any = "scheduled", aim: Any = None
    ) -> None:
        super().__init__(interval=interval, targets=targets)
        self.when = fault_timing.part_of_draw(self.family, when, self.moments)
        if when in (ROTATION, ROLLING) and targets is not None:
            raise UsageError(f"{self.family}: `when: {when}` chooses the nodes itself; remove the option `targets`")
        if when == COMMAND and targets is None:
            self.victims = Victims(self.family, (OPERATED,))
        events = () if aim is None else options.choices(self.family, "aim", aim, self.aims)
        self.events = (*EVENTS, *(one for one in events if one not in (*EVENTS, ANY))) if ANY in events else events
        if self.events:
            self.needs = self.needs | {AIMED_FAULTS}

    def unused_options(self, source: Source) -> Mapping[str, str]:
        when = self.when.get("when")
        unused = unless_scheduled(source, waits=bool(self.events) or when == ELECTION)
        if when == ROTATION and source == "script":
            unused["when"] = "as `rotation` in a script, whose entries are single faults"
        return unused

    @property
    def patience_s(self) -> float:
        """The time for which a fault waits for its event."""
        return min(self.interval_s, PATIENCE_S_MAX)

    def draw(self, random: _random.Random) -> Mapping[str, Any]:
        """Returns the random parameters of one fault: `targets` and `seed`, plus `when` and `aim` if configured."""
        draw = {**self.victims.draw(random), **self.when}
        return {**draw, "aim": random.choice(self.events)} if self.events else draw

    async def await_event(self, cluster: Cluster, fault: Fault, nodes: Sequence[str]) -> Hits:
        """Waits for the fault's trigger event, if any. Each node is paused as soon as the event occurs on that node."""
        event = fault.draw.get("aim")
        if event is None:
            return Hits()
        disks = cluster.disks
        assert disks is not None, "a run is refused before it starts on any other cluster"
        random = _random.Random(f"aim/{fault.draw['seed']}")
        patience_s = self.patience_s
        delays_s = {node: random.choice(SYNC_DELAYS_S) for node in nodes}
        aim = Aim(event, patience_s, random.random() * patience_s / 2, random.choice(GRACES_S), delays_s)
        return Hits(event, await disks.pause_at(fault.id, nodes, aim))
