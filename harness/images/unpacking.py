"""Applies the layers of an image to a directory, without root and without writing outside that directory.

A layer is untrusted. The directory of each entry is resolved inside the tree (see `paths`), and the entry itself is
created without following a link. Extended attributes and device files are dropped. For owners and set-ID bits, see
`owners`.
"""

from __future__ import annotations

import os
import posixpath
import shutil
import tarfile
from pathlib import Path
from typing import IO

from splitbrain.harness.images import owners
from splitbrain.harness.images.paths import inside

WHITEOUT = ".wh."
"""The name prefix of a tar entry that deletes a file of the lower layers."""

OPAQUE = ".wh..wh..opq"
"""The name of a special tar entry that clears its directory. It deletes all files that lower layers put there."""

_TIME_S_MAX = 1 << 33
_CHUNK_BYTES = 1 << 20


class Tree:
    """A root file system that is built from layers in the empty directory `root`. No other process may change that
    directory meanwhile."""

    def __init__(self, root: Path) -> None:
        self._root = root
        self._directories: dict[str, Path] = {}
        """A cache of resolved directory names. It is cleared whenever a link or directory is removed."""
        self._times: dict[Path, int] = {}
        self._written: set[Path] = set()
        """The paths that the current layer has written, and their parent directories. A whiteout (a tar entry that
        deletes files) must not delete these paths."""

    def apply(self, layer: IO[bytes]) -> None:
        """Applies one uncompressed layer. Raises `tarfile.TarError`, OSError or ValueError."""
        self._written = {self._root}
        with tarfile.open(fileobj=layer, mode="r|", bufsize=64 << 10) as archive:
            for entry in archive:
                self._apply(archive, entry)

    def finish(self) -> None:
        """Sets the modification times of the directories, so that the tree does not depend on when it was unpacked."""
        for directory, _, _ in os.walk(self._root):
            time_s = self._times.get(Path(directory), 0)
            os.utime(directory, (time_s, time_s))

    def _apply(self, archive: tarfile.TarFile, entry: tarfile.TarInfo) -> None:
        directory, name = _split(entry.name)
        if not name:  # the root itself
            return
        if name == OPAQUE:
            self._hide(list(self._directory(directory).iterdir()))
        elif name.startswith(WHITEOUT):
            hidden = name.removeprefix(WHITEOUT)
            if hidden in ("", ".", ".."):
                raise ValueError(f"invalid whiteout {entry.name!r}")
            self._hide([inside(self._root, directory) / hidden])
        else:
            path = self._directory(directory) / name
            self._create(archive, entry, path)
            while path not in self._written:
                self._written.add(path)
                path = path.parent

    def _create(self, archive: tarfile.TarFile, entry: tarfile.TarInfo, path: Path) -> None:
        time_s = int(min(max(entry.mtime, 0), _TIME_S_MAX))
        if entry.isdir():
            if not (existed := _is_directory(path)):
                self._remove(path)
                path.mkdir()
            owners.record(path, (entry.uid, entry.gid), entry.mode, always=existed)
            self._times[path] = time_s
            return
        self._remove(path)
        if entry.islnk():
            directory, name = _split(entry.linkname)
            os.link(inside(self._root, directory) / name, path, follow_symlinks=False)
            return
        if entry.issym():
            os.symlink(entry.linkname, path)  # noqa: PTH211 - `Path` would normalize the target
        elif entry.isfifo():
            os.mkfifo(path)
            path.chmod(entry.mode & 0o777 | 0o400)
        elif entry.isreg() and (content := archive.extractfile(entry)):
            with path.open("xb") as file:
                shutil.copyfileobj(content, file, _CHUNK_BYTES)
            owners.record(path, (entry.uid, entry.gid), entry.mode)
        else:
            return
        os.utime(path, (time_s, time_s), follow_symlinks=False)

    def _directory(self, name: str) -> Path:
        """Returns the directory to which `name` resolves. Creates the directory if it is missing, because a layer may
        have no entry for the directory."""
        if name not in self._directories:
            path = inside(self._root, name)
            for step in (*reversed(path.parents), path)[len(self._root.parents) + 1 :]:
                if not step.is_dir():
                    step.mkdir()
                    step.chmod(0o755)
            self._directories[name] = path
        return self._directories[name]

    def _hide(self, paths: list[Path]) -> None:
        """Removes the files at or below `paths` that came from lower layers."""
        while paths:
            path = paths.pop()
            if path not in self._written:
                self._remove(path)
            elif _is_directory(path):
                paths += path.iterdir()

    def _remove(self, path: Path) -> None:
        if not os.path.lexists(path):
            return
        if path.is_symlink() or path.is_dir():
            self._directories.clear()
        if _is_directory(path):
            shutil.rmtree(path)
        else:
            path.unlink()


def _split(name: str) -> tuple[str, str]:
    """Returns the directory and the last component of an entry's name. Neither contains `..`."""
    return posixpath.split(posixpath.normpath(f"/{name}"))


def _is_directory(path: Path) -> bool:
    return not path.is_symlink() and path.is_dir()
