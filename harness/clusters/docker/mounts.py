"""Prepares the images and mounts of a run's containers.

The copies of bind mounts are stored in one Docker volume, and not in the run's directory. The engine can then remove
files that a container wrote as root, even if the controller is not root.
"""

from __future__ import annotations

import tarfile
import tempfile
from collections.abc import Mapping
from pathlib import Path, PurePosixPath
from typing import TYPE_CHECKING, Any

from splitbrain.harness.clusters.docker import engine, launch, names, pause
from splitbrain.harness.clusters.linux import ledger, logs, sdk_output
from splitbrain.harness.contracts.errors import ClusterError
from splitbrain.harness.contracts.system import Container, Mount, System
from splitbrain.harness.images import sources
from splitbrain.harness.images.bind_mounts import BindMounts

if TYPE_CHECKING:
    from docker import APIClient

LOGS = "logs"
"""The name of the directory, inside the run's scratch directory, that holds one subdirectory per node."""

_PAUSE = "/.splitbrain/pause"
_BINDS = "/.splitbrain/binds"


def bind(source: Path | PurePosixPath, target: str, *, read_only: bool = False) -> dict[str, Any]:
    return {"Type": "bind", "Source": str(source), "Target": target, "ReadOnly": read_only}


def share_a_volume(system: System) -> bool:
    """Returns whether a named volume is mounted more than once."""
    mounts = [mount for node in system.nodes if node.container for mount in node.container.mounts]
    volumes = [mount.volume for mount in mounts if not mount.source]
    return len(set(volumes)) < len(volumes)


def prepare(client: APIClient, system: System, record: ledger.Record) -> dict[str, dict[str, Any]]:
    """Creates the nodes' directories and volumes, and returns the image and mount settings of each container.

    Raises `ClusterError`, or `UsageError` if an image is no longer available.
    """
    containers = {node.name: node.container for node in system.nodes if node.container}
    references = {one.image: one.source for one in containers.values()}
    images = {image: sources.for_engine(image, reference) for image, reference in references.items()}
    settings: dict[str, dict[str, Any]] = {}
    try:
        with engine.explained("creating the volumes of the services"):
            volumes = _Volumes(client, record, containers, next(iter(images.values()), ""))
            for name in system.names:
                sdk_output.prepare(output := record.scratch / LOGS / name / logs.SDK)
                mounts = [bind(output, launch.SDK_OUTPUT)]
                settings[name] = {"HostConfig": {"Mounts": mounts}}
                if own := containers.get(name):
                    mounts += [bind(_pause(record.scratch), _PAUSE, read_only=True), *map(volumes.mount, own.mounts)]
                    settings[name] = _of_image(images[own.image], own, mounts)
    except OSError as problem:
        raise ClusterError(f"cannot prepare the files of the services: {problem}") from problem
    return settings


def _of_image(image: str, container: Container, mounts: list[dict[str, Any]]) -> dict[str, Any]:
    return {
        "Image": image,
        "Entrypoint": [_PAUSE],
        "Cmd": [],
        "User": "0:0",
        "Healthcheck": {"Test": ["NONE"]},
        "HostConfig": {
            "Mounts": mounts,
            "Privileged": container.privileged,
            "CapAdd": list(container.capabilities),
            "GroupAdd": list(map(str, container.groups)),
            "SecurityOpt": [],  # an entrypoint may use sudo
        },
    }


def _pause(directory: Path) -> Path:
    if not (file := directory / "pause").exists():
        file.write_bytes(pause.executable())
        file.chmod(0o755)
    return file


class _Volumes:
    """The Docker volumes of a run. `image` is used only to copy files into a volume, so any local image works."""

    def __init__(
        self, client: APIClient, record: ledger.Record, containers: Mapping[str, Container], image: str
    ) -> None:
        self._client = client
        self._run = record.run
        self._labels = names.labels("volume", record.run, record.identity)
        self._named: dict[str, str] = {}
        self._binds = BindMounts(mount.source for one in containers.values() for mount in one.mounts if mount.source)
        self._copy = self._copied(image, record.scratch)

    def mount(self, mount: Mount) -> dict[str, Any]:
        """Returns a mount in the format of the Docker API, and creates the mount's volume if necessary."""
        if mount.source:
            return bind(self._copy / self._binds.place(mount.source), mount.at, read_only=mount.read_only)
        if mount.temporary:
            return {"Type": "tmpfs", "Target": mount.at}
        if mount.volume not in self._named:
            self._named[mount.volume] = self._create(str(len(self._named)))["Name"]
        return {"Type": "volume", "Source": self._named[mount.volume], "Target": mount.at, "ReadOnly": mount.read_only}

    def _create(self, name: str) -> Mapping[str, Any]:
        return self._client.create_volume(names.volume(self._run, name), labels=self._labels)

    def _copied(self, image: str, scratch: Path) -> PurePosixPath:
        """Copies the bind mounts into a new volume, and returns the volume's path on the engine's machine."""
        if not (entries := self._binds.entries()):
            return PurePosixPath()
        volume = self._create("binds")
        mounts = [{"Type": "volume", "Source": volume["Name"], "Target": _BINDS}]
        config = {"Image": image, "Entrypoint": [_PAUSE], "Labels": self._labels, "HostConfig": {"Mounts": mounts}}
        # The engine writes to a volume only through a container. This one is never started.
        holder = self._client.create_container_from_config(config)["Id"]  # type: ignore[no-untyped-call]  # untyped in the stubs
        with tempfile.TemporaryFile(dir=scratch) as file:
            with tarfile.open(fileobj=file, mode="w") as archive:
                for entry in entries:
                    if entry.source:
                        archive.add(entry.source, str(entry.name), recursive=False)
                    else:
                        missing = tarfile.TarInfo(str(entry.name))
                        missing.type, missing.mode = tarfile.DIRTYPE, 0o755
                        archive.addfile(missing)
            file.seek(0)
            self._client.put_archive(holder, _BINDS, file)
        return PurePosixPath(volume["Mountpoint"])
