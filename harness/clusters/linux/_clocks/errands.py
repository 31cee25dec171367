"""System calls that a traced process makes for the tracer, because no other process can make them.

An errand replaces the call that a thread is entering, and the thread then repeats its own call. This needs no code in
the process, and no signal can be delivered in between.
"""

from __future__ import annotations

import os
import stat
import struct
from collections.abc import Callable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from splitbrain.harness.clusters.linux._clocks import calls, timers, vdso
from splitbrain.harness.clusters.linux._clocks.tracee import Clock, Thread, fields, name_of

_CAP_SYS_ADMIN = 1 << 21
_PR_SET_NO_NEW_PRIVS = 38
_SET_MODE_FILTER = 1
_FILTER_FLAGS = 1 | 4
"""TSYNC applies the filter to all threads. SPEC_ALLOW keeps older kernels from slowing them with mitigations."""


class Errand(NamedTuple):
    """A call, and the function that receives its result."""

    name: str
    arguments: Sequence[int]
    done: Callable[[int], None] = lambda _: None


class Errands:
    """The source of the errands of a node's processes."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._has_barred_privileges = False

    def next(self, thread: Thread, scratch: int) -> Errand | None:
        """Returns an errand that a thread must run before it may continue. Its data is written to `scratch`."""
        return self._move_timer(thread, scratch) if thread.process.is_filtered else self._filter(thread, scratch)

    def check_privileges(self, pid: int) -> None:
        """Reports a new program that lacks privileges because the filter needed `no_new_privs`."""
        if self._has_barred_privileges and _lacks_privileges(pid):
            self._clock.report(f"{name_of(pid)} did not get the privileges of its file, such as set-user-ID")

    def _filter(self, thread: Thread, scratch: int) -> Errand:
        process, patch = thread.process, vdso.own_patch()
        assert process.vdso_at is not None, "the filter is a part of the patch"

        def filtered(result: int) -> None:
            process.is_filtered = True
            if result:
                self._clock.report(
                    f"the waits of {name_of(process.pid)} kept the true time: it accepts no seccomp filter"
                )

        def barred(result: int) -> None:
            self._has_barred_privileges = True
            if result:
                filtered(result)

        status = fields(thread.tid)
        if status["NoNewPrivs"] == "0" and not int(status["CapEff"], 16) & _CAP_SYS_ADMIN:
            return Errand("prctl", (_PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0), barred)
        length = len(patch.seccomp_filter) // calls.INSTRUCTION.size
        process.write(scratch, struct.pack("<QQ", length, process.vdso_at + patch.filter_at))
        return Errand("seccomp", (_SET_MODE_FILTER, _FILTER_FLAGS, scratch), filtered)

    def _move_timer(self, thread: Thread, scratch: int) -> Errand | None:
        known, setting = thread.process.posix_timers, self._clock.setting
        for id in [id for id, timer in known.items() if timer.setting != setting]:
            if timer := timers.moved(known.pop(id), setting):
                known[id] = timer
                thread.process.write(scratch, timers.true_itimerspec(timer))
                return Errand("timer_settime", (id, calls.ABSOLUTE, scratch, 0))
        return None


def _lacks_privileges(pid: int) -> bool:
    """Returns whether the file of a process's program grants a user, a group or capabilities that it does not have."""
    program, status = Path(f"/proc/{pid}/exe"), fields(pid)
    user, group = (int(status[name].split()[1]) for name in ("Uid", "Gid"))
    file = program.stat()
    if (file.st_mode & stat.S_ISUID and file.st_uid != user) or (file.st_mode & stat.S_ISGID and file.st_gid != group):
        return True
    with suppress(OSError):
        return bool(os.getxattr(program, "security.capability")) and not int(status["CapPrm"], 16)
    return False
