# mypy: disallow-any-explicit
"""Verifies a fix, by comparing how often the variations of a failing plan fail before and after a change.

`FixTest` says which runs a changed build must pass, and what follows from each. `Verification` makes them for `verify`
and `test`, and the gate schedules them among its other runs.
"""

import hashlib
import math
from collections.abc import Callable, Collection, Generator, Iterator, Sequence
from dataclasses import dataclass, field
from enum import Enum, auto
from functools import cached_property, partial
from itertools import count, islice, takewhile

from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch import builds
from splitbrain.harness.batch.attempts import Attempt, Attempts
from splitbrain.harness.batch.budget import Budget
from splitbrain.harness.batch.evidence import CONFIDENCE, RARER, runs_needed
from splitbrain.harness.batch.failure_identity import KnownFailure
from splitbrain.harness.contracts.checker import Expectation
from splitbrain.harness.documents.commands import VerifyDocument
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.failures import record
from splitbrain.harness.failures.failing_run import BUILD, with_drawn_load
from splitbrain.harness.failures.harder_plans import SECOND_FAULTS, harder_plans, with_frequent_crashes
from splitbrain.harness.failures.new_build import identity
from splitbrain.harness.failures.record import FAILURES_ENOUGH, FailureRate, FixProgress, FixRuns, SampleRun, is_futile
from splitbrain.harness.failures.reduction import StoredReduction
from splitbrain.harness.failures.reliable_plans import awaited_faults, with_families, with_substitutes
from splitbrain.harness.history.faults import fault_spans
from splitbrain.harness.history.history import History
from splitbrain.harness.plans.experiment import resolve, secrets_of
from splitbrain.harness.plans.inputs import REVISION
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.plans.stored import plan_to_repeat
from splitbrain.harness.plans.targets import GIVEN_OPTIONS
from splitbrain.harness.plans.variations import rotated_keys, variation
from splitbrain.harness.running.admission import check_nodes
from splitbrain.harness.verdicts.rule import RunResult

_OLD_BUILD_SHARE = 0.5
"""The share of the budget after which the measurement of the old build ends."""

_AS_RECORDED, _AS_RECORDED_IF_UNREACHED = 2, 6
"""The passes with all faults of the recorded run that must follow those of the reduced plan.

They reach the defect on other paths, which half a fix leaves open. If the new build no longer does what the reduced
plan waits for, only they can find the defect in its new place.
"""

_UNDECIDED_AS_RECORDED_MAX = 3
"""A correct build may lack the coverage for a pass in one run, but rarely in this many."""

_RECURRENCE = 0.99
"""The probability with which an old build should show its failure when its rate is measured again."""

_UNNAMED_NODES = (
    "the stored plan does not name the nodes of its faults, and the nodes have changed: "
    "restore the old build, and find the failure again"
)

_ACTIVITIES = {"old build": "counting how often it fails", "new build": "testing the changed system"}

_CONCLUSIONS = {Verdict.PASS: "fixed", Verdict.FAIL: "still failing"}


class Step(Enum):
    VARIATIONS = auto()
    AS_RECORDED = auto()
    HARDER = auto()
    CRASHING = auto()
    DONE = auto()


_MISSING = {
    Step.AS_RECORDED: "runs with all faults of the recorded run must pass too",
    Step.HARDER: "the runs with a larger load and with a second fault are missing",
    Step.CRASHING: "the runs with frequent crashes are missing",
}


