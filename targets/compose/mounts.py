"""Plans the mounts of each node: volumes, bind mounts, memory, secrets and configs."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterable
from dataclasses import replace
from functools import cache

from splitbrain.harness.contracts.system import Mount
from splitbrain.targets.compose import references, support
from splitbrain.targets.compose.fields import Volume
from splitbrain.targets.compose.project import Project
from splitbrain.targets.compose.values import absolute


def planned(
    project: Project, name: str, node: str, owner: tuple[int, int], declared: Callable[[str], Iterable[str]]
) -> list[Mount]:
    """Returns the mounts of a node of the service `name`. Raises `PlanError`.

    `owner` is the user and the group of the service. `declared` returns the `VOLUME` paths of a service's image.
    """
    service = project.content.services[name]
    mounts = _volumes(project, declared, name, node) | {one.target: _mount(project, one, node) for one in service.tmpfs}
    for kind in ("configs", "secrets"):
        for grant in getattr(service, kind):
            file = getattr(project.content, kind)[grant.source]
            mount = Mount(grant.target, f"{node}:{grant.target}", read_only=True, secret=kind == "secrets")
            if not file.file:
                ids = (owner[0] if grant.uid is None else grant.uid, owner[1] if grant.gid is None else grant.gid)
                mounts[mount.at] = replace(mount, contents=file.content, mode=grant.mode, owner=ids)
            elif os.path.exists(file.file):  # noqa: PTH110 - `Path` raises for a name that is too long
                mounts[mount.at] = replace(mount, volume=file.file, source=file.file)
            else:
                raise references.error(project.document, (kind, grant.source, "file"), f"there is no file {file.file}")
    return list(mounts.values())


def _volumes(project: Project, declared: Callable[[str], Iterable[str]], name: str, node: str) -> dict[str, Mount]:
    """Returns the volumes of a node by mount point: its image's, those from `volumes_from`, and its own."""

    @cache
    def of(name: str, node: str) -> dict[str, Mount]:
        service = project.content.services[name]
        paths = (absolute(f"/{path}") for path in declared(name))
        mounts = {path: Mount(path, f"{node}:{path}") for path in paths if path != "/"}
        for other, read_only in references.volume_sources(project.content, service):
            shared = of(other, references.nodes_of(other, project.content.services[other])[0]).values()
            mounts |= {
                one.at: replace(one, read_only=read_only or one.read_only) for one in shared if not one.temporary
            }
        own = (one for one in service.volumes if not support.is_provided(one))
        return mounts | {one.target: _mount(project, one, node) for one in own}

    return of(name, node)


def _mount(project: Project, volume: Volume, node: str) -> Mount:
    mount = Mount(volume.target, f"{node}:{volume.target}", read_only=volume.read_only, no_copy=volume.volume.nocopy)
    if volume.type == "tmpfs":
        options = volume.tmpfs
        size = max(options.size or 0, 0) or None
        return replace(mount, temporary=True, size=size, mode=options.mode, owner=(options.uid, options.gid))
    if volume.source is None:
        return mount
    named = project.content.volumes[volume.source] if volume.type == "volume" else None
    if named and not named.bound:
        return replace(mount, volume=named.name or volume.source)
    source = str(named.bound) if named else volume.source
    return (
        replace(mount, contents="", mode=0o666)
        if source == os.devnull
        else replace(mount, volume=source, source=source)
    )
