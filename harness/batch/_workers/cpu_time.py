"""Counts the CPU time of this process and of everything that works for it. Budgets and summaries read this count.

The kernel adds a child's time to its parent's only when the child has ended, and knows nothing of other machines. The
pools therefore report the time of their workers after each task.
"""

from __future__ import annotations

import os
import time
from collections import defaultdict
from collections.abc import Collection
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from splitbrain.harness.contracts._cost import Cost, process_cpu_s

_PARENT, _TIMES = 1, slice(11, 15)
"""Fields of /proc/PID/stat, counted from the state: the parent, and the times of the process and its ended children."""


@dataclass(slots=True)
class _Account:
    reported_s: float = 0.0
    """The time of the workers that the kernel does not count for this process."""
    inherited_s: float = 0.0
    """The time of a shell's earlier commands, which a process keeps if the shell has replaced itself with it."""
    unpaid_start: Cost | None = None
    """The clocks at the start of the command, until a meter has taken them."""


_account = _Account()


def total_s() -> float:
    """Returns the CPU time so far, except that of the tasks that workers are still executing."""
    return process_cpu_s() + _account.reported_s - _account.inherited_s


def report(seconds: float) -> None:
    """Adds the time of a worker. A negative value withdraws it, once the kernel counts it."""
    _account.reported_s += seconds


def begin_command() -> None:
    """Declares that this process executes one command, whose start and preparations count towards its first budget."""
    times = os.times()
    _account.inherited_s = times.children_user + times.children_system
    _account.unpaid_start = Cost(wall_s=time.monotonic())


def of_process_trees_s(roots: Collection[int]) -> float:
    """Returns the CPU time of some processes and of all their descendants, alive or ended. Needs Linux."""
    ticks: dict[int, int] = {}
    children = defaultdict[int, list[int]](list)
    for path in Path("/proc").glob("[0-9]*/stat"):
        with suppress(OSError, IndexError):  # the process has just ended
            fields = path.read_bytes().rpartition(b")")[2].split()
            pid = int(path.parent.name)
            children[int(fields[_PARENT])].append(pid)
            ticks[pid] = sum(map(int, fields[_TIMES]))
    members = list(roots)
    for pid in members:
        members += children.pop(pid, ())
    return sum(ticks.get(pid, 0) for pid in members) / os.sysconf("SC_CLK_TCK")


class Meter:
    """Measures the time for one budget, from now on. The first meter of a command measures from its start."""

    def __init__(self, *, may_include_start: bool = True) -> None:
        start = _account.unpaid_start if may_include_start else None
        self.is_of_whole_command = start is not None
        self._began = start or _clocks()
        if start:
            _account.unpaid_start = None

    def used(self) -> Cost:
        return _clocks() - self._began


def _clocks() -> Cost:
    return Cost(time.monotonic(), total_s())
