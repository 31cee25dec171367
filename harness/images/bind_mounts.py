"""Copies of the host paths that services mount. A run works on these copies and never writes to the host's files."""

from __future__ import annotations

import os
import stat
from collections.abc import Iterable
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path, PurePosixPath

from splitbrain.harness.contracts.errors import ClusterError

BYTES_MAX = 4 << 30
FILES_MAX = 500_000


@dataclass(frozen=True, slots=True)
class Entry:
    """A file, directory or symbolic link in the copy of the bind mounts. `source` is the entry's path on the host. If
    `source` is None, the entry does not exist on the host and is created as an empty directory."""

    name: PurePosixPath
    source: Path | None


class BindMounts:
    """The layout of the directory that holds a run's copies of host paths. `sources` lists those paths.

    If one path lies inside another, only the outer one is copied. Services therefore share exactly the files that they
    would share on the host.
    """

    def __init__(self, sources: Iterable[str]) -> None:
        self._real = {source: Path(os.path.realpath(source)) for source in sources}
        paths = dict.fromkeys(self._real.values())
        outermost = [path for path in paths if not any(parent in paths for parent in path.parents)]
        self._numbers = {path: str(number) for number, path in enumerate(outermost)}

    def place(self, source: str) -> PurePosixPath:
        """Returns the path of the copy of `source`, relative to the directory that holds all copies."""
        path = self._real[source]
        top = next(one for one in (path, *path.parents) if one in self._numbers)
        return PurePosixPath(self._numbers[top], path.relative_to(top))

    def owner(self, name: PurePosixPath, status: os.stat_result) -> tuple[int, int] | None:
        """Returns the owner that containers see for the entry `name`, whose status on the host is `status`.

        Most files belong to whoever checked out the project, and a run must not depend on that user's ID. For such a
        file the result is None, and each process sees itself as the owner. Any other owner was chosen on purpose.
        """
        ids = (status.st_uid, status.st_gid)
        return None if ids in (self._around[name.parts[0]], (os.geteuid(), os.getegid())) else ids

    @cached_property
    def _around(self) -> dict[str, tuple[int, int]]:
        """The owner of the directory that contains each of the copied paths."""
        parents = {number: path.parent.stat() for path, number in self._numbers.items() if path.exists()}
        return {number: (parent.st_uid, parent.st_gid) for number, parent in parents.items()}

    def entries(self) -> list[Entry]:
        """Lists the files to copy, each directory before its contents. Sockets, pipes, devices and splitbrain's own run
        directories are left out. Raises `ClusterError` if a source is unreadable or too large."""
        found: dict[PurePosixPath, Path | None] = {}
        for top, number in self._numbers.items():
            try:
                found |= _listed(top, PurePosixPath(number)) if top.exists() else {}
            except OSError as problem:
                raise ClusterError(f"cannot copy the bind mount {problem.filename}: {problem.strerror}") from problem
        for place in map(self.place, self._real):
            for step in (*reversed(place.parents[:-1]), place):
                found.setdefault(step, None)
        return [Entry(name, source) for name, source in found.items()]


def _listed(top: Path, name: PurePosixPath) -> dict[PurePosixPath, Path | None]:
    found: dict[PurePosixPath, Path | None] = {}
    pending, size = [top], 0
    while pending:
        path = pending.pop()
        status = path.lstat()
        if stat.S_ISDIR(status.st_mode) and not _holds_runs(path):
            pending += sorted(path.iterdir(), reverse=True)
        elif stat.S_ISREG(status.st_mode):
            size += status.st_size
        elif not stat.S_ISLNK(status.st_mode):
            continue
        found[name / path.relative_to(top)] = path
        if size > BYTES_MAX or len(found) > FILES_MAX:
            raise ClusterError(
                f"the bind mount {top} has more than {BYTES_MAX >> 30} GiB or {FILES_MAX:,} files, and each run copies "
                "it: mount a smaller directory, or put the files into the image"
            )
    return found


def _holds_runs(directory: Path) -> bool:
    """Returns whether a directory contains run directories. The contents of such a directory change with every run."""
    return directory.name == "runs" and any(directory.glob("*/*/plan.yaml"))
