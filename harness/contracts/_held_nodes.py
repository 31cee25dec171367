"""The nodes of a cluster that must stay down, and those that heals have started again.

Nemeses and the harness share these records (see `nemeses.down`).
"""

from __future__ import annotations

from weakref import WeakKeyDictionary

from splitbrain.harness.contracts.cluster import Cluster, whole

RETIRED = "retired"
"""The holder of the primaries that a promotion has replaced. It is not the ID of a fault."""

_holders: WeakKeyDictionary[Cluster, dict[str, list[str]]] = WeakKeyDictionary()
_starts_ns: WeakKeyDictionary[Cluster, dict[str, int]] = WeakKeyDictionary()


def holders(cluster: Cluster) -> dict[str, list[str]]:
    """Returns a map from the ID of each fault, or from `RETIRED`, to the nodes that it keeps down.

    All views of a cluster share one map.
    """
    return _holders.setdefault(whole(cluster), {})


def starts_by_heals_ns(cluster: Cluster) -> dict[str, int]:
    """Returns the time on the cluster's clock at which a heal last began to start each node."""
    return _starts_ns.setdefault(whole(cluster), {})
