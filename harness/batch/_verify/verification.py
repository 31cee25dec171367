# mypy: disallow-any-explicit
"""Runs the variations of a failing plan on the old and on the new build, and concludes."""

from __future__ import annotations

import math
from collections.abc import Callable, Generator, Iterator, Sequence
from dataclasses import dataclass, field
from functools import partial
from itertools import islice, takewhile

from splitbrain.harness.batch import _shrink as shrink
from splitbrain.harness.batch._causes import lead_of
from splitbrain.harness.batch._known_failures.attempts import Attempt, Attempts
from splitbrain.harness.batch._known_failures.known_failure import KnownFailure
from splitbrain.harness.batch._known_failures.rates import RARER, runs_needed
from splitbrain.harness.batch._shrink.tries import first_failing, keep_shrunk, kept_shrunk
from splitbrain.harness.batch._verify import older_rates
from splitbrain.harness.batch._verify.failure_rate import FAILURES_ENOUGH, FailureRate, is_futile
from splitbrain.harness.batch._verify.new_build import identity
from splitbrain.harness.batch._workers.budget import Budget
from splitbrain.harness.contracts._documents.failures import VerifyDocument
from splitbrain.harness.contracts._load import own_faults
from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.contracts.faults import spans
from splitbrain.harness.contracts.history import History
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.judging._pass_rule.tally import Tally
from splitbrain.harness.running.execution._starting.admission import check_nodes
from splitbrain.harness.running.planning import plan_file
from splitbrain.harness.running.planning._resolving import earlier_runs
from splitbrain.harness.running.planning._resolving.experiment import resolve
from splitbrain.harness.running.planning.inputs import REVISION
from splitbrain.harness.running.planning.plan import Plan
from splitbrain.harness.running.planning.variations import timed, variation
from splitbrain.harness.running.run_directory import RunFolder

_SHRINKING_SHARE, _PILOT_SHARE, _OLD_BUILD_SHARE = 0.2, 0.3, 0.5
"""The shares of the budget after which shrinking, the trial of its result, and the old build's measurement end."""

_TRIES, _PILOT = 100, 6

_FULL_LENGTH_TRIES = 3
"""A correct build may lack the coverage for a pass in one run, but rarely in all of these."""

_RECURRENCE = 0.99
"""The probability with which an old build should show its failure when its rate is measured again."""

_CONCLUSIONS = {Verdict.PASS: "fixed", Verdict.FAIL: "still failing"}


