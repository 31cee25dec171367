# mypy: disallow-any-explicit
"""Gives the plans of a campaign to the runner, records each result at once, and then reduces the failures."""

import logging
import math
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from functools import partial
from itertools import repeat
from pathlib import Path
from typing import cast

from splitbrain.harness.basics.errors import HarnessError, UsageError, explaining
from splitbrain.harness.basics.process import Cost
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch.budget import Budget
from splitbrain.harness.batch.failure_identity import JudgedRun, KnownFailure
from splitbrain.harness.batch.judged_run import Job, Keep, Observe
from splitbrain.harness.batch.longer_runs import Pooled
from splitbrain.harness.batch.pool import Pool, WorkerPool, local_processors
from splitbrain.harness.batch.runner import Runner
from splitbrain.harness.campaign.recording import KeepProofs, RunLog, effects_of, study
from splitbrain.harness.campaign.results import LAST_FAILURE, findings
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.explaining.finding import Findings
from splitbrain.harness.failures.findings import Follow, budget_cpu_s, inherit, record_messages, reduce_finding
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.search.costs import cost_s, overrun_s
from splitbrain.harness.search.effects import EffectsObserver
from splitbrain.harness.search.goals import MEASURING, Errand, Errands, Goal
from splitbrain.harness.search.ideals import is_unclaimed
from splitbrain.harness.search.profile import Profile
from splitbrain.harness.search.record import Record, Recorder
from splitbrain.harness.search.recorded_run import Run
from splitbrain.harness.search.schedule import with_deadline
from splitbrain.harness.search.space import SearchSpace
from splitbrain.harness.verdicts.crashes import NEVER_STARTED, blame_for_error

_log = logging.getLogger("splitbrain")

ERRORS_MAX = 5
"""The number of consecutive harness failures after which a campaign stops, since later runs would also fail."""

_FAILED_STARTS_MAX = 2
"""The same for a system that has started in no run. Each such run may wait for the whole `ready_timeout`."""

_ONE_RUN = Cost(wall_s=600, cpu_s=600)
"""The overtime for the one run that an invocation must finish. It only guards against a run that never ends."""


Watch = Callable[[Sequence[Run], Sequence[Plan]], object]
"""A callback that reports a campaign's progress. It receives the runs finished so far and the plans now running."""

_Ended = tuple[Job, JudgedRun]


@dataclass(frozen=True, slots=True)
class Settings:
    """The limits for one `splitbrain campaign` command, and the policy for saving runs.

    `budget_s` and `cpu_budget_s` are the wall time and the CPU time of the whole command. `recovery_s` is the
    `recovery` of every plan; by default, it depends on the target. `overtime_s` is the wall time by which the
    essentials, or simulations on a busy machine, may outlast the budget. With `finishes_one_run`, no budget applies
    until a run of the search has ended. If it `is_strict`, a surprise fails the command.
    """

    runs_root: Path
    workers: int
    runs_max: float = math.inf
    budget_s: float = math.inf
    keeping: Keep = Keep.FAILURES
    pool: Callable[[int], Pool] = WorkerPool
    quotas: Mapping[str, str] = field(default_factory=dict)
    value_size: int = 0
    recovery_s: float | None = None
    cpu_budget_s: float = math.inf
    stop_on_violation: bool = False
    overtime_s: float = 0
    finishes_one_run: bool = False
    is_strict: bool = False


@contextmanager
def running(
    menus: Sequence[SearchSpace],
    recorder: Recorder,
    settings: Settings,
    watch: Watch,
    follow: Follow | None = None,
    hear: Callable[[Job, tuple[str, float]], object] = lambda job, news: None,
) -> Iterator[Invocation]:
    """Yields one invocation of a campaign. Leaving the block stops the runs in progress.

    Unless the block raises an exception, each failure is then reduced, of which `follow` is told.
    `hear` follows the simulations of programs, as in `Runner.follow`.
    """
    budget = Budget(settings.budget_s, settings.cpu_budget_s)
    with Runner(settings.pool(settings.workers), settings.runs_root, budget) as runner:
        invocation = Invocation(menus, recorder, settings, runner)
        runner.watch = lambda jobs: watch(invocation.ended, [job.plan for job in jobs])
        runner.follow(hear)
        yield invocation
    has_searched = any(run.searches or run.failures or run.is_broken for run in invocation.ended)
    if budget.is_limited and not (has_searched or invocation.has_mistake):
        _log.warning("note: the budget had no room for a run of the search; raise it if that happens again")
    if failed := {run.folder for run in invocation.to_replay}:
        budget.release()
        record = recorder.read()
        if budget_cpu_s():
            _reduce_failures(record, settings.runs_root, min(settings.workers, local_processors()), follow)
        else:
            _replay([run for run in _best_runs(record.runs) if run.folder in failed], settings.runs_root, budget)


