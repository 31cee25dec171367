"""The base class of the clusters that clients get instead of the real one."""

from __future__ import annotations

import inspect
from typing import Any

from splitbrain.harness.contracts.cluster import Cluster


class ClusterView:
    """Behaves like `cluster`, except for the methods that a subclass defines."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        for name in dir(cluster):  # `isinstance` finds an optional protocol only among real attributes
            is_own = name.startswith("_") or hasattr(type(self), name)
            if not is_own and inspect.isroutine(inspect.getattr_static(cluster, name, None)):
                setattr(self, name, getattr(cluster, name))

    def __getattr__(self, name: str) -> Any:
        return getattr(self._cluster, name)
