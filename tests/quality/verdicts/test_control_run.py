"""A fault is blamed only for what the same load without faults does not show."""

from pathlib import Path
from typing import Any

import pytest

from splitbrain.harness.basics.errors import HarnessError
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.running import control
from splitbrain.harness.running import run as running
from splitbrain.harness.running.outcome import Outcome
from tests.quality.verdicts import restarted_stores

pytestmark = pytest.mark.system

BROKEN = {"RareError": "the connection is closed", "Slowdown": "typically 1.5 s", "Throttle": "throttled"}


@pytest.fixture(autouse=True)
def side_runs(monkeypatch: pytest.MonkeyPatch) -> list[Plan]:
    """The plans of the control runs that the test has made."""
    plans, side_run = list[Plan](), running.side_run
    monkeypatch.setattr(control, "_shared", {})
    monkeypatch.setattr(running, "side_run", lambda plan: plans.append(plan) or side_run(plan))
    return plans


def run(folder: Path, store: str, **fields: Any) -> Outcome:
    usual = {"target": {"name": f"{restarted_stores.__name__}:target", "store": store}, "nodes": 3, "seed": 1}
    usual |= {"workload": {"name": "read-write", "rate": 20, "keys": 6}, "time": 16, "recovery": 90}
    usual["script"] = [{"at": 6, "lasts": 0.5, "kill": {"targets": ["n1"]}}]
    return running.record_and_judge(resolve(Plan.build(usual | fields)), RunFolder.create(folder, store, 1))


@pytest.mark.parametrize("store", BROKEN)
def test_what_only_follows_the_faults_fails_with_all_figures(tmp_path: Path, store: str) -> None:
    data, works_again = run(tmp_path, store).claims
    assert (data.is_outage, works_again.verdict) == (True, Verdict.FAIL)
    for claim in (data, works_again):
        assert all(words in claim.why for words in (" before, ", " now, 0 of ", " without faults", BROKEN[store]))


def test_what_the_load_causes_without_faults_passes_also_in_a_later_check(tmp_path: Path, side_runs: list) -> None:
    outcome = run(tmp_path, "LoadShedding")
    for judged in (outcome, running.assess_again(outcome.experiment, outcome.folder)):
        assert judged.verdict is Verdict.PASS
        assert "without faults" in judged.claims[0].coverage["assumptions"][0]
    assert [plan.families for plan in side_runs] == [[]]


@pytest.mark.parametrize(("store", "verdict"), [("Compacting", Verdict.PASS), ("Flakier", Verdict.FAIL)])
def test_a_control_run_with_errors_excuses_only_as_many(tmp_path: Path, store: str, verdict: Verdict) -> None:
    outcome = run(tmp_path, store, time=22)
    assert outcome.verdict is verdict, outcome.result.why
    assert outcome.folder.control.exists()


def test_runs_with_the_same_load_share_a_control_run(tmp_path: Path, side_runs: list) -> None:
    verdicts = {run(tmp_path, "Throttle", seed=seed, recovery=15).verdict for seed in (1, 2)}
    assert (verdicts, len(side_runs)) == ({Verdict.FAIL}, 1)


def test_no_fault_is_blamed_if_the_control_run_fails(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def failing(plan: Plan) -> None:
        raise HarnessError("no cluster")

    monkeypatch.setattr(running, "side_run", failing)
    outcome = run(tmp_path, "Throttle", recovery=15)
    assert (outcome.verdict, outcome.result.is_outage) == (Verdict.INCONCLUSIVE, True)


def test_a_pass_quotes_the_errors_outside_the_faults_and_needs_no_control_run(tmp_path: Path, side_runs: list) -> None:
    outcome = run(tmp_path, "StaleIndex")
    assert outcome.history and (outcome.verdict, side_runs) == (Verdict.PASS, [])
    count = sum("1.SEG" in str(op.error) for op in outcome.history)
    assert any(f"{count} like code 13: segment file 1.SEG not found" in note for note in outcome.notes)
