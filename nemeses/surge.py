"""A surge of requests. It disturbs no node, but it can start an overload that outlasts it."""

from collections import Counter
from collections.abc import Mapping, Sequence
from random import Random
from typing import Any

from splitbrain.harness.basics import options
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.nemesis import FaultImpact, Nemesis, Source, unless_scheduled
from splitbrain.harness.contracts.workload import demand_on
from splitbrain.harness.history.faults import Effect, Evidence, Fault, FaultDescription, Injection, Status


class Surge(Nemesis):
    """A surge of requests: the clients send several times as many as usual.

    It needs `arrivals: fixed`, which is then the default.

    Args:
        interval: mean duration of a fault, and of the pause before the next one, such as `10s`.
        factor: the number by which the workload's rate is multiplied, from 1.1 to 100.
    """

    family = "surge"
    needs: frozenset[str] = frozenset()
    description = FaultDescription(
        {Effect.SURGES}, "Multiply the load by {factor}", "lower it again", counter="requests", on_request=True
    )

    def __init__(self, *, interval: float | str = 10, factor: float = 3) -> None:
        self.interval_s = options.interval(self.family, interval)
        self.load_factor = options.number(self.family, "factor", factor, min=1.1, max=100)
        self._sent_before: dict[str, Counter[str | None]] = {}

    def unused_options(self, source: Source) -> Mapping[str, str]:
        return unless_scheduled(source) | dict.fromkeys(("roles", "spare"), "on a surge, which selects no nodes")

    def draw(self, random: Random) -> Mapping[str, Any]:
        return {"factor": self.load_factor}

    def toll(self, nodes: Sequence[str], draw: Mapping[str, Any]) -> FaultImpact:
        return FaultImpact()

    async def inject(self, cluster: Cluster, fault: Fault) -> Injection:
        demand, resolved = demand_on(cluster), {"factor": fault.draw["factor"]}
        if not demand.nodes:
            skipped = Evidence(Status.SKIPPED, why="the load has no fixed arrivals")
            return Injection(resolved, dict.fromkeys(cluster.nodes, skipped))
        demand.surges[fault.id] = fault.draw["factor"]
        self._sent_before[fault.id] = demand.sent.copy()
        return Injection(resolved, dict.fromkeys(demand.nodes, Evidence(Status.APPLIED, {"factor": demand.factor})))

    async def heal(self, cluster: Cluster, fault: Fault) -> Mapping[str, Evidence]:
        demand = demand_on(cluster)
        if demand.surges.pop(fault.id, None) is None:
            return {}
        sent = demand.sent - self._sent_before.pop(fault.id)
        return {node: Evidence(Status.APPLIED, {"requests": sent[node]}) for node in demand.nodes}
