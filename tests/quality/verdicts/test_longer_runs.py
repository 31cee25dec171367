"""Thin evidence makes a longer run: for late writes, for rare errors, and for recoveries without load."""

import json
import shutil
from collections.abc import Sequence
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import pytest

import splitbrain
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch import longer_runs
from splitbrain.harness.batch.judged_run import Job, execute
from splitbrain.harness.batch.longer_runs import Pooled, Sampled
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.verdicts.comparison import Sample
from tests.harness.cli.conftest import Splitbrain
from tests.quality.verdicts import restarted_stores
from tests.quality.verdicts.tables import PYTHON
from tests.support.supervised import needs_supervisor

CLEAN = Sample(2000)


@pytest.mark.parametrize(
    ("after", "usual", "expected"),
    [
        pytest.param(Sample(500, failed=1), CLEAN, True, id="a new error"),
        pytest.param(Sample(500, failed=12), Sample(2000, failed=40), False, id="a usual error"),
        pytest.param(Sample(500, failed=40), Sample(2000, failed=40), True, id="a more frequent error"),
        pytest.param(Sample(500, slow=5), CLEAN, False, id="a few slow requests"),
        pytest.param(Sample(500, slow=40), CLEAN, True, id="many slow requests"),
    ],
)
def test_what_the_samples_of_many_runs_show(after: Sample, usual: Sample, expected: bool) -> None:
    assert after.seems_worse_than(usual) is expected


def plan(store: str, seed: int = 1) -> Plan:
    target = {"name": f"{restarted_stores.__name__}:target", "store": store}
    fields = {"target": target, "nodes": 3, "workload": {"name": "read-write", "rate": 100, "keys": 6}, "seed": seed}
    script = [{"at": 1, "lasts": 0.5, "kill": {"targets": ["n1"]}}]
    return Plan.build(fields | {"time": 1.2, "script": script, "recovery": 30})


@pytest.mark.parametrize(("usual", "check"), [(CLEAN, "usual"), (Sample(2000, failed=40), "brief")])
def test_runs_do_not_follow_up_errors_that_need_no_fault(usual: Sample, check: str) -> None:
    assert Pooled().plus(Sampled([], usual, is_long=False)).planned(plan("Flaky")).recovery_check == check


def searched(store: str, seeds: int, pooled: Pooled) -> list[Sampled | None]:
    """Returns what each run of a search adds, up to the first that does not pass. No run follows up its own errors."""
    added = []
    for seed in range(1, seeds + 1):
        run = execute(Job(plan(store, seed).model_copy(update={"recovery_check": "brief"}), pooled=pooled))
        added.append(run.sampled)
        if run.result.verdict is not Verdict.PASS:
            assert run.result.verdict is Verdict.FAIL and "without faults" in run.result.why, run.result.why
            break
        pooled = pooled.plus(run.sampled)
    return added


@pytest.mark.system
@pytest.mark.parametrize("store", ["VeryRareError", "SlowTail"])
def test_a_search_fails_what_single_runs_pass(store: str) -> None:
    assert execute(Job(plan(store).model_copy(update={"recovery_check": "brief"}))).result.verdict is Verdict.PASS
    assert searched(store, 20, Pooled(CLEAN))[-1] is None


@pytest.mark.system
@pytest.mark.parametrize(("store", "usual", "long_runs"), [("WarmUp", CLEAN, 1), ("Flaky", Sample(2000, 40), 0)])
def test_a_correct_store_pays_for_at_most_one_long_check(store: str, usual: Sample, long_runs: int) -> None:
    added = searched(store, 6, Pooled(usual))
    assert all(added) and sum(run.is_long for run in added if run) == long_runs


def search(folder: Path, store: str, *options: str) -> Any:
    module = restarted_stores.__name__
    (folder / "mine.py").write_text(f"import {module}\n\ndef make():\n    return {module}.target({store!r})\n")
    return Splitbrain(folder).json(*options, "mine:make", "--jobs", "1")


@pytest.mark.system
def test_a_campaign_quotes_the_errors_outside_the_faults(tmp_path: Path) -> None:
    [item] = search(tmp_path, "Flaky", "campaign", "--seeds", "1", "--blind", "--nemesis", "none")["server_errors"]
    assert item["commonest"] == [{"error": "code 11: fatal: the disk is corrupt", "times": item["errors"]}]
    assert 0.01 < item["errors"] / item["requests"] < 0.04


BROKEN = ("RareError", "VeryRareError", "Slowdown", "SlowTail", "Throttle", "StalledWrites")


@pytest.mark.long
@pytest.mark.parametrize("store", [*BROKEN, "LoadShedding", "Flaky", "WarmUp"])
def test_the_default_search_gives_the_right_verdict(tmp_path: Path, store: str) -> None:
    assert search(tmp_path, store, "test")["verdict"] == ("fail" if store in BROKEN else "pass")


