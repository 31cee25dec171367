"""Memory and CPU limits through control groups, versions 1 and 2.

A `Group` stands for one directory in version 2, and for one directory per controller in version 1. The version is
detected from the mounts. splitbrain creates its groups under `splitbrain_<run>` at the root of each hierarchy, so
cleanup can find the groups by name alone.

When a process moves to another group, its existing memory stays charged to the old group. (No kernel since 6.13 moves
charges, and few did before.) A memory limit is therefore effective only for processes that joined the group at startup.
"""

from __future__ import annotations

import errno
import os
import tempfile
from collections.abc import Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from splitbrain.harness.contracts.errors import ClusterError

MEMORY, CPU = "memory", "cpu"

PREFIX = "splitbrain_"

PERIOD_US = 100_000
"""The period of the CPU quota, set to the kernel's default. The quota must be at least 1 ms per period."""

SLACK_BYTES = 256 << 10
"""The margin within which memory usage counts as having reached a limit. Usage is imprecise because each CPU charges
memory in batches of pages."""

UNLIMITED_BYTES = 1 << 62
"""The threshold above which a memory limit is treated as unlimited. If a group has no limit, cgroups version 1 reports
a very large number."""


@dataclass(frozen=True, slots=True)
class Mount:
    """A mounted hierarchy of control groups. `path` is the mount point, `root` is the group at the root of the mount,
    and `version` is 1 or 2."""

    path: Path
    root: str
    version: int


def mounts(mountinfo: str) -> dict[str, Mount]:
    """Returns the hierarchy of each cgroup controller. `mountinfo` is the text of /proc/PID/mountinfo (proc(5)).

    A version 1 hierarchy takes precedence, because a controller that is mounted there is unavailable in version 2.
    """
    found: dict[str, Mount] = {}
    for line in mountinfo.splitlines():
        left, separator, right = line.partition(" - ")
        fields, kind = left.split(), right.split()
        if not separator or len(fields) < 5 or len(kind) < 3:
            continue
        path, root = Path(_unescaped(fields[4])), _unescaped(fields[3])
        if kind[0] == "cgroup":
            for controller in {MEMORY, CPU} & set(kind[2].split(",")):
                found[controller] = Mount(path, root, 1)
        elif kind[0] == "cgroup2":
            for controller in (MEMORY, CPU):
                found.setdefault(controller, Mount(path, root, 2))
    return found


def here() -> dict[str, Mount]:
    """Returns the hierarchies that are visible to this process."""
    return mounts(Path("/proc/self/mountinfo").read_text(encoding="utf-8", errors="replace"))


def problem(controller: str) -> str | None:
    """Returns the reason why groups with this controller cannot be created, or None."""
    mount = here().get(controller)
    if mount is None:
        return f"the {controller} control group is not mounted"
    if mount.version == 2 and controller not in _words(mount.path / "cgroup.controllers"):
        return f"the kernel's control groups have no {controller} controller"
    if not os.access(mount.path / "cgroup.procs", os.W_OK):
        return f"control groups cannot be changed: {mount.path} is not writable"
    try:
        _prepare(mount, mount.path)
        tempfile.mkdtemp(prefix=f"{PREFIX}probe_", dir=mount.path)
        for probe in mount.path.glob(f"{PREFIX}probe_*"):  # includes those left by killed processes
            with suppress(FileNotFoundError):  # a concurrent probe removed it first
                probe.rmdir()
    except OSError as refused:
        return f"cannot create control groups below {mount.path}: {refused.strerror}"
    return None


def make(run: str, name: str) -> Group:
    """Returns the control group `name` of a run, creating the group if necessary. The group has the memory and CPU
    controllers, where available. Raises `ClusterError`."""
    directories = {}
    for controller, mount in here().items():
        if mount.version == 2 and controller not in _words(mount.path / "cgroup.controllers"):
            continue
        parent = mount.path / f"{PREFIX}{run}"
        try:
            _prepare(mount, mount.path)
            parent.mkdir(exist_ok=True)
            _prepare(mount, parent)
            (parent / name).mkdir(exist_ok=True)
        except OSError as refused:
            raise ClusterError(f"cannot create the control group {parent / name}: {refused.strerror}") from refused
        directories[controller] = parent / name
    return Group(directories)


