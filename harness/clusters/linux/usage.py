"""Measures what a node uses of its machine. The node's files may change meanwhile, and its links are not followed."""

from __future__ import annotations

import os
import re
import stat
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from splitbrain.harness.clusters.linux import logs, processes

_BLOCK_BYTES = 512
_TAIL_LINES = 5
_LINE_CHARS_MAX = 160
_UPPER = re.compile(r"(?:^|,)upperdir=([^,]+)")
_ESCAPE = re.compile(r"\\([0-7]{3})")


@dataclass(frozen=True, slots=True)
class Usage:
    """The amounts that `harness.contracts.quotas.Quotas` limits, and what the node is doing.

    `largest` is the name of the largest file outside the logs, and `crowded` that of the directory with the most files.
    `busiest` is the command line of the process that has used the most CPU time. `last_lines` is the end of the log
    that was written last, `last_log`.
    """

    log: int = 0
    disk: int = 0
    files: int = 0
    processes: int = 0
    largest: str = ""
    crowded: str = ""
    busiest: str = ""
    last_log: str = ""
    last_lines: str = ""


class _Files:
    """A count of files and of the space that they take."""

    def __init__(self, count_max: int) -> None:
        self.size = self.count = 0
        self.largest = self.crowded = self.newest = (0, "")
        self._count_max = count_max
        self._seen: set[tuple[int, int]] = set()

    def add_trees(self, roots: Iterable[Path]) -> None:
        pending = [str(root) for root in roots]
        while pending and self.count <= self._count_max:
            directory, before = pending.pop(), self.count
            for path, status in _entries(directory):
                if stat.S_ISDIR(status.st_mode):
                    pending += [path] if self.add(path, status) else []
                elif not self.add(path, status):
                    self.count += 1  # a hard link
                if self.count > self._count_max:
                    break
            self.crowded = max(self.crowded, (self.count - before, directory))

    def add(self, path: str, status: os.stat_result) -> bool:
        """Counts a file, and returns whether it is new."""
        if (status.st_dev, status.st_ino) in self._seen:
            return False
        self._seen.add((status.st_dev, status.st_ino))
        size = status.st_blocks * _BLOCK_BYTES
        self.size, self.count = self.size + size, self.count + 1
        if stat.S_ISREG(status.st_mode) and size:
            self.largest = max(self.largest, (size, path))
            is_output = not status.st_mode & stat.S_IXUSR
            self.newest = max(self.newest, (status.st_mtime_ns if is_output else -1, path))
        return True


def measure(log_paths: Sequence[Path], disk_paths: Sequence[Path], pids: Sequence[int], files_max: int) -> Usage:
    """Measures a node. Besides `disk_paths`, its disk comprises its own writable layer and in-memory file systems, and
    the deleted files that its processes keep open. Counting stops after `files_max` files."""
    logged, stored = _Files(files_max), _Files(files_max)
    logged.add_trees(log_paths)
    stored.add_trees([*disk_paths, *(_own_file_systems(pids[0]) if pids else ())])
    for pid in pids:
        for path, status in _deleted_files(pid):
            stored.add(path, status)
    running = {pid: fields for pid in pids if (fields := _status_fields(pid))}
    busiest = max(running, key=lambda pid: int(running[pid][11]) + int(running[pid][12]), default=0)
    lines = logs.tail(Path(logged.newest[1]), _TAIL_LINES).splitlines() if logged.newest[1] else []
    return Usage(
        log=logged.size,
        disk=stored.size,
        files=logged.count + stored.count,
        processes=max(sum(int(fields[17]) for fields in running.values()), _listed_processes(pids)),
        largest=Path(stored.largest[1]).name,
        crowded=Path(max(logged.crowded, stored.crowded)[1]).name,
        busiest=command_of(busiest),
        last_log=Path(logged.newest[1]).name,
        last_lines="\n".join(map(_shortened, lines)),
    )


def command_of(pid: int) -> str:
    """Returns the start of a process's command line, or an empty string if the process has exited."""
    try:
        return _shortened(" ".join(processes.command_line(pid)))
    except OSError:
        return ""


def _shortened(line: str) -> str:
    """Cuts a long line between words, because a part of a secret would not be redacted."""
    return line if len(line) <= _LINE_CHARS_MAX else f"{line[:_LINE_CHARS_MAX].rpartition(' ')[0]} ..."


def _entries(path: str) -> Iterator[tuple[str, os.stat_result]]:
    """Yields the entries of a directory, or the file itself if `path` is not a directory."""
    with suppress(OSError):
        if not Path(path).is_dir():
            yield path, os.lstat(path)
            return
        with os.scandir(path) as entries:
            for entry in entries:
                with suppress(OSError):
                    yield entry.path, entry.stat(follow_symlinks=False)


def _status_fields(pid: int) -> list[str]:
    """Returns the fields of /proc/PID/stat that follow the command."""
    try:
        return Path(f"/proc/{pid}/stat").read_text(encoding="utf-8", errors="replace").rpartition(")")[2].split()
    except OSError:
        return []


def _listed_processes(pids: Sequence[int]) -> int:
    """Counts the processes in a node's own /proc, which also lists zombies. Returns 0 if the node has none."""
    with suppress(OSError, IndexError):
        if (own := Path(f"/proc/{pids[0]}/root/proc")).stat().st_dev != Path("/proc").stat().st_dev:
            return sum(entry.name.isdigit() for entry in own.iterdir())
    return 0


def _deleted_files(pid: int) -> Iterator[tuple[str, os.stat_result]]:
    with suppress(OSError), os.scandir(f"/proc/{pid}/fd") as entries:
        for entry in entries:
            with suppress(OSError):
                if stat.S_ISREG((status := entry.stat()).st_mode) and status.st_nlink == 0:
                    yield str(Path(entry.path).readlink()), status


def _own_file_systems(pid: int) -> Iterator[Path]:
    """Yields the writable layer and the in-memory file systems that a process has and the caller does not."""
    shared, mounts = {(device, at == "/") for device, at, *_ in _mounts("self")}, list(_mounts(str(pid)))
    for device, at, kind, options in mounts:
        # The Docker engine also mounts a container's root on the host, but not as the host's root.
        if at == "/" and (device, True) not in shared and (upper := _UPPER.search(options)):
            yield Path(_unescaped(upper[1]))
        elif kind == "tmpfs" and (device, False) not in shared and at != "/" and not at.startswith(("/proc/", "/sys")):
            inner = {other for _, other, *_ in mounts if other.startswith(f"{at}/")}
            yield from _without_mounts(Path(f"/proc/{pid}/root"), at, inner)


def _without_mounts(root: Path, at: str, inner: set[str]) -> Iterator[Path]:
    """Yields paths that cover the directory `at`, except for the mount points `inner`."""
    if at in inner:
        return
    if not any(other.startswith(f"{at}/") for other in inner):
        yield root / at.lstrip("/")
        return
    for path, status in _entries(f"{root}{at}"):
        if not stat.S_ISLNK(status.st_mode):
            yield from _without_mounts(root, f"{at}/{Path(path).name}", inner)


def _mounts(process: str) -> Iterator[tuple[str, str, str, str]]:
    """Yields the device, mount point, type and options of each mount of a process."""
    with suppress(OSError):
        for line in os.fsdecode(Path(f"/proc/{process}/mountinfo").read_bytes()).splitlines():
            mount, _, file_system = (part.split(" ") for part in line.partition(" - "))
            yield mount[2], _unescaped(mount[4]), file_system[0], file_system[-1]


def _unescaped(path: str) -> str:
    return _ESCAPE.sub(lambda match: chr(int(match[1], 8)), path)
