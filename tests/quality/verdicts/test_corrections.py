"""Every command passes its verdicts through the one list of corrections."""

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch import evidence
from splitbrain.harness.batch.attempts import try_plan
from splitbrain.harness.batch.judged_run import Keep
from splitbrain.harness.compare import runs
from splitbrain.harness.explaining.runs import execute
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.running import corrections
from splitbrain.harness.running.corrections import CORRECTIONS, Correction
from splitbrain.harness.running.run import conclude, keep
from splitbrain.harness.running.withdrawals import RecordedRun, Verdicts, is_violated, withdrawn
from splitbrain.harness.verdicts.judge import ClaimVerdict
from splitbrain.harness.verdicts.rule import RunResult
from tests.support.judging import run_and_judge

WHY = "a new reason"


def plan(*expect: str, **fields: Any) -> Plan:
    """The plan violates `linearizable`."""
    load = {"workload": {"name": "read-write", "rate": 20, "keys": 1}, "time": 4, "settle": 1, "seed": 1}
    script = [{"at": 0, "lasts": 3, "partition": {}}]
    return Plan.build({"target": "multi-leader", "script": script, "expect": list(expect), **load, **fields})


def withdrawing(claims: Sequence[ClaimVerdict], run: RecordedRun) -> Verdicts:
    return Verdicts([withdrawn(claim, WHY) if is_violated(claim) else claim for claim in claims])


def forbidding(claims: Sequence[ClaimVerdict], run: RecordedRun) -> RunResult:
    return RunResult(Verdict.INCONCLUSIVE, WHY)


@pytest.mark.system
@pytest.mark.parametrize(
    ("step", "claim", "before"),
    [
        (Correction("New", withdrawing), "linearizable", Verdict.FAIL),
        (Correction("New", forbids_pass=forbidding), "converges", Verdict.PASS),
    ],
    ids=["withdrawn", "withheld"],
)
def test_a_new_step_reaches_every_command(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, step: Correction, claim: str, before: Verdict
) -> None:
    model = {"linearizable": "linearizable", "converges": "eventual"}[claim]

    def verdicts() -> dict[str, Verdict]:
        outcome = execute(runs.Meter(resolve(plan(claim))).experiment, tmp_path, with_replay=False)
        return {
            "run and replay": outcome.verdict,
            "check": conclude(outcome.experiment, outcome.folder).verdict,
            "gate and campaign": run_and_judge(plan(), [claim], tmp_path, Keep.NONE).result.verdict,
            "shrink, explain and verify": try_plan(plan(claim)).verdict,
            "compare": Verdict((runs.json_columns(outcome)["models"] or {})[model]),
        }

    assert set(verdicts().values()) == {before}
    monkeypatch.setattr(corrections, "CORRECTIONS", (step, *CORRECTIONS))
    after = verdicts()
    assert set(after.values()) == {Verdict.INCONCLUSIVE}, after


def test_a_withdrawn_violation_refutes_no_fix(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(corrections, "CORRECTIONS", (Correction("New", withdrawing), *CORRECTIONS))
    outcome = execute(runs.Meter(resolve(plan("converges"))).experiment, tmp_path, with_replay=False)
    against, _ = evidence.objections_of_run(outcome, ["linearizable"])
    assert [(claim.verdict, claim.why) for claim in against.claims] == [(Verdict.INCONCLUSIVE, WHY)]


@pytest.mark.system
def test_a_baseline_grants_no_pass_that_the_run_forbids(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def with_baseline() -> Verdict:
        return run_and_judge(plan(), ["linearizable"], tmp_path, Keep.NONE).judged[0].without_violations().verdict

    assert with_baseline() is Verdict.PASS
    monkeypatch.setattr(corrections, "CORRECTIONS", (Correction("New", forbids_pass=forbidding), *CORRECTIONS))
    assert with_baseline() is Verdict.INCONCLUSIVE


@pytest.mark.system
def test_a_stop_for_a_withdrawn_violation_leaves_no_pass(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(corrections, "CORRECTIONS", (Correction("New", withdrawing), *CORRECTIONS))
    stopping = plan("linearizable", "converges", stop_on_violation=True)
    outcome = execute(runs.Meter(resolve(stopping)).experiment, tmp_path, with_replay=False)
    for judged in (outcome, conclude(outcome.experiment, outcome.folder)):
        assert judged.stats["stopped"].get("unconfirmed")
        assert [claim.verdict for claim in judged.claims] == [Verdict.INCONCLUSIVE] * 2
        assert "the load ended early" in judged.claims[1].why


@pytest.mark.system
def test_check_keeps_the_quota_that_has_withheld_a_pass(tmp_path: Path) -> None:
    outcome = execute(runs.Meter(resolve(plan("converges"))).experiment, tmp_path, with_replay=False)
    keep(replace(outcome, stats={**outcome.stats, "quota": {"name": "log", "node": "n1"}}), with_report=False)
    [claim] = conclude(outcome.experiment, outcome.folder).claims
    assert (claim.verdict, claim.why) == (Verdict.INCONCLUSIVE, "a quota ended the run")