def of(pid: int) -> Group:
    """Returns the group of a process. Raises ProcessLookupError if the process has exited, or `ClusterError` if its
    group is not visible."""
    try:
        lines = Path(f"/proc/{pid}/cgroup").read_text(encoding="utf-8", errors="replace").splitlines()
    except FileNotFoundError as gone:
        raise ProcessLookupError(pid) from gone
    paths: dict[str, str] = {}
    for line in lines:
        _, controllers, path = line.split(":", 2)
        paths |= dict.fromkeys(controllers.split(","), path)
    directories = {}
    for controller, mount in here().items():
        path = paths.get(controller if mount.version == 1 else "", "/..")
        if path.startswith("/.."):
            continue
        inner = os.path.relpath(path, mount.root) if path != "/" else "."
        if not inner.startswith("..") and (mount.path / inner).is_dir():
            directories[controller] = mount.path / inner
    if not directories:
        raise ClusterError(f"the control group of process {pid} is not visible to splitbrain")
    return Group(directories)


def remove(run: str) -> list[str]:
    """Removes a run's control groups, and returns descriptions of what was removed. Any remaining processes are first
    moved to the root group. Idempotent."""
    removed = []
    for mount in {mount.path: mount for mount in here().values()}.values():
        parent = mount.path / f"{PREFIX}{run}"
        if not parent.is_dir():
            continue
        for group in [*(child for child in sorted(parent.iterdir()) if child.is_dir()), parent]:
            _empty(group, mount.path)
            with suppress(FileNotFoundError):
                group.rmdir()
        removed.append(f"control group {parent}")
    return removed


@dataclass(frozen=True, slots=True)
class Group:
    """A control group, with one directory per available controller. A method raises `ClusterError` if the controller
    that it needs is missing. Methods block for only microseconds."""

    directories: Mapping[str, Path]

    def add(self, pids: Iterable[int]) -> None:
        """Moves processes into the group, so that their future children also start in the group. Skips processes that
        have exited or are already members."""
        for directory in dict.fromkeys(self.directories.values()):
            there = set(_words(directory / "cgroup.procs"))
            for pid in pids:
                if str(pid) not in there:
                    with suppress(ProcessLookupError):
                        _write(directory / "cgroup.procs", str(pid))

    def limit_memory(self, limit: int | None) -> None:
        """Limits memory, including swap. None removes the limit.

        Cgroups version 1 may refuse a limit below the current usage. The limit is then set to the current usage, so the
        next allocation exceeds the limit.
        """
        directory, version = self._of(MEMORY)
        if version == 2:
            with suppress(FileNotFoundError):
                _write(directory / "memory.swap.max", "max" if limit is None else "0")
            _write(directory / "memory.max", "max" if limit is None else str(limit))
            return
        memory, both = directory / "memory.limit_in_bytes", directory / "memory.memsw.limit_in_bytes"
        files = [file for file in (both, memory) if file.exists()]
        if limit is None:  # the memory limit may never exceed memory+swap, so raise that first and lower it last
            for file in files:
                _write(file, "-1")
            return
        for file in files:
            with suppress(OSError):
                _write(file, "-1")
        for file in reversed(files):
            limit = _lower(file, limit, directory / "memory.usage_in_bytes")
        _write(directory / "memory.max_usage_in_bytes", "0")

    def memory_limit(self) -> int | None:
        """Returns the current memory limit in bytes, or None if there is none."""
        directory, version = self._of(MEMORY)
        text = _read(directory / ("memory.max" if version == 2 else "memory.limit_in_bytes"))
        return None if text == "max" or int(text) >= UNLIMITED_BYTES else int(text)

    def memory_used(self) -> int:
        """Returns the group's memory usage in bytes, including the page cache."""
        directory, version = self._of(MEMORY)
        return int(_read(directory / ("memory.current" if version == 2 else "memory.usage_in_bytes")))

    def oom_kills(self) -> int:
        """Returns the number of the group's processes that the OOM killer has killed."""
        directory, version = self._of(MEMORY)
        counts = _table(directory / ("memory.events" if version == 2 else "memory.oom_control"))
        return counts.get("oom_kill", 0)

    def memory_hits(self) -> int:
        """Returns the number of allocations that hit the memory limit. An allocation counts even if it succeeded after
        the kernel reclaimed memory.

        With cgroups version 1, not every kernel keeps this count. The result is then 1 if usage has reached the limit
        since the limit was set, and 0 otherwise.
        """
        directory, version = self._of(MEMORY)
        if version == 2:
            return _table(directory / "memory.events").get("max", 0)
        bound = self.memory_limit()
        return int(bound is not None and int(_read(directory / "memory.max_usage_in_bytes")) >= bound - SLACK_BYTES)

    def limit_cpus(self, cpus: float | None) -> None:
        """Limits CPU time to the equivalent of `cpus` CPUs. None removes the limit."""
        directory, version = self._of(CPU)
        quota = None if cpus is None else max(1_000, round(cpus * PERIOD_US))
        if version == 2:
            _write(directory / "cpu.max", f"{'max' if quota is None else quota} {PERIOD_US}")
            return
        _write(directory / "cpu.cfs_period_us", str(PERIOD_US))
        _write(directory / "cpu.cfs_quota_us", str(-1 if quota is None else quota))

    def cpus(self) -> float | None:
        """Returns the current CPU limit as a number of CPUs, or None if there is none."""
        directory, version = self._of(CPU)
        if version == 2:
            quota, period = _words(directory / "cpu.max")
        else:
            quota, period = _read(directory / "cpu.cfs_quota_us"), _read(directory / "cpu.cfs_period_us")
        return None if quota in ("max", "-1") else int(quota) / int(period)

    def throttled_ms(self) -> float:
        """Returns the time for which the group's processes were throttled, summed over all CPUs."""
        directory, version = self._of(CPU)
        counts = _table(directory / "cpu.stat")
        return counts.get("throttled_usec", 0) / 1e3 if version == 2 else counts.get("throttled_time", 0) / 1e6

    def _of(self, controller: str) -> tuple[Path, int]:
        directory = self.directories.get(controller)
        if directory is None:
            raise ClusterError(f"the {controller} control group is not available")
        return directory, 2 if (directory / "cgroup.controllers").exists() else 1


