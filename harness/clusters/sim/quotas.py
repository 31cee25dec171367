"""Enforces quotas on simulated Python nodes. A timer interrupts the simulation, because a node may never yield."""

from __future__ import annotations

import signal
import threading
import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from types import FrameType

from splitbrain.harness.clusters import quotas as enforcement
from splitbrain.harness.clusters.linux.usage import Usage
from splitbrain.harness.clusters.sim.cpu_watchdog import Stuck
from splitbrain.harness.clusters.sim.loop import SECOND_NS, SimLoop, Timer
from splitbrain.harness.clusters.sim.machine import Machine
from splitbrain.harness.contracts.errors import QuotaExceeded
from splitbrain.harness.contracts.quotas import Quotas

_INTERVAL_S = 0.1
_GRACE_S, _GRACES = 0.1, 5
"""Running code gets this many periods of CPU time to yield. A garbage collection of any length uses up only one."""

_LINES_SHOWN = 5
_LINE_CHARS_MAX = 160
_HARNESS = "the harness"


class _Interruption(Stuck):
    """Leaves the simulation, past any `except Exception`."""


@contextmanager
def enforced(quotas: Quotas, loop: SimLoop, machines: Mapping[str, Machine]) -> Iterator[None]:
    """Raises `QuotaExceeded` if a node exceeds a quota while the block runs.

    The simulation stops between two callbacks, because an exception at any other point could make a task miss its
    wake-up. Only code that still does not yield is interrupted where it is.

    Outside the main thread, or if SIGPROF already has a handler, the quotas are checked only when the block ends.
    """
    account, before_s = enforcement.CpuAccount(), time.thread_time()
    errors: list[QuotaExceeded] = []
    graces = _GRACES

    def interrupt() -> None:
        signal.setitimer(signal.ITIMER_PROF, 0)
        raise _Interruption

    stop = Timer(interrupt, (), loop, None)

    def look(_number: int, frame: FrameType | None) -> None:
        nonlocal before_s, graces
        if errors:
            graces -= 1
            signal.setitimer(signal.ITIMER_PROF, _GRACE_S)  # also after the exception, which a finalizer would swallow
            if graces < 0:
                raise _Interruption
            return
        running = (name for name, one in machines.items() if one.process and one.process.loop is loop.active)
        node, now_s = next(running, _HARNESS), time.thread_time()
        account.add({node: now_s - before_s}, loop.now_ns / SECOND_NS)
        if found := account.exceeded(quotas) or _full_disk(quotas, machines):
            errors.append(_error(*found, quotas, machines, frame if found[0] == node else None))
            loop.ready.appendleft(stop)  # first, because `NodeLoop.run_now` may be about to pop the last entry
        before_s = time.thread_time()
        signal.setitimer(signal.ITIMER_PROF, max(_INTERVAL_S, 20 * (before_s - now_s)))

    is_main = threading.current_thread() is threading.main_thread()
    if has_timer := is_main and signal.getsignal(signal.SIGPROF) is signal.SIG_DFL:
        signal.signal(signal.SIGPROF, look)
        signal.setitimer(signal.ITIMER_PROF, _INTERVAL_S)
    try:
        yield
    except _Interruption:
        pass
    finally:
        if has_timer:
            signal.signal(signal.SIGPROF, signal.SIG_IGN)
            signal.setitimer(signal.ITIMER_PROF, 0)
            signal.signal(signal.SIGPROF, signal.SIG_DFL)
        stop.cancel()
    if errors:
        raise errors[0]
    if found := _full_disk(quotas, machines):
        raise _error(*found, quotas, machines, None)


def _full_disk(quotas: Quotas, machines: Mapping[str, Machine]) -> tuple[str, str] | None:
    found = ((name, enforcement.exceeded_by(_usage(machine), quotas)) for name, machine in machines.items())
    return next(((name, quota) for name, quota in found if quota), None)


def _usage(machine: Machine) -> Usage:
    sizes = machine.disk.sizes()
    lines = [machine.lines[-back][:_LINE_CHARS_MAX] for back in range(min(_LINES_SHOWN, len(machine.lines)), 0, -1)]
    return Usage(
        disk=sum(sizes.values()),
        files=len(sizes),
        largest=max(sizes, key=sizes.__getitem__, default=""),
        last_log="node.log",
        last_lines="\n".join(lines),
    )


def _error(
    node: str, quota: str, quotas: Quotas, machines: Mapping[str, Machine], frame: FrameType | None
) -> QuotaExceeded:
    doing = f"in {frame.f_code.co_qualname} ({frame.f_code.co_filename}:{frame.f_lineno})" if frame else ""
    return enforcement.error(node, quota, quotas, _usage(machines[node]) if node in machines else Usage(), doing)
