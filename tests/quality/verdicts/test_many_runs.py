"""Passing runs do not outweigh an outage, or a kind of fault that no run has decided."""

import json
from dataclasses import replace
from types import SimpleNamespace
from typing import Any

import pytest

from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch.failure_identity import Judged
from splitbrain.harness.batch.judged_run import Keep
from splitbrain.harness.search.recorded_run import Run
from tests.harness.campaign.runs import verdict_on
from tests.harness.gate.test_case_status import CLEAN, UNSURE, after, standing


def run(family: str, result: Verdict, **fields: Any) -> Run:
    usual = Run(0, "web", "commands", (family,), (family,), 1, result, {"claim": result}, {}, (), "", "", "", 1, 1, 1)
    return replace(usual, **fields)


def test_a_campaign_needs_a_pass_with_each_kind_of_fault() -> None:
    runs = [run("pause", Verdict.PASS), run("kill", Verdict.INCONCLUSIVE)]
    assert verdict_on(runs) is Verdict.INCONCLUSIVE
    assert verdict_on([*runs, run("kill", Verdict.PASS)]) is Verdict.PASS


def test_a_campaign_with_an_outage_does_not_pass() -> None:
    outage = run("kill", Verdict.INCONCLUSIVE, is_outage=True, doubt="no write succeeded after kill-1")
    assert Run.from_json(json.loads(json.dumps(outage.to_json())), 0) == outage
    assert verdict_on([run("kill", Verdict.PASS), outage]) is Verdict.INCONCLUSIVE


def test_a_campaign_saves_an_outage_but_not_a_thin_run() -> None:
    outcome: Any = SimpleNamespace(problem=None)
    thin = Judged("linearizable", False, Verdict.INCONCLUSIVE, "too little was tested")
    assert not Keep.FAILURES.wants(outcome, [thin])
    assert Keep.FAILURES.wants(outcome, [replace(thin, is_outage=True)])


def test_a_gate_replaces_a_thin_run_but_not_an_outage() -> None:
    assert after(standing(), UNSURE, CLEAN, CLEAN, CLEAN).verdict is Verdict.PASS
    case = after(standing(), replace(UNSURE, is_outage=True), CLEAN, CLEAN, CLEAN)
    assert case.verdict is Verdict.INCONCLUSIVE
    assert case.why.startswith("the system did not work again in 1 run")


@pytest.mark.parametrize(
    "why",
    [
        "the simulator refused msgget, mq_open (to n1.db), and that may explain this violation: 2 lost",
        "the simulator does not support msgget, and db on n1 died just after requesting it",
    ],
)
def test_a_gate_does_not_call_a_refusal_an_outage_of_the_system(why: str) -> None:
    case = after(standing(), replace(UNSURE, why=why, is_outage=True), CLEAN, CLEAN, CLEAN)
    assert case.verdict is Verdict.INCONCLUSIVE
    assert case.why.startswith("a refused call left 1 run undecided") and case.why.endswith(why)
