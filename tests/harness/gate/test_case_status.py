"""What runs come to for one case: verdicts, and when enough is enough."""

from datetime import date
from typing import Any

import pytest

from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch.failure_identity import Judged, JudgedRun, Violation
from splitbrain.harness.contracts.checker import Expectation
from splitbrain.harness.gate import recheck as gate_recheck
from splitbrain.harness.gate.baseline import Accepted
from splitbrain.harness.gate.case import CaseStatus
from splitbrain.harness.gate.case_runs import ERRORS_MAX
from splitbrain.harness.gate.claims_file import Case
from splitbrain.harness.gate.plans import PlannedRun, Purpose
from splitbrain.harness.gate.recheck import Recheck, State
from splitbrain.harness.plans.plan import Plan

TODAY = date(2027, 1, 15)
CLEAN = Judged("claim", False, Verdict.PASS, "no violation was found")
UNSURE = Judged("claim", False, Verdict.INCONCLUSIVE, "no partition was injected")
LOST = Judged(
    "claim", False, Verdict.FAIL, "a write was lost", (Violation("lost-write", "7 was lost", ("write 7 -> ok",)),)
)
SEEN = Judged("claim", False, Verdict.PASS, "violated, as the claim says", LOST.sightings)


def standing(expect: Any = "linearizable", wanted: int = 3, accepted: tuple[Accepted, ...] = ()) -> CaseStatus:
    plan = Plan.build({"target": "raft", "seed": 0})
    case = Case("a", "a", "claims.yaml", 2, plan, Expectation.parse(expect), wanted, 0.95)
    return CaseStatus(case, accepted, TODAY)


def after(case: CaseStatus, *each: Judged | None) -> CaseStatus:
    for seed, judged in enumerate(each):
        problem = "" if judged else "a node never came up"
        case.note(JudgedRun(seed, (judged,) if judged else (), problem, "", 100, 12.0, 0.5), judged)
    return case


def test_as_many_clean_runs_as_wanted_are_a_pass_that_says_how_sure_it_is() -> None:
    case = after(standing(), CLEAN, CLEAN)
    assert (case.verdict, case.wants) == (Verdict.INCONCLUSIVE, 1)
    after(case, CLEAN)
    assert (case.verdict, case.wants) == (Verdict.PASS, 0)
    assert case.why == "3 passing runs: under 64 % of runs violate it, at 95 % confidence"


def test_the_first_violation_ends_the_case_with_its_proof_and_the_command() -> None:
    case = after(standing(), CLEAN, LOST)
    assert (case.verdict, case.wants) == (Verdict.FAIL, 0)
    assert case.shown is not None
    assert case.shown.seed == 1
    assert case.shown.sighting.witness == ("write 7 -> ok",)
    assert case.shown.command == "splitbrain run raft --time 60s --seed 1 --expect linearizable"


def test_a_run_without_an_answer_is_made_up_for_and_told() -> None:
    case = after(standing(), UNSURE, CLEAN, CLEAN)
    assert case.wants == 1
    after(case, CLEAN)
    assert case.verdict is Verdict.PASS
    assert "1 run inconclusive, repeated with other seeds" in case.why


def test_runs_that_never_have_an_answer_end_inconclusive_with_the_first_reason() -> None:
    case = after(standing(), *[UNSURE] * 6)
    assert (case.verdict, case.wants) == (Verdict.INCONCLUSIVE, 0)
    assert "seed 0: no partition was injected" in case.why
    assert "no passing run yet" in case.why


def test_a_harness_that_fails_is_an_error_that_a_violation_beats() -> None:
    case = after(standing(), None, CLEAN, CLEAN, CLEAN)
    assert case.verdict is Verdict.ERROR
    assert "seed 0: a node never came up" in case.why
    assert after(standing(), None, LOST).verdict is Verdict.FAIL
    assert after(standing(wanted=50), *[None] * ERRORS_MAX).wants == 0


