"""Prepares the images and mounts of a run's containers.

The copies of bind mounts are stored in one Docker volume, and not in the run's directory. The engine can then remove
files that a container wrote as root, even if the controller is not root.
"""

from __future__ import annotations

import io
import os
import tarfile
import tempfile
from collections.abc import Mapping
from pathlib import Path, PurePosixPath
from typing import TYPE_CHECKING, Any

from splitbrain.harness.clusters.docker import engine, launch, names, pause
from splitbrain.harness.clusters.linux import ledger, logs, sdk_output
from splitbrain.harness.clusters.linux._clocks import gate
from splitbrain.harness.contracts import _arch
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
                mounts = [bind(output, launch.SDK_OUTPUT), *_gate(record.scratch)]
                settings[name] = {"HostConfig": {"Mounts": mounts}}
                if own := containers.get(name):
                    mounts.append(bind(_pause(record.scratch), _PAUSE, read_only=True))
                    mounts += [volumes.mount(mount) for mount in own.mounts if not mount.temporary]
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
        "HostConfig": {"Mounts": mounts, **_host_config(container)},
    }


def _host_config(container: Container) -> dict[str, Any]:
    """Returns the limits and privileges of a container, and its mounts in memory."""
    options = dict(container.engine_options)
    if "NanoCpus" in options:  # the engine refuses a limit that this machine cannot reach
        options["NanoCpus"] = min(options["NanoCpus"], (os.cpu_count() or 1) * 10**9)
    return {
        **options,
        "Privileged": container.privileged,
        "CapAdd": list(container.capabilities),
        "CapDrop": list(container.dropped_capabilities),
        "GroupAdd": list(map(str, container.groups)),
        "SecurityOpt": [*options.get("SecurityOpt", ()), *["no-new-privileges"] * container.no_new_privileges],
        "ReadonlyRootfs": container.read_only,
        "ShmSize": container.shm_size or 0,
        "Memory": container.memory_limit or 0,
        "Ulimits": [{"Name": name, "Soft": soft, "Hard": hard} for name, (soft, hard) in container.ulimits.items()],
        "Tmpfs": {mount.at: _tmpfs_options(mount) for mount in container.mounts if mount.temporary},
    }


def _tmpfs_options(mount: Mount) -> str:
    options = ["exec", "ro" if mount.read_only else "rw", f"uid={mount.owner[0]}", f"gid={mount.owner[1]}"]
    options += [f"size={mount.size}"] if mount.size else []
    return ",".join(options if mount.mode is None else [*options, f"mode={mount.mode:o}"])


def _pause(directory: Path) -> Path:
    if not (file := directory / "pause").exists():
        file.write_bytes(pause.executable())
        file.chmod(0o755)
    return file


def _gate(directory: Path) -> list[dict[str, Any]]:
    """Returns the mount of the program that clock faults need, if this machine supports them."""
    if _arch.HOST is None:
        return []
    file = directory / "gate"
    file.write_bytes(pause.executable(_arch.HOST.abi.gate_code.code))
    file.chmod(0o755)
    return [bind(file, gate.PATH, read_only=True)]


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
        written = dict.fromkeys(
            mount for one in containers.values() for mount in one.mounts if mount.contents is not None
        )
        self._written = {mount: f"written-{number}" for number, mount in enumerate(written)}
        self._copy = self._copied(image, record.scratch)

    def mount(self, mount: Mount) -> dict[str, Any]:
        """Returns a mount in the format of the Docker API, and creates the mount's volume if necessary."""
        if mount.source:
            return bind(self._copy / self._binds.place(mount.source), mount.at, read_only=mount.read_only)
        if mount in self._written:
            return bind(self._copy / self._written[mount], mount.at, read_only=mount.read_only)
        if mount.volume not in self._named:
            self._named[mount.volume] = self._create(str(len(self._named)))["Name"]
        volume = {"Type": "volume", "Source": self._named[mount.volume], "VolumeOptions": {"NoCopy": mount.no_copy}}
        return volume | {"Target": mount.at, "ReadOnly": mount.read_only}

    def _create(self, name: str) -> Mapping[str, Any]:
        return self._client.create_volume(names.volume(self._run, name), labels=self._labels)

    def _copied(self, image: str, scratch: Path) -> PurePosixPath:
        """Puts the bind mounts and the files with given contents into a new volume, and returns the volume's path on
        the engine's machine."""
        if not (entries := self._binds.entries()) and not self._written:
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
                for mount, name in self._written.items():
                    info, data = tarfile.TarInfo(name), str(mount.contents).encode(errors="surrogateescape")
                    info.size, info.mode = len(data), 0o444 if mount.mode is None else mount.mode
                    info.uid, info.gid = mount.owner
                    archive.addfile(info, io.BytesIO(data))
            file.seek(0)
            self._client.put_archive(holder, _BINDS, file)
        return PurePosixPath(volume["Mountpoint"])