def ending_in_a_fault(store: str, *kills_s: float) -> dict[str, Any]:
    script = [{"at": at_s, "lasts": 0.5, "kill": {"targets": ["n1"]}} for at_s in kills_s]
    load = {"workload": {"name": "read-write", "rate": 40, "keys": 3}, "time": kills_s[-1] + 0.4, "patience": 15}
    target = {"name": f"{restarted_stores.__name__}:target", "store": store}
    return {"target": target, "nodes": 3, "script": script, **load}


@pytest.mark.system
@pytest.mark.parametrize(
    ("store", "kills_s", "side_runs", "verdict"),
    [
        pytest.param("StalledWrites", [2], 1, Verdict.INCONCLUSIVE, id="only the last fault"),
        pytest.param("StalledWrites", [2, 5], 1, Verdict.INCONCLUSIVE, id="stalled since an earlier fault"),
        pytest.param("Base", [2], 1, Verdict.PASS, id="correct"),
        pytest.param("Base", [2, 5], 0, Verdict.PASS, id="recovered from an earlier fault"),
    ],
)
def test_writes_must_recover_under_load(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, store: str, kills_s: list[float], side_runs: int, verdict: Verdict
) -> None:
    spy = Mock(wraps=longer_runs.side_run)
    monkeypatch.setattr(longer_runs, "side_run", spy)
    experiment = resolve(Plan.build(ending_in_a_fault(store, *kills_s) | {"seed": 1}))
    outcome = longer_runs.execute_with_enough_time(experiment, tmp_path)
    assert (outcome.verdict, spy.call_count) == (verdict, side_runs)
    assert (outcome.experiment is experiment) is (verdict is Verdict.PASS)
    assert ("write under load" in outcome.claims[0].why) is (verdict is not Verdict.PASS)
    assert len(list(tmp_path.glob("*/*/verdict.json"))) == 1


@pytest.mark.system
@pytest.mark.parametrize(("store", "verdict"), [("StalledWrites", "inconclusive"), ("Base", "pass")])
def test_a_gate_needs_a_recovery_under_load(tmp_path: Path, store: str, verdict: str) -> None:
    claim = {"id": "data", "expect": "linearizable", "seeds": 1, **ending_in_a_fault(store, 2)}
    (tmp_path / "claims.yaml").write_text(json.dumps({"claims": [claim]}))
    assert Splitbrain(tmp_path).json("gate", "claims.yaml", "--jobs", "1")["verdict"] == verdict


@pytest.fixture
def late_jobs(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> dict[str, Any]:
    """The fields of a plan whose server runs a job five minutes late. Its target file is in the working directory."""
    monkeypatch.delenv("SPLITBRAIN_WAIT_BUDGET")
    monkeypatch.chdir(tmp_path)
    shutil.copy(Path(__file__).with_name("files") / "job_server.py", tmp_path)
    add, read = {"request": "POST /jobs/{key}/{value}"}, {"request": "GET /results/{key}", "done": {"200": "body"}}
    target = {"command": f"{PYTHON} job_server.py {{data}}/journal", "count": 1, "claims": ["set-final"]}
    (tmp_path / "jobs.yaml").write_text(json.dumps(target | {"client": {"http": {"set": {"add": add, "read": read}}}}))
    script = [{"at": 1, "lasts": 0.2, "kill": {}}]
    return {"target": "jobs.yaml", "workload": {"name": "set", "rate": 30, "keys": 1}, "time": 2, "script": script}


@pytest.mark.system
@needs_supervisor
@pytest.mark.parametrize(("deadline", "verdict"), [((), "pass"), (("--recovery", "90s"), "fail")])
def test_a_late_job_fails_only_a_deadline(
    tmp_path: Path, late_jobs: dict[str, Any], deadline: Sequence[str], verdict: str
) -> None:
    (tmp_path / "plan.yaml").write_text(json.dumps(late_jobs | {"seed": 1}))
    found = Splitbrain(tmp_path).json("run", "--plan", "plan.yaml", *deadline)
    assert found["verdict"] == verdict
    assert ("delay" in found["stats"].get("warnings", {})) is (verdict == "pass")
    assert len(list(tmp_path.glob("runs/*/*/verdict.json"))) == 1


@pytest.mark.system
@needs_supervisor
def test_a_late_job_passes_in_python(late_jobs: dict[str, Any]) -> None:
    outcome = splitbrain.run(**late_jobs, seed=1)
    assert outcome.verdict is Verdict.PASS and "delay" in outcome.stats["warnings"]


@pytest.mark.system
@needs_supervisor
def test_a_late_job_passes_a_gate(tmp_path: Path, late_jobs: dict[str, Any]) -> None:
    claim = {"id": "kept", "expect": "set-final", "seeds": 1, **late_jobs}
    (tmp_path / "claims.yaml").write_text(json.dumps({"claims": [claim]}))
    assert Splitbrain(tmp_path).json("gate", "claims.yaml", "--jobs", "1")["verdict"] == "pass"
