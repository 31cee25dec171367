"""Fills the erased volumes of a simulated container from its image, as Docker fills a new volume."""

from __future__ import annotations

import json
import os
import shutil
from collections.abc import Collection, Mapping
from pathlib import Path, PurePosixPath

from splitbrain.harness.contracts._abilities.volumes import Volumes
from splitbrain.harness.contracts.errors import ClusterError
from splitbrain.harness.images import owners
from splitbrain.harness.images.stack import Stack

_LAYERS = "image.json"


def remember(directory: Path, node: str, image: Stack) -> None:
    """Records where a node's image is, because a simulated harness cannot find the user's cache. Raises OSError."""
    layers = [str(layer) for layer in image.layers]
    (directory / "layers" / node / _LAYERS).write_text(json.dumps(layers), encoding="utf-8")


def refill(directory: Path, node: str, places: Mapping[str, Path], volumes: Volumes) -> None:
    """Fills `volumes`, whose host directories are in `places`. Raises `ClusterError`."""
    try:
        image = Stack(json.loads((directory / "layers" / node / _LAYERS).read_text(encoding="utf-8")))
        for at, mounts in volumes.items():
            if (content := image.find(at)) and content.is_dir():
                _copy(image, PurePosixPath(at), places[at], {PurePosixPath(at, mount) for mount in mounts})
    except OSError as problem:
        raise ClusterError(f"{node}: cannot fill its new volumes from the image: {problem}") from problem


def _copy(image: Stack, path: PurePosixPath, target: Path, mount_points: Collection[PurePosixPath]) -> None:
    """Copies a directory into `target`, which may hold mount points. Never writes through a symbolic link."""
    for name in image.names(str(path)):
        source, copy = image.find(str(path / name), follow=False), target / name
        if path / name in mount_points or source is None:
            continue
        if source.is_symlink() or source.is_file():
            if not os.path.lexists(copy):
                shutil.copy2(source, copy, follow_symlinks=False)
        elif source.is_dir() and not copy.is_symlink():
            copy.mkdir(exist_ok=True)
            _copy(image, path / name, copy, mount_points)
    if original := image.find(str(path)):
        owners.record(target, *owners.recorded(original), always=True)  # the program may have changed the owner
        os.utime(target, ns=(original.stat().st_mtime_ns,) * 2)