@dataclass(kw_only=True)
class FixTest:
    """The runs that a changed build must pass. It makes none itself, and any later command can continue `progress`.

    Attributes:
        old: How often the variations of the old build have failed, if that is known.
        reduced: The plan whose variations must pass.
        recorded: The plan that has found the failure.
        claimed: The types of fault that the violated claim allows at any time, or None if it allows no harder plan.
        first: The number of the first variation.
        enough: The passes that suffice whatever the rate. Without this and a rate, runs can only refute a fix.
        as_claimed: Gives a harder plan the settings that the claim states.
        vary: Returns a variation of a plan. Only `variation` itself may move the faults.
        tries: The runs of this command, of which `passes` have passed.
        has_passed_variation: Whether one of those passes is a variation of the reduced plan.
        veto: The run that has failed, hung or ended in an error. No number of passes can make up for it.
    """

    progress: FixProgress
    old: FailureRate | None
    reduced: Plan
    recorded: Plan
    expect: Expectation
    claimed: Collection[str] | None
    first: int
    confidence: float = CONFIDENCE
    enough: int | None = None
    as_claimed: Callable[[Plan], Plan] = lambda plan: plan
    vary: Callable[[Plan, int], Plan] = variation
    tries: int = 0
    passes: int = 0
    has_passed_variation: bool = False
    veto: RunResult | None = None
    _undecided_as_recorded: int = 0

    @property
    def needed(self) -> int | None:
        """The variations that must pass. With substitutes, the undecided runs of the old build would have passed.

        A plan's operations must also pass on each key, because half a fix may cover only some.
        """
        if self.old is None:
            return self.enough
        runs = self.old.tried if self.progress.has_substitutes else self.old.runs
        by_rate = runs_needed(self.old.failed, runs, self.confidence, self.excess_undecided)
        by_rate = by_rate and max(by_rate, rotated_keys(self.reduced))
        return min(filter(None, (by_rate, self.enough)), default=None)

    @property
    def excess_undecided(self) -> int:
        """The undecided variations that may hide the failure.

        They are those beyond the old build's share, or beyond those with a gap that has not hidden it there.
        """
        old, new = self.old, self.progress
        usual = new.tried * (1 - old.runs / old.tried) if old and old.tried and not new.has_substitutes else 0
        return max(new.tried - new.passed - max(round(usual), new.with_known_gap), 0)

    @property
    def has_hope(self) -> bool:
        """Whether further runs of this command may still show a fix. Each excess undecided run asks for more passes."""
        is_unbounded = self.enough is None and self.excess_undecided >= FAILURES_ENOUGH
        is_unclear = is_futile(self.passes, self.tries) or self._undecided_as_recorded >= _UNDECIDED_AS_RECORDED_MAX
        return not (self.veto or is_unbounded or is_unclear)

    @property
    def step(self) -> Step:
        if self.needed is None:
            return Step.VARIATIONS
        return next((step for step in Step if self._missing_in(step) > 0), Step.DONE)

    @property
    def wants(self) -> int:
        """The runs that the current step still needs, if there is hope."""
        return max(self._missing_in(self.step), 0) if self.has_hope else 0

    @property
    def verdict(self) -> Verdict:
        if self.veto:
            return self.veto.verdict
        return Verdict.PASS if self.step is Step.DONE else Verdict.INCONCLUSIVE

    def _missing_in(self, step: Step) -> int:
        progress = self.progress
        match step:
            case Step.VARIATIONS:
                return self.needed - progress.passed if self.needed else _AS_RECORDED_IF_UNREACHED - progress.tried
            case Step.AS_RECORDED if self._as_recorded:
                wanted = _AS_RECORDED_IF_UNREACHED if progress.has_substitutes else _AS_RECORDED
                return wanted - progress.passed_as_recorded
            case Step.HARDER:
                return len(self._harder) - progress.tried_harder
            # A system that serves nothing between the crashes gets no more of them.
            case Step.CRASHING if progress.passed_crashing == progress.tried_crashing:
                return len(self._crashing) - progress.tried_crashing
        return 0

    def plans(self) -> Iterator[Plan]:
        """Returns the next plans of the current step. After the last step, they are further variations."""
        progress = self.progress
        match self.step:
            case Step.AS_RECORDED if self._as_recorded:
                plan, first = self._as_recorded, progress.tried_as_recorded
            case Step.HARDER:
                return iter(self._harder[progress.tried_harder :])
            case Step.CRASHING:
                return map(self.vary, self._crashing[progress.tried_crashing :], count(progress.tried_crashing))
            case _:
                plan = with_substitutes(self.reduced) if progress.has_substitutes else self.reduced
                first = self.first + progress.tried
        return map(partial(self.vary, plan), count(first))

    def note(self, result: RunResult, injected: Collection[str] = (), *, has_known_gap: bool = False) -> bool:
        """Counts the run of the next plan, and returns whether the plans that followed it are still wanted.

        `injected` are the IDs of its faults. A harder plan that is undecided is not repeated.
        """
        step, progress, has_passed = self.step, self.progress, result.verdict is Verdict.PASS
        if result.verdict in (Verdict.FAIL, Verdict.ERROR) or result.is_outage:
            self.veto = result
        elif not has_passed and step is Step.VARIATIONS and self._may_have_waited_in_vain(injected):
            progress.has_substitutes = True
            return False
        if result.verdict is Verdict.FAIL:
            return False
        self.tries += 1
        self.passes += has_passed
        match step:
            case Step.AS_RECORDED:
                progress.tried_as_recorded += 1
                progress.passed_as_recorded += has_passed
                self._undecided_as_recorded += not has_passed
            case Step.HARDER:
                progress.tried_harder += 1
                progress.passed_harder += has_passed
            case Step.CRASHING:
                progress.tried_crashing += 1
                progress.passed_crashing += has_passed
            case _:
                progress.tried += 1
                progress.passed += has_passed
                self.has_passed_variation |= has_passed
                progress.with_known_gap += has_known_gap
        return self.step is step and self.has_hope

    def _may_have_waited_in_vain(self, injected: Collection[str]) -> bool:
        if self.progress.has_substitutes or self.needed is None or self.vary is not variation:
            return False
        return self.reduced.failover_waits > 0 or not set(awaited_faults(self.reduced)) <= set(injected)

    @cached_property
    def _as_recorded(self) -> Plan | None:
        """The recorded plan, unless the reduced one is no smaller."""
        if self.recorded == self.reduced:
            return None
        reduced, recorded = self.reduced, passable(self.recorded, self.progress)
        if misfit(recorded):  # one of its needless faults names a node that is gone
            recorded = with_drawn_load(reduced, recorded).model_copy(update={"time": max(reduced.time, recorded.time)})
        is_larger = recorded.time > reduced.time or set(recorded.families) > set(reduced.families)
        is_different = (recorded.nemeses, recorded.operations) != (reduced.nemeses, reduced.operations)
        return recorded if is_larger or is_different else None

    @cached_property
    def _harder(self) -> list[Plan]:
        if self.claimed is None:
            return []
        reduced, recorded = passable(self.reduced, self.progress), passable(self.recorded, self.progress)
        plans = map(self.as_claimed, harder_plans(reduced, recorded, self.expect, self.claimed))
        return [plan for plan in plans if not misfit(plan)]

    @cached_property
    def _crashing(self) -> list[Plan]:
        plans = with_frequent_crashes(passable(self.reduced, self.progress), self.expect, self.claimed or ())
        return [plan for plan in map(self.as_claimed, plans) if not misfit(plan)]


