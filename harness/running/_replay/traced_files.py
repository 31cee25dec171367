# mypy: disallow-any-explicit
"""Extracts the nodes' calls on files from a trace of system calls. `traces` describes its format.

The trace has the path of each `open`, but not the descriptor that the kernel returned, nor the process that called.
A descriptor is therefore named by its first use, and stays nameless where that is ambiguous. The trace has neither the
bytes of a write, nor the paths of a rename or a removal.
"""

from __future__ import annotations

import errno
import posixpath
import re
from collections import defaultdict, deque
from collections.abc import Collection, Iterable, Iterator
from typing import NamedTuple

from splitbrain.harness.contracts._documents.run_files import DiskAction
from splitbrain.harness.contracts.faults import Effect, spans
from splitbrain.harness.contracts.history import History
from splitbrain.harness.running._timeline.disk_calls import DiskCall
from splitbrain.harness.running.run_directory import RunFolder

_TRACED_CALLS_MAX = 3_000_000
"""A trace takes about 70 bytes of temporary space for each system call."""

_KEPT_MAX = 50_000

_START_NS = 1000 * 1_000_000_000
"""The time in a trace at which the simulation starts."""

_CALL = re.compile(r"(\d+) (\S+)\.(\d+) (\w+)\((\w+), (\w+), (\w+), \w+\) = (\S+)\n")
_OPENS = "  opens "
_BY_KERNEL = "(kernel)"
_STARTER = "zygote"

_ACCESS_MODE, _O_TRUNC, _O_DSYNC, _CLONE_FILES = 0o3, 0o1000, 0o10000, 0x400
_STANDARD_STREAMS = range(3)
_DISK_ERRORS = {str(-code): errno.errorcode[code] for code in (errno.EIO, errno.ENOSPC, errno.EROFS, errno.EDQUOT)}

_WRITES = ("write", "pwrite64", "writev", "pwritev", "pwritev2")
_ONLY_ON_FILES = ("fsync", "fdatasync", "ftruncate", "fallocate", "fstat", "newfstatat", "statx", "lseek", "flock")
_ALSO_ON_SOCKETS = (*_WRITES, "read", "fcntl", "close")
_NAMELESS: dict[str, DiskAction] = {
    **dict.fromkeys(("sync", "syncfs", "msync"), "sync"),
    **dict.fromkeys(("rename", "renameat", "renameat2"), "rename"),
    **dict.fromkeys(("unlink", "unlinkat"), "remove"),
    "truncate": "truncate",
}


class _SystemCall(NamedTuple):
    time_ns: int
    node: str
    thread: str
    name: str
    arguments: tuple[int, ...]
    result: str
    path: str

    def as_disk_call(self, action: DiskAction, file: str = "", size: int | None = None) -> DiskCall:
        return DiskCall(self.time_ns, self.node, action, file, size, _DISK_ERRORS.get(self.result, ""))


class _OpenFile(NamedTuple):
    path: str = ""
    flags: int = 0


def is_worth_tracing(run: RunFolder, history: History) -> bool:
    """Returns whether a fault may have affected a node's files, and the trace would have a tolerable size."""
    simulated = run.simulated()
    is_small = simulated is not None and simulated.calls <= _TRACED_CALLS_MAX
    return is_small and any(fault.has(Effect.RESTARTS, Effect.IMPAIRS) for fault in spans(history))


def disk_calls_in(trace: Iterable[str], nodes: Collection[str], epoch_ns: int, end_ns: int) -> list[DiskCall]:
    """Returns the latest calls until `end_ns`, without gaps. The load starts `epoch_ns` after the simulation.

    A file that is only read counts if its node writes to the same directory. That leaves out libraries.
    """
    kept = deque[DiskCall](maxlen=_KEPT_MAX)
    written: set[tuple[str, str]] = set()
    for call in _disk_calls(trace, nodes, _START_NS + epoch_ns):
        if call.time_ns > end_ns:
            break
        directory = call.node, posixpath.dirname(call.file)
        if call.action == "write":
            written.add(directory)
        is_data = call.action != "open" or call.error or directory in written
        if is_data and not call.file.startswith(("/dev/", "/proc/")):
            kept.append(call)
    return list(kept)


