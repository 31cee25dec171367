# mypy: disallow-any-explicit
"""Orders the runs of a gate, and reduces the failures that they show."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import date
from functools import partial
from itertools import product
from pathlib import Path

from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch.budget import Budget
from splitbrain.harness.batch.failure_identity import Judged, JudgedRun, KnownFailure, Violation
from splitbrain.harness.batch.judged_run import Job, Keep, Observe
from splitbrain.harness.batch.longer_runs import has_deadline
from splitbrain.harness.batch.pool import Pool, WorkerPool, local_processors
from splitbrain.harness.batch.runner import Runner, Steps
from splitbrain.harness.documents.run import Finding
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.failures import findings
from splitbrain.harness.failures.findings import Follow, presented
from splitbrain.harness.gate import mishaps
from splitbrain.harness.gate.baseline import Accepted, Counterexample
from splitbrain.harness.gate.case import CaseStatus
from splitbrain.harness.gate.case_runs import runs_wanted_for_claim
from splitbrain.harness.gate.claims_file import Case
from splitbrain.harness.gate.memory import Memory
from splitbrain.harness.gate.plans import PlannedRun, Purpose
from splitbrain.harness.gate.recheck import FaultsObserver, Recheck, failure_of
from splitbrain.harness.gate.series import Charges, Series, StartedRun, plan_to_execute, series_of
from splitbrain.harness.history.events import NO_CRASH
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.running.outcome import Outcome
from splitbrain.harness.search.effects import EffectsObserver
from splitbrain.harness.search.readings import Instruments

# Cases with the same plan share their runs, because checking one more claim is much cheaper than executing another run.
# Each such group has a `Series` of runs. The series take turns, so that even a small budget covers every plan. In each
# round, those with the most faults and cases go first, but a series whose cases lack a verdict precedes all others. A
# failure is remembered as soon as it is counted.
#
# Simulated runs use all cores. Runs on real nodes execute afterwards.

Watch = Callable[[Sequence[CaseStatus], Sequence[Plan]], None]
"""A progress callback. The arguments are the status of each case and the plans in progress."""

_KEEPING = {Purpose.MEASURING: Keep.FAILURES, Purpose.TRIAL: Keep.NONE, Purpose.SAMPLE: Keep.NONE}

_OBSERVERS: Mapping[Purpose, Observe] = {
    Purpose.REPLAY: FaultsObserver,
    Purpose.WRITTEN: FaultsObserver,
    Purpose.MEASURING: partial(EffectsObserver, Instruments),
    Purpose.TRIAL: Instruments,
    Purpose.ESSENTIAL: partial(EffectsObserver, None),
    Purpose.SEARCHED: partial(EffectsObserver, None),
}


@dataclass(frozen=True, slots=True)
class Settings:
    """The settings of a gate.

    `budget_s` and `cpu_budget_s` are the wall time and the CPU time of the whole gate.

    `remembered` maps the names of cases to seeds that failed, in addition to those in `memory`.
    """

    runs_root: Path
    workers: int
    budget_s: float = float("inf")
    keeps_all: bool = False
    accepted: Sequence[Accepted] = ()
    remembered: Mapping[str, int] = field(default_factory=dict)
    today: date = field(default_factory=date.today)
    pool: Callable[[int], Pool] = WorkerPool
    cpu_budget_s: float = float("inf")
    collects: bool = False
    """Whether a case goes on after a violation, so that one update of the baseline can accept them all."""
    has_other_runs: bool = False
    """Whether the seeds or the cluster differ from those of the claims file, to which a baseline's figures refer."""
    saves_runs: bool = True
    """False if only the verdicts matter. The report of a failed run costs more than the run."""
    memory: Memory | None = None
    """The failures of earlier gates. It also receives the new ones."""
    keeps_examples: bool = False
    """Whether one passing run of each case is saved, to which the gate's page can link."""


class Interrupted(KeyboardInterrupt):
    """The interrupt of a gate, with the status of each case at that moment."""

    def __init__(self, standings: list[CaseStatus]) -> None:
        super().__init__()
        self.standings = standings


