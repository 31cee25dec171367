"""A crash is a finding for every target, unless the target drops the claim or the plan lists its own."""

from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch.judged_run import Keep
from splitbrain.harness.clusters.sim.cluster import SimCluster
from splitbrain.harness.clusters.sim.machine import Process
from splitbrain.harness.contracts.checker import Claim
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.explaining.runs import execute
from splitbrain.harness.plans.experiment import Experiment, resolve
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.running import corrections
from splitbrain.harness.running.outcome import Outcome
from splitbrain.harness.running.run import conclude
from splitbrain.harness.running.withdrawals import RecordedRun
from tests.support.judging import run_and_judge
from tests.support.observations import Script

KILL = {"nemeses": [{"name": "kill", "targets": ["n1"]}], "fault_times": {"kill-1": {"at": 0.1, "lasts": 0.3}}}


def plan(**fields: Any) -> Plan:
    workload = {"name": "set", "rate": 60, "keys": 1}
    return Plan.build({"target": "crdt", "workload": workload, "nodes": 3, "time": 1, "settle": 2, "seed": 1, **fields})


def break_n1(monkeypatch: pytest.MonkeyPatch, *, from_start: int, after_s: float = 0) -> None:
    """Makes n1 raise an exception `after_s` after each start, beginning with the start number `from_start`."""
    boot = Process._boot

    def crash(process: Process) -> None:
        try:
            raise KeyError("torn record")
        except KeyError as error:
            process._crashed(error)

    def broken(process: Process, *arguments: Any) -> None:
        is_broken = process.name == "n1" and process.incarnation >= from_start
        if is_broken:
            process.call_later(after_s, lambda: crash(process))
        if after_s or not is_broken:
            boot(process, *arguments)

    monkeypatch.setattr(Process, "_boot", broken)


def findings(outcome: Outcome) -> list[str]:
    return [anomaly.type for claim in outcome.claims if claim.id == "no-crash" for anomaly in claim.anomalies]


@pytest.mark.system
def test_a_crash_fails_the_run_with_the_end_of_the_log(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    break_n1(monkeypatch, from_start=1, after_s=2.99)
    outcome = execute(resolve(plan()), tmp_path)
    assert (outcome.verdict, findings(outcome), outcome.problem) == (Verdict.FAIL, ["crash"], None)
    log = outcome.claims[-1].anomalies[0].details["log"]
    assert "KeyError: 'torn record'" in log and 'File "test_default_claims.py"' in "".join(log)
    assert "torn record" in outcome.folder.report.read_text()
    assert conclude(outcome.experiment, outcome.folder).claims[-1] == outcome.claims[-1]


@pytest.mark.system
def test_a_failed_restart_is_a_finding_and_no_harness_error(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    break_n1(monkeypatch, from_start=2)
    outcome = execute(resolve(plan(**KILL)), tmp_path)
    assert (outcome.verdict, findings(outcome), outcome.problem) == (Verdict.FAIL, ["failed-restart"], None)
    assert outcome.claims[-1].anomalies[0].message.startswith("n1 could not restart after kill-1")
    assert execute(resolve(plan(**KILL, expect=["set-final"])), tmp_path).verdict is Verdict.ERROR


def test_a_system_that_never_started_is_an_error(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    break_n1(monkeypatch, from_start=1)
    outcome = execute(resolve(plan()), tmp_path)
    assert (outcome.verdict, outcome.claims) == (Verdict.ERROR, [])


@pytest.mark.system
def test_a_plan_with_its_own_expectations_only_gets_a_note(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    break_n1(monkeypatch, from_start=1, after_s=1.5)
    outcome = execute(resolve(plan(expect=["set-final"])), tmp_path)
    assert outcome.notes[0].startswith("no-crash was violated")
    assert outcome.result.is_outage, "the node stays down, which is no violation of set-final"
    assert execute(resolve(plan(expect=["set-final", "no-crash"])), tmp_path).verdict is Verdict.FAIL


@pytest.mark.system
@pytest.mark.parametrize(("member", "value"), [("dropped_claims", ["no-crash"]), ("expected_exits", ["torn"])])
def test_a_target_can_allow_exits(member: str, value: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    break_n1(monkeypatch, from_start=1, after_s=1.5)
    experiment = resolve(plan())
    monkeypatch.setattr(type(experiment.target), member, value, raising=False)
    outcome = execute(experiment, tmp_path)
    assert outcome.verdict is not Verdict.FAIL and not findings(outcome)


@pytest.mark.system
def test_the_watchdog_finds_crashes_on_other_clusters(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    break_n1(monkeypatch, from_start=1, after_s=1.5)
    monkeypatch.setattr(SimCluster, "reports_exits", False)
    assert findings(execute(resolve(plan()), tmp_path)) == ["crash"]


@pytest.mark.system
def test_a_campaign_gets_the_finding_with_the_log(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    break_n1(monkeypatch, from_start=1, after_s=1.5)
    judged = run_and_judge(plan(), [], tmp_path, Keep.FAILURES).judged[-1]
    assert judged.claim == "no-crash" and "KeyError: 'torn record'" in judged.sightings[0].witness


def judged_with_defaults(experiment: Experiment, script: Script, folder: Path) -> dict[str, Verdict]:
    run = RecordedRun(experiment, script.mark(0, "phase", "load").history(), RunFolder(folder), {})
    ruled = corrections.by_the_rule(experiment, run.history, run.folder.logs)
    verdicts = corrections.corrected(ruled.claims, run).claims
    return {claim.id: claim.verdict for claim in verdicts}


@pytest.mark.parametrize(("expect", "is_blamed"), [("set-final", True), ({"not": "set-final"}, False)])
def test_a_known_limit_is_no_promise_to_survive_its_faults(tmp_path: Path, expect: Any, is_blamed: bool) -> None:
    experiment = resolve(plan(nemeses=["pause"]))
    claims = [Claim.of("paused", expect, workload="set", nemeses=["pause"])]
    experiment = replace(experiment, target=replace(experiment.target, claims=claims))
    verdicts = judged_with_defaults(experiment, Script().fault("pause", 1, 2).exit(9), tmp_path)
    assert (verdicts["no-crash"] is Verdict.FAIL) is is_blamed


@pytest.mark.parametrize(("start", "verdict"), [("incomplete", Verdict.ERROR), ("", None)])
def test_a_plan_with_its_own_expectations_keeps_only_the_errors_of_default_claims(
    tmp_path: Path, start: str, verdict: Verdict | None
) -> None:
    verdicts = judged_with_defaults(resolve(plan(expect=["set-final"])), Script().exit(1, start=start), tmp_path)
    assert verdicts.get("no-crash") is verdict