class Invocation:
    """Executes and records runs within the limits of `settings`.

    An interrupt is re-raised; finished runs are already in the record. The methods raise `HarnessError` after
    `ERRORS_MAX` consecutive harness failures, and `RecordingError` if the record cannot be written.
    """

    def __init__(self, menus: Sequence[SearchSpace], recorder: Recorder, settings: Settings, runner: Runner) -> None:
        self._menus = menus
        self.settings = settings
        self._runner = runner
        self._run_log = RunLog(recorder, settings.runs_root)
        self.ended = self._run_log.ended
        self.to_replay: list[Run] = []
        """The saved simulations that have failed."""
        self.profiles: Mapping[str, Profile] = {}
        """The profiles that are known so far, by target. They improve the estimates of what a plan costs."""
        self.budget = runner.budget
        self.budget.estimates.size_of = lambda plan: cost_s(plan, self.profiles.get(plan.target.name) or Profile())
        if all(menu.bounds.cluster == "sim" for menu in menus):  # real runs mostly wait, even on an idle machine
            self.budget.made_up_s_max = settings.overtime_s
        self.unrecorded = 0
        """The number of measuring runs that ended, but are not in the record."""
        self._errors = 0
        self._pooled = defaultdict[str, Pooled](Pooled)
        self._overtime_s = settings.overtime_s
        self._allow_overtime()

    @property
    def has_mistake(self) -> bool:
        """Whether a run has shown a mistake in a target file."""
        return self._run_log.has_mistake

    def end_overtime(self) -> None:
        """Makes the usual budget apply to all further runs."""
        self._overtime_s = 0
        self._allow_overtime()

    def _allow_overtime(self) -> None:
        needs_run = self.settings.finishes_one_run and not any(run.searches for run in self.ended)
        self.budget.overtime = _ONE_RUN if needs_run else Cost(wall_s=self._overtime_s)

    @property
    def _is_stopped(self) -> bool:
        return self.has_mistake or (self.settings.stop_on_violation and self._run_log.has_violation)

    @property
    def _is_over(self) -> bool:
        """Whether a budget is used up, or the campaign has stopped at a violation or a mistake."""
        return self._is_stopped or self.budget.is_spent

    def pursue(self, *goals: Goal, observe: Observe | None = None, settings: Settings | None = None) -> None:
        """Executes the runs that some goals want, until none wants one that fits. Earlier goals have precedence."""
        for goal, errand, job, found in self._runs_for(goals, observe, settings or self.settings):
            self._record(goal.end(errand, self._run_log.run_of(errand, job, found), effects_of(found)), job, found)

    def _runs_for(
        self, goals: Sequence[Goal], observe: Observe | None, settings: Settings
    ) -> Iterator[tuple[Goal, Errand, Job, JudgedRun]]:
        def next_job() -> Job | None:
            running = [job.tag[1] for job in self._runner.running]
            for goal in goals:
                for errand in goal.due(running):
                    if job := self._admitted(errand, settings, observe):
                        goal.begin(errand)
                        return replace(job, tag=(goal, errand))
            return None

        jobs = (None if self._is_over else next_job() for _ in repeat(None))  # None ends them once no run is left
        for job, found in self._results(jobs):
            goal, errand = job.tag
            yield goal, errand, job, found

    def measure[Seen](self, errands: Sequence[Errand], observe: Observe[Seen] | None = None) -> list[Seen | None]:
        """Executes known runs. Returns what `observe` saw of each, or None if the run did not end."""
        self.pursue(goal := Errands(errands), observe=observe)
        return [cast("Seen | None", goal.seen.get(errand)) for errand in errands]

    def repeat_failures(self, plans: Sequence[Plan]) -> None:
        """An earlier failure keeps the size of its values, since a pass with another size would not show a fix."""
        errands = Errands(Errand(plan, LAST_FAILURE) for plan in plans)
        self.pursue(errands, settings=replace(self.settings, value_size=0))

    def try_out[Seen](
        self, plans: Sequence[Plan], observe: Observe[Seen], rejected: Seen | None = None
    ) -> list[Seen | None]:
        """Like `measure`, but the runs are neither recorded nor saved, and do not wait for a recovery.

        `rejected` stands for a run that ends with a usage error, as when the client cannot read the replies.
        """
        seen: dict[Errand, Seen | None] = dict.fromkeys(map(Errand, plans))
        settings = replace(self.settings, keeping=Keep.NONE, recovery_s=0)
        for _, errand, _, found in self._runs_for([Errands(seen)], observe, settings):
            self.unrecorded += 1
            seen[errand] = rejected if isinstance(found.error, UsageError) else _seen_by(observe, found)
        return list(seen.values())

    def execute[Seen](
        self, plan: Plan, observe: Observe[Seen], accounted: Callable[[Run], Run] | None = None
    ) -> Seen | None:
        """Executes one plan as it is. Returns what `observe` saw, or None if the run did not end.

        With `accounted`, which adds its experiments, the run counts like one of the search. Otherwise, only an error is
        recorded.
        """
        settings = replace(self.settings, recovery_s=0, keeping=self.settings.keeping if accounted else Keep.NONE)
        seen, errand = None, Errand(plan, schedule="", takes_seed=True, may_fill_table=False)
        admitted = self._admitted(errand, settings, observe)
        for job, found in self._results(iter([admitted and replace(admitted, expects=plan.expect)])):
            run, seen = self._run_log.run_of(errand, job, found), _seen_by(observe, found)
            if accounted:
                self._record(accounted(run), job, found)
            elif run.verdict is Verdict.ERROR:
                self._record(replace(run, is_measuring=True, schedule=MEASURING), job, found)
            else:
                self.unrecorded += 1
        return seen

    def _admitted(self, errand: Errand, settings: Settings, observe: Observe | None) -> Job | None:
        """Returns the job of an errand, unless the campaign is over or the run cannot begin now."""
        plan, is_measuring = errand.plan, not errand.takes_seed
        if self._is_over:
            return None
        recovery_s = self._recovery_s(plan) if settings.recovery_s is None else _after_quiet(plan, settings.recovery_s)
        fields: dict[str, float | None] = {"value_size": settings.value_size or plan.value_size, "recovery": recovery_s}
        has_situations = (errand.target or plan.target.name) in self._run_log.with_situations
        # Only the runs of a table wait for writes that no claim protects. The time of the others is for finding bugs.
        measures_situation = has_situations and is_measuring and errand.may_fill_table
        fills_table = measures_situation or (errand.takes_seed and errand.may_fill_table)
        fields["patience"] = recovery_s if fills_table or not recovery_s else None
        pooled = self._pooled[plan.target.name]
        plan = pooled.planned(plan.with_quotas(settings.quotas).model_copy(update=fields))
        if not self._runner.admits(plan):
            return None
        has_no_claim = is_measuring and is_unclaimed(plan)
        return Job(
            plan,
            plan.expect if has_no_claim else (),
            KeepProofs(settings.keeping, self._run_log.proven, has_situations),
            partial(EffectsObserver, observe, measures_models=measures_situation),
            study=study,
            overrun_s=self._overrun_s(plan),
            may_wait_longer=settings.recovery_s is None and not (has_no_claim or self._run_log.has_violation),
            pooled=pooled,
            is_measuring=is_measuring,
            # Other runs would have to check their claims while they run.
            reports_progress=all(menu.runs_programs for menu in self._menus),
        )

    def _overrun_s(self, plan: Plan) -> float:
        """Returns the CPU time at which a run is ended early. A quota that the user has set replaces it."""
        profile = self.profiles.get(plan.target.name)
        if profile is None or plan.quotas.cpu:
            return math.inf
        passed_s = (run.cpu_s for run in self.ended if run.target == plan.target.name and run.verdict is Verdict.PASS)
        return overrun_s(plan, profile, max([self.budget.estimates.of(plan).cpu_s, *passed_s]))

    def _recovery_s(self, plan: Plan) -> float:
        declared_s = max((one.recovery_s or 0 for one in self._menus if one.target.name == plan.target.name), default=0)
        return with_deadline(plan, declared_s).recovery

    def _results(self, jobs: Iterator[Job | None]) -> Iterator[_Ended]:
        for job, found in () if self._is_stopped else self._runner.as_completed(jobs):
            if not found.is_abandoned:
                self._pooled[job.plan.target.name] = self._pooled[job.plan.target.name].plus(found.sampled)
                yield job, found
            if self._is_stopped:
                return

    def _record(self, run: Run, job: Job, found: JudgedRun) -> None:
        self._run_log.add(run, job.plan, found)
        if run.is_unexplained_outage:  # the overtime is for reaching a pass
            self._overtime_s = 0
        self._allow_overtime()
        if run.failures and run.folder and job.plan.cluster.name == "sim":
            self.to_replay.append(run)
            if not budget_cpu_s():
                _reserve(self.to_replay, self.budget)
        self._errors = self._errors + 1 if run.verdict is Verdict.ERROR and not found.has_exceeded_quota else 0
        culprit, details = blame_for_error(run.problem)
        has_never_started = self._errors == len(self.ended) and culprit == NEVER_STARTED
        if self._errors >= (_FAILED_STARTS_MAX if has_never_started else ERRORS_MAX):
            raise HarnessError(f"{culprit} in {self._errors} runs in a row; last error: {details}")


