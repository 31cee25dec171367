"""The budgets of wall time and CPU time that end a series of runs."""

from __future__ import annotations

import math
import os
import time
from collections.abc import Callable
from dataclasses import dataclass, field


@dataclass(frozen=True, slots=True)
class Spending:
    """The budgets of a command, from now on. `used_cpu_s` returns the CPU time of the runs that have ended."""

    budget_s: float = math.inf
    cpu_budget_s: float = math.inf
    used_cpu_s: Callable[[], float] = lambda: 0.0
    _began: float = field(default_factory=time.monotonic)

    def within(self, share: float = 1) -> bool:
        """Returns whether less than a share of each budget is spent."""
        is_in_time = time.monotonic() - self._began < share * self.budget_s
        return is_in_time and self.used_cpu_s() < share * self.cpu_budget_s


def process_cpu_s() -> float:
    """Returns the CPU time of this process and of its children that have ended."""
    times = os.times()
    return times.user + times.system + times.children_user + times.children_system
