"""Counts the CPU time of this process and of everything that works for it. Budgets and summaries read this count.

The kernel adds a child's time to its parent's only when the child has ended, and knows nothing of other machines. The
pools therefore report the time of their workers after each task.
"""

from __future__ import annotations

import os
from dataclasses import dataclass


@dataclass(slots=True)
class _Account:
    reported_s: float = 0.0
    """The time of the workers that the kernel does not count for this process."""
    inherited_s: float = 0.0
    """The time of a shell's earlier commands, which a process keeps if the shell has replaced itself with it."""
    is_start_unpaid: bool = False


_account = _Account()


def process_cpu_s() -> float:
    """Returns the CPU time of this process and of its children that have ended, including simulated programs."""
    times = os.times()
    return times.user + times.system + times.children_user + times.children_system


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
    _account.is_start_unpaid = True


class CpuMeter:
    """Measures the CPU time for one budget, from now on. The first meter of a command measures from its start."""

    def __init__(self) -> None:
        self._began_s = 0.0 if _account.is_start_unpaid else total_s()
        _account.is_start_unpaid = False

    def used_s(self) -> float:
        return total_s() - self._began_s
