"""The budget of a command, in wall time and CPU time, and the estimates of what its runs will cost.

A command may exceed its budget by a tenth. A run is begun only if it is expected to end within the budget. One that
takes longer gets half of that tenth, and is then stopped. The other half is for the command's report.
"""

import logging
import math
from collections import defaultdict, deque
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from statistics import median

from splitbrain.harness.basics import invocation
from splitbrain.harness.basics.process import Cost, CpuMeter, report_worker_cpu
from splitbrain.harness.batch.pool import Done, Pool, local_processors
from splitbrain.harness.plans.plan import Plan

_log = logging.getLogger("splitbrain")

_GRACE = 0.05
"""The share of the budget that the last runs get beyond it. The report gets the same."""

_REPORT_MAX = Cost(wall_s=10.0, cpu_s=2.0)
"""The most that is assumed for stopping the workers and writing the report. A longer start has included a download."""

_POLL_S_MIN, _POLL_S_MAX = 0.1, 1.0
"""The time between two counts of the workers' CPU time. One count takes a few milliseconds."""

_PARALLEL_SHARE = 0.5
"""The share of the remaining CPU time that parallel runs may be expected to need. They may cost twice that."""

_LONG_RUN = 3.0
"""A run that must limit itself gets this many times its estimate if that much is left, even if workers then idle."""


@dataclass(frozen=True, slots=True)
class _Begun:
    """A run in progress."""

    tag: object
    plan: Plan
    estimate: Cost
    cpu_limit_s: float


