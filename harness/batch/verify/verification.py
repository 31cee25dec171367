"""Runs the variations of a failing plan on the old and on the new build, and concludes."""

from __future__ import annotations

import math
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import partial
from itertools import takewhile
from typing import Any

from splitbrain.harness.batch import shrink
from splitbrain.harness.batch.attempts import Attempt, Attempts
from splitbrain.harness.batch.known_failure import KnownFailure
from splitbrain.harness.batch.shrink.tries import first_failing, keep_shrunk, kept_shrunk
from splitbrain.harness.batch.verify.evidence import RARER, runs_needed
from splitbrain.harness.batch.verify.failure_rate import FAILURES_ENOUGH, FailureRate, is_futile
from splitbrain.harness.contracts.faults import spans
from splitbrain.harness.contracts.history import History
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.running.planning import plan_file
from splitbrain.harness.running.planning.experiment import secrets_of
from splitbrain.harness.running.planning.plan import Plan
from splitbrain.harness.running.planning.variations import timed, variation
from splitbrain.harness.running.run_directory import RunFolder

_SHRINKING_SHARE, _OLD_BUILD_SHARE = 0.25, 0.5
"""The shares of the budget after which shrinking, and then the measurement of the old build, end."""

_TRIES, _PILOT = 100, 6

_CONCLUSIONS = {Verdict.PASS: "fixed", Verdict.FAIL: "still failing", Verdict.INCONCLUSIVE: "not enough evidence"}


@dataclass(slots=True)
class Verification:
    """The state of a verification. `build` has the new target. `failing` is a plan with which it fails."""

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

    def run(self, pool: Attempts, budget_s: float) -> None:
        """Measures until there is a conclusion or the budget is spent. The state stays valid after an interrupt."""
        began = time.monotonic()

        def within(share: float) -> bool:
            return time.monotonic() - began < share * budget_s

        is_unchanged = _identity(self.build) == _identity(plan_file.to_repeat(self.folder))
        for one in self._old_runs(pool, budget_s, partial(within, _OLD_BUILD_SHARE)):
            if one.failed and is_unchanged:
                self.failing = self.failing or one.plan
        if self.failing or self.old is None or self.needed is None:
            return
        self.stage = "new build"
        self.why_undecided = ""
        for one in pool.of(takewhile(lambda _: within(1), self.old.variations(self.build))):
            self._note_undecided(one)
            self.tried += 1
            self.passed += one.passed
            self.failing = one.plan if one.failed else None
            if self.verdict is not Verdict.INCONCLUSIVE or is_futile(self.passed, self.tried):
                return

    def _old_runs(self, pool: Attempts, budget_s: float, goes_on: Callable[[], bool]) -> Iterator[Attempt]:
        """Measures the old build, unless the stored rate suffices or the run's plan no longer names that build."""
        self.old = FailureRate.read(self.folder, self.failure)
        if self.old is None:
            self.old = FailureRate.of(self.failure, self._plan_to_vary(pool, budget_s * _SHRINKING_SHARE))
        elif self.old.failed >= FAILURES_ENOUGH or not pool.first_failure([plan_file.to_repeat(self.folder)]):
            return
        self.stage = "old build"
        for one in self.old.measure(self.folder, pool, goes_on):
            self._note_undecided(one)
            yield one

    def _plan_to_vary(self, pool: Attempts, budget_s: float) -> Plan:
        """Returns the shrunk plan if its variations can tell two builds apart, and otherwise the recorded plan.

        Shrinking may leave a plan that fails only by luck, or that is too short to pass.
        """
        self.stage = "shrinking"
        [smallest] = pool.of([self._shrunk(pool, budget_s)])
        plan = timed(smallest.plan, smallest.faults)
        pilot = list(pool.of(variation(plan, number) for number in range(_PILOT))) if smallest.failed else []
        failed, passed = sum(one.failed and one.is_covered for one in pilot), sum(one.passed for one in pilot)
        if failed >= 2 and failed + passed >= _PILOT - 1:
            return plan
        recorded = [span.to_json() for span in spans(History.read(self.folder.history))]
        return timed(self.failure.checked_by(plan_file.to_repeat(self.folder)), recorded)

    def _shrunk(self, pool: Attempts, budget_s: float) -> Plan:
        if plan := kept_shrunk(self.folder, self.failure):
            return plan.model_copy(update={"target": plan_file.to_repeat(self.folder).target})
        plan, limits = shrink.aim(self.folder, self.failure.claim), shrink.Limits(_TRIES, budget_s)
        return shrink.shrink(plan, partial(first_failing, pool), limits, keep=partial(keep_shrunk, self.folder))

    def _note_undecided(self, one: Attempt) -> None:
        if not one.failed and not one.passed:
            self.why_undecided = one.why

    @property
    def needed(self) -> int | None:
        """The number of runs that the new build must pass, or None if the old build was not seen to fail."""
        return runs_needed(self.old.failed, self.old.runs, self.confidence) if self.old else None

    @property
    def verdict(self) -> Verdict:
        if self.failing:
            return Verdict.FAIL
        return Verdict.PASS if self.passed >= (self.needed or math.inf) else Verdict.INCONCLUSIVE

    @property
    def conclusion(self) -> str:
        return _CONCLUSIONS[self.verdict]

    def lines(self) -> Iterator[str]:
        """Yields the measurements, and what follows from them."""
        failed, runs = (self.old.failed, self.old.runs) if self.old else (0, 0)
        if not failed:
            yield f"none of {runs} variations of the recorded plan failed, so the rate of the old build is unknown"
            yield "run `splitbrain verify` before you change the system, or give it a larger --budget"
        else:
            yield f"{'old' if self.tried or not self.failing else 'this'} build: {failed} of {runs} variations failed"
        if self.tried:
            yield f"new build: {int(bool(self.failing))} of {self.passed + bool(self.failing)} variations failed"
        if undecided := self.tried - self.passed - bool(self.failing) + (0 if failed else self._old_undecided):
            yield f"{undecided} more neither passed nor failed in this way; the last: {self.why_undecided}"
        if self.verdict is Verdict.PASS:
            yield f"at {self.confidence * 100:g} % confidence, the failure is gone, or at least {RARER} times rarer"
        elif self.failing and not self.tried:
            yield "the rate is stored; change the system, and run this command again"
        elif failed and not self.failing:
            yield f"{self.needed} variations must pass for {self.confidence * 100:g} % confidence"
            if failed < FAILURES_ENOUGH:
                yield "fewer will do once the old build has failed more often: verify it with a larger --budget"

    @property
    def _old_undecided(self) -> int:
        return self.old.tried - self.old.runs if self.old else 0

    def to_json(self) -> dict[str, Any]:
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


def _identity(plan: Plan) -> Any:
    """Returns what selects the build of a plan, with the values of its variables."""
    return secrets_of(plan).reveal(plan.target.plain()), plan.packages
