"""Gives the user the files that a command has made as root. Only an engine on Linux stores them as root's."""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress


@contextmanager
def handing_back(paths: Sequence[str], user: int, group: int) -> Iterator[None]:
    """After the block, gives the user those `paths` that are new, and root's new entries in the user's directories.

    The directories of others, such as /tmp or the data of a running database, are left alone. No link is followed.
    """
    missing = [path for path in paths if not os.path.lexists(path)]
    earlier = {(folder, name) for folder, name, _ in _of_root(paths, user)}
    yield
    for path in missing:
        with suppress(OSError):
            if os.lstat(path).st_uid == 0:
                os.lchown(path, user, group)
    for folder, name, descriptor in _of_root(paths, user):
        if (folder, name) not in earlier:
            with suppress(OSError):
                os.chown(name, user, group, dir_fd=descriptor, follow_symlinks=False)


def _of_root(paths: Sequence[str], user: int) -> Iterator[tuple[str, str, int]]:
    """Yields root's entries in the user's directories, from the top down, with the directory's descriptor."""
    for top in filter(os.path.isdir, paths):
        for folder, folders, files, descriptor in os.fwalk(top):
            if os.fstat(descriptor).st_uid != user:
                continue
            for name in (*folders, *files):
                with suppress(OSError):  # it has been removed
                    if os.lstat(name, dir_fd=descriptor).st_uid == 0:
                        yield folder, name, descriptor
