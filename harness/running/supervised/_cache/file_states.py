"""Describes a file by what a simulated program can learn about it.

The simulator hides the times of most files, so a new checkout of the same files has the same states.
"""

from __future__ import annotations

import errno
import hashlib
import os
import stat
import struct
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from pathlib import Path

BYTECODE = "__pycache__"

_JARS = (".jar", ".war", ".ear", ".zip")
"""The files that show their time to a JVM, which uses a class-data archive only if that records the same time."""

_TIME_OF_SOURCE = slice(8, 12)
_SIZE_OF_SOURCE = slice(12, 16)
"""The fields in the header of a bytecode file (PEP 552)."""

_SECTOR_BYTES = 512


def state_of(
    path: Path, status: os.stat_result, hash_of: Callable[[Path], str], *, is_imported: bool = False
) -> tuple[object, ...]:
    """Returns all that a program can learn about a file, apart from the entries of a directory. Raises OSError.

    `is_imported` says that no program has opened the file other than to import it as Python's bytecode.
    """
    metadata = status.st_mode, status.st_uid, status.st_gid, status.st_rdev, _attributes(path)
    if stat.S_ISLNK(status.st_mode):
        return metadata, str(path.readlink())
    if not stat.S_ISREG(status.st_mode):
        return (metadata,)
    time_s = int(status.st_mtime) if path.suffix in _JARS else None
    contents: object = None
    with suppress(PermissionError):  # a program cannot read it either
        is_bytecode = path.suffix == ".pyc" and path.parent.name == BYTECODE
        contents = (_bytecode(path, is_imported) if is_bytecode else hash_of(path)), list(_holes(path, status))
    return metadata, status.st_size, time_s, contents


def hard_links(paths: Iterable[str]) -> list[list[str]]:
    """Returns the groups of paths that are names of one file, and therefore show the same inode number."""
    names: dict[tuple[int, int], set[str]] = {}
    for path in paths:
        with suppress(OSError):
            status = os.lstat(path)
            if status.st_nlink > 1 and not stat.S_ISDIR(status.st_mode):
                names.setdefault((status.st_dev, status.st_ino), set()).add(path)
    return sorted(sorted(group) for group in names.values() if len(group) > 1)


def _attributes(path: Path) -> list[tuple[str, bytes]]:
    """Returns the extended attributes, which include access control lists."""
    try:
        names = sorted(os.listxattr(path, follow_symlinks=False))
        return [(name, os.getxattr(path, name, follow_symlinks=False)) for name in names]
    except OSError as problem:
        if problem.errno not in (errno.ENOTSUP, errno.EACCES):
            raise
        return []


def _holes(path: Path, status: os.stat_result) -> Iterator[int]:
    """Yields the offsets at which the holes of a sparse file begin and end, as `lseek` shows them."""
    if status.st_blocks * _SECTOR_BYTES >= status.st_size:
        return
    with path.open("rb") as file, suppress(OSError):  # the last hole has no end
        offset = 0
        while (offset := os.lseek(file.fileno(), offset, os.SEEK_HOLE)) < status.st_size:
            yield offset
            yield (offset := os.lseek(file.fileno(), offset, os.SEEK_DATA))


def _bytecode(path: Path, is_imported: bool) -> tuple[bool | None, str]:
    """Returns whether a compiled module fits its source, if it has one, and a hash.

    The simulator hides a module that is outdated. It replaces the source's time in one that is imported.
    """
    contents = bytearray(path.read_bytes())
    is_current = None
    with suppress(OSError):
        source = path.parent.with_name(f"{path.name.partition('.')[0]}.py").stat()
        recorded = [contents[_TIME_OF_SOURCE], contents[_SIZE_OF_SOURCE]]
        present = (int(source.st_mtime), source.st_size)
        is_current = recorded == [struct.pack("<I", field % (1 << 32)) for field in present]
    if is_imported and is_current is not None:
        del contents[_TIME_OF_SOURCE]
    return is_current, hashlib.sha256(contents).hexdigest()
