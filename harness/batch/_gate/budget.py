# mypy: disallow-any-explicit
"""What has used the budget of a gate, for the sentence that says why runs are missing."""

from __future__ import annotations

from collections import defaultdict

from splitbrain.harness.batch._gate.series import StartedRun
from splitbrain.harness.batch._known_failures.run_results import JudgedRun
from splitbrain.harness.batch._workers.budget import Budget

_WALL, _CPU = "budget", "CPU budget"

_USERS_MAX = 3
"""The number of cases that fit into a message."""


class Charges:
    def __init__(self, budget: Budget) -> None:
        self._budget = budget
        self._users_s = {kind: defaultdict[str, float](float) for kind in (_WALL, _CPU)}

    def add(self, started: StartedRun, result: JudgedRun) -> None:
        case = started.series.standings[0].case.name
        user = f"the earlier failures of {case}" if started.planned.purpose.rechecks else case
        self._users_s[_WALL][user] += result.wall_s
        self._users_s[_CPU][user] += result.cpu_s

    @property
    def ending(self) -> str:
        """Names the budget of which less is left, and the runs that took the most of it."""
        limit, left = self._budget.limit, self._budget.left
        kind, limit_s = (_CPU, limit.cpu_s) if left.cpu_s < left.wall_s else (_WALL, limit.wall_s)
        users_s = self._users_s[kind]
        users = sorted(users_s, key=users_s.__getitem__, reverse=True)[:_USERS_MAX]
        uses = ", ".join(f"{users_s[user]:.1f} s for {user}" for user in users)
        return f"the {kind} of {limit_s:g} s ended" + (f" ({uses})" if uses else "")