def passable(plan: Plan, progress: FixProgress) -> Plan:
    """Returns a plan that a fixed program can pass, even if it no longer does what a fault waits for."""
    return with_substitutes(plan) if progress.has_substitutes or awaited_faults(plan) else plan


@dataclass(slots=True)
class Verification:
    """The state of a verification. `build` has the new target, and `test` counts its runs in `progress`.

    `failing` is a plan with which the new build fails. If it violates another claim, `violation` describes how.
    `obstacle` is the reason why no number of passes would show a fix, and `notes` qualify the conclusion.
    `assumptions` are those of the first passing run that has any. The build `has_changed` if its settings differ from
    those of the recorded run, or if there are `changed_files`. `found_by` replaces the recorded plan if that was
    itself reduced. `second_faults` are the types of fault with which the reduced plan may be combined.
    """

    folder: RunFolder
    failure: KnownFailure
    build: Plan
    confidence: float
    stage: str = "starting"
    old: FailureRate | None = None
    failing: Plan | None = None
    why_undecided: str = "it was undecided in an earlier command"
    violation: str = ""
    obstacle: str = ""
    notes: list[str] = field(default_factory=list)
    assumptions: Sequence[str] = ()
    found_by: Plan | None = None
    second_faults: Collection[str] = SECOND_FAULTS
    test: FixTest | None = field(default=None, init=False)
    progress: FixProgress = field(default_factory=FixProgress, init=False)
    changed_files: Sequence[str] = field(default=(), init=False)
    has_changed: bool = field(default=False, init=False)

    def run(self, pool: Attempts, budget_s: float, cpu_budget_s: float = math.inf) -> None:
        """Measures until there is a conclusion or a budget is spent. The state stays valid after an interrupt."""
        pool.budget = Budget(budget_s, cpu_budget_s)
        self._compare_builds()
        for attempt in self._old_runs(pool):
            if not attempt.failed and not attempt.passed:
                self.why_undecided = attempt.why
            if attempt.failed and not self.has_changed:
                self.failing = self.failing or attempt.plan
        if not (self.failing or self.obstacle) and (self._rate or self.changed_files):
            self.test_new_build(pool)

    @property
    def _rate(self) -> FailureRate | None:
        return self.old if self.old and self.old.failed else None

    def _compare_builds(self) -> None:
        self.changed_files = builds.changed_since(self.folder)
        self.has_changed = bool(self.changed_files) or identity(self.build) != identity(self._recorded)

    @property
    def _recorded(self) -> Plan:
        return plan_to_repeat(self.folder)

    def test_new_build(self, pool: Attempts) -> None:
        """Runs the new build, beginning where an earlier command has stopped. Without a rate, it can only fail."""
        self._compare_builds()
        old, recorded = self._rate, self._without_idle_faults(self._recorded_plan())
        reduced = old.plan_of(self.build) if old else passable(recorded, self.progress)
        if why := misfit(reduced):
            self.obstacle = f"the faults of the failure do not fit the new build: {why}"
            return
        self.stage = "new build"
        claimed = self._claimed_faults(reduced)
        if old:
            self.progress = _earlier_runs(self.folder, self.failure, self.build, old, claimed, pool)
        self.test = test = FixTest(
            progress=self.progress,
            old=old,
            reduced=reduced,
            recorded=recorded,
            expect=Expectation.parse(self.failure.expect),
            claimed=claimed,
            first=old.next_variation if old else 0,
            confidence=self.confidence,
        )
        try:
            while test.wants and self._take_step(pool, test):
                pass
        finally:
            if test.veto and record.read(self.folder, self.failure).fix:  # the passes of this build are void
                record.update(self.folder, self.failure, fix=None)
            self.obstacle = self._obstacle_of(test)

    def _take_step(self, pool: Attempts, test: FixTest) -> bool:
        """Makes the runs that the current step lacks, and returns whether the budget had room for any."""
        has_run = False
        for attempt in pool.of(takewhile(lambda _: pool.budget.within(), islice(test.plans(), test.wants))):
            has_run = True
            self._remember(attempt)
            is_impossible = not attempt.is_valid and test.step is not Step.VARIATIONS  # that is no error of the build
            verdict = Verdict.INCONCLUSIVE if is_impossible else attempt.verdict
            result = RunResult(verdict, attempt.why, attempt.is_outage)
            has_known_gap = test.old is not None and test.old.could_have_shown_failure(attempt)
            goes_on = test.note(result, attempt.injected, has_known_gap=has_known_gap)
            if isinstance(self.progress, FixRuns) and not test.veto:
                _store_runs(self.folder, self.failure, self.progress, attempt)
            if not goes_on:
                break
        return has_run

    def _remember(self, attempt: Attempt) -> None:
        if attempt.passed:
            self.assumptions = self.assumptions or attempt.assumptions
        elif attempt.failed:
            self.failing = attempt.plan
        elif attempt.violated is not None:
            self.failing = attempt.plan.model_copy(update={"expect": [attempt.violated]})
            self.violation = attempt.why
        else:
            self.why_undecided = attempt.why

    def _obstacle_of(self, test: FixTest) -> str:
        last = "" if self.undecided else f"; the last run: {self.why_undecided}"
        if test.veto and test.veto.verdict is Verdict.ERROR:
            return f"a run ended in an error: remove its cause, and run this command again{last}"
        if test.veto and test.veto.is_outage:
            return f"the failure may only have changed its form, so further passes would prove nothing{last}"
        if test.veto or test.step not in _MISSING:
            return ""
        return _MISSING[test.step] + (last if not test.has_hope else ": give it a larger budget")

    def _claimed_faults(self, reduced: Plan) -> list[str]:
        """Returns the types of fault that the target's violated claim covers together with those of the failure."""
        claims = [claim for claim in resolve(reduced).offer.claims if claim.id == self.failure.claim]
        return [
            family
            for family in (*self.second_faults, *reduced.families)
            if any(claim.speaks_for(reduced.workload.name, [*reduced.families, family]) for claim in claims)
        ]

    def _recorded_plan(self) -> Plan:
        """Returns the plan of the recorded run for the new build."""
        recorded = self.failure.checked_by(self.found_by or self._recorded)
        fields = {name: value for name, value in self.build if name in (*BUILD, "nodes", "names")}
        return recorded.model_copy(update=fields)

    def passable(self, plan: Plan) -> Plan:
        return passable(self._without_idle_faults(plan), self.progress)

    def _without_idle_faults(self, plan: Plan) -> Plan:
        """No run passes with a type of fault that has no effect. It is left out, unless the failure may need it."""
        needed = self.old.plan_of(self.build).families if self.old else plan.families
        idle = _families_without_effect(self.folder).difference(needed)
        return with_families(plan, set(plan.families) - idle) if idle else plan

    @property
    def tried(self) -> int:
        """The variations of the new build, and any run of it that has failed."""
        return self.progress.tried + bool(self.test and self.failing)

    @property
    def passed(self) -> int:
        return self.progress.passed

    @property
    def undecided(self) -> int:
        return self.progress.tried - self.progress.passed

    @property
    def needed(self) -> int | None:
        if self.test:
            return self.test.needed
        return runs_needed(self.old.failed, self.old.runs, self.confidence) if self.old else None

    @property
    def has_only_failed_larger_plan(self) -> bool:
        """Whether the reduced plan has passed, and only a run with more faults or a larger load has failed."""
        return self.failing is not None and self.needed is not None and self.passed >= self.needed

    @property
    def has_substitutes(self) -> bool:
        return self.progress.has_substitutes

    def _old_runs(self, pool: Attempts) -> Iterator[Attempt]:
        """Measures the old build, unless the stored rate suffices or the run's plan no longer names that build."""
        recorded = self._recorded
        goes_on = partial(pool.budget.within, _OLD_BUILD_SHARE)
        self.stage = "old build"
        stored = FailureRate.read(self.folder, self.failure)
        if stored is None:
            yield from self._reduced(pool)
        else:
            self.old = stored
            is_left_to_seed = any(entry.is_converted for entry in stored.plan_of(recorded).script)
            if is_left_to_seed and self.build.names != recorded.names:
                self.obstacle = _UNNAMED_NODES
            if stored.revision != REVISION:
                if not (yield from self._measured_again(self.old, pool, goes_on)):
                    return
            elif self.changed_files or self.old.failed >= FAILURES_ENOUGH or not pool.first_failure([recorded]):
                return
        if self.old and not self.changed_files:
            yield from self.old.measure(self.folder, pool, goes_on, self.failure)

    def _reduced(self, pool: Attempts) -> Iterator[Attempt]:
        """Finds a reliable plan, and yields the results of the replays."""
        reduction, results = StoredReduction(self.folder, self.failure), list[Attempt]()

        def has_room(share: float) -> bool:
            return pool.budget.within(share * _OLD_BUILD_SHARE)

        try:
            reduction.run(pool, has_room, ("faults", "load", "rate"), results.append)
        finally:
            smallest = self.failure.checked_by(reduction.smallest.with_only(reduction.smallest.ids))
            self.old = reduction.rate or FailureRate.of(self.failure, smallest)
        yield from results

    def _measured_again(
        self, stored: FailureRate, pool: Attempts, goes_on: Callable[[], bool]
    ) -> Generator[Attempt, None, bool]:
        """Replaces a rate that an earlier version measured, and returns whether the old build still fails."""
        rate = FailureRate.of(self.failure, stored.plan_of(self._recorded))
        tries = 0 if self.changed_files else stored.runs_to_recur(_RECURRENCE)
        for attempt in islice(rate.measure(self.folder, pool, goes_on, self.failure), tries):
            if attempt.failed:
                self.old = rate
                yield attempt
                return True
        earlier = "the stored rate was measured with an earlier version of splitbrain"
        if self.folder.inputs.exists() and not self.changed_files:
            self.obstacle = (
                f"{earlier}, and must be measured again, but none of {rate.runs} runs of the old build failed: "
                "give it a larger budget, or find the failure again"
            )
        else:
            self.notes.append(f"{earlier}; to measure it again, restore the old build and verify that")
        return False

    @property
    def verdict(self) -> Verdict:
        if self.failing:
            return Verdict.FAIL
        verdict = self.test.verdict if self.test else Verdict.INCONCLUSIVE
        return Verdict.INCONCLUSIVE if self.obstacle and verdict is Verdict.PASS else verdict

    @property
    def activity(self) -> str:
        """What is going on, for a progress line."""
        return _ACTIVITIES.get(self.stage, self.stage)

    @property
    def conclusion(self) -> str:
        return "failing in another way" if self.violation else _CONCLUSIONS.get(self.verdict, "not enough evidence")

    def lines(self) -> Iterator[str]:
        """Yields the measurements, and what follows from them."""
        yield from _measurements(self)
        yield from consequences(self)
        yield from self.notes

    def to_json(self) -> VerifyDocument:
        """Returns the object that `verify --json` prints."""
        return {
            "conclusion": self.conclusion,
            "exit_code": self.verdict.exit_code,
            "claim": self.failure.claim,
            "confidence": self.confidence,
            "old": {"failed": self.old.failed if self.old else 0, "runs": self.old.runs if self.old else 0},
            "new": {"tried": self.tried, "passed": self.passed, "needed": self.needed},
            "lines": list(self.lines()),
            "run": str(self.folder.path),
        }


