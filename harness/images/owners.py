"""Records the owners and permissions that simulated containers see.

Only root could give a real file away, and a real set-user-ID bit would endanger the host. A file therefore belongs to
the user who runs splitbrain, who can always read it, and an extended attribute holds what the container sees. The
supervisor reads that attribute, and updates it for `chown` and `chmod`. A file without it belongs to root.
"""

from __future__ import annotations

import errno
import os
import sys
from pathlib import Path

ATTRIBUTE = "user.splitbrain.owner"
"""The extended attribute, whose value is `USER:GROUP:MODE`. The mode is octal, and `*` in place of an ID stands for
the ID of whichever process uses the file."""

ROOT = (0, 0)

_ID_MAX = (1 << 32) - 2


def record(path: Path, owner: tuple[int, int] | None, mode: int, *, always: bool = False) -> None:
    """Sets the owner and the mode of a regular file or a directory. Raises OSError.

    If `owner` is None, each process sees itself as the owner. Unless `always` is true, the attribute is left out where
    it would make no difference. The owner is lost on a file system without extended attributes.
    """
    mode &= 0o7777
    real = mode & 0o1777 | (0o700 if path.is_dir() else 0o400)
    if sys.platform == "linux" and (always or owner != ROOT or real != mode):
        ids = ("*", "*") if owner is None else [min(max(one, 0), _ID_MAX) for one in owner]
        path.chmod(real | 0o200)  # changing an attribute needs write permission
        try:
            os.setxattr(path, ATTRIBUTE, f"{ids[0]}:{ids[1]}:{mode:o}".encode())
        except OSError as problem:
            if problem.errno != errno.ENOTSUP:
                raise
    path.chmod(real)


def recorded(path: Path) -> tuple[tuple[int, int] | None, int]:
    """Returns the owner and the mode of a file, as `record` takes them. Raises OSError."""
    mode = path.stat().st_mode & 0o7777
    try:
        user, group, octal = (os.getxattr(path, ATTRIBUTE) if sys.platform == "linux" else b"").decode().split(":")
        return (None if "*" in (user, group) else (int(user), int(group))), int(octal, 8)
    except OSError, ValueError:
        return ROOT, mode


def are_kept(directory: Path) -> bool:
    """Returns whether the file system of `directory` can store owners."""
    try:
        return sys.platform == "linux" and bool(os.getxattr(directory, ATTRIBUTE))
    except OSError as problem:
        return problem.errno == errno.ENODATA
