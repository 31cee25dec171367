"""Every command that combines runs agrees on what they showed, and adds only its own threshold."""

import json
from collections import Counter
from dataclasses import replace
from functools import cache
from pathlib import Path
from typing import Any, NamedTuple
from unittest.mock import Mock, patch

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch.attempts import try_plan
from splitbrain.harness.batch.failure_identity import JudgedRun
from splitbrain.harness.batch.judged_run import Keep, _judged
from splitbrain.harness.campaign import results
from splitbrain.harness.campaign.recording import summary
from splitbrain.harness.compare.findings import Runs
from splitbrain.harness.compare.runs import json_columns
from splitbrain.harness.contracts.checker import Expectation, Result
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.failures.record import FixProgress
from splitbrain.harness.failures.verify import FixTest
from splitbrain.harness.gate.baseline import Accepted
from splitbrain.harness.plans.experiment import Experiment, resolve
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.running.outcome import Outcome
from splitbrain.harness.search.record import Call, Record
from splitbrain.harness.search.recorded_run import Run
from splitbrain.harness.selftest import published, selftest
from splitbrain.harness.selftest.selftest import Scorecard
from splitbrain.harness.verdicts import judge
from tests.harness.gate.test_case_status import CLEAN, LOST, UNSURE, after, standing
from tests.support.judging import run_and_judge
from tests.support.tiers import examples

CLAIMS = ("linearizable", "converges")
PLAN = Plan.build({"target": "raft", "nodes": 3, "time": 1, "settle": 0, "seed": 1, "expect": list(CLAIMS)})
FOLDER = RunFolder(Path("run"))

VERDICTS = {
    "pass": Verdict.PASS,
    "thin": Verdict.INCONCLUSIVE,
    "outage": Verdict.INCONCLUSIVE,
    "error": Verdict.ERROR,
    "fail": Verdict.FAIL,
}
"""What the check of one claim can find, from the best to the worst."""


class Drawn(NamedTuple):
    """A run: what the check of each claim found, and the failure of the harness, if any."""

    first: str = "pass"
    second: str = "pass"
    problem: str = ""

    @property
    def worst(self) -> str:
        return max(self.first, self.second, "error" if self.problem else "pass", key=list(VERDICTS).index)

    def outcome(self) -> Outcome:
        claims = [
            judge.ClaimVerdict(claim, claim, VERDICTS[found], found, {}, is_outage=found == "outage")
            for claim, found in zip(CLAIMS, (self.first, self.second), strict=True)
        ]
        return Outcome(experiment(), FOLDER, claims, [], {}, None, self.problem or None)


@cache
def experiment() -> Experiment:
    return resolve(PLAN)


def judged_run(outcome: Outcome) -> JudgedRun:
    claims = tuple(_judged(claim, False, outcome) for claim in outcome.claims)
    return JudgedRun(1, claims, outcome.problem or "", "", 1, 1, 1)


def gate(outcomes: list[Outcome]) -> dict[str, tuple[Verdict, int, int]]:
    """Returns the verdict, the passes and the errors of each claim. One pass is wanted, as in a campaign."""
    cases = {claim: standing(claim, wanted=1) for claim in CLAIMS}
    for run in map(judged_run, outcomes):
        for judged in run.judged:
            cases[judged.claim].note(run, judged)
    return {claim: (case.verdict, case.tally.passes, len(case.tally.errors)) for claim, case in cases.items()}


def campaign(outcomes: list[Outcome]) -> dict[str, Any]:
    lines = [json.dumps(summary(PLAN, judged_run(outcome), Path()).to_json()) for outcome in outcomes]
    runs = tuple(Run.from_json(json.loads(line), 0) for line in lines)
    return results.document("name", Record((Call(0, ("raft",), 1),), runs), 0, 1)


def verify(outcomes: list[Outcome]) -> FixTest:
    """A real test ends at the first run that is worse than undecided, so the worst one comes last."""
    expect = Expectation.parse(CLAIMS[0])
    test = FixTest(
        progress=FixProgress(), old=None, reduced=PLAN, recorded=PLAN, expect=expect, claimed=None, first=0, enough=2
    )
    order = [Verdict.PASS, Verdict.INCONCLUSIVE, Verdict.ERROR, Verdict.FAIL]
    for result in sorted((outcome.result for outcome in outcomes), key=lambda result: order.index(result.verdict)):
        test.note(result)
    return test


def scorecard(outcomes: list[Outcome]) -> Scorecard:
    return Scorecard([selftest.TrialRow("raft", 1, "register", (), list(map(judged_run, outcomes)))])


def bugs(outcomes: list[Outcome]) -> published.Reproduction:
    """Returns the reproduction of a bug whose fixed version had these runs."""
    found = judged_run(Drawn("fail").outcome())
    return published.Reproduction(Mock(shows_as=CLAIMS[:1]), (found,), tuple(map(judged_run, outcomes)), 1)


