"""Estimates what a run will cost, from its plan and from what the latest runs of its target really cost."""

from __future__ import annotations

from collections import defaultdict, deque
from collections.abc import Callable
from statistics import median

from splitbrain.harness.contracts._cost import Cost
from splitbrain.harness.running.planning.plan import Plan

_SAMPLES = 5
"""The number of runs on which an estimate rests. Their median ignores two that ended early or wrote a report."""

_START_S = 6.0
"""The seconds of load that cost as much as the start and the end of a run, on a small replicated server."""


def size_by_duration(plan: Plan) -> float:
    """Returns the size of a plan among others that have a similar load."""
    return _START_S + plan.time


class Estimates:
    """The costs that one command has seen. `size_of` returns a positive number that grows with a plan's work."""

    def __init__(self) -> None:
        self.size_of: Callable[[Plan], float] = size_by_duration
        self._latest = defaultdict[tuple[str, str], deque[tuple[Plan, Cost]]](lambda: deque(maxlen=_SAMPLES))

    def learn(self, plan: Plan, cost: Cost) -> None:
        self._latest[_kind(plan)].append((plan, cost))

    def knows(self, plan: Plan) -> bool:
        return bool(self._latest[_kind(plan)])

    def of(self, plan: Plan) -> Cost:
        """Returns the expected cost. Before the first run of a target, only the real time in its plan is known."""
        latest = self._latest[_kind(plan)]
        if not latest:
            return Cost(wall_s=_real_time_s(plan))
        size = self.size_of(plan)
        scaled = [cost * (size / self.size_of(earlier)) for earlier, cost in latest]
        cpu_s = median(cost.cpu_s for cost in scaled)
        if plan.cluster.name == "sim":
            return Cost(median(cost.wall_s for cost in scaled), cpu_s)
        start_and_end_s = median(cost.wall_s - _real_time_s(earlier) for earlier, cost in latest)
        return Cost(_real_time_s(plan) + max(start_and_end_s, 0), cpu_s)


def _kind(plan: Plan) -> tuple[str, str]:
    return plan.target.name, plan.cluster.name


def _real_time_s(plan: Plan) -> float:
    return 0.0 if plan.cluster.name == "sim" else plan.time + plan.settle