@dataclass(slots=True)
class Verification:
    """The state of a verification. `build` has the new target, and `new` counts its runs.

    `failing` is a plan with which the new build fails. If it violates another claim, `violation` describes how.
    `obstacle` is the reason why no number of passes would show a fix, and `notes` qualify the conclusion.
    `assumptions` are those of the first passing run that has any.
    """

    folder: RunFolder
    failure: KnownFailure
    build: Plan
    confidence: float
    stage: str = "starting"
    old: FailureRate | None = None
    tried: int = 0
    passed: int = 0
    failing: Plan | None = None
    why_undecided: str = ""
    undecided: int = 0
    violation: str = ""
    obstacle: str = ""
    notes: list[str] = field(default_factory=list)
    assumptions: Sequence[str] = ()
    new: Tally[Attempt] = field(default_factory=Tally, init=False)

    def run(self, pool: Attempts, budget_s: float, cpu_budget_s: float = math.inf) -> None:
        """Measures until there is a conclusion or a budget is spent. The state stays valid after an interrupt."""
        pool.budget = Budget(budget_s, cpu_budget_s)
        is_unchanged = identity(self.build) == identity(plan_file.to_repeat(self.folder))
        for attempt in self._old_runs(pool):
            if not attempt.failed and not attempt.passed:
                self.why_undecided = attempt.why
            if attempt.failed and is_unchanged:
                self.failing = self.failing or attempt.plan
        if self.failing or self.obstacle or self.old is None or not self.old.failed:
            return
        try:
            check_nodes(resolve(self.old.plan_of(self.build)))
        except UsageError as problem:
            self.obstacle = f"the faults of the failure do not fit the new build: {problem}"
            return
        self.stage = "new build"
        for attempt in pool.of(takewhile(lambda _: pool.budget.within(), self.old.variations(self.build))):
            self._note_new(attempt)
            is_hopeless = is_futile(self.passed, self.tried) or self._doubtful >= FAILURES_ENOUGH
            if self.verdict is Verdict.PASS or self.new.veto or is_hopeless:
                break
        if self.verdict is Verdict.PASS:
            self._try_full_length(pool, self.old.plan_of(self.build))

    def _try_full_length(self, pool: Attempts, plan: Plan) -> None:
        """Requires a pass that lasts as long as the recorded run, since a shrunk plan may end before a new crash."""
        recorded_s = plan_file.to_repeat(self.folder).time
        if recorded_s <= plan.time:
            return
        self.obstacle = "no variation that lasts as long as the recorded run has passed"
        lengthened = plan.model_copy(update={"time": recorded_s})
        for number in range(_FULL_LENGTH_TRIES):
            ended = list(pool.of([variation(lengthened, number)]))
            if not ended:
                self.obstacle += ": give it a larger budget"
                return
            [attempt] = ended
            if attempt.passed:
                self.obstacle = ""
                return
            if Tally.of([attempt]).veto:
                break
        self._note_new(attempt)

    def _note_new(self, attempt: Attempt) -> None:
        self.new.add(attempt, attempt)
        self.tried, self.passed = self.new.runs, self.new.passes
        if attempt.passed:
            self.assumptions = self.assumptions or attempt.assumptions
        elif attempt.failed:
            self.failing = attempt.plan
        elif attempt.violated is not None:
            self.failing = attempt.plan.model_copy(update={"expect": [attempt.violated]})
            self.violation = attempt.why
        else:
            self.undecided += 1
            self.why_undecided = attempt.why
            if attempt.verdict is Verdict.ERROR:
                self.obstacle = "a run ended in an error: remove its cause, and run this command again"
            elif attempt.is_outage:
                self.obstacle = "the failure may only have changed its form, so further passes would prove nothing"

    def _old_runs(self, pool: Attempts) -> Iterator[Attempt]:
        """Measures the old build, unless the stored rate suffices or the run's plan no longer names that build."""
        recorded = plan_file.to_repeat(self.folder)
        goes_on = partial(pool.budget.within, _OLD_BUILD_SHARE)
        self.stage = "old build"
        stored = FailureRate.read(self.folder, self.failure)
        if stored is None:
            self.old = FailureRate.of(self.failure, self._plan_to_vary(pool))
            self.stage = "old build"
        else:
            self.old, self.obstacle = older_rates.with_named_nodes(stored, self.folder, self.build, pool)
            has_other_simulator = stored.revision != REVISION and recorded.cluster.name == "sim"
            if has_other_simulator or earlier_runs.lacks_fields(stored.plan):
                if not (yield from self._measured_again(self.old, pool, goes_on)):
                    return
            elif self.old.failed >= FAILURES_ENOUGH or not pool.first_failure([recorded]):
                return
        yield from self.old.measure(self.folder, pool, goes_on)

    def _measured_again(
        self, stored: FailureRate, pool: Attempts, goes_on: Callable[[], bool]
    ) -> Generator[Attempt, None, bool]:
        """Replaces a rate that an earlier version measured, and returns whether the old build still fails."""
        rate = FailureRate.of(self.failure, stored.plan_of(plan_file.to_repeat(self.folder)))
        for attempt in islice(rate.measure(self.folder, pool, goes_on), stored.runs_to_recur(_RECURRENCE)):
            if attempt.failed:
                self.old = rate
                yield attempt
                return True
        earlier = "the stored rate was measured with an earlier version of splitbrain"
        if older_rates.is_old_build_intact(self.folder):
            self.obstacle = (
                f"{earlier}, and must be measured again, but none of {rate.runs} variations of the old build failed: "
                "give it a larger budget, or find the failure again"
            )
        else:
            self.notes.append(f"{earlier}; to measure it again, restore the old build and verify that")
        return False

    def _plan_to_vary(self, pool: Attempts) -> Plan:
        """Returns the shrunk plan if its variations can tell two builds apart, and otherwise the recorded plan."""
        recorded = self.failure.checked_by(plan_file.to_repeat(self.folder))
        faults = own_faults.of_plan(span.to_json() for span in spans(History.read(self.folder.history)))
        can_shrink = faults or resolve(recorded).load.has_clients
        shrunk = self._telling_shrunk(pool) if can_shrink else None
        return shrunk or timed(recorded, faults)

    def _telling_shrunk(self, pool: Attempts) -> Plan | None:
        """Returns the shrunk plan, unless it fails only by luck, is too short to pass, or cannot be tried in time."""
        self.stage = "shrinking"
        shrunk = self._shrunk(pool)
        if not pool.budget.within(_PILOT_SHARE):
            return None
        if (smallest := pool.first_failure([shrunk])) is None:
            return None
        plan = timed(smallest.plan, smallest.faults)
        numbers = takewhile(lambda _: pool.budget.within(_PILOT_SHARE), range(_PILOT))
        pilot = list(pool.of(variation(plan, number) for number in numbers))
        failed, passed = sum(one.failed and one.is_covered for one in pilot), sum(one.passed for one in pilot)
        return plan if failed >= 2 and failed + passed >= _PILOT - 1 else None

    def _shrunk(self, pool: Attempts) -> Plan:
        if plan := kept_shrunk(self.folder, self.failure):
            return plan.model_copy(update={"target": plan_file.to_repeat(self.folder).target})
        limits = shrink.TryLimit(_TRIES, partial(pool.budget.within, _SHRINKING_SHARE))
        plan = shrink.aim(self.folder, self.failure.claim)
        keep, lead = partial(keep_shrunk, self.folder), lead_of(self.folder, self.failure)
        return shrink.shrink(plan, partial(first_failing, pool), limits, keep=keep, lead=lead)

    @property
    def _doubtful(self) -> int:
        """The undecided runs of the new build beyond the old build's share. Each may hide the failure."""
        usual = self.tried * (1 - self.old.runs / self.old.tried) if self.old and self.old.tried else 0
        return max(self.undecided - round(usual), 0)

    @property
    def needed(self) -> int | None:
        """The number of runs that the new build must pass, or None if the old build was not seen to fail."""
        return runs_needed(self.old.failed, self.old.runs, self.confidence, self._doubtful) if self.old else None

    @property
    def verdict(self) -> Verdict:
        if self.failing:
            return Verdict.FAIL
        has_enough = self.passed >= (self.needed or math.inf)
        return self.new.verdict(is_enough=has_enough and not self.obstacle)

    @property
    def conclusion(self) -> str:
        return "failing in another way" if self.violation else _CONCLUSIONS.get(self.verdict, "not enough evidence")

    def lines(self) -> Iterator[str]:
        """Yields the measurements, and what follows from them."""
        yield from self._measurements()
        yield from self._consequences()
        yield from self.notes

    def _measurements(self) -> Iterator[str]:
        failed, runs = (self.old.failed, self.old.runs) if self.old else (0, 0)
        tried, undecided = self.tried, self.undecided
        if failed:
            yield f"{'old' if tried or not self.failing else 'this'} build: {failed} of {runs} variations failed"
        else:
            yield f"none of {runs} variations of the recorded plan failed, so the rate of the old build is unknown"
            undecided += self.old.tried - runs if self.old else 0
        if self.violation:
            yield f"new build: variation {tried} violated {self.violation}"
        elif decided := tried - self.undecided:
            yield f"new build: {decided - self.passed} of {decided} variations failed"
        elif self.stage == "new build" and not tried:
            yield "new build: no variation has ended"
        if undecided:
            which = f"new build: {undecided} of {tried} variations" if tried else f"{undecided} more"
            yield f"{which} neither passed nor failed; the last: {self.why_undecided}"

    def _consequences(self) -> Iterator[str]:
        confidence = f"{self.confidence * 100:g} % confidence"
        if self.verdict is Verdict.PASS:
            yield f"at {confidence}, the failure is gone, or at least {RARER} times rarer"
            yield from (f"in a passing run: {sentence}" for sentence in dict.fromkeys(self.assumptions))
        elif self.failing:
            if not self.tried:
                yield "the rate is stored; change the system, and run this command again"
        elif self.obstacle:
            yield self.obstacle
        elif self.old is None or not self.old.failed:
            yield "run `splitbrain verify` before you change the system, or give it a larger budget"
        elif self._doubtful:
            yield "more runs are undecided than with the old build, and they may hide the failure"
            yield f"{self.needed} variations must therefore pass for {confidence}"
        else:
            yield f"{self.needed} variations must pass for {confidence}"
            if self.old.failed < FAILURES_ENOUGH:
                yield "fewer will do once the old build has failed more often: verify it with a larger budget"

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
        }