def misfit(plan: Plan) -> str:
    """Returns why the faults of a plan do not fit its target, or an empty string."""
    try:
        check_nodes(resolve(plan))
    except UsageError as problem:
        return str(problem)
    return ""


def _families_without_effect(folder: RunFolder) -> set[str]:
    """Returns the types of fault that a run has injected without any effect, such as packet loss on an unused link."""
    faults = fault_spans(History.read(folder.history)) if folder.history.exists() else []
    return {fault.family for fault in faults} - {fault.family for fault in faults if fault.applied}


# States the measurements of a verification and its conclusion in words.


def _measurements(verification: Verification) -> Iterator[str]:
    old, new = verification.old, verification.progress
    failed, runs = (old.failed, old.runs) if old else (0, 0)
    tried, undecided = verification.tried, verification.undecided
    if failed:
        build = "old" if tried or not verification.failing else "this"
        yield f"{build} build: {failed} of {runs} runs failed, with the same faults and other seeds"
    elif verification.changed_files:
        change = builds.change_in_words(verification.changed_files)
        yield f"{change} since the run, so the old build's failure rate is unknown"
    else:
        yield f"none of {runs} runs with other seeds failed, so the old build's failure rate is unknown"
        undecided += old.tried - runs if old else 0
    if verification.violation:
        yield f"new build: run {tried} violated {verification.violation}"
    elif decided := tried - verification.undecided:
        yield f"new build: {decided - verification.passed} of {decided} runs failed"
    elif verification.stage == "new build" and not tried:
        yield "new build: no run has ended"
    if verification.has_substitutes:
        yield "the new build did not always make the call that a fault was aimed at, so the fault also hit other calls"
    if passes := new.passed_as_recorded + new.passed_harder + new.passed_crashing:
        yield f"new build: {passes} more passed with more faults or a larger load"
    if undecided:
        which = f"new build: {undecided} of {tried} runs" if tried else f"{undecided} more"
        why = verification.why_undecided  # it may quote the last lines of a log
        yield from f"{which} neither passed nor failed; the last: {why}".splitlines()


