"""Decides which clusters can run a target."""

from __future__ import annotations

from typing import Any

from splitbrain.harness.contracts import plugins
from splitbrain.harness.contracts.cluster import Cluster, HasKinds
from splitbrain.harness.contracts.errors import Unsupported, UsageError
from splitbrain.harness.contracts.suggestions import listed
from splitbrain.harness.contracts.target import LineService, Target
from splitbrain.harness.running.planning.plan import PluginSpec

LOCAL = "local"
"""The name of the cluster that runs only Maelstrom nodes. Such nodes communicate on standard input and output."""


FOR_LINES = ("sim", LOCAL, "process")
"""The clusters that can run Maelstrom nodes."""


def cluster_class(part: PluginSpec, target: Target) -> type[Cluster]:
    """Returns the class of the named cluster for a target.

    Raises `UnknownName`, or `Unsupported` if the cluster cannot run the target's nodes.
    """
    loaded: Any = plugins.load("clusters", part.name)
    if part.name not in (allowed := clusters_of(target)):
        raise Unsupported(f"cluster {part.name} cannot run the nodes of {target.name}: use one of {listed(allowed)}")
    service = getattr(target, "service", None)
    if isinstance(service, LineService) and not service.argv[0]:
        raise UsageError(f"{target.name} needs a program: splitbrain maelstrom test -w echo --bin PROGRAM")
    if isinstance(loaded, HasKinds):
        return loaded.kind_for(target, part.options)
    found: type[Cluster] = loaded
    return found


def clusters_of(target: Target) -> list[str]:
    """Returns the installed clusters that can run a target. Maelstrom nodes need a cluster that routes messages."""
    is_maelstrom = isinstance(getattr(target, "service", None), LineService)
    return [name for name in plugins.names("clusters") if (name in FOR_LINES if is_maelstrom else name != LOCAL)]
