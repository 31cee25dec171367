"""Fills the erased volumes of a container from its image.

The engine fills a volume only while it creates a container, and only if the volume has no mount points in it. The
files are therefore copied between two containers that are never started.
"""

from __future__ import annotations

import tarfile
import tempfile
from collections.abc import Collection, Iterator, Mapping
from contextlib import contextmanager
from pathlib import PurePosixPath
from typing import IO, TYPE_CHECKING, Any

from splitbrain.harness.clusters.docker import engine, names
from splitbrain.harness.clusters.linux import ledger
from splitbrain.harness.contracts._abilities.volumes import Volumes

if TYPE_CHECKING:
    from docker import APIClient

_TOP = "/.splitbrain"
_VOLUME = "volume"


def refill(record: ledger.Record, settings: Mapping[str, Any], volumes: Volumes) -> None:
    """Fills `volumes` of the container that was created with `settings`. Blocks. Raises `ClusterError`."""
    from docker.errors import NotFound

    labels = names.labels("volume", record.run, record.identity)
    config = {"Image": settings["Image"], "Entrypoint": ["never-started"], "Labels": labels}
    sources = {mount["Target"]: mount["Source"] for mount in settings["HostConfig"]["Mounts"]}
    with engine.connected() as client, engine.explained("filling new volumes"), _created(client, config) as pristine:
        for at, mount_points in volumes.items():
            with (
                tempfile.TemporaryFile(dir=record.scratch) as files,
                tempfile.TemporaryFile(dir=record.scratch) as kept,
            ):
                try:  # the final dot follows a symbolic link at the mount point
                    files.writelines(client.get_archive(pristine, f"{at}/.")[0])
                except NotFound:
                    continue
                _select(files, kept, mount_points)
                mount = {"Type": "volume", "Source": sources[at], "Target": f"{_TOP}/{_VOLUME}"}
                with _created(client, {**config, "HostConfig": {"Mounts": [mount]}}) as holder:
                    client.put_archive(holder, _TOP, kept)


@contextmanager
def _created(client: APIClient, config: Mapping[str, Any]) -> Iterator[str]:
    container = client.create_container_from_config(config)["Id"]  # type: ignore[no-untyped-call]  # untyped in the stubs
    try:
        yield container
    finally:
        client.remove_container(container, v=True)


def _select(files: IO[bytes], kept: IO[bytes], mount_points: Collection[str]) -> None:
    """Copies an archive of `.` to one of `_VOLUME`, without the mount points, whose mounts a new file would detach."""
    files.seek(0)
    with tarfile.open(fileobj=files) as source, tarfile.open(fileobj=kept, mode="w") as target:
        for member in source:
            path = PurePosixPath(member.name)
            if any(path.is_relative_to(point) for point in mount_points):
                continue
            content = source.extractfile(member) if member.isreg() else None
            member.name = str(_VOLUME / path)
            if member.islnk():
                member.linkname = str(PurePosixPath(_VOLUME, member.linkname))
            member.pax_headers = {key: value for key, value in member.pax_headers.items() if "path" not in key}
            target.addfile(member, content)
    kept.seek(0)
