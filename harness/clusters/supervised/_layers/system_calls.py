"""System calls that Python does not provide. Each function raises OSError."""

from __future__ import annotations

import ctypes
import os
from pathlib import Path

_libc = ctypes.CDLL(None, use_errno=True)


def file_system_type(path: Path) -> int:
    """Returns the magic number of the file system that holds `path`, as statfs(2) lists it."""
    status = (ctypes.c_long * 32)()  # larger than `struct statfs`, whose first field is the type
    _check(_libc.statfs(os.fsencode(path), status))
    return int(status[0])


def unmount(path: str) -> None:
    _check(_libc.umount(os.fsencode(path)))


def _check(result: int) -> None:
    if result != 0:
        number = ctypes.get_errno()
        raise OSError(number, os.strerror(number))