@st.composite
def drawn_runs(draw: st.DrawFn) -> list[Drawn]:
    """Draws a limit on the severity first. Otherwise, a violation would decide nearly every example."""
    allowed = list(VERDICTS)[: draw(st.integers(2, len(VERDICTS)))]
    found = st.sampled_from(allowed)
    problems = st.sampled_from(["", "the disk is full"] if "error" in allowed else [""])
    return draw(st.lists(st.just(Drawn()) | st.builds(Drawn, found, found, problems), min_size=1, max_size=6))


@pytest.mark.system
@settings(max_examples=examples(100, 2000))
@given(drawn_runs())
@example([Drawn(), Drawn("outage")]).via("the campaign's row and `bugs` passed")
@example([Drawn()] * 50 + [Drawn("outage")]).via("the self-test passed")
@example([Drawn()] * 50 + [Drawn("thin")]).via("within the self-test's threshold")
@example([Drawn("error")] + [Drawn()] * 5).via("`verify` passed")
def test_all_commands_agree_on_the_same_runs(runs: list[Drawn]) -> None:
    shown = Counter(run.worst for run in runs)
    counts = Counter(VERDICTS[run.worst] for run in runs)

    def expected(is_enough: bool) -> Verdict:
        for veto in ("fail", "error", "outage"):
            if shown[veto]:
                return VERDICTS[veto]
        return Verdict.PASS if is_enough else Verdict.INCONCLUSIVE

    outcomes = [run.outcome() for run in runs]
    each_passed = any(run.first == "pass" for run in runs) and any(run.second == "pass" for run in runs)
    cases, answer = gate(outcomes), campaign(outcomes)
    assert Verdict.worst(verdict for verdict, _, _ in cases.values()) is expected(each_passed)
    assert (answer["verdict"], Counter(answer["verdicts"])) == (expected(each_passed), counts)
    assert {row["claim"]: (row["verdict"], row["clean"], row["errors"]) for row in answer["claims"]} == cases

    verification = verify(outcomes)
    assert (verification.verdict, verification.passes) == (expected(shown["pass"] >= 2), counts[Verdict.PASS])

    card = scorecard(outcomes)
    assert (card.verdict, +card.tally.count) == (expected(shown["thin"] <= 0.02 * len(runs)), counts)

    reproduction = bugs(outcomes)
    assert reproduction.verdict is expected(shown["pass"] > 0)
    assert Counter(run.result.verdict for run in reproduction.repaired) == counts

    compared = Runs([json_columns(outcome) for outcome in outcomes], []).to_json("raft")
    assert (compared["verdict"], compared["is_outage"]) == (expected(not shown["thin"]), shown["outage"] > 0)


@pytest.mark.parametrize("form", [{"is_outage": True}, {"stats": {"outage": True}}], ids=["field", "statistic"])
def test_an_outage_keeps_its_released_forms(form: dict[str, Any]) -> None:
    result = Result(Verdict.INCONCLUSIVE, "model", **form)
    assert (result.is_outage, result.stats) == (True, {"outage": True})
    assert Drawn("outage").outcome().claims[0].to_json()["coverage"] == {"outage": True}


@pytest.mark.system
def test_an_outage_that_a_checker_finds_reaches_each_summary_of_a_run(tmp_path: Path) -> None:
    check = judge._Check(Result(Verdict.INCONCLUSIVE, "model", is_outage=True))
    with patch.object(judge, "_check", return_value=check):
        assert run_and_judge(PLAN, CLAIMS, tmp_path, Keep.NONE).result.is_outage
        assert try_plan(PLAN).is_outage


def test_a_checker_that_crashes_on_a_known_limit_is_an_error_of_the_campaign() -> None:
    limit = replace(CLEAN, claim="limit", negated=True, verdict=Verdict.ERROR, why="it crashed")
    run = summary(PLAN, JudgedRun(1, (CLEAN, limit), "", "", 1, 1, 1), Path())
    assert (results.verdict_of(Record((), (run,)), 0), run.problem) == (Verdict.ERROR, "it crashed")


def test_a_claim_that_an_invocation_did_not_test_has_no_verdict() -> None:
    earlier = summary(PLAN, judged_run(Drawn().outcome()), Path())
    assert [claim.to_json()["verdict"] for claim in results.promises([earlier], 1)] == [None, None]


def test_a_gate_case_keeps_its_released_counts() -> None:
    case = after(standing(accepted=(Accepted("a", "lost-write", "LWW"),)), LOST, replace(UNSURE, is_outage=True), None)
    assert (case.tried, case.clean, case.errors) == (3, 1, [(2, "a node never came up")])
    assert case.unsure == case.outages == [(1, UNSURE.why)]
