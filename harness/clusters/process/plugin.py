"""The `process` plugin, which selects the cluster class for a target."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from splitbrain.harness.clusters.process.cluster import NamespaceCluster
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.service import Deployable, LineService


class ProcessCluster(NamespaceCluster):
    __doc__ = NamespaceCluster.__doc__

    @classmethod
    def kinds(cls) -> Mapping[str, type[Cluster]]:
        """Returns an empty mapping. The cluster's Maelstrom variant is not listed, because it has the same capabilities
        as the cluster itself."""
        return {}

    @classmethod
    def kind_for(cls, target: Deployable, options: Mapping[str, Any]) -> type[Cluster]:
        """Returns the cluster class that runs the target (see `harness.contracts.cluster.HasKinds`)."""
        if not isinstance(getattr(target, "service", None), LineService):
            return cls
        from splitbrain.harness.clusters.maelstrom.relayed import RelayedLines, line_service

        line_service(target)  # rejects unsupported latencies before anything starts
        return RelayedLines
