"""Reads a stack of unpacked layers as overlayfs shows it, without mounting it."""

from __future__ import annotations

import os
import shutil
import stat
import sys
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

from splitbrain.harness.images.paths import link_target, resolved

OPAQUE_ATTRIBUTE = "user.overlay.opaque"
"""The extended attribute of a directory that hides the lower directories with the same path."""


class Stack:
    """The files of an image. `layers` are directories, from the bottom up. Methods raise OSError.

    In a layer, a character device is a whiteout: it hides the lower file with the same path.
    """

    def __init__(self, layers: Iterable[str | Path]) -> None:
        self.layers = [Path(layer) for layer in layers]
        self._found: dict[tuple[str, ...], list[Path]] = {(): self.layers[::-1]}

    def find(self, path: str, *, follow: bool = True) -> Path | None:
        """Returns the host path of a file, or None if it does not exist. Links are resolved inside the image; if
        `follow` is false, no link is followed.

        For a directory, the result has the right owner and mode, but only some of the contents. See `names` and `copy`.
        """
        parts = self._resolved(path) if follow else tuple(filter(None, path.split("/")))
        return next(iter(self._copies(parts)), None)

    def names(self, path: str) -> list[str]:
        """Returns the sorted names in a directory. The result is empty if `path` is not a directory."""
        return self._names(self._resolved(path))

    def copy(self, path: str, target: Path) -> None:
        """Copies the directory `path`, without its pipes, into the directory `target`, which may exist."""
        self._copy(self._resolved(path), target)

    def _copy(self, parts: tuple[str, ...], target: Path) -> None:
        source = self._copies(parts)[0]
        mode = source.lstat().st_mode
        if stat.S_ISDIR(mode):
            target.mkdir(exist_ok=True)
            for name in self._names(parts):
                self._copy((*parts, name), target / name)
            shutil.copystat(source, target)
            if sys.platform == "linux" and _is_opaque(target):
                os.removexattr(target, OPAQUE_ATTRIBUTE)
        elif not stat.S_ISFIFO(mode):
            shutil.copy2(source, target, follow_symlinks=False)

    def _names(self, parts: tuple[str, ...]) -> list[str]:
        names = {path.name for directory in self._directories(parts) for path in directory.iterdir()}
        return sorted(name for name in names if self._copies((*parts, name)))

    def _resolved(self, path: str) -> tuple[str, ...]:
        return resolved(path, lambda parts: next(map(link_target, self._copies(parts)), None))

    def _directories(self, parts: tuple[str, ...]) -> list[Path]:
        return [path for path in self._copies(parts) if not parts or stat.S_ISDIR(path.lstat().st_mode)]

    def _copies(self, parts: tuple[str, ...]) -> list[Path]:
        """Returns the visible file at a path without links, or the directories that are merged there, topmost first."""
        if parts not in self._found:
            found: list[Path] = []
            for path in (directory / parts[-1] for directory in self._directories(parts[:-1])):
                try:
                    mode = path.lstat().st_mode
                except FileNotFoundError:
                    continue
                if stat.S_ISDIR(mode) or not (found or stat.S_ISCHR(mode)):
                    found.append(path)
                if not stat.S_ISDIR(mode) or _is_opaque(path):
                    break
            self._found[parts] = found
        return self._found[parts]


def _is_opaque(directory: Path) -> bool:
    with suppress(OSError):
        return sys.platform == "linux" and os.getxattr(directory, OPAQUE_ATTRIBUTE) == b"y"
    return False
