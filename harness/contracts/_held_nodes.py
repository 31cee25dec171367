"""The nodes of a cluster that must stay down. Nemeses and the harness share this record (see `nemeses.down`)."""

from __future__ import annotations

from weakref import WeakKeyDictionary

from splitbrain.harness.contracts.cluster import Cluster, whole

RETIRED = "retired"
"""The holder of the primaries that a promotion has replaced. It is not the ID of a fault."""

_holders: WeakKeyDictionary[Cluster, dict[str, list[str]]] = WeakKeyDictionary()


def holders(cluster: Cluster) -> dict[str, list[str]]:
    """Returns a map from the ID of each fault, or from `RETIRED`, to the nodes that it keeps down.

    All views of a cluster share one map.
    """
    return _holders.setdefault(whole(cluster), {})
