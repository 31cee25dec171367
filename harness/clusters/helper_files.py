"""Keeps the programs and libraries that splitbrain mounts into containers."""

from __future__ import annotations

import hashlib
import os
from pathlib import Path

from splitbrain.harness.contracts import files
from splitbrain.harness.contracts.errors import ClusterError


def cached(kind: str, name: str, content: bytes) -> Path:
    """Returns the path of an executable file with this content, and writes it if necessary. Raises `ClusterError`."""
    path = files.cache() / f"{kind}-{hashlib.sha256(content).hexdigest()[:16]}" / name
    try:
        if not path.is_file():
            path.parent.mkdir(parents=True, exist_ok=True)
            partial = path.with_suffix(f".{os.getpid()}")
            partial.write_bytes(content)
            partial.chmod(0o755)
            partial.replace(path)
    except OSError as problem:
        raise ClusterError(f"cannot write {path}: {problem.strerror}") from problem
    return path
