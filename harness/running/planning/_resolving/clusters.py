"""Decides which clusters can run a target."""

from __future__ import annotations

from typing import Any

from splitbrain.harness.contracts import _placement, plugins
from splitbrain.harness.contracts.cluster import Cluster, HasKinds, SupervisedCluster
from splitbrain.harness.contracts.errors import Unsupported, UsageError
from splitbrain.harness.contracts.optional_attributes import OfTarget
from splitbrain.harness.contracts.service import CommandService, system_of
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
    found: type[Cluster] = loaded.kind_for(target, part.options) if isinstance(loaded, HasKinds) else loaded
    if needs := linux_needs(part.name, found, target):
        _placement.announce(needs, only_to_run=True)
    return found


def linux_needs(name: str, cluster: type[Cluster], target: Target) -> _placement.Needs | None:
    """Returns what a Linux container would need to run a target on a cluster, or None if any system can run it."""
    if name not in _placement.CLUSTERS or (name == "sim" and not issubclass(cluster, SupervisedCluster)):
        return None
    service = getattr(target, "service", None)
    if not isinstance(service, CommandService):
        return _placement.Needs(name)
    packages = () if name == "docker" else service.packages
    names = OfTarget(target).node_names
    containers = [node.container for node in system_of(target, names).nodes if node.container] if names else []
    paths = [mount.source for container in containers for mount in container.mounts if mount.source]
    return _placement.Needs(name, frozenset(packages), frozenset(paths))


def clusters_of(target: Target) -> list[str]:
    """Returns the installed clusters that can run a target. Maelstrom nodes need a cluster that routes messages."""
    is_maelstrom = isinstance(getattr(target, "service", None), LineService)
    return [name for name in plugins.names("clusters") if (name in FOR_LINES if is_maelstrom else name != LOCAL)]
