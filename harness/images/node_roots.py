"""Lays out the writable layers and volumes of simulated nodes whose root file systems are images."""

from __future__ import annotations

import json
import os
import shutil
import stat
from collections.abc import Mapping
from itertools import count
from pathlib import Path, PurePosixPath
from typing import Any

from splitbrain.harness.contracts.errors import ClusterError
from splitbrain.harness.contracts.system import Container, Mount
from splitbrain.harness.images import _refilling, cache, owners
from splitbrain.harness.images.bind_mounts import BindMounts
from splitbrain.harness.images.container_options import options_of
from splitbrain.harness.images.image import Image

_DISK = "disk.json"


def lay_out(directory: Path, containers: Mapping[str, Container]) -> dict[str, dict[str, Any]]:
    """Creates the nodes' files in a new directory. Raises `ClusterError` or `UsageError`.

    Returns the fields `image`, `mounts` and `disk` of each node in the supervisor's configuration. The images are not
    copied, so the cost depends only on the number of nodes and the size of their mounts.
    """
    binds = BindMounts(mount.source for one in containers.values() for mount in one.mounts if mount.source)
    volumes: dict[str, Path] = {}
    files = count()

    def place(mount: Mount, image: str) -> Path:
        if mount.source:
            return directory / "binds" / binds.place(mount.source)
        volume = volumes.setdefault(mount.volume, directory / "volumes" / str(len(volumes)))
        volume.parent.mkdir(exist_ok=True)
        if mount.contents is not None:
            volume = volume.with_name(f"file-{next(files)}")
            volume.write_bytes(mount.contents.encode(errors="surrogateescape"))
            owners.record(volume, mount.owner, 0o444 if mount.mode is None else mount.mode)
            return volume
        if not volume.exists():
            volume.mkdir()
            volume.chmod(0o755)
        stack = cache.stack(image)
        if not mount.no_copy and (content := stack.find(mount.at)) and content.is_dir() and not any(volume.iterdir()):
            stack.copy(mount.at, volume)  # as Docker does
        return volume

    try:
        _copy(binds, directory / "binds")
        nodes = {}
        for name, container in containers.items():
            layer = {part: directory / "layers" / name / part for part in ("upper", "work")}
            for path in layer.values():
                path.mkdir(parents=True)
                path.chmod(0o755)
            mounts = sorted(container.mounts, key=lambda mount: PurePosixPath(mount.at).parts)
            places = {mount: place(mount, container.image) for mount in mounts if not mount.temporary}
            stored = {mount.at: str(path) for mount, path in places.items() if not mount.read_only and path.is_dir()}
            disk = {"/": str(layer["upper"]), **stored}
            (directory / "layers" / name / _DISK).write_text(json.dumps(disk), encoding="utf-8")
            _refilling.remember(directory, name, cache.stack(container.image))
            image = {
                "layers": list(map(str, cache.stack(container.image).layers)),
                **{key: str(one) for key, one in layer.items()},
                "owners": owners.are_kept(cache.directory()) and owners.are_kept(directory),
                **options_of(container),
            }
            nodes[name] = {
                "image": image,
                "mounts": [
                    _in_memory(mount, Image(container.image))
                    if mount.temporary
                    else {"at": mount.at, "from": str(places[mount]), "read_only": mount.read_only}
                    for mount in mounts
                ],
                "disk": list(disk),
            }
    except OSError as problem:
        raise ClusterError(f"cannot prepare the files of the services: {problem}") from problem
    return nodes


def disk_of(directory: Path, node: str) -> dict[str, Path]:
    """Returns the host directories of a node's writable layer and volumes, keyed by mount point. `directory` is the
    directory that was passed to `lay_out`. Raises OSError."""
    disk = json.loads((directory / "layers" / node / _DISK).read_text(encoding="utf-8"))
    return {at: Path(path) for at, path in disk.items()}


def _in_memory(mount: Mount, image: Image) -> dict[str, Any]:
    """Returns the fields of a temporary mount. As in Docker, its default mode is that of the image's directory."""
    hidden = image.files.find(mount.at)
    mode = mount.mode if mount.mode is not None else owners.recorded(hidden)[1] if hidden else 0o1777
    return {"at": mount.at, "size": mount.size or None, "mode": mode, "owner": mount.owner}


def _copy(binds: BindMounts, directory: Path) -> None:
    directory.mkdir(parents=True)
    entries = binds.entries()
    for entry in entries:
        copy = directory / entry.name
        if entry.source is None:
            copy.mkdir()
            copy.chmod(0o755)
            continue
        status = entry.source.lstat()
        if stat.S_ISDIR(status.st_mode):
            copy.mkdir()
        else:
            shutil.copyfile(entry.source, copy, follow_symlinks=False)
            os.utime(copy, ns=(status.st_mtime_ns, status.st_mtime_ns), follow_symlinks=False)
        if not stat.S_ISLNK(status.st_mode):
            owners.record(copy, binds.owner(entry.name, status), status.st_mode & 0o1777)
    for copy in (directory / entry.name for entry in entries):
        if stat.S_ISDIR(copy.lstat().st_mode):
            os.utime(copy, (0, 0))  # the host's time would change with every file that is added beside the mount
