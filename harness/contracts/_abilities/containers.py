"""Optional abilities of clusters whose containers can be replaced or given new volumes."""

from __future__ import annotations

from typing import Protocol, runtime_checkable

from splitbrain.harness.contracts._abilities.volumes import Volumes, own_volumes
from splitbrain.harness.contracts.cluster import Cluster, WipesDisks, whole
from splitbrain.harness.contracts.faults import Evidence, Status
from splitbrain.harness.contracts.system import System, SystemNode


@runtime_checkable
class KnowsVersions(Protocol):
    """A cluster whose nodes may run another version than the one with which they began."""

    def upgraded(self, node: str) -> SystemNode | None:
        """Returns the description of a node's new version if the node runs that version, and otherwise None."""
        ...


@runtime_checkable
class FillsVolumes(Protocol):
    """A cluster that runs containers."""

    async def fill_volumes(self, node: str, volumes: Volumes) -> None:
        """Copies the image's files into the erased volumes of a stopped node. Raises `ClusterError`."""
        ...


def as_running(cluster: Cluster, node: SystemNode) -> SystemNode:
    """Returns the description of the version that a node runs now. Each image has its own health check and signal."""
    entire: object = whole(cluster)
    upgraded = entire.upgraded(node.name) if isinstance(entire, KnowsVersions) else None
    return upgraded or node


async def replace_disk(cluster: Cluster, system: System, node: str) -> Evidence:
    """Gives a stopped node a new disk: an empty data directory, or volumes that hold only the files of its image."""
    disks: object = cluster.disks
    assert isinstance(disks, WipesDisks), "a run is refused before it starts on any other cluster"
    volumes = own_volumes(system, node)
    evidence = await disks.wipe(node, volumes)
    entire: object = whole(cluster)
    if volumes and evidence.status is Status.APPLIED and isinstance(entire, FillsVolumes):
        container = system.node(node).container
        assert container is not None, "only a container has volumes"
        filled = {
            mount.at: volumes[mount.at] for mount in container.mounts if mount.at in volumes and not mount.no_copy
        }
        await entire.fill_volumes(node, filled)
    return evidence
