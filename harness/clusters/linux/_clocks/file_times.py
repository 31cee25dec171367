"""The times of files. The kernel stamps files with the true time, so a stamp is converted whenever a program reads it.

A stamp becomes what the node's clock showed at that instant, and therefore never changes afterwards. A time that a
program has chosen, as `touch -d` does, is stored and returned as it is.
"""

from __future__ import annotations

import struct
import time
from contextlib import suppress
from typing import NamedTuple

from splitbrain.harness.clusters.linux._clocks.ptrace import Call, Registers
from splitbrain.harness.clusters.linux._clocks.setting import REALTIME_COARSE, SECOND_NS
from splitbrain.harness.clusters.linux._clocks.tracee import TIMESPEC, Clock, Process, timespec


class _Result(NamedTuple):
    """The argument that points to a call's result, the offset of the times in that result, and their order."""

    argument: int
    offset: int = 72
    names: tuple[str, ...] = ("atime", "mtime", "ctime")


READING = {
    "stat": _Result(1),
    "lstat": _Result(1),
    "fstat": _Result(1),
    "newfstatat": _Result(2),
    "statx": _Result(4, 64, ("atime", "btime", "ctime", "mtime")),
}

CHOOSING = {
    "utime": (1, (SECOND_NS,)),
    "utimes": (1, (SECOND_NS, 1000)),
    "futimesat": (2, (SECOND_NS, 1000)),
    "utimensat": (2, (SECOND_NS, 1)),
}
"""For each call, the argument that points to its two times, and the units of a time's fields in nanoseconds."""

_TICK_LOOK_S = 0.0005
_TICK_LOOKS = 100
"""Enough for five ticks of the slowest kernel, at 100 Hz."""


def convert(process: Process, call: Call, clock: Clock, registers: Registers) -> None:
    """Converts the stamps that one of the calls in `READING` has returned."""
    if registers.result < 0:
        return
    argument, offset, names = READING[call.name]
    at = call.arguments[argument] + offset
    pairs = TIMESPEC.iter_unpack(process.read(at, len(names) * TIMESPEC.size))
    stored = {name: seconds * SECOND_NS + rest_ns for name, (seconds, rest_ns) in zip(names, pairs, strict=True)}
    shown = {name: clock.shown_ns(one) for name, one in stored.items() if _is_stamp(name, one, stored["ctime"], clock)}
    if (converted := stored | shown) != stored:
        process.write(at, b"".join(map(timespec, converted.values())))


def _is_stamp(name: str, time_ns: int, ctime_ns: int, clock: Clock) -> bool:
    """Returns whether the kernel has set a time. No program can choose `ctime`, and no write is later than it."""
    if name == "mtime" and time_ns > ctime_ns:
        return False
    return time_ns == ctime_ns or time_ns not in clock.chosen_file_times


def remember(process: Process, call: Call, clock: Clock) -> None:
    """Records the times that a program passes to one of the calls in `CHOOSING`."""
    argument, units = CHOOSING[call.name]
    layout = struct.Struct(f"<{len(units)}q")
    with suppress(OSError, OverflowError):  # a null pointer asks for a stamp
        for values in layout.iter_unpack(process.read(call.arguments[argument], 2 * layout.size)):
            clock.chosen_file_times.add(sum(value * unit for value, unit in zip(values, units, strict=True)))


def wait_for_stamps_after(true_ns: int) -> None:
    """Returns once new stamps are later than an instant. They come from a clock that advances only with each tick."""
    for _ in range(_TICK_LOOKS):
        if time.clock_gettime_ns(REALTIME_COARSE) > true_ns:
            return
        time.sleep(_TICK_LOOK_S)
