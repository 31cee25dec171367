"""Provides the native library of the Antithesis SDKs to nodes. Its source is core/python/voidstar/lib.rs."""

from __future__ import annotations

from pathlib import Path

from splitbrain.harness import _core
from splitbrain.harness.clusters.helper_files import cached

PATH = "/usr/lib/libvoidstar.so"
"""The fixed path from which the Antithesis SDKs load their native library."""


def library() -> Path:
    """Returns the path of the library on this machine, and writes the file if necessary. Raises `ClusterError`."""
    return cached("voidstar", Path(PATH).name, _core.VOIDSTAR)


def install(directory: Path) -> None:
    """Puts the library into a simulated node's directory for SDK output. The node then sees it at `PATH`."""
    (file := directory / Path(PATH).name).write_bytes(_core.VOIDSTAR)
    file.chmod(0o755)
