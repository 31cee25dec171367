"""Attaches the tracer to the threads of a running process, and stops them so that the process can be patched."""

from __future__ import annotations

import os
import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

from splitbrain.harness.clusters.linux import processes
from splitbrain.harness.clusters.linux._clocks import ptrace
from splitbrain.harness.clusters.linux._clocks.tracee import GONE, fields
from splitbrain.harness.clusters.linux._clocks.vdso import CannotPatch

_PATIENCE_S = 0.5
"""The time after which a thread that is blocked in the kernel counts as stopped. It may wait for a frozen disk."""

_TIMEOUT_S = 10.0


def tracer_of(tid: int) -> int:
    return int(fields(tid)["TracerPid"])


def stop(pid: int, seized: Callable[[int], None]) -> list[int]:
    """Stops all threads of a process, and returns their program counters. Calls `seized` with each newly traced thread.

    Raises `CannotPatch`, or one of `GONE`.
    """
    began = time.monotonic()
    stopped: set[int] = set()
    interrupted: set[int] = set()
    while (waited_s := time.monotonic() - began) < _TIMEOUT_S:
        states = {one.pid: one.state for one in processes.threads(pid) if one.state not in processes.DEAD_STATES}
        # Only a list that is made after all threads have stopped is complete.
        if stopped.issuperset(states) and (counters := _program_counters(stopped & set(states))) is not None:
            return counters
        at_rest = "t" if waited_s < _PATIENCE_S else "tD"
        stopped = {tid for tid, state in states.items() if tid in interrupted and state in at_rest}
        for tid in set(states) - interrupted:
            with suppress(*GONE):
                if tracer_of(tid) != os.getpid():
                    _seize(tid)
                    seized(tid)
                ptrace.request(ptrace.INTERRUPT, tid)
                interrupted.add(tid)
        time.sleep(processes.POLL_S)
    raise CannotPatch(f"it did not stop within {_TIMEOUT_S:g} s")


def _seize(tid: int) -> None:
    try:
        ptrace.request(ptrace.SEIZE, tid, ptrace.OPTIONS)
    except PermissionError as refused:
        if not processes.alive(tid):
            raise ProcessLookupError(tid) from refused
        raise CannotPatch("another program traces it" if tracer_of(tid) else "ptrace is not permitted") from refused


def _program_counters(tids: set[int]) -> list[int] | None:
    """Returns None if one of the threads is running or has exited."""
    try:
        words = [Path(f"/proc/{tid}/syscall").read_text(encoding="ascii").split()[-1] for tid in tids]
    except GONE:
        return None
    return None if "running" in words else [int(word, 16) for word in words]
