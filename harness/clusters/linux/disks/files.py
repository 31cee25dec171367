"""Access to the files in a node's data directory. The contents of the directory are untrusted, because the service
under test controls them.

The directory may contain symbolic links to any location. When the directory is reached through /proc/PID/root, an
absolute link even points to a file of the host. Each path component is therefore opened relative to its parent's
descriptor, without following links.
"""

from __future__ import annotations

import errno
import os
import stat
import time
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path, PurePosixPath
from typing import Any

from splitbrain.harness.clusters import damage
from splitbrain.harness.clusters.damage import PROBE, Place
from splitbrain.harness.contracts.cluster import Corruption
from splitbrain.harness.contracts.errors import ClusterError
from splitbrain.harness.contracts.faults import Evidence, Status

FILES_MAX = 100_000
"""The maximum number of files to examine in a data directory."""


@contextmanager
def explained(doing: str) -> Iterator[None]:
    """Converts an OSError into a `ClusterError` that names the failed action and its cause."""
    try:
        yield
    except OSError as refused:
        raise ClusterError(f"{doing} failed: {refused.strerror or refused}") from refused


@contextmanager
def opened(directory: Path, *, made: bool = False) -> Iterator[int]:
    """Yields a descriptor for a directory. If `made` is true, a missing directory is created. Symbolic links under
    /proc/PID/root are not followed. Raises OSError."""
    parts = directory.parts
    elsewhere = parts[:2] == ("/", "proc") and parts[3:4] == ("root",)
    steps = 4 if elsewhere else 1 if made else len(parts)
    follow = os.O_NOFOLLOW if elsewhere else 0
    flags = os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC
    here = os.open(Path(*parts[:steps]), flags)
    try:
        for part in parts[steps:]:
            if made:
                with suppress(FileExistsError):
                    os.mkdir(part, 0o755, dir_fd=here)
            below = os.open(part, flags | follow, dir_fd=here)
            os.close(here)
            here = below
        yield here
    finally:
        os.close(here)


def sizes(directory: Path) -> dict[str, int]:
    """Returns the size of every regular file under a directory, keyed by relative path. Raises OSError."""
    found: dict[str, int] = {}
    with opened(directory) as top:
        for folder, folders, names, here in os.fwalk(".", dir_fd=top):
            folders.sort()
            for name in sorted(names):
                with suppress(OSError):
                    status = os.stat(name, dir_fd=here, follow_symlinks=False)
                    if stat.S_ISREG(status.st_mode):
                        found[os.path.normpath(os.path.join(folder, name))] = status.st_size  # noqa: PTH118 - relative
            if len(found) >= FILES_MAX:
                break
    return found


def corrupt(directory: Path, corruption: Corruption, kept: dict[Place, bytes]) -> list[Place]:
    """Corrupts files in place and returns the affected byte ranges. A `snapshot` corruption saves file contents in
    `kept`, and a `restore` corruption writes the saved contents back. Raises OSError."""
    sizes_now = {file: size for file, size in sizes(directory).items() if not file.startswith(".splitbrain")}
    if corruption.kind == "restore":
        places = [
            Place(place.file, place.offset, min(len(data), sizes_now.get(place.file, 0) - place.offset))
            for place, data in kept.items()
        ]
        contents = dict(zip((place for place in places), kept.values(), strict=True))
        kept.clear()
        done = [place for place in places if place.length > 0]
        for place in done:
            with _file(directory, place.file) as file:
                os.pwrite(file, contents[place][: place.length], place.offset)
        return done
    places = damage.places(corruption, sizes_now)
    if corruption.kind == "snapshot":
        kept.clear()
    for place in places:
        with _file(directory, place.file) as file:
            if corruption.kind == "truncate":
                os.ftruncate(file, place.offset)
                continue
            before = os.pread(file, place.length, place.offset)
            if corruption.kind == "snapshot":
                kept[place] = damage.as_it_was(before, corruption.chunk_bytes)
            elif before:
                os.pwrite(file, damage.flipped(before, place), place.offset)
    return places


def wipe(node: str, directories: Mapping[Path, Collection[str]]) -> Evidence:
    """Empties directories for good. Each maps to the relative paths that must stay. Raises `ClusterError`."""
    erased: list[int] = []
    with explained(f"{node}: erasing its files"):
        for directory, kept in directories.items():
            with opened(directory) as top:
                _empty(top, [PurePosixPath(path).parts for path in (*kept, "lost+found")], erased)
                os.fsync(top)
    return Evidence(Status.APPLIED, {"erased_files": len(erased), "erased_bytes": sum(erased)})


def _empty(here: int, kept: Sequence[Sequence[str]], erased: list[int]) -> None:
    """Removes the entries of a directory, and appends the size of each regular file to `erased`."""
    for name in sorted(os.listdir(here)):
        inside = [parts[1:] for parts in kept if parts[0] == name]
        if not all(inside):
            continue
        status = os.stat(name, dir_fd=here, follow_symlinks=False)
        if not stat.S_ISDIR(status.st_mode):
            os.unlink(name, dir_fd=here)
            erased += [status.st_size] * stat.S_ISREG(status.st_mode)
            continue
        below = os.open(name, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW | os.O_CLOEXEC, dir_fd=here)
        try:
            if not status.st_mode & stat.S_IWUSR:
                os.fchmod(below, 0o700)
            _empty(below, inside, erased)
        finally:
            os.close(below)
        if not inside:
            os.rmdir(name, dir_fd=here)


def probe(directory: Path) -> dict[str, Any]:
    """Writes and syncs a test file in a directory.

    On success, returns `{"sync_ms": elapsed time}`. On failure, returns `{"errno": name of the error}`.
    """
    began = time.monotonic()
    try:
        with opened(directory) as here:
            flags = os.O_WRONLY | os.O_CREAT | os.O_TRUNC | os.O_CLOEXEC | os.O_NOFOLLOW
            file = os.open(PROBE, flags, 0o600, dir_fd=here)
            try:
                os.write(file, bytes(4096))
                os.fsync(file)
            finally:
                os.close(file)
                os.unlink(PROBE, dir_fd=here)
    except OSError as refused:
        return {"errno": errno.errorcode.get(refused.errno or 0, str(refused.errno))}
    return {"sync_ms": round((time.monotonic() - began) * 1000, 3)}


def free_bytes(directory: Path) -> int:
    with opened(directory) as here:
        status = os.fstatvfs(here)
        return status.f_bavail * status.f_frsize


@contextmanager
def _file(directory: Path, path: str) -> Iterator[int]:
    *folders, name = Path(path).parts
    with opened(directory) as top:
        here = os.dup(top)
        try:
            for folder in folders:
                below = os.open(folder, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW | os.O_CLOEXEC, dir_fd=here)
                os.close(here)
                here = below
            file = os.open(name, os.O_RDWR | os.O_NOFOLLOW | os.O_NONBLOCK | os.O_CLOEXEC, dir_fd=here)
        finally:
            os.close(here)
    try:
        if not stat.S_ISREG(os.fstat(file).st_mode):
            raise OSError(errno.EINVAL, "the path is no longer a regular file", path)
        yield file
    finally:
        os.close(file)
