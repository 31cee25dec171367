"""Timers that are set to a wall-clock time. They outlast the call that sets them, so they must follow the clock."""

from __future__ import annotations

import fcntl
import re
import struct
from contextlib import suppress
from pathlib import Path

from splitbrain.harness.clusters.linux._clocks import ptrace
from splitbrain.harness.clusters.linux._clocks.calls import ABSOLUTE
from splitbrain.harness.clusters.linux._clocks.setting import SECOND_NS, WALL_CLOCKS, Setting
from splitbrain.harness.clusters.linux._clocks.tracee import Clock, Process, Timer, fields, name_of, timespec

_CANCEL_ON_SET = 2
_TFD_IOC_SET_TICKS = 0x40085400


def true_itimerspec(timer: Timer) -> bytes:
    """Returns the interval and the deadline that the kernel must be given."""
    interval_ns = min(timer.setting.true_duration_ns(timer.interval_ns), 2**63 - 1)
    return timespec(interval_ns) + timespec(timer.setting.true_deadline_ns(timer.deadline_ns, timer.clock_id))


def moved(timer: Timer, setting: Setting) -> Timer | None:
    """Returns the next expiry of a timer, for a new setting of the clock. Returns None if there is no further one."""
    overdue_ns = timer.setting.now_ns(timer.clock_id) - timer.deadline_ns
    if overdue_ns < 0:
        return timer._replace(setting=setting)
    if not timer.interval_ns:
        return None
    expiries = overdue_ns // timer.interval_ns + 1
    return timer._replace(deadline_ns=timer.deadline_ns + expiries * timer.interval_ns, setting=setting)


def clocks_of_posix_timers(pid: int) -> dict[int, int]:
    """Returns the clock of each of a process's timers, by the timer's ID."""
    listed = Path(f"/proc/{pid}/timers").read_text(encoding="ascii")
    found = re.findall(r"^ID: (\d+)$.*?^ClockID: (\S+)", listed, re.MULTILINE | re.DOTALL)
    return {int(id): int(clock_id) for id, clock_id in found}


def find_posix_timers(process: Process) -> None:
    """Records the wall-clock timers that a process has created before it was traced. Linux hides how they are set."""
    with suppress(FileNotFoundError):
        clocks = clocks_of_posix_timers(process.pid)
        process.unseen_timers = {id for id, clock_id in clocks.items() if clock_id in WALL_CLOCKS}


def report_unseen(process: Process, clock: Clock) -> None:
    """Reports a timer that cannot be moved to a wrong clock, because the tracer has not seen it being set."""
    if process.unseen_timers and not clock.setting.is_true:
        process.unseen_timers.intersection_update(clocks_of_posix_timers(process.pid))
        if process.unseen_timers:
            clock.report(f"{name_of(process.pid)} has a POSIX timer from before tracing, which kept the true time")


def clock_of_timer_fd(pid: int, fd: int) -> int | None:
    state = _state(pid, fd)
    return int(state["clockid"]) if state else None


def find_timer_fds(process: Process) -> None:
    """Records the timer descriptors that a process has set before it was traced."""
    for entry in Path(f"/proc/{process.pid}/fdinfo").iterdir():
        state = _state(process.pid, int(entry.name))
        if _is_set_to_wall_time(state):
            deadline_ns = Setting().now_ns() + _time_ns(state["it_value"])
            timer = Timer(int(state["clockid"]), deadline_ns, _time_ns(state["it_interval"]), Setting())
            process.timer_fds[int(entry.name)] = timer


def move_timer_fds(process: Process, clock: Clock) -> None:
    """Sets a process's timer descriptors again, if the clock has changed since they were set."""
    for fd, old in list(process.timer_fds.items()):
        if old.setting == clock.setting:
            continue
        state = _state(process.pid, fd)
        timer = moved(old, clock.setting) if _is_set_to_wall_time(state) else None
        if timer is None:
            del process.timer_fds[fd]
            continue
        if _flags(state) & _CANCEL_ON_SET:
            clock.report(f"{name_of(process.pid)} was not notified of a clock change (TFD_TIMER_CANCEL_ON_SET)")
        process.timer_fds[fd] = timer
        _set_timer_fd(process.pid, fd, timer, state)


def _set_timer_fd(pid: int, fd: int, timer: Timer, state: dict[str, str]) -> None:
    with ptrace.borrowed(pid, fd) as copy:
        ptrace.own_call("timerfd_settime", copy, _flags(state), true_itimerspec(timer), None)
        if unread := int(state["ticks"]):  # setting a timer discards them
            fcntl.ioctl(copy, _TFD_IOC_SET_TICKS, struct.pack("<Q", unread))


def _state(pid: int, fd: int) -> dict[str, str]:
    """Returns the kernel's description of a timer descriptor, or nothing for any other number."""
    with suppress(FileNotFoundError):
        if "clockid" in (state := fields(pid, f"fdinfo/{fd}")):
            return state
    return {}


def _is_set_to_wall_time(state: dict[str, str]) -> bool:
    if not state or int(state["clockid"]) not in WALL_CLOCKS or not _flags(state) & ABSOLUTE:
        return False
    # The kernel restarts a periodic timer only when its expiries are read.
    return bool(_time_ns(state["it_value"]) or (int(state["ticks"]) and _time_ns(state["it_interval"])))


def _flags(state: dict[str, str]) -> int:
    return int(state["settime flags"], 8)


def _time_ns(text: str) -> int:
    seconds, rest_ns = map(int, text.strip("()").split(","))
    return seconds * SECOND_NS + rest_ns