def _after_quiet(plan: Plan, recovery_s: float) -> float:
    """Returns the user's `recovery`, plus a schedule's quiet time if that outlasts it. No request is made meanwhile."""
    is_outlasted = plan.recovery and 0 < recovery_s <= plan.settle
    return recovery_s + plan.settle if is_outlasted else recovery_s


def _seen_by[Seen](_observe: Observe[Seen] | None, found: JudgedRun) -> Seen | None:
    """Returns the result of a run's observer, whose type was lost on the way from the worker."""
    return cast("Seen | None", effects_of(found).seen)


# Reduces the failures that a campaign presents, or only replays their runs so that the reports show the messages.
#
# A replay takes as long as the run. It therefore comes after the search, and only for one run of each failure.

_REPLAY_RUNS = 1.5
"""The cost of a replay, in runs. Recording the messages makes it slower."""

_RESERVED_SHARE = 0.25
"""The most that the replays may take from the search. A replay can be made later, and the verdict does not need it."""


def _replay(runs: Sequence[Run], runs_root: Path, budget: Budget) -> None:
    """Replays the runs for which the budget has room. The report of any other says how to get the messages."""
    for run in runs:
        folder = RunFolder(runs_root / run.folder)
        if budget.affords(_cost([run])):
            with explaining("the failure was not replayed", _log.debug):
                record_messages(folder)
        else:
            remedy = f"to get them, run: splitbrain replay {folder.path}"
            _log.warning("note: the budget left no time to record the messages of a failure; %s", remedy)


