# mypy: disallow-any-explicit
"""The budgets of a gate, and what has used them.

A claim cannot pass before the runs that last showed its earlier failures have been repeated. These *repeats* have a
second budget of the same size. A budget that is enough for a harmless change is therefore enough for a fix too.
"""

from __future__ import annotations

import time
from collections import defaultdict
from dataclasses import dataclass, field

from splitbrain.harness.batch._gate.series import StartedRun
from splitbrain.harness.batch._known_failures.run_results import JudgedRun

_USERS_MAX = 3
"""The number of cases that fit into a message."""


@dataclass(slots=True)
class _Account:
    name: str
    limit_s: float
    repeats_s: float = 0.0
    users_s: defaultdict[str, float] = field(default_factory=lambda: defaultdict(float))

    def allows(self, used_s: float, *, is_repeat: bool) -> bool:
        if is_repeat and self.repeats_s < self.limit_s:
            return True
        return used_s - min(self.repeats_s, self.limit_s) < self.limit_s


class Budget:
    def __init__(self, wall_s: float, cpu_s: float) -> None:
        self._began = time.monotonic()
        self._wall = _Account("budget", wall_s)
        self._cpu = _Account("CPU budget", cpu_s)

    def charge(self, started: StartedRun, result: JudgedRun) -> None:
        case = started.series.standings[0].case.name
        user = f"the earlier failures of {case}" if started.planned.purpose.rechecks else case
        for account, took_s in ((self._wall, result.wall_s), (self._cpu, result.cpu_s)):
            account.users_s[user] += took_s
            if started.is_repeat:
                account.repeats_s += took_s

    def allows(self, takes_s: float, *, is_repeat: bool) -> bool:
        """Returns whether a run may start. `takes_s` is the wall time that it certainly needs."""
        elapsed_s = time.monotonic() - self._began
        has_time = takes_s < self._wall.limit_s and self._wall.allows(elapsed_s + takes_s, is_repeat=is_repeat)
        return has_time and self._has_cpu(is_repeat=is_repeat)

    def _has_cpu(self, *, is_repeat: bool) -> bool:
        return self._cpu.allows(sum(self._cpu.users_s.values()), is_repeat=is_repeat)

    @property
    def ending(self) -> str:
        """Says which budget has ended, and which runs took the most of it."""
        account = self._wall if self._has_cpu(is_repeat=False) else self._cpu
        users = sorted(account.users_s, key=account.users_s.__getitem__, reverse=True)[:_USERS_MAX]
        uses = ", ".join(f"{account.users_s[user]:.1f} s for {user}" for user in users)
        return f"the {account.name} of {account.limit_s:g} s ended" + (f" ({uses})" if uses else "")
