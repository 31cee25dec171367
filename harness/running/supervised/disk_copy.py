"""A copy of directory trees in a file without a name, which disappears with the process however it ends."""

from __future__ import annotations

import os
import shutil
import stat
import tempfile
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

from splitbrain.harness.contracts.files import cache


class _Entry(NamedTuple):
    """A file of any type. The contents of a regular file are at `offset` in the copy."""

    path: Path
    status: os.stat_result
    attributes: dict[str, bytes]
    link: Path | None
    offset: int


class DiskCopy:
    """The directories `trees` below `home`, with their modes and extended attributes. The methods raise OSError.

    Files that changed after `began_ns` lose their modification time, which would differ each time they are made. Hard
    links become separate files, as every file that exists before a simulation appears to be.
    """

    def __init__(self, home: Path, trees: Sequence[Path], began_ns: int) -> None:
        trees = [tree for tree in trees if not any(other in tree.parents for other in trees)]
        self._trees = [tree.relative_to(home) for tree in trees]
        self._began_ns = began_ns
        cache().mkdir(parents=True, exist_ok=True)
        self._contents = tempfile.TemporaryFile(dir=cache())  # noqa: SIM115
        self._entries = [self._read(home, path) for tree in trees for path in _walk(tree)]
        self._contents.flush()

    def close(self) -> None:
        self._contents.close()

    def restore(self, home: Path) -> None:
        """Replaces the trees below `home`, which no node may have touched yet."""
        for tree in self._trees:
            shutil.rmtree(home / tree)
        for entry in self._entries:
            self._write(home / entry.path, entry)
        for entry in reversed(self._entries):  # a directory must stay writable until it is complete
            path, time_ns = home / entry.path, entry.status.st_mtime_ns
            if entry.link is None:
                path.chmod(stat.S_IMODE(entry.status.st_mode))
            os.utime(path, ns=(time_ns if time_ns < self._began_ns else 0,) * 2, follow_symlinks=False)

    def _read(self, home: Path, path: Path) -> _Entry:
        status, offset = path.lstat(), self._contents.tell()
        names = [name for name in os.listxattr(path, follow_symlinks=False) if name.startswith(("user.", "trusted."))]
        attributes = {name: os.getxattr(path, name, follow_symlinks=False) for name in names}
        if stat.S_ISREG(status.st_mode):
            with path.open("rb") as file:
                shutil.copyfileobj(file, self._contents)
        link = path.readlink() if stat.S_ISLNK(status.st_mode) else None
        return _Entry(path.relative_to(home), status, attributes, link, offset)

    def _write(self, path: Path, entry: _Entry) -> None:
        mode, size = entry.status.st_mode, entry.status.st_size
        if entry.link is not None:
            path.symlink_to(entry.link)
        elif stat.S_ISDIR(mode):
            path.mkdir()
        elif stat.S_ISREG(mode):
            with path.open("xb") as file:
                done = 0
                while sent := os.sendfile(file.fileno(), self._contents.fileno(), entry.offset + done, size - done):
                    done += sent
        else:  # a socket, a pipe, or the device with which an overlay marks a removed file
            os.mknod(path, mode, entry.status.st_rdev)
        for name, value in entry.attributes.items():
            os.setxattr(path, name, value, follow_symlinks=False)


def _walk(tree: Path) -> Iterator[Path]:
    """Yields a directory and all that it contains, parents first. Follows no symbolic link."""
    waiting = [tree]
    while waiting:
        yield (path := waiting.pop())
        waiting += path.iterdir() if stat.S_ISDIR(path.lstat().st_mode) else ()
