"""Recognizes the plans that would most likely repeat a known failure, so that a campaign can spend few runs on them."""

from __future__ import annotations

from collections import Counter, deque
from dataclasses import dataclass, field

from splitbrain.harness.batch.campaign._recording.run import Run
from splitbrain.harness.running.planning.plan import Plan

_TIMES_MIN = 2
_SHARE_MIN = 0.75
"""A failure is expected if it occurred `_TIMES_MIN` times, and in this share of the recent runs with its faults."""

_RECENT = 200
_ONE_IN = 5
"""One in this many of the plans that are expected to fail is still executed, because it may hold another failure."""

_LAG_MIN, _LAG_MAX = 8, 256


@dataclass(slots=True)
class Repeats:
    """The recent runs of one invocation. Earlier invocations do not count, because a bug may have been fixed since.

    A run counts only after `settled` says so, which makes the choice of plans independent of the number of workers.
    """

    _runs: deque[Run] = field(default_factory=lambda: deque(maxlen=_RECENT))
    _waiting: dict[int, Run] = field(default_factory=dict)
    _expected: int = 0

    def learn(self, place: int, run: Run) -> None:
        """Notes the result of the search's run number `place`."""
        self._waiting[place] = run

    @staticmethod
    def settled(place: int) -> int:
        """Returns the number of runs that must have ended before run number `place` is chosen."""
        return place - min(max(_LAG_MIN, place // 4), _LAG_MAX)

    def advance(self, place: int) -> None:
        """Begins to count the runs that are settled for run number `place`."""
        self._runs.extend(self._waiting.pop(one) for one in sorted(self._waiting) if one < self.settled(place))

    def is_due(self) -> bool:
        """Counts a plan that is expected to fail, and returns whether to execute it all the same."""
        self._expected += 1
        return self._expected % _ONE_IN == 0

    def expects_failure(self, plan: Plan) -> bool:
        """Returns whether a plan has the workload and the faults under which a failure has nearly always occurred."""
        runs = [run for run in self._runs if (run.target, run.workload) == (plan.target.name, plan.workload.name)]
        if not any(set(run.nemeses) == set(plan.families) for run in runs):
            return False  # a new combination of faults may hold another failure
        failing = [(run, {one.fingerprint for one in run.failures}) for run in runs if run.failures]
        times = Counter(one for _, fingerprints in failing for one in fingerprints)
        for fingerprint in (one for one, number in times.items() if number >= _TIMES_MIN):
            needed = set.intersection(*(set(run.nemeses) for run, shown in failing if fingerprint in shown))
            tried = sum(needed.issubset(run.nemeses) for run in runs)
            if needed.issubset(plan.families) and times[fingerprint] >= _SHARE_MIN * tried:
                return True
        return False