def _reduce_failures(record: Record, runs_root: Path, jobs: int, follow: Follow | None) -> None:
    """Reduces each failure that has occurred in the latest invocation."""
    call = len(record.calls) - 1
    for distinct in findings(record.runs):
        shown, failure = distinct.shown(record, call), distinct.failure
        if distinct.times(call) and shown.folder:
            folder = RunFolder(runs_root / shown.folder)
            named = KnownFailure.named(failure.claim, failure.anomaly, failure.subject, failure.cause)
            with explaining("the failure was not reduced", _log.debug):
                inherit(folder, [RunFolder(runs_root / run.folder) for run in distinct.runs if run.folder])
                if finding := Findings.read(folder).leading(named.claim, named.matches):
                    reduce_finding(folder, finding, jobs, follow)


def _reserve(runs: Sequence[Run], budget: Budget) -> None:
    """Holds back what `_replay` will cost for some simulated runs."""
    if budget.is_limited:
        budget.reserved = _cost(_best_runs(runs)).at_most(budget.limit * _RESERVED_SHARE)


def _best_runs(runs: Sequence[Run]) -> list[Run]:
    return list({finding.best.folder: finding.best for finding in findings(runs) if finding.best.folder}.values())


def _cost(runs: Sequence[Run]) -> Cost:
    return sum((Cost(run.wall_s, run.cpu_s) for run in runs), Cost()) * _REPLAY_RUNS
