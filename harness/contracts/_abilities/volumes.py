"""The volumes that make up the disk of a container."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from pathlib import PurePosixPath

from splitbrain.harness.contracts.system import System

Volumes = Mapping[str, Sequence[str]]
"""The mount points of volumes, each with the relative paths of the mounts inside it."""


def own_volumes(system: System, node: str) -> Volumes | None:
    """Returns the writable volumes that no other running node writes to, or None if the node is no container.

    Bind mounts are left out, because they typically hold code and configuration.
    """
    if (container := system.node(node).container) is None:
        return None
    others = [one.container for one in system.nodes if one.container and one.name != node and not one.one_shot]
    shared = {mount.volume for other in others for mount in other.mounts if not mount.read_only}
    points = [PurePosixPath(mount.at) for mount in container.mounts]
    return {
        mount.at: [str(one.relative_to(mount.at)) for one in points if PurePosixPath(mount.at) in one.parents]
        for mount in container.mounts
        if not (mount.source or mount.read_only or mount.temporary or mount.contents is not None)
        and mount.volume not in shared
    }
