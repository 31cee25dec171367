"""Keeps writable layers in memory where the simulation's directory cannot hold them.

overlayfs refuses to write to some file systems, above all to another overlay, which is the usual root of a container.
A `holder` process then mounts a tmpfs over the directory of the layers, and the supervisor joins its namespaces.
Outside those namespaces, the directory has a symbolic link into the tmpfs for each node, so the same paths work
everywhere. Volumes and bind mounts stay on the disk.
"""

from __future__ import annotations

import os
import subprocess
import sys
from collections.abc import Collection, Iterator
from contextlib import contextmanager
from pathlib import Path

from splitbrain.harness.clusters.supervised import machine
from splitbrain.harness.clusters.supervised._layers import holder, system_calls
from splitbrain.harness.contracts.errors import ClusterError

_LAYERS = Path("images", "layers")
_HOLDER = "holder.pid"

_SUITABLE = {0xEF53: "ext4", 0x58465342: "XFS", 0x9123683E: "Btrfs", 0x01021994: "tmpfs"}
"""The file systems that are known to hold writable layers. A run on them saves the time of a trial."""

REMEDY = "set SPLITBRAIN_SIM_DIR to a directory on ext4, XFS or Btrfs, such as a Docker volume"


@contextmanager
def provided(home: Path, containers: Collection[str]) -> Iterator[None]:
    """Within the block, the simulation in `home` can mount the layers of `containers`. Raises `ClusterError`."""
    if not containers or not machine.support().isolated or system_calls.file_system_type(home) in _SUITABLE:
        yield
        return
    with _held(home / _LAYERS) as pid:
        if pid is not None:
            _link(home, containers, pid)
        yield


def are_in_memory(home: Path) -> bool:
    """Finds out by a trial whether a simulation in the empty directory `home` would keep writable layers in memory.
    Raises `ClusterError` if it could keep them nowhere."""
    with _held(home / _LAYERS) as pid:
        return pid is not None


def namespaces(home: Path) -> list[str]:
    """Returns the namespaces that a process must join, in order, to mount the layers of the simulation in `home`."""
    if not (home / _HOLDER).exists():
        return []
    pid = int((home / _HOLDER).read_text(encoding="ascii"))
    return [f"/proc/{pid}/ns/{kind}" for kind in ("user", "mnt")]


@contextmanager
def _held(layers: Path) -> Iterator[int | None]:
    """Yields the ID of the process that holds a tmpfs at `layers`, or None if the disk is suitable."""
    try:
        layers.mkdir(parents=True)
        process = subprocess.Popen(
            [sys.executable, "-P", "-m", holder.__name__, str(layers)],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
            start_new_session=True,  # Ctrl-C must not remove the files before the logs are collected
            env={**os.environ, "PYTHONPATH": os.pathsep.join(entry or os.curdir for entry in sys.path)},
        )
    except OSError as problem:
        raise ClusterError(f"cannot prepare {layers}: {problem.strerror}") from problem
    with process:
        assert process.stdout is not None
        answer = process.stdout.readline().strip() or "the process that tries an overlay file system crashed"
        if answer not in (holder.ON_DISK, holder.IN_MEMORY):
            raise ClusterError(f"containers cannot be simulated in {layers.parents[2]}: {answer}; {REMEDY}")
        yield process.pid if answer == holder.IN_MEMORY else None


def _link(home: Path, containers: Collection[str], pid: int) -> None:
    try:
        for name in containers:
            in_memory = Path(f"/proc/{pid}/root{home / _LAYERS / name}")
            in_memory.mkdir()
            (home / _LAYERS / name).symlink_to(in_memory)
        (home / _HOLDER).write_text(str(pid), encoding="ascii")
    except OSError as problem:
        raise ClusterError(f"cannot keep the services' files in memory: {problem.strerror}; {REMEDY}") from problem
