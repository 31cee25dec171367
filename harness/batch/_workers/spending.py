"""The budgets of wall time and CPU time that end a series of runs."""

from __future__ import annotations

import math
import time
from collections.abc import Callable, Generator, Iterable
from dataclasses import dataclass, field
from itertools import takewhile
from typing import Any

from splitbrain.harness.batch._workers.cpu_time import CpuMeter
from splitbrain.harness.batch._workers.parallel import Task, perform


@dataclass(frozen=True, slots=True)
class Spending:
    """The budgets of a command, from now on. The CPU time is that of a `CpuMeter`."""

    budget_s: float = math.inf
    cpu_budget_s: float = math.inf
    used_cpu_s: Callable[[], float] = field(default_factory=lambda: CpuMeter().used_s)
    _began: float = field(default_factory=time.monotonic)

    def within(self, share: float = 1) -> bool:
        """Returns whether less than a share of each budget is spent."""
        is_in_time = time.monotonic() - self._began < share * self.budget_s
        return is_in_time and self.used_cpu_s() < share * self.cpu_budget_s


def perform_within(
    tasks: Iterable[Task], workers: int, budget_s: float, cpu_budget_s: float
) -> Generator[Any, None, None]:
    """Works like `parallel.perform`, but starts no task once a budget is spent."""
    spending = Spending(budget_s, cpu_budget_s)
    yield from perform(takewhile(lambda _: spending.within(), tasks), workers)