def run_cases(
    cases: Sequence[Case], settings: Settings, watch: Watch | None = None, follow: Follow | None = None
) -> list[CaseStatus]:
    """Executes runs until every case has a verdict or the budget is spent, and returns each case's status in order.

    Each new failure is then reduced, of which `follow` is told.
    An interrupt stops the runs in progress, and is re-raised as `Interrupted`.
    """
    standings = [status_of(case, settings) for case in cases]
    budget = Budget(settings.budget_s, settings.cpu_budget_s)
    turns = _Turns(standings, settings, budget)
    try:
        with Runner(settings.pool(settings.workers), settings.runs_root, budget) as runner:
            if watch:
                runner.watch = lambda jobs: watch(standings, [job.tag.planned.plan for job in jobs])
            for job, run in runner.as_completed(turns.jobs(runner.admits)):
                turns.count(job, run)
                if turns.is_decided:
                    break  # the runs in progress could change nothing
    except KeyboardInterrupt:
        for standing in standings:
            standing.is_interrupted = standing.wants > 0
        _conclude(standings, settings, "the gate was interrupted")
        raise Interrupted(standings) from None
    _conclude(standings, settings, turns.charges.ending)
    try:
        reduce_failures(standings, min(settings.workers, local_processors()), follow)
    except KeyboardInterrupt:
        raise Interrupted(standings) from None
    finally:
        _remember(standings, settings)  # the reductions have measured the rates
    return standings


def decide(case: Case, settings: Settings) -> Steps[CaseStatus]:
    """Makes the runs of one case one by one, as an experiment beside others. It has no budget and reduces nothing."""
    standing = status_of(case, settings)
    turns = _Turns([standing], settings, Budget())
    for job in filter(None, turns.jobs(lambda _plan: True)):
        turns.count(job, (yield job))
    _conclude([standing], settings, turns.charges.ending)
    return standing


def status_of(case: Case, settings: Settings) -> CaseStatus:
    """Returns the status of a case before its first run."""
    failures = [failure for failure in settings.memory.failures if failure.case == case.name] if settings.memory else []
    if case.name in settings.remembered:
        failures.append(failure_of(case, settings.remembered[case.name], settings.today))
    rechecks = [
        Recheck(failure, case, among=len(failures), file=settings.memory.file_of(failure) if settings.memory else None)
        for failure in failures
    ]
    return CaseStatus(
        case,
        settings.accepted,
        settings.today,
        collects=settings.collects,
        rechecks=rechecks,
        has_other_runs=settings.has_other_runs,
    )


def _conclude(standings: Sequence[CaseStatus], settings: Settings, ending: str) -> None:
    for standing in standings:
        if runs_wanted_for_claim(standing) or standing.is_interrupted:
            standing.given_up = f"{ending} after {standing.tally.runs} of the required runs"
        if standing.verdict is Verdict.PASS and any(recheck.purpose is Purpose.REPLAY for recheck in standing.rechecks):
            standing.has_untried_failure = True
            standing.given_up = f"{ending} before the plan of an earlier failure was tried"
        standing.conclude(ending=ending)
    _remember(standings, settings)


def _remember(standings: Sequence[CaseStatus], settings: Settings) -> None:
    if settings.memory:
        for standing in standings:
            settings.memory.update(standing)


class _Turns:
    """Says which series has the next run, and counts the results."""

    def __init__(self, standings: Sequence[CaseStatus], settings: Settings, budget: Budget) -> None:
        self._standings = standings
        self._settings = settings
        self._budget = budget
        self._every = series_of(standings)
        self._running = 0
        self.charges = Charges(budget)

    @property
    def is_decided(self) -> bool:
        return not any(series.wants for series in self._every)

    def jobs(self, admits: Callable[[Plan], bool]) -> Iterator[Job | None]:
        # The variations of simulated failures may have waited for the verdicts of real runs.
        for is_simulated in (True, False, True):
            of_kind = [series for series in self._every if series.is_simulated is is_simulated]
            while True:
                series, run = self._next(of_kind) or (None, None)
                if series and run and admits(run.plan):
                    self._running += 1
                    yield _job(series.start(run), self._settings)
                elif self._running:
                    yield None
                else:
                    break

    def _next(self, every: Sequence[Series]) -> tuple[Series, PlannedRun] | None:
        """Returns the next run of the most urgent series that has had the fewest. Ties go to the highest weight."""
        for series in sorted(every, key=lambda series: (-series.urgency, series.started, -series.weight)):
            run = series.upcoming()
            if run and self._budget.fits(run.plan) and not any(map(series.waits_for, self._standings)):
                return series, run
        return None

    def count(self, job: Job, run: JudgedRun) -> None:
        started: StartedRun = job.tag
        self._running -= 1
        if run.is_abandoned:
            started.series.drop(started)
        else:
            self.charges.add(started, run)
            started.series.end(started, replace(run, seed=started.planned.seed))
        _remember(started.series.standings, self._settings)


