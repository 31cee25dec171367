"""Decides whether a failure that an earlier gate has found is still there.

The gate first replays the plan that failed. Any change to the system changes every later event of a run, so a pass of
that plan says little. The failure is gone once the build has also passed the `FixTest` that `verify` uses. Until then
it is unseen, and the next gate continues that test.

A frequent failure needs few passes. Its rate, and the plan to vary, come from the record of its reduction. If there is
none that the claim allows, the gates that see the failure again sample the variations of its own plan.
"""

import hashlib
import json
import math
from collections.abc import Iterable, Sequence
from datetime import date
from enum import StrEnum
from functools import partial
from itertools import islice
from pathlib import Path
from typing import Annotated, Literal, TypedDict

from pydantic import AfterValidator, Field, ValidationError

from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.basics.json_types import Json, omitted_if_none
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch.evidence import (
    CONFIDENCE,
    RARER,
    RATE,
    Evidence,
    Shown,
    percent,
    rate_bound,
    runs_for,
)
from splitbrain.harness.batch.failure_identity import COMMAND_FAILED, JudgedRun, KnownFailure
from splitbrain.harness.contracts import nemesis
from splitbrain.harness.documents.gate import SearchChoice
from splitbrain.harness.failures.record import FIRST_VARIATION, FailureRate, FixProgress, is_futile
from splitbrain.harness.failures.reduction import FAILURES_WANTED
from splitbrain.harness.failures.verify import FixTest, Step, misfit
from splitbrain.harness.gate import plans, wording
from splitbrain.harness.gate.claims_file import Case
from splitbrain.harness.gate.plans import PlannedRun, Purpose, stated_by
from splitbrain.harness.history.events import Property
from splitbrain.harness.history.faults import FaultDocument
from splitbrain.harness.observers.live_checks import watched_claims
from splitbrain.harness.plans import script
from splitbrain.harness.plans.experiment import Experiment, resolve
from splitbrain.harness.plans.inputs import REVISION
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.plans.variations import variation, with_timed_faults
from splitbrain.harness.running.admission import check_nodes
from splitbrain.harness.running.outcome import Outcome
from splitbrain.harness.verdicts.rule import RunResult

_LOAD_S_MAX = 1200.0
"""The seconds of load that one gate gives to the variations of a case: four times the default effort for a claim."""

_SAMPLES_MAX = 16
"""Beyond this number, a further sample saves about one pass, which is what it costs."""

_FIRST_SAMPLE = 500
"""Samples have their own numbers, because a variation that is repeated after it has failed is no fair sample."""

_REMOVED = "its test no longer runs, and was deleted or renamed, which proves no fix"


# A failure that a gate has found, in the form in which it is stored for later gates.

VARIATIONS = runs_for(CONFIDENCE)
"""The number of variations that must pass before a failure is gone, unless it is known to be rare or frequent."""

_NUMBER_MAX = (1 << 63) - 1


def _date(text: str) -> str:
    try:
        date.fromisoformat(text)
    except ValueError:
        raise ValueError("expected a date in the form YYYY-MM-DD") from None
    return text


class Revision(TypedDict):
    """A Git commit, and the branch that was checked out. The branch is empty for a detached HEAD."""

    commit: str
    branch: str


class Fix(Revision):
    """A working tree in which a gate has closed a failure."""

    uncommitted: dict[str, str]
    """Git's hash of each tracked file that differed from the commit, by its path. That of a deleted file is empty."""
    settles: list[str]
    """The commits of the failure's `revisions` to which it applies."""


