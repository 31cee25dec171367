"""An example nemesis."""

from collections.abc import Mapping, Sequence
from random import Random
from typing import Any

from splitbrain import Cluster, Effect, Evidence, Fault, FaultDescription, FaultImpact, Injection


class ClockHop:
    """Sets one node's clock a second ahead. Works on any cluster with the `clocks` capability."""

    family = "tiny-clock"
    description = FaultDescription(
        {Effect.SKEWS}, "Set the clock of {nodes} a second ahead", "reset it", like=["clock"]
    )
    needs = frozenset({"clock"})

    def __init__(self, *, interval: float = 2.0) -> None:
        self.interval_s = interval

    def draw(self, random: Random) -> Mapping[str, Any]:
        return {"place": random.randrange(100)}

    def toll(self, nodes: Sequence[str], draw: Mapping[str, Any]) -> FaultImpact:
        """Returns an empty impact, because a node with a skewed clock still serves requests."""
        return FaultImpact()

    async def setup(self, cluster: Cluster) -> None:
        """Does nothing, because this fault needs no preparation."""

    async def inject(self, cluster: Cluster, fault: Fault) -> Injection:
        node = self._node(cluster, fault)
        assert cluster.clocks is not None
        return Injection({"nodes": [node]}, {node: await cluster.clocks.skew(node, 1000)})

    async def heal(self, cluster: Cluster, fault: Fault) -> Mapping[str, Evidence]:
        node = self._node(cluster, fault)
        assert cluster.clocks is not None
        return {node: await cluster.clocks.skew(node, 0)}

    async def teardown(self, cluster: Cluster) -> None:
        assert cluster.clocks is not None
        for node in cluster.nodes:
            await cluster.clocks.skew(node, 0)

    def _node(self, cluster: Cluster, fault: Fault) -> str:
        return cluster.nodes[fault.draw["place"] % len(cluster.nodes)]
