"""The base class of nemeses that affect selected nodes, with the options `interval` and `targets`."""

import random as _random
from collections.abc import Mapping, Sequence
from typing import Any, ClassVar

from splitbrain.harness.basics import options
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.nemesis import AlwaysSkipped, FaultImpact, Nemesis
from splitbrain.harness.history.faults import description_of
from splitbrain.nemeses.victims import Victims, require_nodes, resolve


class Targeted(Nemesis):
    """A nemesis whose faults affect selected nodes. Subclasses implement injection and healing.

    Args:
        interval: mean duration of a fault, and of the pause before the next one, such as `10s`.
        targets: the nodes that a fault affects: `one`, `minority`, `minority_third`, `majority`, `all`, `primaries`,
            `one_primary`, `followers`, a list of node names, or a list of several of these, from which each fault picks
            one.
    """

    nodes_min: ClassVar[int] = 1
    usual_targets: ClassVar[Sequence[str]] = ("one", "minority", "primaries")
    """The default for the option `targets`, which selects the nodes that a fault affects.

    These choices leave a majority running, so the store can still respond during a single fault.
    """

    def __init__(self, *, interval: float | str = 10, targets: Any = None) -> None:
        self.interval_s = options.interval(self.family, interval)
        self.victims = Victims.of(self.family, targets, self.usual_targets)

    def draw(self, random: _random.Random) -> Mapping[str, Any]:
        return self.victims.draw(random)

    def toll(self, nodes: Sequence[str], draw: Mapping[str, Any]) -> FaultImpact:
        """Counts the affected nodes as down until the fault is healed."""
        return FaultImpact.holding(resolve(draw, nodes))

    def check_nodes(self, nodes: Sequence[str]) -> None:
        """Raises `UsageError` if there are too few nodes, or if `targets` names an unknown node."""
        self.victims.check(nodes)
        require_nodes(self.family, max(self.nodes_min, description_of(self).nodes_min), nodes, AlwaysSkipped)

    async def setup(self, cluster: Cluster) -> None:
        """Raises `UsageError` if `targets` names a node that does not exist."""
        self.victims.check(cluster.nodes)
