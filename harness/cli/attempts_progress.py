"""Progress of `splitbrain explain` and `splitbrain verify`."""

from __future__ import annotations

import math
import time
from collections.abc import Callable

from splitbrain.harness.batch._workers import cpu_time
from splitbrain.harness.cli.ticker import Ticker


class AttemptsProgress(Ticker):
    """A context manager that shows the current stage, the number of runs, and the budget used."""

    def __init__(
        self, activity: str, stage: Callable[[], str], budget_s: float, cpu_budget_s: float = math.inf
    ) -> None:
        super().__init__()
        self._activity, self._stage, self._budget_s = activity, stage, budget_s
        self._cpu_budget_s = cpu_budget_s
        self._began = time.monotonic()
        self._runs = 0

    def tell(self, _plan: object) -> None:
        self._runs += 1

    def line(self) -> str:
        used_s = time.monotonic() - self._began
        used = f"{used_s:.0f} s of at most {self._budget_s:.0f} s"
        if math.isfinite(self._cpu_budget_s):
            used += f", {cpu_time.total_s():.0f} of at most {self._cpu_budget_s:.0f} CPU s"
        return f"{self._activity}: {self._stage()}; run {self._runs}, {used}"