def consequences(verification: Verification) -> Iterator[str]:
    """Yields what follows from the measurements, or what is missing for a conclusion."""
    confidence = f"{verification.confidence * 100:g} % confidence"
    if verification.verdict is Verdict.PASS:
        yield f"at {confidence}, the failure is gone, or at least {RARER} times rarer"
        yield from (f"in a passing run: {sentence}" for sentence in dict.fromkeys(verification.assumptions))
    elif verification.failing:
        if not verification.tried:
            yield "these counts are stored; fix the system, and run this command again"
    elif verification.obstacle:
        yield from verification.obstacle.splitlines()
    elif verification.old is None or not verification.old.failed:
        remedy = "restore the old build" if verification.changed_files else "give it a larger budget"
        yield f"to measure the old build, {remedy} and run this command again"
    elif verification.test and verification.test.excess_undecided:
        yield "more runs are inconclusive than with the old build, and they may hide the failure"
        yield f"{verification.needed} runs must therefore pass for {confidence}"
    else:
        yield f"{verification.needed} runs must pass for {confidence}"
        if verification.old.failed < FAILURES_ENOUGH:
            yield "fewer will do once the old build has failed more often: verify it with a larger budget"


# Keeps the runs of a changed build in the record of a failure, so that the next command goes on from them.
#
# They are kept only for simulated programs, whose build can be shown to be the same: no file that the runs have read
# has changed, and an exact replay of one run makes the same system calls. That replay notices a file that was added.


