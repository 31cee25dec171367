# mypy: disallow-any-explicit
"""Decides whether a remembered failure is still there.

The gate first replays the plan that failed. Any change to the system changes every later event of a run, so a pass of
that plan says little. The gate then runs its variations, as `verify` does. The failure is gone when so many have passed
that few can fail (`confidence`). Until then it is unseen, and the next gate goes on with further variations.

Unlike `verify`, the gate does not measure how often the variations failed on the old build: that would delay every
failing gate. It learns that a failure is rare only when many variations pass before one fails.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from enum import StrEnum
from pathlib import Path

from splitbrain.harness.batch._gate import choices, remembered
from splitbrain.harness.batch._gate.claims_file import Case
from splitbrain.harness.batch._gate.runs import PlannedRun, Purpose
from splitbrain.harness.batch._gate.stated import stated_by
from splitbrain.harness.batch._gate.varying import Variations
from splitbrain.harness.batch._known_failures.confidence import CONFIDENCE, RATE, bound, percent, runs_for
from splitbrain.harness.batch._known_failures.failed_tests import Tests
from splitbrain.harness.batch._known_failures.run_results import Violation
from splitbrain.harness.contracts._documents.gate import RememberedFailure
from splitbrain.harness.contracts._documents.run import FaultDocument
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.judging._pass_rule.tally import RunResult

_LOAD_S_MAX = 1200.0
"""The seconds of load that one gate gives to the variations of a case: four times the default effort for a claim."""

_UNDECIDED_MAX = 8
"""After this many inconclusive variations in a row, further ones are unlikely to show anything."""

_RARER = 4
"""As in `verify`, a failure is gone when it is at least this many times rarer than it was."""


class State(StrEnum):
    RECURRED = "recurred"
    ACCEPTED = "accepted"
    """The violation occurred again, and the baseline accepts it."""
    CHANGED = "changed"
    """Another test has failed instead. It takes the place of the remembered one."""
    GONE = "gone"
    UNSEEN = "unseen"


class Recheck:
    """One gate's test of one remembered failure. `among` is the number of failures that share the case's effort."""

    def __init__(self, failure: RememberedFailure, case: Case, among: int = 1, file: Path | None = None) -> None:
        self.failure = failure
        self.file = file
        self.state = State.UNSEEN
        self._case = case
        self._load_s_max = _LOAD_S_MAX / among
        self._is_on_other_cluster = failure["cluster"] != case.plan.cluster.name
        self.replay = None if self._is_on_other_cluster else _replay(failure, case)
        self._is_obsolete = not self._is_on_other_cluster and not (self.replay and remembered.violates(failure, case))
        self._is_altered = self.replay is not None and failure["digest"] not in ("", self.replay.digest)
        self._is_replayed = False
        self._variations: Variations | None = None
        self._tried = 0
        self._undecided_in_a_row = 0
        self._why_undecided = ""
        self._former_test = ""
        self._is_concluded = False
        self._is_case_failing = False
        self._has_enough_passes = False

    def is_replayed_by(self, run: PlannedRun) -> bool:
        """Returns whether a run is the awaited replay. The first run of the written plan may be that one too."""
        return self.replay is not None and not self._is_replayed and run.plan == self.replay.plan

    @property
    def wants(self) -> int:
        """The number of further variations that this gate should run."""
        if self._variations is None or self.state is not State.UNSEEN or self._undecided_in_a_row >= _UNDECIDED_MAX:
            return 0
        allowed = math.ceil(self._load_s_max / self._variations.load_s)
        if self._variations.are_reruns:  # the claim says how many of those one gate is worth
            allowed = min(allowed, self._case.wanted)
        # The passes of earlier gates may be those of another build, so each gate needs one of its own.
        lacking = max(self.failure["needed"] - self.failure["passed"], int(self._tried == self._undecided_in_a_row))
        return max(min(lacking, allowed - self._tried), 0)

    @property
    def is_untried(self) -> bool:
        """Whether the run that last showed the failure may not have been repeated. The case cannot pass before."""
        return (self.replay is not None and not self._is_replayed) or (self.wants > 0 and not self._tried)

    @property
    def is_open(self) -> bool:
        """Whether this gate has neither seen the failure nor closed it."""
        return self.state is State.UNSEEN and not self.is_closed

    @property
    def is_closed(self) -> bool:
        """Whether later gates need not know of the failure."""
        is_withdrawn = self._is_obsolete and self.state is State.UNSEEN and not self.is_untried
        return self._is_concluded and (self._has_enough_passes or is_withdrawn)

    def variation(self, ahead: int) -> PlannedRun:
        """Returns the next variation, after `ahead` others whose results are not noted yet."""
        assert self._variations is not None, "the caller has seen that a variation is wanted"
        plan = self._variations.plan(self.failure["variation"] + ahead)
        return PlannedRun(Purpose.VARIATION, self.failure["seed"], plan, choice=self.failure["choice"])

    def note_recurrence(self, violation: Violation, *, is_accepted: bool) -> None:
        """Records that the replay or the next variation has shown a violation."""
        failure = self.failure
        if self._is_replayed:
            self._tried += 1
            rate = min(RATE, 1 / (failure["passed"] + 1) / _RARER)
            failure["needed"] = max(failure["needed"], runs_for(CONFIDENCE, rate))
        self.state = State.ACCEPTED if is_accepted else State.RECURRED
        if remembered.is_of_another_test(failure, violation):
            self.state, self._former_test = State.CHANGED, failure["causes"][0]
        remembered.note_recurrence(failure, self._case, violation)
        if self._is_altered and self.replay:
            failure["digest"], failure["violation_s"] = self.replay.digest, None
        self._is_replayed = True

    def note_replay(self, result: RunResult, faults: Sequence[FaultDocument] | None) -> None:
        """Records a replay without the violation. `faults` are those that it injected, or None after an error."""
        assert self.replay is not None, "the caller has asked `is_replayed_by`"
        self._is_replayed = True
        if faults is None or result.verdict is Verdict.ERROR:
            self._why_undecided = result.why
        elif not self._is_obsolete:
            violation_s = None if self._is_altered else self.failure["violation_s"]
            self._variations = Variations(self._case, self.replay.plan, faults, violation_s)

    def note_variation(self, result: RunResult, tests: Tests) -> None:
        """Records that the next variation has not shown the violation."""
        self._tried += 1
        self.failure["variation"] += 1
        skipped = remembered.skipped_test(self.failure, tests)
        if result.verdict is Verdict.PASS and not skipped:
            self.failure["passed"] += 1
            self._undecided_in_a_row = 0
            return
        self._why_undecided = f"the test {skipped} was skipped" if skipped else result.why
        self._undecided_in_a_row += 1
        if self._undecided_in_a_row >= _UNDECIDED_MAX:
            self.failure["violation_s"] = None  # the next gate runs them at full length, which may give them coverage

    def conclude(self, verdict_of_case: Verdict) -> None:
        """Decides the state after the last run. Any failing run voids the passes, since its cause may be the same."""
        self._is_concluded = True
        self._is_case_failing = verdict_of_case is Verdict.FAIL
        if self._is_case_failing:
            self.failure["passed"] = 0
        has_own_pass = self._tried > self._undecided_in_a_row
        has_passes = has_own_pass and self.failure["passed"] >= self.failure["needed"]
        self._has_enough_passes = self.state is State.UNSEEN and has_passes and verdict_of_case is Verdict.PASS
        if self._has_enough_passes and not self._is_altered:
            self.state = State.GONE

    @property
    def why(self) -> str:
        """The evidence for the state."""
        passed = self.failure["passed"]
        if self.state is State.UNSEEN:
            return self._why_unseen()
        if self.state is State.CHANGED:
            return f"the claim now fails because of {self.failure['causes'][0]}, not {self._former_test}"
        if self.state is State.GONE:
            share = f"under {percent(bound(passed))} of them fail, at {CONFIDENCE * 100:g} % confidence"
            return f"its plan no longer fails, nor do {passed} of its variations: {share}"
        return "a variation of its plan shows it" if self._tried else "its plan still shows it"

    def _why_unseen(self) -> str:
        failure = self.failure
        if self._is_on_other_cluster:
            return (
                f"it occurred on the cluster {failure['cluster']}; a gate with --cluster {failure['cluster']} tries it"
            )
        if self.replay is not None and not self._is_replayed:
            return "its plan was not run"
        if self._is_obsolete:
            return "its claim has changed, so the gate forgets it"
        if self._has_enough_passes:
            passes = f"the altered plan and {failure['passed']} of its variations pass"
            return f"an edit of its claim has altered its plan; {passes}, so the gate forgets it"
        if self._is_case_failing:
            return "another run fails"
        if self._variations is None:
            return f"its plan ended in an error: {self._why_undecided}"
        if failure["passed"] >= failure["needed"] and self._tried > self._undecided_in_a_row:
            return f"{failure['passed']} variations of its plan have passed, but the claim has not"
        progress = f"{failure['passed']} of the {failure['needed']} similar runs needed to confirm a fix have passed"
        if self._undecided_in_a_row:
            return f"{progress}; the last was inconclusive: {self._why_undecided}"
        return f"{progress}, and later gates run the rest"


def _replay(failure: RememberedFailure, case: Case) -> PlannedRun | None:
    """Returns the run that failed, on today's build, or None if the claim no longer allows it."""
    if failure["choice"] is None:
        return PlannedRun(Purpose.REPLAY, failure["seed"], case.plan_of(failure["seed"]))
    stated = stated_by(case)
    plan = stated and choices.restored(failure["choice"], stated)
    return PlannedRun(Purpose.REPLAY, failure["seed"], plan, choice=failure["choice"]) if plan else None
