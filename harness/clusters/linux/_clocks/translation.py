"""The conversion of the times in a system call between a node's clock and the kernel's."""

from __future__ import annotations

import ctypes
from collections.abc import Callable
from functools import partial

from splitbrain.harness.clusters.linux._clocks import calls, file_times, rings, timers
from splitbrain.harness.clusters.linux._clocks.ptrace import Call, Registers
from splitbrain.harness.clusters.linux._clocks.setting import REALTIME, SECOND_NS, WALL_CLOCKS
from splitbrain.harness.clusters.linux._clocks.tracee import TIMESPEC, Clock, Thread, Timer, name_of, timespec

_DEADLINES = {
    "futex": 3,
    "futex_wait": 4,
    "futex_waitv": 3,
    "clock_nanosleep": 2,
    "mq_timedsend": 4,
    "mq_timedreceive": 4,
}
"""The calls that wait, each with the argument that points to its deadline."""

_ERESTARTNOHAND, _ERESTART_RESTARTBLOCK = -514, -516
_TIMEX_STATUS_AT, _TIMEX_TIME_AT = 40, 72
_STA_NANO = 0x2000


def translate(thread: Thread, call: Call, clock: Clock) -> None:
    """Converts the arguments of a call that a thread is entering, and arranges to convert its result."""
    if calls.is_resumed_futex(call.name, call.arguments):
        call.name = "futex"
        Registers(thread.tid).replace_call(call.name, call.arguments)
    if not calls.is_traced(call.name, call.arguments):
        return
    if call.name in _DEADLINES:
        _wait(thread, call, clock)
    elif call.name in ("timer_settime", "timerfd_settime"):
        _set_timer(thread, call, clock)
    elif call.name in file_times.READING:
        if clock.version:
            thread.on_return = partial(file_times.convert, thread.process, call, clock)
    elif call.name in file_times.CHOOSING:
        file_times.remember(thread.process, call, clock)
    elif call.name == "io_uring_enter":
        rings.inspect(thread.process, _int(call.arguments[0]), clock)
    elif call.name in ("adjtimex", "clock_adjtime"):
        thread.on_return = partial(_tell_ntp_time, thread, call, clock)
    elif call.name in ("ptrace", "prctl"):
        clock.report(f"{name_of(thread.process.pid)} could not use ptrace, as debuggers and LeakSanitizer do")
    else:
        thread.on_return = partial(_tell_time, thread, call, clock)


def _tell_time(thread: Thread, call: Call, clock: Clock, registers: Registers) -> None:
    if registers.result < 0:
        return
    first, second = call.arguments[:2]
    if call.name == "clock_gettime":
        thread.process.write(second, timespec(clock.setting.now_ns(_int(first))))
        return
    seconds, rest_ns = divmod(clock.setting.now_ns(), SECOND_NS)
    answer = TIMESPEC.pack(seconds, rest_ns // 1000)
    if call.name == "time":
        answer = answer[:8]
        registers.result = seconds
        registers.store()
    if first:
        thread.process.write(first, answer)


def _tell_ntp_time(thread: Thread, call: Call, clock: Clock, registers: Registers) -> None:
    if registers.result < 0:
        return
    at = call.arguments[0 if call.name == "adjtimex" else 1]
    status = int.from_bytes(thread.process.read(at + _TIMEX_STATUS_AT, 4), "little")
    seconds, rest_ns = divmod(clock.setting.now_ns(), SECOND_NS)
    fraction = rest_ns if status & _STA_NANO else rest_ns // 1000
    thread.process.write(at + _TIMEX_TIME_AT, TIMESPEC.pack(seconds, fraction))


def _wait(thread: Thread, call: Call, clock: Clock) -> None:
    place = _DEADLINES[call.name]
    deadline_ns = thread.process.read_time_ns(call.arguments[place])
    if deadline_ns is None:
        return

    def returned(registers: Registers) -> None:
        thread.is_waiting = False
        if registers.result == _ERESTART_RESTARTBLOCK:
            # The kernel would resume with the converted deadline. This makes it repeat the program's own call.
            registers.result = _ERESTARTNOHAND

    clock_id = _int(call.arguments[0]) if call.name == "clock_nanosleep" else REALTIME
    _substitute(thread, call, place, timespec(clock.setting.true_deadline_ns(deadline_ns, clock_id)), returned)
    thread.is_waiting = True


def _set_timer(thread: Thread, call: Call, clock: Clock) -> None:
    process = thread.process
    id, flags, at = _int(call.arguments[0]), call.arguments[1], call.arguments[2]
    interval_ns, deadline_ns = process.read_time_ns(at), process.read_time_ns(at + TIMESPEC.size)
    if interval_ns is None or deadline_ns is None:
        return
    is_fd = call.name == "timerfd_settime"
    known = process.timer_fds if is_fd else process.posix_timers
    known.pop(id, None)
    if not is_fd:
        process.unseen_timers.discard(id)
    if not (flags & calls.ABSOLUTE and deadline_ns):
        return
    clock_id = (
        timers.clock_of_timer_fd(process.pid, id) if is_fd else timers.clocks_of_posix_timers(process.pid).get(id)
    )
    if clock_id is None or clock_id not in WALL_CLOCKS:
        return
    timer = Timer(clock_id, deadline_ns, interval_ns, clock.setting)

    def returned(registers: Registers) -> None:
        if registers.result == 0:
            known[id] = timer
        if timer.setting != clock.setting:  # the clock has changed during the call
            timers.move_timer_fds(process, clock)
            thread.is_summoned = True

    _substitute(thread, call, 2, timers.true_itimerspec(timer), returned)


def _substitute(thread: Thread, call: Call, place: int, data: bytes, returned: Callable[[Registers], None]) -> None:
    """Points an argument at `data` for the duration of the call. The program's own copy may be shared, or reused."""

    def restore(registers: Registers) -> None:
        registers.set_argument(place, call.arguments[place])
        try:
            returned(registers)
        finally:
            registers.store()

    thread.process.write(call.scratch, data)
    entering = Registers(thread.tid)
    entering.set_argument(place, call.scratch)
    entering.store()
    thread.on_return = restore


def _int(argument: int) -> int:
    return ctypes.c_int(argument).value