def _earlier_runs(
    folder: RunFolder, failure: KnownFailure, build: Plan, rate: FailureRate, claimed: Sequence[str], pool: Attempts
) -> FixRuns:
    """Returns the stored runs of the same build with the same plans, or else no runs.

    The `claimed` faults select the harder plans, of which only a count is stored.
    """
    settings = _digest(build, rate, claimed)
    stored = record.read(folder, failure).fix
    if stored and stored.sample and stored.build == settings and not builds.changed_files(stored.files):
        plan = rate.model_copy(update={"plan": stored.sample.plan}).plan_of(build)
        if [attempt.calls_hash for attempt in pool.of([plan])] == [stored.sample.hash]:
            return stored
    return FixRuns(build=settings, files={})


def _store_runs(folder: RunFolder, failure: KnownFailure, runs: FixRuns, latest: Attempt) -> None:
    """Stores counts that include the `latest` run."""
    if latest.calls_hash:
        plan = latest.plan.model_dump(mode="json", exclude=BUILD)
        runs.files |= latest.files
        runs.sample = runs.sample or SampleRun(plan=plan, hash=latest.calls_hash)
        record.update(folder, failure, fix=runs)


def _digest(build: Plan, rate: FailureRate, claimed: Sequence[str]) -> str:
    """Covers the references to the variables of the target, and the keys of their values, but no secret itself."""
    options = {name: value for name, value in build.target.options.items() if name != GIVEN_OPTIONS}
    settings = build.target.name, options, secrets_of(build).remember(), build.packages, rate.plan, claimed, REVISION
    return hashlib.sha256(repr(settings).encode()).hexdigest()
