"""Provides the library that replaces the native library of the Antithesis SDKs in an image. Its source is
core/python/voidstar/lib.rs."""

from __future__ import annotations

import hashlib
import os
from pathlib import Path

from splitbrain.harness import _core
from splitbrain.harness.contracts import files
from splitbrain.harness.contracts.errors import ClusterError

PATH = "/usr/lib/libvoidstar.so"
"""The fixed path from which the Antithesis SDKs load their native library."""


def library() -> Path:
    """Returns the path of the library on this machine, and writes the file if necessary. Raises `ClusterError`."""
    path = files.cache() / f"voidstar-{hashlib.sha256(_core.VOIDSTAR).hexdigest()[:16]}" / Path(PATH).name
    try:
        if not path.is_file():
            path.parent.mkdir(parents=True, exist_ok=True)
            partial = path.with_suffix(f".{os.getpid()}")
            partial.write_bytes(_core.VOIDSTAR)
            partial.chmod(0o755)
            partial.replace(path)
    except OSError as problem:
        raise ClusterError(f"cannot write {path}: {problem.strerror}") from problem
    return path
