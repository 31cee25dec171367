"""Resolves paths inside an unpacked image, treating the image as the root directory."""

from __future__ import annotations

import errno
import os
from collections.abc import Callable
from pathlib import Path

LINKS_MAX = 40
DEPTH_MAX = 200


def inside(root: Path, path: str) -> Path:
    """Resolves `path` as if `root` were the root directory, and returns the host path. The part of the result below
    `root` contains no symbolic links.

    The target of an absolute symbolic link is resolved from `root`, and `..` never leaves `root`. The file need not
    exist. Raises OSError for a loop of links or a path that is too deep.
    """
    return root.joinpath(*resolved(path, lambda parts: link_target(root.joinpath(*parts))))


def resolved(path: str, target_of: Callable[[tuple[str, ...]], str | None]) -> tuple[str, ...]:
    """Returns the components of `path` as `inside` resolves it. `target_of` reads a link, given its components."""
    pending = path.split("/")[::-1]
    done: list[str] = []
    links = 0
    while pending:
        name = pending.pop()
        if name == "..":
            del done[-1:]
        elif name not in ("", "."):
            target = target_of((*done, name))
            if target is None:
                done.append(name)
            else:
                links += 1
                done = [] if target.startswith("/") else done
                pending += target.split("/")[::-1]
        if links > LINKS_MAX or len(done) > DEPTH_MAX:
            number = errno.ELOOP if links > LINKS_MAX else errno.ENAMETOOLONG
            raise OSError(number, os.strerror(number), path)
    return tuple(done)


def link_target(path: Path) -> str | None:
    """Returns the target of a symbolic link, or None if `path` is something else or does not exist."""
    try:
        return os.readlink(path)  # noqa: PTH115 - `Path` would normalize the target
    except OSError as problem:
        if problem.errno in (errno.EINVAL, errno.ENOENT, errno.ENOTDIR):
            return None
        raise