def _disk_calls(trace: Iterable[str], nodes: Collection[str], start_ns: int) -> Iterator[DiskCall]:
    programs: defaultdict[str, _Program] = defaultdict(_Program)
    path, previous = "", ""
    for line in trace:
        if line.startswith(_OPENS):
            path = posixpath.normpath(line.removeprefix(_OPENS).rstrip("\n"))
        elif fields := _CALL.match(line):
            time, program, thread, name, *arguments, result = fields.groups()
            if previous == _STARTER:
                programs.pop(program, None)
            if (node := program.partition(".")[0]) in nodes:
                numbers = tuple(int(argument, 16) for argument in arguments)
                call = _SystemCall(int(time) - start_ns, node, thread, name, numbers, result, path)
                yield from programs[program].follow(call)
            path, previous = "", program


class _Program:
    """The descriptors of a program since its latest start."""

    def __init__(self) -> None:
        self._files: dict[int, _OpenFile] = {}
        self._just_opened: dict[str, _OpenFile] = {}
        self._unused: set[_OpenFile] = set()
        """The files that were opened for writing, and whose descriptors are unknown."""
        self._forks = 0
        """The copies of the process that are running. Each has its own descriptors, which the trace mixes up."""

    def follow(self, call: _SystemCall) -> Iterator[DiskCall]:
        just_opened = self._just_opened.pop(call.thread, None)
        is_on_file = call.result == _BY_KERNEL or call.result in _DISK_ERRORS
        if call.path:
            yield from self._open(call)
        elif call.name in _NAMELESS:
            yield call.as_disk_call(_NAMELESS[call.name])
        elif call.name in _ONLY_ON_FILES or (call.name in _ALSO_ON_SOCKETS and is_on_file):
            yield from self._use(call, just_opened)
        elif call.name in ("dup2", "dup3"):
            self._files.pop(call.arguments[1], None)
        elif call.name in ("fork", "vfork") or (call.name == "clone" and not call.arguments[0] & _CLONE_FILES):
            self._forks += 1
        elif call.name in ("execve", "exit_group"):
            self._forks = max(self._forks - 1, 0)
            self._unused.clear()

    def _open(self, call: _SystemCall) -> Iterator[DiskCall]:
        flags = {"open": call.arguments[1], "openat": call.arguments[2]}.get(call.name, _ACCESS_MODE | _O_TRUNC)
        if call.result in _DISK_ERRORS:
            yield call.as_disk_call("open", call.path)
        if call.result != _BY_KERNEL:
            return
        if flags & _O_TRUNC:
            yield call.as_disk_call("create", call.path)
        if not self._forks:
            self._just_opened[call.thread] = file = _OpenFile(call.path, flags)
            if flags & _ACCESS_MODE:
                self._unused.add(file)

    def _use(self, call: _SystemCall, just_opened: _OpenFile | None) -> Iterator[DiskCall]:
        descriptor, length, count = call.arguments
        is_working_directory = descriptor >= 1 << 31
        if descriptor in _STANDARD_STREAMS or is_working_directory:
            return
        if descriptor not in self._files and (opened := self._first_used_by(call, just_opened)):
            self._files[descriptor] = opened
            self._unused.discard(opened)
            if opened is just_opened and not opened.flags & _O_TRUNC:
                yield DiskCall(call.time_ns, call.node, "open", opened.path)
        file = self._files.get(descriptor, _OpenFile())
        if call.name in _WRITES:
            yield call.as_disk_call("write", file.path, None if "writev" in call.name else count)
            if file.flags & _O_DSYNC and call.result == _BY_KERNEL:
                yield call.as_disk_call("sync", file.path)
        elif call.name in ("fsync", "fdatasync"):
            yield call.as_disk_call("sync", file.path)
        elif call.name == "ftruncate":
            yield call.as_disk_call("truncate", file.path, length)
        elif call.name == "close":
            self._files.pop(descriptor, None)

    def _first_used_by(self, call: _SystemCall, just_opened: _OpenFile | None) -> _OpenFile | None:
        if call.name not in _WRITES:
            return just_opened
        return next(iter(self._unused)) if len(self._unused) == 1 and not self._forks else None
