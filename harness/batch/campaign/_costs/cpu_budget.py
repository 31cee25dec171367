"""Divides what is left of a campaign's CPU budget among its runs, so that the last runs cannot overshoot it."""

from __future__ import annotations

import math
from collections.abc import Sequence

from splitbrain.harness.batch._workers.cpu_time import CpuMeter

_OVERSHOOT = 0.05
"""The share by which the runs may exceed the budget. As much again is left for the checks, which no quota limits."""

_LONG_RUN = 3.0
"""A run gets this many times the mean cost if that much is left, even if other workers must then stay idle."""


class CpuBudget:
    """The CPU time of one invocation of a campaign, including its preparations."""

    def __init__(self, budget_s: float, workers: int) -> None:
        self._budget_s = budget_s
        self._workers = workers
        self._meter = CpuMeter()
        self._runs_s = 0.0
        self._runs = 0

    @property
    def used_s(self) -> float:
        return self._meter.used_s()

    @property
    def left_s(self) -> float:
        return self._budget_s - self.used_s

    @property
    def used_share(self) -> float:
        return self.used_s / self._budget_s if self._budget_s else 1.0

    def spend(self, cpu_s: float) -> None:
        """Notes the cost of a run that has ended, from which the limits of later runs follow."""
        self._runs_s += cpu_s
        self._runs += 1

    def limit_s(self, reserved_s: Sequence[float]) -> float | None:
        """Returns the most that the next run may use, or None if it must wait for the runs in progress.

        `reserved_s` has the limits of those runs.
        """
        if math.isinf(self._budget_s):
            return math.inf
        available_s = self.left_s + _OVERSHOOT * self._budget_s - sum(reserved_s)
        mean_s = self._runs_s / max(self._runs, 1)
        if available_s <= (mean_s if reserved_s else 0):
            return None
        share_s = available_s / max(self._workers - len(reserved_s), 1)
        return min(available_s, max(share_s, _LONG_RUN * mean_s))
