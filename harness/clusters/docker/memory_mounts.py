"""Empties a container's file systems in memory, as the engine does when it restarts the container.

A run keeps the container when it kills a service, so the files would otherwise survive.
"""

from __future__ import annotations

import os
import re
from contextlib import suppress
from pathlib import Path

_OPEN = os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW | os.O_CLOEXEC
_OF_THE_ENGINE = re.compile(r"/(proc|sys|dev(?!/shm$))(/|$)|/$")


def empty(init: int) -> None:
    """Empties /dev/shm and the `tmpfs` mounts of the container whose first process is `init`."""
    with suppress(OSError):
        for line in Path(f"/proc/{init}/mountinfo").read_text(encoding="utf-8", errors="surrogateescape").splitlines():
            _, _, device, root, escaped, *_ = line.split(" ")
            path = re.sub(r"\\([0-7]{3})", lambda code: chr(int(code[1], 8)), escaped)
            # A bind mount of a part of the host's memory has another root.
            if " - tmpfs " in line and root == "/" and not _OF_THE_ENGINE.match(path):
                with suppress(OSError, RecursionError):
                    _empty(f"/proc/{init}/root{path}", None, os.makedev(*map(int, device.split(":"))))


def _empty(name: str, parent: int | None, device: int) -> None:
    """Removes what a directory holds. Never leaves the file system `device`, wherever a symbolic link may lead."""
    directory = os.open(name, _OPEN, dir_fd=parent)
    try:
        for entry in list(os.scandir(directory)) if os.fstat(directory).st_dev == device else ():
            with suppress(OSError):  # such as a directory that holds a mount point
                if entry.stat(follow_symlinks=False).st_dev != device:
                    continue  # from another mount namespace, removing a mount point succeeds and unmounts it
                if entry.is_dir(follow_symlinks=False):
                    _empty(entry.name, directory, device)
                    os.rmdir(entry.name, dir_fd=directory)
                else:
                    os.unlink(entry.name, dir_fd=directory)
    finally:
        os.close(directory)
