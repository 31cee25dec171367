"""Classifies and hashes the files that a run used."""

from __future__ import annotations

import functools
import hashlib
import os
import stat
import sys
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path
from typing import Literal

import splitbrain
from splitbrain.harness.contracts.files import cache
from splitbrain.harness.running.planning.inputs import File

CACHED_BYTES_MIN = 1 << 18
"""The minimum size of a file whose hash is cached. For a smaller file, hashing is faster than a cache lookup."""

_BINARY = (b"\x7fELF", b"PK\x03\x04")
_SCRIPTS = (".py", ".pyc", ".js", ".mjs", ".cjs", ".ts", ".rb", ".pl", ".pm", ".lua", ".sh", ".class", ".beam", ".clj")


def describe(path: str, folders: Iterable[str], *, is_read: bool = True) -> File | None:
    """Returns the metadata and hash of `path`, or None unless it is a regular file.

    `folders` are the target's directories.
    """
    with suppress(OSError):
        status = Path(path).stat()
        if stat.S_ISREG(status.st_mode):
            is_own = is_of_target(path, folders)
            # If a module has a .pyc file, Python calls stat on the source file but does not read it.
            is_read = (is_read or (is_own and path.endswith(".py"))) and os.access(path, os.R_OK)
            return File(
                kind=_kind(path) if is_read else "examined",
                origin="target" if is_own else "installed",
                sha256=sha256(Path(path)) if is_read else None,
                size=status.st_size,
                mode=status.st_mode & 0o777,
                mtime_ns=max(0, status.st_mtime_ns),
            )
    return None


def _kind(path: str) -> Literal["binary", "script", "data"]:
    with Path(path).open("rb") as file:
        start = file.read(4)
    return "binary" if start in _BINARY else "script" if start[:2] == b"#!" or path.endswith(_SCRIPTS) else "data"


def is_below(path: str, directories: Iterable[str]) -> bool:
    """Returns whether a normalized path is one of `directories`, or inside one of them."""
    return any(path == directory or path.startswith(f"{directory}/") for directory in directories)


def is_of_target(path: str, folders: Iterable[str]) -> bool:
    """Returns whether a file belongs to the target.

    The file must be in one of the target's directories, and must not be part of installed software.
    """
    if not is_below(path, folders) or "/site-packages/" in path:
        return False
    # A prefix such as /usr may itself contain the target's directory.
    return not is_below(path, (place for place in _installations(cache()) if is_below(place, folders)))


@functools.cache
def _installations(downloads: Path) -> list[str]:
    """Returns the resolved paths of the Python installation, the splitbrain installation and the download cache."""
    package = Path(splitbrain.__file__).parent
    links = (part for part in package.iterdir() if part.is_symlink())
    return [os.path.realpath(place) for place in (Path(sys.prefix), Path(sys.base_prefix), downloads, package, *links)]


def sha256(path: Path) -> str:
    """Returns the SHA-256 hash of a file. Hashes of large files are cached until the file changes. Raises `OSError`."""
    with path.open("rb") as file:
        status = os.fstat(file.fileno())
        if status.st_size < CACHED_BYTES_MIN:
            return hashlib.file_digest(file, "sha256").hexdigest()
        entry = cache() / "hashes" / f"{status.st_dev}-{status.st_ino}"
        version = f"{status.st_size} {status.st_mtime_ns} {status.st_ctime_ns}"
        with suppress(OSError, ValueError):
            cached_version, cached, _ = entry.read_text(encoding="ascii").split("\n")
            if cached_version == version:
                return cached
        digest = hashlib.file_digest(file, "sha256").hexdigest()
    with suppress(OSError):  # the cache may be read-only
        entry.parent.mkdir(parents=True, exist_ok=True)
        entry.write_text(f"{version}\n{digest}\n", encoding="ascii")
    return digest
