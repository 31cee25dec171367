# mypy: disallow-any-explicit
"""The budgets of a gate, and what has used them.

Some runs are needed for a verdict, but not after a harmless change: those that last showed an earlier failure, and
those that tell whether a known failure has become constant. They use a *reserve*, which is as large as the budget.
A budget that is enough for a harmless change is therefore enough for a fix too.
"""

from __future__ import annotations

import time
from collections import defaultdict
from dataclasses import dataclass, field

from splitbrain.harness.batch._gate.series import StartedRun
from splitbrain.harness.batch._known_failures.run_results import JudgedRun
from splitbrain.harness.batch._workers.cpu_time import CpuMeter

_USERS_MAX = 3
"""The number of cases that fit into a message."""


@dataclass(slots=True)
class _Account:
    name: str
    limit_s: float
    from_reserve_s: float = 0.0
    users_s: defaultdict[str, float] = field(default_factory=lambda: defaultdict(float))

    def allows(self, used_s: float, *, uses_reserve: bool) -> bool:
        if uses_reserve and self.from_reserve_s < self.limit_s:
            return True
        return used_s - min(self.from_reserve_s, self.limit_s) < self.limit_s


class Budget:
    def __init__(self, wall_s: float, cpu_s: float) -> None:
        self._began = time.monotonic()
        self._meter = CpuMeter()
        self._wall = _Account("budget", wall_s)
        self._cpu = _Account("CPU budget", cpu_s)

    def charge(self, started: StartedRun, result: JudgedRun) -> None:
        case = started.series.standings[0].case.name
        user = f"the earlier failures of {case}" if started.planned.purpose.rechecks else case
        for account, took_s in ((self._wall, result.wall_s), (self._cpu, result.cpu_s)):
            account.users_s[user] += took_s
            if started.uses_reserve:
                account.from_reserve_s += took_s

    def allows(self, takes_s: float, *, uses_reserve: bool) -> bool:
        """Returns whether a run may start. `takes_s` is the wall time that it certainly needs."""
        elapsed_s = time.monotonic() - self._began
        has_time = takes_s < self._wall.limit_s and self._wall.allows(elapsed_s + takes_s, uses_reserve=uses_reserve)
        return has_time and self._has_cpu(uses_reserve=uses_reserve)

    def _has_cpu(self, *, uses_reserve: bool) -> bool:
        return self._cpu.allows(self._meter.used_s(), uses_reserve=uses_reserve)

    @property
    def _ended(self) -> _Account:
        return self._wall if self._has_cpu(uses_reserve=False) else self._cpu

    @property
    def ending(self) -> str:
        return f"the {self._ended.name} of {self._ended.limit_s:g} s ended"

    @property
    def uses(self) -> str:
        """Names the runs that took the most of the budget that has ended."""
        users_s = self._ended.users_s
        users = sorted(users_s, key=users_s.__getitem__, reverse=True)[:_USERS_MAX]
        return ", ".join(f"{users_s[user]:.1f} s for {user}" for user in users)