class Budget:
    """The time that a command may use. The first budget of a command includes the command's start.

    Attributes:
        limit: The budget as the user has set it.
        reserved: What is held back for work that follows the runs, such as a replay.
        overtime: What the runs may use beyond the limit, for as long as the caller leaves it set.
        made_up_s_max: The most wall time that is added because a busy machine has left the command less than one core.
        is_exhausted: Set by the runner if the next run does not fit, so that the command needs no further plans.
    """

    def __init__(self, wall_s: float = math.inf, cpu_s: float = math.inf, *, may_include_start: bool = True) -> None:
        self.limit = Cost(wall_s, cpu_s)
        self.estimates = Estimates()
        self.reserved = Cost()
        self.overtime = Cost()
        self.made_up_s_max = 0.0
        self.is_exhausted = False
        self._meter = CpuMeter(may_include_start=may_include_start and self.is_limited)
        steps = invocation.finished_steps() if self._meter.is_of_whole_command else invocation.FinishedStep()
        # The end of a command takes about as long as its start, on a slow or busy machine too.
        report = (self.used - steps.cost).at_most(_REPORT_MAX) if self._meter.is_of_whole_command else Cost()
        self._usual_end = Cost(_end_s(wall_s, report.wall_s), _end_s(cpu_s, report.cpu_s))
        self._running_cpu_s = 0.0
        self._begun: list[_Begun] = []
        self._has_stopped_runs = False
        self._excuse(steps)

    @property
    def _end(self) -> Cost:
        """The time at which the runs are to have ended."""
        return self._usual_end + self._added

    @property
    def made_up_s(self) -> float:
        """The wall time that is added because the command has had less than one core so far."""
        if not self.made_up_s_max:
            return 0.0
        used = self.used
        return min(max(used.wall_s - used.cpu_s - self._running_cpu_s, 0), self.made_up_s_max)

    @property
    def _added(self) -> Cost:
        return Cost(max(self.overtime.wall_s, self.made_up_s), self.overtime.cpu_s)

    @property
    def _stop(self) -> Cost:
        """The time at which they are stopped."""
        return self._end + self.limit * _GRACE

    @property
    def is_limited(self) -> bool:
        return math.isfinite(min(self.limit.wall_s, self.limit.cpu_s))

    @property
    def used(self) -> Cost:
        """The time so far. The CPU time of a run counts once it has ended."""
        return self._meter.used()

    @property
    def left(self) -> Cost:
        """What remains for further runs, once those in progress have had their estimated CPU time."""
        committed = Cost(cpu_s=sum(run.estimate.cpu_s for run in self._begun))
        return self._end - self.used - self.reserved - committed

    @property
    def used_share(self) -> float:
        """The share of whichever budget is closer to its end, with the runs in progress."""
        used = self.used + Cost(cpu_s=self._running_cpu_s)
        wall_s = used.wall_s - self.made_up_s
        return max(_share(wall_s, self.limit.wall_s), _share(used.cpu_s, self.limit.cpu_s))

    @property
    def is_spent(self) -> bool:
        return self.is_exhausted or self._has_stopped_runs or not self.used.is_below(self._end - self.reserved)

    def within(self, share: float = 1) -> bool:
        """Returns whether less than a share of each budget is spent."""
        return not self.is_spent and self.used_share < share

    def affords(self, cost: Cost) -> bool:
        """Returns whether some work can begin now, and end within the budget."""
        left = self.left
        return not self._has_stopped_runs and Cost().is_below(left) and cost.at_most(left) == cost

    def fits(self, plan: Plan) -> bool:
        """Returns whether a run that begins now is expected to end within the budget."""
        return not self.is_limited or self.affords(self.estimates.of(plan))

    def admits(self, plan: Plan, pool: Pool) -> bool:
        """Returns whether a run fits, and a free worker of `pool` may begin it now.

        Runs that use up a CPU budget together are all lost. A run whose cost is unknown therefore executes alone.
        """
        if not self.fits(plan):
            return False
        if not self._begun or math.isinf(self.limit.cpu_s):
            return True
        if not all(map(self.estimates.knows, (plan, *(run.plan for run in self._begun)))):
            return False
        estimate = self.estimates.of(plan)
        together_s = estimate.cpu_s + sum(run.estimate.cpu_s for run in self._begun)
        if together_s > _PARALLEL_SHARE * (self._end - self.used - self.reserved).cpu_s:
            return False
        return self._cpu_limit_s(estimate, pool) > estimate.cpu_s

    def begin(self, tag: object, plan: Plan, pool: Pool) -> float:
        """Notes that the runner is about to begin an admitted run as the task `tag`.

        Returns the CPU time after which a simulation should end by itself, so that its history is still judged.
        """
        if not self.is_limited:
            return math.inf
        estimate = self.estimates.of(plan)
        cpu_limit_s = self._cpu_limit_s(estimate, pool)
        self._begun.append(_Begun(tag, plan, estimate, cpu_limit_s))
        # A simulation uses one core, so it needs at least as much wall time.
        return min(cpu_limit_s, (self._end - self.used).wall_s)

    def _cpu_limit_s(self, estimate: Cost, pool: Pool) -> float:
        """Returns all that is left, or a part of it if the pool cannot tell when its runs have used that up."""
        left_s = (self._end - self.used - self.reserved).cpu_s
        if pool.sees_cpu_time or math.isinf(left_s):
            return left_s
        available_s = left_s - sum(run.cpu_limit_s for run in self._begun)
        return min(available_s, max(available_s / pool.free, _LONG_RUN * estimate.cpu_s))

    def wait(self, pool: Pool) -> Iterator[Done]:
        """Waits until a task of a busy pool has ended or was stopped, and yields the tasks that have."""
        has_ended = False
        while not has_ended and pool.busy:
            for done in pool.done(self._watch(pool) if self.is_limited else None):
                has_ended = True
                if not pool.reports_cpu_time:
                    report_worker_cpu(done.result.cpu_s if done.result else 0.0)
                self._settle(done)
                yield done

    def release(self) -> None:
        """Frees what was reserved."""
        self.reserved = Cost()

    def forget_running(self) -> None:
        """Frees what the runs that have ended with their pool were expected to need."""
        self._begun.clear()

    def _watch(self, pool: Pool) -> float:
        """Stops the tasks if they have reached the limit. Returns how long they may be left alone."""
        left = self._stop - self.used
        self._running_cpu_s = pool.running_cpu_s() if math.isfinite(left.cpu_s) or self.made_up_s_max else 0.0
        safe_s = min(left.wall_s, (left.cpu_s - self._running_cpu_s) / local_processors())
        if safe_s <= 0:
            if not self._has_stopped_runs:
                pool.stop()
            self._has_stopped_runs = True
            return _POLL_S_MAX
        return min(max(safe_s, _POLL_S_MIN), _POLL_S_MAX)

    def _settle(self, done: Done) -> None:
        self._running_cpu_s = 0.0
        self._excuse(done.steps)
        run = next((run for run in self._begun if run.tag is done.tag), None)
        if run is None:
            return
        self._begun.remove(run)
        if (found := done.result) and not found.is_cached:
            # An abandoned run would have cost more, but this lower bound gives the next one a higher limit.
            self.estimates.learn(run.plan, Cost(found.wall_s, found.cpu_s) - done.steps.cost)

    def _excuse(self, steps: invocation.FinishedStep) -> None:
        """Says so if a preparation has outlasted the budget. It is never stopped, because later commands reuse it."""
        if steps.last and not self.used.is_below(self.limit * (1 + 2 * _GRACE) + self._added):
            _log.warning("note: the budget was exceeded to finish %s (%.0f s)", steps.last, steps.cost.wall_s)


def _end_s(limit_s: float, report_s: float) -> float:
    """Returns the time at which the runs are to have ended. It is earlier if the grace is too short for the report."""
    return limit_s - max(report_s - _GRACE * limit_s, 0)


def _share(used_s: float, limit_s: float) -> float:
    return used_s / limit_s if limit_s else 1.0


# Estimates what a run will cost, from its plan and from what the latest runs of its target really cost.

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
