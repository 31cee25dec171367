"""The link between a fault that raises the load and the generator of fixed arrivals."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field
from weakref import WeakKeyDictionary

from splitbrain.harness.contracts.cluster import Cluster, whole


@dataclass(slots=True, eq=False)
class Demand:
    """The load of one run.

    Attributes:
        surges: The factor of each active surge, by the ID of its fault.
        nodes: The nodes that serve clients. It is empty unless the load has fixed arrivals.
        sent: The number of requests that were sent to each node.
    """

    surges: dict[str, float] = field(default_factory=dict)
    nodes: Sequence[str] = ()
    sent: Counter[str | None] = field(default_factory=Counter)

    @property
    def factor(self) -> float:
        """The factor by which the workload's rate is multiplied. If surges overlap, the highest applies."""
        return max(self.surges.values(), default=1.0)


_demands: WeakKeyDictionary[Cluster, Demand] = WeakKeyDictionary()


def demand_on(cluster: Cluster) -> Demand:
    """Returns the demand that all views of a cluster share."""
    return _demands.setdefault(whole(cluster), Demand())