@dataclass(frozen=True, slots=True)
class _Keeping:
    """Applies a policy to what is new in a run, because saving a failed run costs as much as the run.

    `seen` has the failures that each of the `cases` has shown already, or None if the case is decided. `accepted` has
    the entries of the baseline for which there is a run.
    """

    policy: Keep
    cases: Sequence[str]
    seen: Sequence[frozenset[KnownFailure] | None]
    accepted: Sequence[Accepted] = ()

    def wants(self, outcome: Outcome, judged: Sequence[Judged]) -> bool:
        new = [result for result in judged[len(self.cases) :] if not self._is_accepted_crash(result)]
        for case, seen, result in zip(self.cases, self.seen, judged, strict=False):
            failures = {failure for violation in result.sightings for failure in KnownFailure.all_in(case, violation)}
            if seen is not None and (
                result.lacking or not failures or not all(map(self._is_accepted, failures - seen))
            ):
                new.append(result)
        return self.policy.wants(outcome, new)

    def _is_accepted_crash(self, result: Judged) -> bool:
        failures = (
            failure
            for case, violation in product(self.cases, result.sightings)
            for failure in KnownFailure.all_in(case, violation)
        )
        return result.claim == NO_CRASH and bool(result.sightings) and all(map(self._is_accepted, failures))

    def _is_accepted(self, failure: KnownFailure) -> bool:
        return any(entry.names(failure) for entry in self.accepted)


def _job(started: StartedRun, settings: Settings) -> Job:
    standings, run = started.series.standings, started.planned
    cases = [standing.case for standing in standings]
    plan = plan_to_execute(run, standings)
    expects = [case.expect.to_json() for case in cases]
    if run.purpose is not Purpose.TRIAL:
        expects += mishaps.further_expectations(cases)
    subjects = [case.failure for case in cases if case.is_regression]
    may_prove_fix = bool(subjects) or run.purpose is Purpose.VARIATION
    keeps_pass = settings.keeps_all or (settings.keeps_examples and started.is_example)
    policy = _KEEPING.get(run.purpose, Keep.ALL if keeps_pass else Keep.TELLING)
    seen = [frozenset(standing.acceptance.occurrences) if standing.wants else None for standing in standings]
    accepted = [entry for standing in standings for entry in standing.known]
    keep = _Keeping(policy if settings.saves_runs else Keep.NONE, [case.name for case in cases], seen, accepted)
    job = Job(plan, expects, keep, _OBSERVERS.get(run.purpose), is_measuring=run.purpose.measures, tag=started)
    # One run of a series is enough. The others often have load after their faults, or repeat the same script.
    job = replace(job, needs_busy_recovery=run.purpose is Purpose.WRITTEN and run.seed == cases[0].plan.seed)
    if may_prove_fix:
        return replace(job, subjects=subjects)
    # Each loss that a baseline accepts would pay for a long wait.
    return replace(job, may_wait_longer=not (accepted or any(has_deadline(case.plan) for case in cases)))


# Reduces the failures that a gate shows.


def reduce_failures(standings: Sequence[CaseStatus], jobs: int, follow: findings.Follow | None) -> None:
    """Reduces the first run of each failure that is neither expected nor in the baseline, and shows the result."""
    examples = [example for standing in standings for example in standing.acceptance.new.values()]
    done: list[tuple[str, Finding]] = []
    for example in examples:
        finding = example.sighting.finding
        if not (example.folder and finding) or (example.folder, finding) in done:
            continue
        done.append((example.folder, finding))
        folder = RunFolder(Path(example.folder))
        try:
            findings.reduce_finding(folder, finding, jobs, follow)
        finally:
            _replace_violation(standings, example, _as_presented(example.sighting, folder, finding))


def _as_presented(violation: Violation, folder: RunFolder, finding: Finding) -> Violation:
    """The operations of the recorded run's proof would not fit the story of the smallest run."""
    finding = presented(folder, finding)
    return replace(violation, finding=finding, witness=() if "smallest" in finding else violation.witness)


def _replace_violation(standings: Sequence[CaseStatus], reduced: Counterexample, violation: Violation) -> None:
    def updated(example: Counterexample) -> Counterexample:
        if (example.folder, example.sighting.finding) != (reduced.folder, reduced.sighting.finding):
            return example
        return replace(
            example, sighting=replace(example.sighting, finding=violation.finding, witness=violation.witness)
        )

    for standing in standings:
        new = standing.acceptance.new
        new |= {failure: updated(example) for failure, example in new.items()}
        standing.shown = standing.shown and updated(standing.shown)