def test_a_violation_that_is_accepted_does_not_fail_and_does_not_hide_a_new_one() -> None:
    entry = Accepted("a", "lost-write", "LWW")
    case = after(standing(accepted=(entry,)), LOST, CLEAN, CLEAN)
    assert case.verdict is Verdict.PASS
    assert list(case.known) == [entry]
    assert "only known violations (lost-write)" in case.why
    new = Judged("claim", False, Verdict.FAIL, "", (*LOST.sightings, Violation("stale-read", "an old value", ())))
    case = after(standing(accepted=(entry,)), new)
    assert case.verdict is Verdict.FAIL
    assert case.shown is not None
    assert case.shown.sighting.anomaly == "stale-read"


def test_an_entry_that_expired_accepts_nothing() -> None:
    entry = Accepted("a", "lost-write", "LWW", expires=date(2027, 1, 14))
    assert after(standing(accepted=(entry,)), LOST).verdict is Verdict.FAIL


def test_a_known_limit_passes_when_it_shows_and_is_never_failed_by_its_absence() -> None:
    case = after(standing({"not": "linearizable"}), UNSURE, SEEN)
    assert (case.verdict, case.wants) == (Verdict.PASS, 0)
    assert case.shown is not None
    case = after(standing({"not": "linearizable"}), UNSURE, UNSURE, UNSURE)
    assert (case.verdict, case.wants) == (Verdict.INCONCLUSIVE, 0)
    assert case.why == "expected a violation of linearizable, but found none in 3 runs"


def test_a_budget_that_ran_out_is_told_with_what_is_known() -> None:
    case = after(standing(), CLEAN)
    case.given_up = "the budget of 60 s ended"
    assert case.verdict is Verdict.INCONCLUSIVE
    assert case.why == ("1 of 3 passing runs; the budget of 60 s ended; 1 passing run")


def test_runs_with_the_same_seed_have_different_names() -> None:
    reasons = []
    for purpose in (Purpose.WRITTEN, Purpose.MEASURING, Purpose.REPLAY, Purpose.VARIATION):
        status = standing()
        status.note(JudgedRun(0, (LOST,), "", "", 100, 12.0, 0.5), LOST, PlannedRun(purpose, 0, status.case.plan))
        reasons.append(status.why)
    assert reasons[:2] == ["seed 0: 7 was lost", "seed 0 (short run): 7 was lost"]
    assert len(set(reasons)) == len(reasons)


@pytest.mark.parametrize(
    ("purpose", "is_outage", "verdict"),
    [
        (Purpose.REPLAY, True, Verdict.INCONCLUSIVE),
        (Purpose.VARIATION, True, Verdict.INCONCLUSIVE),
        (Purpose.VARIATION, False, Verdict.PASS),
        (Purpose.MEASURING, True, Verdict.PASS),
    ],
)
def test_an_outage_in_an_additional_run_prevents_a_pass_unless_the_run_only_measures(
    purpose: Purpose, is_outage: bool, verdict: Verdict
) -> None:
    status = after(standing(), CLEAN, CLEAN, CLEAN)
    unserved = Judged("claim", False, Verdict.INCONCLUSIVE, "no read succeeded", is_outage=is_outage)
    status.note(JudgedRun(7, (unserved,), "", "", 100, 12.0, 0.5), unserved, PlannedRun(purpose, 7, status.case.plan))
    assert status.verdict is verdict


@pytest.mark.parametrize(
    ("causes", "state"), [(("stock",), State.ACCEPTED), (("stock", "money"), State.RECURRED)], ids=["all", "some"]
)
def test_an_earlier_failure_is_accepted_only_if_all_causes_of_its_violation_are(
    causes: tuple[str, ...], state: State
) -> None:
    status = standing(accepted=(Accepted("a", "command-failed", "known", subject="check", cause="stock"),))
    failure = gate_recheck.failure_of(status.case, 0, TODAY)
    failure = failure.model_copy(update={"anomaly": "command-failed", "subject": "check", "causes": ["stock"]})
    recheck = Recheck(failure, status.case)
    status.rechecks = [recheck]
    after(status, Judged("claim", False, Verdict.FAIL, "", (Violation("command-failed", "", (), "check", causes),)))
    assert recheck.state is state