def _prepare(mount: Mount, parent: Path) -> None:
    """Enables the memory and CPU controllers for the child groups of `parent`. Only cgroups version 2 needs this
    step."""
    if mount.version == 1:
        return
    wanted = {MEMORY, CPU} & set(_words(parent / "cgroup.controllers"))
    for controller in sorted(wanted - set(_words(parent / "cgroup.subtree_control"))):
        _write(parent / "cgroup.subtree_control", f"+{controller}")


def _lower(file: Path, limit: int, usage: Path) -> int:
    """Lowers a memory limit to `limit`, and returns the limit that was actually set.

    If the group already uses more than `limit`, this function sets the lowest limit that the kernel accepts.
    """
    for margin in (0, *(64 << 10 << step for step in range(8))):
        wanted = limit if margin == 0 else max(limit, int(_read(usage)) + margin)
        try:
            _write(file, str(wanted))
        except OSError as refused:
            if refused.errno != errno.EBUSY:
                raise
        else:
            return wanted
    raise OSError(errno.EBUSY, os.strerror(errno.EBUSY))


def _empty(group: Path, root: Path) -> None:
    for pid in _words(group / "cgroup.procs"):
        with suppress(OSError):
            _write(root / "cgroup.procs", pid)


def _table(file: Path) -> dict[str, int]:
    rows = (line.split() for line in _read(file).splitlines())
    return {row[0]: int(row[1]) for row in rows if len(row) == 2}


def _words(file: Path) -> list[str]:
    try:
        return _read(file).split()
    except FileNotFoundError:
        return []


def _read(file: Path) -> str:
    return file.read_text(encoding="ascii").strip()


def _write(file: Path, text: str) -> None:
    # O_WRONLY only: control files must be neither created nor truncated.
    descriptor = os.open(file, os.O_WRONLY | os.O_CLOEXEC)
    try:
        os.write(descriptor, text.encode("ascii"))
    finally:
        os.close(descriptor)


def _unescaped(text: str) -> str:
    return text.replace("\\040", " ").replace("\\011", "\t").replace("\\012", "\n").replace("\\134", "\\")
