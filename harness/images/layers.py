"""Unpacks a layer on its own, so that all images with that layer can share one copy.

The result is a lower directory for overlayfs (see `stack`). A few layers depend on the files below them, for example
because they write through a symbolic link of a lower layer. Those are applied to a copy of the lower layers instead.
"""

from __future__ import annotations

import errno
import json
import os
import stat
import sys
from collections.abc import Iterable
from pathlib import Path
from typing import IO

from splitbrain.harness.images import owners
from splitbrain.harness.images.paths import inside
from splitbrain.harness.images.stack import OPAQUE_ATTRIBUTE, Stack
from splitbrain.harness.images.unpacking import Tree

FILES = "files"
"""The name of the directory that holds the files of an unpacked layer."""

_NOTES = "notes.json"


class DependentLayerError(Exception):
    """The error raised when a layer cannot be unpacked without the layers below it."""


class SeparateLayer(Tree):
    """A tree for a single layer, whose whiteouts are kept for overlayfs. Raises `DependentLayerError`."""

    def __init__(self, root: Path) -> None:
        super().__init__(root)
        self._hidden: set[Path] = set()

    def apply(self, layer: IO[bytes]) -> None:
        """See `Tree`."""
        try:
            super().apply(layer)
        except OSError as problem:
            if problem.errno in (errno.ENOENT, errno.EEXIST, errno.ENOTDIR, errno.ELOOP, errno.EPERM):
                raise DependentLayerError from None  # such as a hard link to a file of a lower layer
            raise

    def finish(self) -> None:
        """See `Tree`. Also writes the whiteouts."""
        for path in self._hidden:
            if self._hidden.isdisjoint(path.parents):
                self._mark(path)
            elif (path if os.path.lexists(path) else path.parent) not in self._written:
                raise DependentLayerError  # the layer hides a directory that it has only for a whiteout
        super().finish()

    def _mark(self, path: Path) -> None:
        """Makes overlayfs hide the lower files at `path`."""
        if path == self._root or sys.platform != "linux" or inside(self._root, self._name(path.parent)) != path.parent:
            raise DependentLayerError
        try:
            if not os.path.lexists(path):
                os.mknod(path, stat.S_IFCHR, 0)
                self.notes["whiteouts"].append(self._name(path.parent))
            elif stat.S_ISDIR(path.lstat().st_mode):
                os.setxattr(path, OPAQUE_ATTRIBUTE, b"y")
        except OSError:  # for example, the cache is itself on overlayfs
            raise DependentLayerError from None

    def _delete(self, directory: str, name: str) -> None:
        path = self._directory(directory) / name
        if name and os.path.lexists(path) and path not in self._written:
            raise DependentLayerError  # the layer deletes a directory that it has only for a whiteout
        self._hidden.add(path)

    def _replace(self, path: Path) -> None:
        if stat.S_ISDIR(path.lstat().st_mode):
            raise DependentLayerError  # earlier entries below `path` may have followed a link of a lower layer
        # A directory that later takes this place must not be merged with a lower one.
        self._hidden.add(path)
        super()._replace(path)


def save_notes(directory: Path, tree: Tree) -> None:
    """Stores the notes of a finished tree beside its files."""
    (directory / _NOTES).write_text(json.dumps(tree.notes), encoding="utf-8")


def fits(directory: Path, below: Stack) -> bool:
    """Returns whether stacking an unpacked layer on `below` has the same result as applying it."""
    notes = json.loads((directory / _NOTES).read_bytes())
    for name in notes["implied"]:
        lower = below.find(name, follow=False)
        if lower and not (stat.S_ISDIR(lower.lstat().st_mode) and owners.recorded(lower) == (owners.ROOT, 0o755)):
            return False
    # overlayfs lists the whiteouts of a directory that is not merged with another.
    parents = (below.find(name, follow=False) for name in set(notes["whiteouts"]))
    return all(parent and stat.S_ISDIR(parent.lstat().st_mode) for parent in parents)


def certificates(stack: Stack) -> Iterable[int]:
    """Yields the times from which the certificates among the visible files of an image are valid."""
    for layer in stack.layers:
        for name, times in json.loads(layer.with_name(_NOTES).read_bytes())["certificates"].items():
            if stack.find(name, follow=False) == layer / name:
                yield from times
