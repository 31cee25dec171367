"""The tracer's records of a node's clock, processes and threads."""

from __future__ import annotations

import os
import struct
import time
from bisect import bisect_left
from collections.abc import Callable
from dataclasses import dataclass
from operator import attrgetter
from pathlib import Path
from typing import NamedTuple

from splitbrain.harness.clusters.linux._clocks import vdso
from splitbrain.harness.clusters.linux._clocks.ptrace import Call, Registers
from splitbrain.harness.clusters.linux._clocks.setting import SECOND_NS, Setting

TIMESPEC = struct.Struct("<qq")

GONE = (ProcessLookupError, FileNotFoundError)
"""The errors that show that a process has exited, which it may do at any time."""

_FLAWS_MAX = 10


class Clock:
    """A node's clock, with all the settings that it has had."""

    def __init__(self) -> None:
        self.chosen_file_times: set[int] = set()
        self.flaws: dict[str, float] = {}
        """Where programs did not get what a machine with this clock would give them, and since which monotonic time."""
        self._settings = [Setting()]
        self._flaws_to_come: set[str] = set()

    @property
    def setting(self) -> Setting:
        return self._settings[-1]

    @property
    def version(self) -> int:
        """The number of changes so far."""
        return len(self._settings) - 1

    def change(self, setting: Setting) -> None:
        self._settings.append(setting)
        while self._flaws_to_come:
            self.report(self._flaws_to_come.pop())

    def shown_ns(self, true_ns: int) -> int:
        """Returns what the clock showed at a true time."""
        following = bisect_left(self._settings, true_ns, lo=1, key=attrgetter("since_ns"))
        return true_ns + self._settings[following - 1].offset_ns(true_ns)

    def report(self, flaw: str) -> None:
        if len(self.flaws) < _FLAWS_MAX:
            self.flaws.setdefault(flaw, time.monotonic())

    def report_if_ever_wrong(self, flaw: str) -> None:
        """Reports a flaw that is harmless until the clock's first change."""
        if self.version:
            self.report(flaw)
        else:
            self._flaws_to_come.add(flaw)


class Timer(NamedTuple):
    """A timer that a program has set to a wall-clock time. The kernel has its times as converted by `setting`."""

    clock_id: int
    deadline_ns: int
    interval_ns: int
    setting: Setting


class Process:
    """A traced process, until it exits or executes another program."""

    def __init__(self, pid: int, *, is_filtered: bool) -> None:
        self.pid = pid
        self.is_filtered = is_filtered
        self.vdso_at: int | None = None
        """The address of the vDSO, once that is patched."""
        self.timer_fds: dict[int, Timer] = {}
        self.posix_timers: dict[int, Timer] = {}
        self.unseen_timers: set[int] = set()
        """The POSIX timers on a wall clock that have not been set since tracing began."""
        self.held: list[tuple[Thread, Call]] | None = None
        """While one thread runs an errand, the others that wait for its end."""
        self._memory: int | None = None

    def read(self, at: int, size: int) -> bytes:
        data = os.pread(self._opened(), size, at)
        if len(data) != size:
            raise ProcessLookupError(self.pid)
        return data

    def write(self, at: int, data: bytes) -> None:
        if os.pwrite(self._opened(), data, at) != len(data):
            raise ProcessLookupError(self.pid)

    def read_time_ns(self, at: int) -> int | None:
        """Returns the value of a timespec, or None if it is absent or the kernel would refuse it."""
        try:
            seconds, rest_ns = TIMESPEC.unpack(self.read(at, TIMESPEC.size))
        except (OSError, OverflowError):
            return None
        return seconds * SECOND_NS + rest_ns if seconds >= 0 and 0 <= rest_ns < SECOND_NS else None

    def patch(self, clock: Clock) -> None:
        """Patches the vDSO, even if the process has inherited the patch. Raises `CannotPatch`."""
        patch = vdso.own_patch()
        base = native_vdso_at(self.pid)
        if any(self.read(base + at, len(jump)) != jump for at, jump in patch.jumps.items()):
            self.write(base + patch.code_at, patch.code + patch.seccomp_filter)
            for at, jump in patch.jumps.items():
                self.write(base + at, jump)
        self.vdso_at = base
        self.end_change(clock)

    def begin_change(self) -> None:
        """Makes the readers of the clock wait for the tracer, until `end_change`."""
        self.write(self._code_at(), b"\1")

    def end_change(self, clock: Clock) -> None:
        self.write(self._code_at() + 1, vdso.SETTING.pack(clock.version, *clock.setting))
        self.write(self._code_at(), b"\0")

    def setting(self) -> Setting:
        """Reads the setting back from the process's memory."""
        return Setting(*vdso.SETTING.unpack(self.read(self._code_at() + 1, vdso.SETTING.size))[1:])

    def close(self) -> None:
        if self._memory is not None:
            os.close(self._memory)
            self._memory = None

    def _code_at(self) -> int:
        assert self.vdso_at is not None, "only a patched process has a setting"
        return self.vdso_at + vdso.own_patch().code_at

    def _opened(self) -> int:
        if self._memory is None:
            self._memory = os.open(f"/proc/{self.pid}/mem", os.O_RDWR)
        return self._memory


@dataclass(slots=True)
class Thread:
    """A traced thread."""

    tid: int
    process: Process
    is_summoned: bool = False
    """Whether the thread must stop at its next system call, whichever that is."""
    is_waiting: bool = False
    """Whether the thread is in a call whose deadline depends on the clock's setting."""
    on_return: Callable[[Registers], None] | None = None
    """What to do when the current call returns."""


def native_vdso_at(pid: int) -> int:
    """Returns the address of a process's vDSO. Raises `CannotPatch` unless it is that of 64-bit programs."""
    header = slice(64)
    if vdso.image_of(pid)[header] != vdso.own_patch().image[header]:
        raise vdso.CannotPatch("it is not a 64-bit program")
    return vdso.mapping(pid)[0]


def timespec(time_ns: int) -> bytes:
    return TIMESPEC.pack(*divmod(time_ns, SECOND_NS))


def fields(pid: int, file: str = "status") -> dict[str, str]:
    """Parses a file of /proc/PID that has lines of the form `name: value`."""
    lines = Path(f"/proc/{pid}/{file}").read_text(encoding="utf-8", errors="replace").splitlines()
    return {name: value.strip() for name, _, value in (line.partition(":") for line in lines)}


def name_of(pid: int) -> str:
    """Returns the name of a process's program, quoted for a message."""
    return repr(fields(pid)["Name"])
