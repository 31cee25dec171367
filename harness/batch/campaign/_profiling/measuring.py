"""The short and different runs with which a campaign begins. They search for the likeliest bugs, and yield its profile.

A system of programs begins with a rehearsal: a few requests, a kill and a restart. It shows a mistake in the target
file, and what a request costs, so that every later load can be sized.

The other runs together cost at most `MEASURING_MAX`, apart from the one that measures the failover, on which many plans
depend. The search later makes up for a run that did not fit.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Generator, Iterable, Sequence
from enum import StrEnum
from typing import NamedTuple

from splitbrain.harness.batch._experiments import conduct
from splitbrain.harness.batch._judged_runs.judged_run import Observe
from splitbrain.harness.batch.campaign._costs import MEASURING_MAX, cost_s
from splitbrain.harness.batch.campaign._profiling import disk_trial, first_plans
from splitbrain.harness.batch.campaign._profiling.first_plans import FirstPlan, Intent
from splitbrain.harness.batch.campaign._profiling.profile import Profile
from splitbrain.harness.batch.campaign._profiling.readings import Instruments, Readings, profile_of
from splitbrain.harness.batch.campaign._schedules import catalogue, groups_of
from splitbrain.harness.batch.campaign._schedules.clocks import WRONG_CLOCK
from splitbrain.harness.batch.campaign._schedules.crash_points import CRASH_POINTS, is_store
from splitbrain.harness.batch.campaign._schedules.sweeps import SWEEP
from splitbrain.harness.batch.campaign._search.clients import LARGE_VALUES
from splitbrain.harness.batch.campaign._search.crash_sweeps import can_go_first
from splitbrain.harness.batch.campaign._search.reused_disks import with_reused_disks
from splitbrain.harness.batch.campaign._search.search_space import SearchSpace
from splitbrain.harness.batch.campaign._search.value_sizes import PADDED_MAX
from splitbrain.harness.contracts._load.traits import traits_of
from splitbrain.harness.contracts.randomness import Streams
from splitbrain.harness.running.planning.plan import Plan

Execute = Callable[[Sequence[Plan], Observe[Readings | None]], Sequence[Readings | None]]
"""A function that runs plans with an observer. It returns what the observer saw, or None for a run that did not end."""


class Step(StrEnum):
    """The purposes of the first runs, in their order. Without the first two, the first load is a light one."""

    REHEARSAL = "rehearsal"
    CONTENTION = "contention"
    CRASHES = "crashes"
    SWEEP = "sweep"
    FAILOVER = "failover"
    WRONG_CLOCK = "wrong clock"
    FIRST_START = "first start"
    LARGE_VALUES = "large values"


_ONLY_MEASURING = (Step.CRASHES, Step.FAILOVER, Step.LARGE_VALUES)
"""The steps of a gate, whose claim names its faults and has a run of its own."""


class Batch(NamedTuple):
    """Plans to run with `Instruments`. The failure of a trial is no finding: the target may not accept its requests.

    `known` is what the earlier batches have shown.
    """

    plans: Sequence[Plan]
    is_trial: bool = False
    intents: Sequence[Intent | None] = ()
    known: Profile = Profile()


_Runs = Generator[Batch, Sequence[Readings | None]]

_Planned = tuple[Step | None, FirstPlan]
"""A plan, and the step that stays pending if its run does not end. Light loads are not made up for."""


def measure(menu: SearchSpace, first_seed: int, execute: Execute, try_out: Execute | None = None) -> Profile:
    """Executes the runs that measure, and returns what they showed. Without `try_out`, the trials are omitted."""

    def readings_of(batch: Batch) -> Sequence[Readings | None]:
        run = try_out if batch.is_trial else execute
        return run(batch.plans, Instruments) if run else [None] * len(batch.plans)

    return conduct(measuring_runs(menu, first_seed), readings_of)


def measuring_runs(space: SearchSpace, first_seed: int) -> Generator[Batch, Sequence[Readings | None], Profile]:
    """Yields those of the first runs that a profile needs. The caller sends the readings of each batch."""
    return _FirstRuns(space, Profile(first_seed=first_seed), _ONLY_MEASURING).all()


def first_runs(space: SearchSpace, known: Profile) -> Generator[Batch, Sequence[Readings | None], Profile]:
    """Like `measuring_runs`, with all steps. If `known` is from earlier runs, only its pending steps are taken."""
    return _FirstRuns(space, known, known.pending if known.services else tuple(Step)).all()


class _FirstRuns:
    """Plans each batch from what the earlier ones have shown. The first shows what the campaign can afford."""

    def __init__(self, space: SearchSpace, known: Profile, steps: Collection[str]) -> None:
        self._space = space
        self._known = self._profile = known
        self._steps = steps
        self._workloads = first_plans.workloads_of(space)
        self._readings: list[Readings] = []
        self._pending: set[Step] = set()
        self._cost_left = MEASURING_MAX

    def all(self) -> Generator[Batch, Sequence[Readings | None], Profile]:
        if not self._known.services:
            yield from self._first_load()
            yield from self._with_reused_disks()
        if self._profile.services:
            yield from self._without_faults()
            yield from self._with_faults()
            yield from self._with_large_values()
        return self._profile.model_copy(update={"pending": tuple(step for step in Step if step in self._pending)})

    def _first_load(self) -> _Runs:
        space, workload, seed = self._space, self._workloads[0], self._known.first_seed
        if self._is_rehearsed():
            yield from self._take([(None, first_plans.rehearsal(space, workload, seed))])
            return
        contended = first_plans.contended(space, workload, self._known) if Step.CONTENTION in self._steps else None
        yield from self._take([(None, contended or first_plans.quiet(space, workload, seed))])
        self._cost_left -= sum(run.spent.total for run in self._readings if run.spent)

    def _without_faults(self) -> _Runs:
        space, seed = self._space, self._known.first_seed
        if self._is_rehearsed() or self._known.services:
            contended = first_plans.contended(space, self._workloads[0], self._profile)
            yield from self._take(self._affordable([(Step.CONTENTION, contended)]))
        if not (self._known.services or self._are_workloads_alike()):
            # The runs with faults show more than another workload does.
            others = [(None, first_plans.quiet(space, workload, seed)) for workload in self._workloads[1:]]
            yield from self._take(self._affordable(others, share=1 / 3))

    def _with_reused_disks(self) -> _Runs:
        space, seed = self._space, self._known.first_seed
        if self._readings and disk_trial.is_worthwhile(space, self._readings[0]):
            quiet = first_plans.quiet(space, self._workloads[0], seed)
            [trial] = yield Batch([disk_trial.plan_of(quiet.plan)], is_trial=True, known=self._profile)
            self._readings[0] = disk_trial.concluded(self._readings[0], trial)
            self._profile = profile_of(self._readings, seed)

    def _with_faults(self) -> _Runs:
        space, profile = self._space, self._profile
        is_left_to_search = self._is_swept_first()
        sweep = [] if is_left_to_search else self._affordable([(Step.SWEEP, self._of_schedule(SWEEP))], share=1 / 2)
        crashes = self._affordable([(Step.CRASHES, first_plans.crashes(space, profile, self._cost_left))])
        early = [*crashes, *sweep]  # a short budget should not pass a system that it has never restarted
        may_fail_over = Step.FAILOVER in self._steps and self._may_fail_over()
        if may_fail_over and (failover := first_plans.failover(space, profile)):
            early.append((Step.FAILOVER, failover))
        yield from self._take(early)
        if not is_left_to_search:
            yield from self._take(self._affordable([(Step.WRONG_CLOCK, self._of_schedule(WRONG_CLOCK))]))
            # This comes last, because many programs have that defect, and it would hide their others.
            yield from self._take(self._affordable([(Step.FIRST_START, first_plans.first_start(space, self._profile))]))

    def _with_large_values(self) -> _Runs:
        space = self._space
        if not space.runs_programs or groups_of(space, self._profile):
            return
        workloads = [workload for workload in self._workloads if workload in space.large_values]
        large, refused = yield from self._tried_out(workloads, LARGE_VALUES[-1])
        padded, _ = yield from self._tried_out(refused, PADDED_MAX)
        if large or refused:
            self._profile = self._profile.model_copy(update={"large_values": large, "padded_values": padded})

    def _tried_out(
        self, workloads: Sequence[str], size: str
    ) -> Generator[Batch, Sequence[Readings | None], tuple[tuple[str, ...], tuple[str, ...]]]:
        """Yields trials with values of a size. Returns the workloads that worked, and the others that were tried."""
        trials = [first_plans.with_large_values(self._space, name, self._known.first_seed, size) for name in workloads]
        plans = [first.plan for _, first in self._affordable((Step.LARGE_VALUES, trial) for trial in trials)]
        if not plans:
            return (), ()
        seen = yield Batch(
            [with_reused_disks(self._space, self._profile, plan) for plan in plans], is_trial=True, known=self._profile
        )
        self._pending |= {Step.LARGE_VALUES for run in seen if run is None}
        working = tuple(plan.workload.name for plan, run in zip(plans, seen, strict=True) if run and run.is_flawless)
        return working, tuple(plan.workload.name for plan in plans if plan.workload.name not in working)

    def _take(self, steps: Sequence[_Planned]) -> _Runs:
        """Yields a batch, and adds its readings to the profile."""
        plans = [with_reused_disks(self._space, self._profile, first.plan) for _, first in steps]
        seen = yield Batch(plans, intents=[first.intent for _, first in steps], known=self._profile)
        self._pending |= {step for (step, _), run in zip(steps, seen, strict=True) if step and run is None}
        self._readings += filter(None, seen)
        if self._readings:
            measured = profile_of(self._readings, self._known.first_seed)
            self._profile = self._known.completed_by(measured) if self._known.services else measured

    def _affordable(self, steps: Iterable[tuple[Step | None, FirstPlan | None]], share: float = 1) -> list[_Planned]:
        """Returns the wanted plans that fit into a share of what is left, and deducts their cost.

        There is no limit if the work of runs is not counted.
        """
        reserved, kept = (1 - share) * self._cost_left, []
        for step, first in steps:
            if first is None or (step and step not in self._steps):
                continue
            cost = cost_s(first.plan, self._profile) if self._profile.costs else 0
            if not cost or cost <= self._cost_left - reserved:
                self._cost_left -= cost
                kept.append((step, first))
        return kept

    def _of_schedule(self, name: str) -> FirstPlan | None:
        space, profile = self._space, self._profile
        schedules = catalogue(space, profile, 0, Streams(profile.first_seed).stream("catalogue/0"))
        schedule = next((schedule for schedule in schedules if schedule.name == name), None)
        return first_plans.of_schedule(space, profile, schedule) if schedule else None

    def _is_rehearsed(self) -> bool:
        """A Python store has no target file, and costs little. A kill may end a load of test commands."""
        has_clients = traits_of(self._workloads[0]).has_clients
        return Step.REHEARSAL in self._steps and self._space.has_programs and has_clients

    def _is_swept_first(self) -> bool:
        """Returns whether the search will begin with crash points, which are then likelier than requests and clocks."""
        if Step.SWEEP not in self._steps or not is_store(self._space, self._profile):
            return False
        sweep = self._of_schedule(CRASH_POINTS)
        return sweep is not None and can_go_first(sweep.plan.workload.name)

    def _are_workloads_alike(self) -> bool:
        """Returns whether other workloads would show nothing new. A group's connections do not depend on its load.

        A real cluster shows little but the connections between roles, and only an application's depend on its load.
        """
        has_one_role = len(self._profile.services) == 1
        if self._space.bounds.cluster != "sim":
            return has_one_role or self._space.is_database
        return self._space.runs_programs and has_one_role and bool(self._profile.groups)

    def _may_fail_over(self) -> bool:
        """Returns whether the system has replicas. A primary and a standby in roles of their own form no group."""
        if self._known.services:  # the step is pending
            return True
        quiet = self._readings[0]
        has_standby = self._space.has_promotion or (quiet.knows_primary and len(quiet.system.serving) > 1)
        return has_standby or bool(groups_of(self._space, self._profile))
