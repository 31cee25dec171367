"""Passes that needed indeterminate operations to explain missing data."""

from pathlib import Path

import pytest

from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch.evidence import rate_bound
from splitbrain.harness.batch.judged_run import Keep
from splitbrain.harness.campaign import results
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.search.record import Recorder
from tests.harness.campaign.runs import ran
from tests.support.judging import run_and_judge


@pytest.mark.system
def test_a_pass_that_may_hide_a_loss_is_marked(tmp_path: Path) -> None:
    def judged(timeout: str) -> tuple[Verdict, bool]:
        fields = {"target": "raft", "nodes": 3, "workload": {"name": "queue", "keys": 1, "rate": 60}, "seed": 1}
        fields |= {"nemeses": [{"name": "pause", "interval": "500ms"}], "time": "3s", "settle": "1s"}
        [claim] = run_and_judge(
            Plan.build(fields | {"timeout": timeout}), ["total-queue"], tmp_path, Keep.FAILURES
        ).judged
        return claim.verdict, claim.is_excused

    assert judged("10s") == (Verdict.PASS, False)
    assert judged("100ms") == (Verdict.PASS, True)


def test_it_adds_no_confidence(tmp_path: Path) -> None:
    with Recorder(tmp_path, "c") as recorder:
        for excused in ((), ("queue",), ("queue",)):
            recorder.append({"run": ran(claims={"queue": Verdict.PASS}, excused=excused).to_json()})
        [claim] = results.document("c", recorder.read(), 0, 0)["claims"]
    assert (claim["verdict"], claim["clean"], claim["excused"], claim["bound"]) == (
        "pass",
        3,
        2,
        round(rate_bound(1), 6),
    )
    assert claim["sure"].startswith("1 passing run:") and "2 more passed" in claim["sure"]