class RememberedFailure(FixProgress):
    """A file in `gates/failures/`: the run in which a case failed, and what later gates have learned about it.

    It does not hold that run's plan, because a claim's settings may be secret. `seed` and `choice` select it again.
    """

    format: Literal[1] = 1
    file: str
    """The claims file, relative to the directory of the stored failures."""
    case: str
    target: str
    workload: str
    cluster: str
    nemeses: list[str]
    expect: Json
    found: Annotated[str, AfterValidator(_date)]
    seed: int = Field(ge=0, le=_NUMBER_MAX)
    choice: SearchChoice | None
    digest: str = ""
    """That of the run, if it is known. It tells whether an edit of the claim has altered the plan."""
    anomaly: str
    subject: str
    causes: list[str]
    violation_s: float | None = Field(default=None, ge=0, le=_NUMBER_MAX)
    """The time in the run at which the violation was complete, if it is known."""
    variation: int = Field(default=FIRST_VARIATION, ge=0, le=_NUMBER_MAX // 2)
    """The number of the first variation that `tried` counts. After a variation has failed, it is that one."""
    needed: int = Field(default=VARIATIONS, ge=1, le=_NUMBER_MAX // 2)
    """The variations that must pass, unless a rate shows that fewer suffice."""
    rate: Annotated[FailureRate | None, omitted_if_none()] = None
    """The reliable plan in the record of the failure, if it was reduced."""
    samples: list[bool] = Field(default=[])
    """Whether each sampled variation of the failed plan itself has failed."""
    message: Annotated[str | None, omitted_if_none()] = None
    """That of a failed test, without numbers and IDs, or else empty. Absent if it is not known."""
    must_be_reached: bool = Field(default_factory=lambda fields: fields.get("anomaly") == "always-violated")
    """Whether the subject is an `always` assertion."""
    revisions: list[Revision] = Field(default=[])
    """Where the failure was seen. Without any, every branch tries it."""
    fixes: list[Fix] = Field(default=[])
    """Where it was closed. A checkout that has none of these still tries it."""

    @property
    def hash(self) -> str:
        """A hash that is the same whenever the same run of the same case fails."""
        run = [self.file, self.case, self.cluster, self.seed, self.choice]
        return hashlib.sha256(json.dumps(run, sort_keys=True).encode()).hexdigest()[:16]

    def id_in(self, file: Path) -> str:
        """Returns the name under which a claim can `forget` it. If the same run fails later, it has another."""
        return f"{self.found}-{file.stem[:8]}"

    @property
    def known(self) -> KnownFailure:
        """The failure of the first cause."""
        cause = next(iter(self.causes), "")
        return KnownFailure(
            self.case,
            self.expect,
            self.subject,
            cause=cause,
            anomaly=self.anomaly,
            must_be_reached=self.must_be_reached,
            is_test=self.anomaly == COMMAND_FAILED and bool(cause if self.message is None else self.message),
            message=self.message or "",
        )

    @property
    def sampled_rate(self) -> FailureRate:
        tried, failed = len(self.samples), sum(self.samples)
        return FailureRate(claim=self.case, plan={}, tried=tried, failed=failed, passed=tried - failed)

    def note_what_failed(self, shown: KnownFailure, properties: Iterable[Property]) -> None:
        """`properties` are the assertions of its run."""
        self.anomaly, self.subject, self.message = shown.anomaly, shown.subject, _message_of(shown)
        self.causes = [shown.cause] if shown.cause else []
        self.must_be_reached = any((seen.kind, seen.message) == ("always", shown.subject) for seen in properties)

    def void_rate(self) -> None:
        self.rate, self.samples = None, []

    def void_passes(self) -> None:
        """Begins the test of a fix again, at the first variation that has not passed."""
        self.variation += self.tried
        for name, value in FixProgress():
            setattr(self, name, value)

    def is_claimed_by(self, case: Case) -> bool:
        """Returns whether a case still claims what the failure has refuted."""
        has_same_load = self.workload == case.plan.workload.name
        has_all_faults = set(self.nemeses) <= set(case.plan.families)
        return has_same_load and has_all_faults and _spelled(self.expect) == _spelled(case.expect.to_json())


def failure_of(case: Case, seed: int, today: date, choice: SearchChoice | None = None) -> RememberedFailure:
    """Returns the failure of a run, still without its violation."""
    return RememberedFailure(
        file="",
        case=case.name,
        target=case.plan.target.name,
        workload=case.plan.workload.name,
        cluster=case.plan.cluster.name,
        nemeses=case.plan.families,
        expect=case.expect.to_json(),
        found=today.isoformat(),
        seed=seed,
        choice=choice,
        anomaly="",
        subject="",
        causes=[],
        needed=case.wanted if case.is_regression else VARIATIONS,  # `verify` has measured a regression's rate
    )


def _message_of(shown: KnownFailure) -> str:
    """The check of a script gets no stored message, because `RememberedFailure.known` would take it for a test."""
    return "" if shown.identification and not shown.is_test else shown.message


def _spelled(expect: Json) -> str:
    return json.dumps(expect, sort_keys=True, default=str).replace("_", "-")


# What one gate finds out about such a failure.


class State(StrEnum):
    RECURRED = "recurred"
    ACCEPTED = "accepted"
    """The violation occurred again, and the baseline accepts it."""
    CHANGED = "changed"
    """Another failure has occurred instead. It takes the place of the remembered one."""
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
        self._is_on_other_cluster = failure.cluster != case.plan.cluster.name
        self.replay = None if self._is_on_other_cluster else _replay(failure, case)
        self._is_obsolete = not self._is_on_other_cluster and not (self.replay and failure.is_claimed_by(case))
        self._is_altered = self.replay is not None and failure.digest not in ("", self.replay.digest)
        self._test: FixTest | None = None
        self._samples_left = 0
        self._runs_left = 0
        self._shown_by_any_run: set[Shown] = set()
        self._latest: Evidence | None = None
        """That of the replay or of the last variation."""
        self.known = failure.known
        self.why = ""
        """The evidence for the state. That of an unseen failure follows from `conclude`."""
        self.is_closed = False
        """Whether later gates need not know of the failure."""

    @property
    def purpose(self) -> Purpose:
        """That of the next run."""
        if self.replay and self._latest is None:
            return Purpose.REPLAY
        return Purpose.VARIATION if self.state is State.UNSEEN else Purpose.SAMPLE

    @property
    def wants(self) -> int:
        """The number of further runs that this gate should make to confirm a fix."""
        if self.purpose is Purpose.REPLAY:
            return 1
        is_over = self.state is not State.UNSEEN or self._is_test_removed or self._has_other_symptom
        if is_over or not (self._test and self._test.has_hope):
            return 0
        # The passes of earlier gates may be those of another build, so a variation must pass in this one.
        return min(max(self._test.wants, 0 if self._test.has_passed_variation else 1), self._runs_left)

    @property
    def wanted_samples(self) -> int:
        """The number of further variations that should measure the rate of a failure which is still there."""
        samples = self.failure.samples
        lacking = min(_SAMPLES_MAX - len(samples), FAILURES_WANTED - sum(samples), self._samples_left, self._runs_left)
        return max(lacking, 0) if self.state in (State.RECURRED, State.ACCEPTED) else 0

    @property
    def _is_test_removed(self) -> bool:
        """A suite may choose its tests at random, so the test must be missing from the claim's other runs too."""
        is_absent = self._latest is not None and self._latest.shown is Shown.ABSENT
        return is_absent and Shown.PASSED not in self._shown_by_any_run

    @property
    def _has_other_symptom(self) -> bool:
        return self._latest is not None and (self._latest.shown is Shown.CHANGED or self._latest.result.is_outage)

    @property
    def is_open(self) -> bool:
        """Whether this gate has neither seen the failure nor closed it."""
        return self.state is State.UNSEEN and not self.is_closed

    def run(self, ahead: int) -> PlannedRun:
        """Returns the next run, after `ahead` others whose results are not noted yet."""
        if self.replay and self.purpose is Purpose.REPLAY:
            return self.replay
        assert self._test is not None, "the caller has seen that a variation is wanted"
        if self.purpose is Purpose.SAMPLE:
            plan = self._test.vary(self._test.recorded, _FIRST_SAMPLE + len(self.failure.samples) + ahead)
        else:
            plan = next(islice(self._test.plans(), ahead, None))
        return PlannedRun(self.purpose, self.failure.seed, plan, choice=self.failure.choice)

    def note(self, run: PlannedRun, trial: JudgedRun, proof: Evidence, *, is_accepted: bool) -> None:
        """Records what any run of the case has shown. The first run of the written plan may be the replay too."""
        self._shown_by_any_run.add(proof.shown)
        if run.purpose is Purpose.SAMPLE:
            self._samples_left -= 1
            self._runs_left -= 1
            self.failure.samples.append(proof.shown is Shown.RECURRED)
        elif run.purpose is Purpose.VARIATION:
            self._runs_left -= 1
            self._note_variation(trial, proof)
            self._note_violation(trial, proof, "a variation of its plan shows it", is_accepted=is_accepted)
        elif self._is_replay(run):
            self._note_violation(trial, proof, "its plan still shows it", is_accepted=is_accepted)
            self._note_replay(run, trial, proof)
        elif proof.shown is Shown.RECURRED and self.state is State.UNSEEN and self.replay and not self._is_obsolete:
            self._note_violation(trial, proof, "another run of its claim shows it", is_accepted=is_accepted)
        if self._has_other_symptom:
            self.failure.void_passes()

    def _is_replay(self, run: PlannedRun) -> bool:
        """A run of the search may have the same plan, but does not record the faults that the variations need."""
        has_same_plan = self.replay is not None and run.plan == self.replay.plan
        return has_same_plan and self._latest is None and run.purpose in (Purpose.REPLAY, Purpose.WRITTEN)

    def _note_replay(self, run: PlannedRun, trial: JudgedRun, proof: Evidence) -> None:
        self._latest = proof
        if trial.seen is not None and proof.result.verdict is not Verdict.ERROR and not self._is_obsolete:
            self._begin_test(run.plan, trial.seen)

    def _begin_test(self, plan: Plan, faults: Sequence[FaultDocument]) -> None:
        """`faults` are those of a run of `plan`. They move only if the claim does not depend on their timing."""
        case, failure = self._case, self.failure
        violation_s = None if self._is_altered else failure.violation_s
        scripted = _scripted(case, plan, faults, violation_s) if _may_move_faults(case) else None
        reliable = _reliable_rate(failure, case, plan) if scripted and not self._is_altered else None
        recorded = scripted or plan
        reduced = reliable.plan_of(plan) if reliable else recorded
        self._test = FixTest(
            progress=failure,
            old=None if self._is_altered else reliable or failure.sampled_rate,
            reduced=reduced,
            recorded=recorded,
            expect=case.expect,
            claimed=_free_faults(case),
            first=failure.variation,
            enough=failure.needed,
            as_claimed=partial(_as_claimed, case=case),
            vary=variation if scripted else partial(_with_other_load, case),
        )
        if self.file and not (reliable or case.is_regression):
            self._samples_left = 2 * case.wanted  # a gate that fails must still end soon
        self._runs_left = math.ceil(self._load_s_max / (reduced.time + 1))  # starting the nodes counts as a second
        if faults and not nemesis.planned_faults(faults):  # the tests inject them, so a variation is only a rerun
            self._runs_left = min(self._runs_left, case.wanted)

    def _note_variation(self, trial: JudgedRun, proof: Evidence) -> None:
        assert self._test is not None, "it has made the variation"
        failure, test = self.failure, self._test
        self._latest = proof
        is_refused = isinstance(trial.error, UsageError)  # no build could pass that plan
        is_error = proof.result.verdict is Verdict.ERROR and not is_refused
        if proof.violation and test.step in (Step.VARIATIONS, Step.DONE):  # a partial fix may have made it rarer
            rate = min(RATE, 1 / (failure.passed + 1) / RARER)
            failure.needed = max(failure.needed, runs_for(CONFIDENCE, rate))
            failure.void_rate()
        elif is_error or proof.result.is_outage:  # it is not counted, so that the next gate repeats it
            test.veto = proof.result
        elif not proof.violation:  # another case reports the violation of another claim
            test.note(RunResult(Verdict.INCONCLUSIVE, is_outage=True) if proof.other_claim else proof.result)
            if is_futile(test.passes, test.tries):
                failure.violation_s = None  # the next gate runs them at full length, which may give them coverage

    def _note_violation(self, trial: JudgedRun, proof: Evidence, why: str, *, is_accepted: bool) -> None:
        if proof.violation is None:
            return
        failure = self.failure
        self.state, self.why = State.ACCEPTED if is_accepted else State.RECURRED, why
        shown = next(KnownFailure.all_in(self._case.name, proof.violation))
        if proof.shown is Shown.CHANGED:
            self.state, self.why = State.CHANGED, _change(self.known, shown)
            failure.note_what_failed(shown, trial.properties)
            failure.void_rate()
        elif not is_accepted:  # a baseline would have to accept today's symptom
            failure.anomaly, failure.message = shown.anomaly, self.known.message or _message_of(shown)
        failure.void_passes()
        # The run has refuted the claim as it is today, which may have been edited.
        failure.workload, failure.nemeses = self._case.plan.workload.name, self._case.plan.families
        failure.expect = self._case.expect.to_json()
        if self._is_altered and self.replay:
            failure.digest, failure.violation_s = self.replay.digest, None
            failure.void_rate()
            self._is_altered = False

    def conclude(self, verdict: Verdict, ending: str) -> None:
        """Decides the state, given the case's verdict. Any failing run voids the passes: its cause may be the same."""
        if verdict is Verdict.FAIL:
            self.failure.void_passes()
        if self.state is not State.UNSEEN:
            return
        if verdict is Verdict.PASS and self._has_enough_passes and not self._is_altered:
            self.state, self.why, self.is_closed = State.GONE, self._why_gone(), True
        elif verdict is Verdict.PASS and self._is_test_removed and self.failure.causes[1:]:
            self.failure.causes, self.failure.message = self.failure.causes[1:], None
            self.failure.void_rate()
            self.failure.void_passes()
            self.why = f"{_REMOVED}; later gates try {self.failure.causes[0]}, which had failed too"
        elif reason := self._reason_to_forget(verdict):
            self.why, self.is_closed = f"{reason}, so the gate forgets it", True
        else:
            self.why = self._why_open(verdict, ending)

    @property
    def _has_enough_passes(self) -> bool:
        return self._test is not None and self._test.has_passed_variation and self._test.step is Step.DONE

    def _why_gone(self) -> str:
        passed = self.failure.passed
        if self._test and (old := self._test.old) and passed < self.failure.needed:
            inference = f"{old.failed} of {old.runs} had failed, so it is at least {RARER} times rarer"
        else:
            inference = f"under {percent(rate_bound(passed))} of them fail"
        confidence = f"{CONFIDENCE * 100:g} % confidence"
        return f"its plan no longer fails, nor do {passed} of its variations: {inference}, at {confidence}"

    def _reason_to_forget(self, verdict: Verdict) -> str:
        if self._is_obsolete and self.purpose is not Purpose.REPLAY:
            return "its claim has changed"
        if verdict is Verdict.PASS and self._is_test_removed:
            return _REMOVED
        if verdict is Verdict.PASS and self._has_enough_passes:
            passes = f"the altered plan and {self.failure.passed} of its variations pass"
            return f"an edit of its claim has altered its plan; {passes}"
        return ""

    def _why_open(self, verdict: Verdict, ending: str) -> str:
        cluster, passed = self.failure.cluster, self.failure.passed
        if self._is_on_other_cluster:
            return f"it occurred on the cluster {cluster}; a gate with --cluster {cluster} tries it"
        if self._latest is None:
            return "its plan was not run" + (f", because {ending}" if verdict is Verdict.PASS else "")
        if verdict is Verdict.FAIL:
            return "another run fails"
        if self._test is None:
            return f"its plan ended in an error: {self._latest.result.why}"
        if self._has_other_symptom:
            return f"it may only have changed its form: {self._latest.result.why}"
        if self._has_enough_passes:
            return f"{passed} variations of its plan have passed, but the claim has not"
        progress = f"{passed} of the {self._test.needed} similar runs needed to confirm a fix have passed"
        if self._test.step not in (Step.VARIATIONS, Step.DONE):
            progress = f"{passed} similar runs have passed, but runs with more faults or a larger load are missing"
        if self._latest.shown is not Shown.PASSED:
            return f"{progress}; the last was inconclusive: {self._latest.result.why}"
        has_lacked_budget = self.wants and verdict is not Verdict.ERROR
        return f"{progress}, and later gates run the rest" + (f", because {ending}" if has_lacked_budget else "")


def _change(before: KnownFailure, now: KnownFailure) -> str:
    if now.anomaly != before.anomaly and now.name:
        return f"the claim now fails with {now.anomaly} ({now.name}), not with {before.anomaly}"
    if before.message and now.message and before.name == now.name:
        former, present = wording.contrasted(before.message, now.message)
        return f"{now.name} now fails with the message {present}, not {former}"
    return f"the claim now fails because of {now.name or now.anomaly}, not {before.name or before.anomaly}"


def _replay(failure: RememberedFailure, case: Case) -> PlannedRun | None:
    """Returns the run that failed, on today's build, or None if the claim no longer allows it."""
    if failure.choice is None:
        return PlannedRun(Purpose.REPLAY, failure.seed, case.plan_of(failure.seed))
    stated = stated_by(case)
    plan = stated and plans.restored_plan(failure.choice, stated)
    return PlannedRun(Purpose.REPLAY, failure.seed, plan, choice=failure.choice) if plan else None


# The plans that test the fix of a gate's failure. They stay within what the claim states.

_AFTER_VIOLATION_S = 3.0
"""How long the load goes on after the time of the violation. With another load, it may take longer to show."""

_LOAD = {"workload", "concurrency", "nodes"}
"""The fields that a reduction may change, and that a claim may state."""

_Faults = Sequence[FaultDocument]


class FaultsObserver:
    """Collects the faults of a run, which its variations repeat. See `judged_run.Observer`."""

    def __init__(self, experiment: Experiment) -> None:
        self.experiment = experiment

    def seen(self, outcome: Outcome) -> _Faults:
        return outcome.faults


def _reliable_rate(failure: RememberedFailure, case: Case, plan: Plan) -> FailureRate | None:
    """Returns the rate from the failure's record, if its counts still hold, and the claim allows its plan."""
    rate = failure.rate
    if rate is None or rate.revision != REVISION:
        return None
    try:
        reliable = rate.plan_of(plan)
    except ValidationError:
        return None
    is_allowed = _as_claimed(reliable, case).model_dump(include=_LOAD) == reliable.model_dump(include=_LOAD)
    return rate if is_allowed and not misfit(reliable) else None


def _free_faults(case: Case) -> list[str] | None:
    """Returns the types of fault whose timing the claim leaves open, or None if it allows no harder plan."""
    stated = stated_by(case)
    if stated is None or stated.fixes_faults or case.expect.measures_time:
        return None
    return [family for family in case.plan.families if family not in stated.paced]


def _as_claimed(plan: Plan, case: Case) -> Plan:
    """Gives a plan the settings that the claim states. Its script has them already."""
    stated = stated_by(case)
    return stated.with_system_and_load(plan).model_copy(update={"script": plan.script}) if stated else plan


def _with_other_load(case: Case, plan: Plan, number: int) -> Plan:
    return case.plan_of(number) if case.is_regression else plan.model_copy(update={"load_seed": number})


def _may_move_faults(case: Case) -> bool:
    stated = stated_by(case)
    return stated is not None and not (stated.fixes_faults or stated.paced or case.expect.measures_time)


def _scripted(case: Case, plan: Plan, faults: _Faults, violation_s: float | None) -> Plan | None:
    """Returns a plan whose script has the faults before the violation, or None if no script can express them.

    If the checker needs no final state, the load ends soon after `violation_s`.
    """
    checked = plan.model_copy(update={"expect": [case.expect.to_json()]})
    try:
        if violation_s is not None and violation_s < plan.time and _needs_no_final_state(checked):
            earlier_faults = [fault for fault in faults if fault["start_ns"] <= violation_s * 1e9]
            scripted = with_timed_faults(checked, earlier_faults)
            load_s = round(min(scripted.time, violation_s + _AFTER_VIOLATION_S), 3)
            scripted = script.within_load(scripted.model_copy(update={"time": load_s}))
        else:
            scripted = with_timed_faults(checked, faults)
        check_nodes(resolve(scripted))
    except UsageError:
        return None
    return scripted


def _needs_no_final_state(plan: Plan) -> bool:
    experiment = resolve(plan)
    return watched_claims(experiment)[experiment.claims[0].id].checker is not None
