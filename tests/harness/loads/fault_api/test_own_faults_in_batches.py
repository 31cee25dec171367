"""The commands that repeat or vary a run's faults leave those of a test to the test."""

import json
from pathlib import Path

import pytest

from splitbrain.harness.batch.attempts import Attempts
from splitbrain.harness.batch.failure_identity import KnownFailure
from splitbrain.harness.batch.judged_run import Keep
from splitbrain.harness.batch.pool import WorkerPool
from splitbrain.harness.cli.lint import lint_file
from splitbrain.harness.contracts.nemesis import planned_faults
from splitbrain.harness.explaining.runs import explain
from splitbrain.harness.failures.reduction import StoredReduction
from splitbrain.harness.failures.verify import Verification
from splitbrain.harness.gate import claims_file
from splitbrain.harness.plans.experiment import Experiment
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.plans.variations import with_timed_faults
from splitbrain.harness.running.outcome import Outcome
from splitbrain.harness.search.effects import EffectsObserver
from splitbrain.harness.terminal import run_screen
from tests.harness.loads.fault_api import shop
from tests.harness.pytest_plugin.project import Project
from tests.support.judging import run_and_judge
from tests.support.supervised import needs_supervisor
from tests.support.tiers import needs

pytestmark = [needs_supervisor, needs("curl")]

STORY = """
    put 1 >/dev/null
    id=$(call "/intercept?caller=web&callee=db&containing=PUT&action=lose-reply")
    put 2 >/dev/null || true
    call /faults/$id/heal
    get >/dev/null
    cat $(dirname $0)/result.tap
"""
FAILING, PASSING = "1..1\nnot ok 1 retry\n", "1..1\nok 1 retry\n"


def failed(folder: Path, **plan: object) -> Outcome:
    (folder / "result.tap").write_text(FAILING)
    return shop.run(folder, STORY, entry={"report": "output"}, **{"time": 2} | plan)


@pytest.mark.long
def test_a_gate_fails_and_passes_soon_after_the_fix(tmp_path: Path) -> None:
    failed(tmp_path)
    project = Project(tmp_path)
    claim = {"id": "story", "target": "tested.yaml", "time": 2, "settle": 0, "seeds": 1, "expect": "exit-codes"}
    project.write("claims.yaml", json.dumps({"claims": [claim]}))
    printed = project.splitbrain("gate", "claims.yaml", "--jobs", "1").stdout
    assert "(tested, faults by the tests: intercept)  seed 0: story: retry failed" in printed
    assert "command story -> failed: exit status 0" in printed
    assert "never succeeded: command 'story'" in printed
    project.write("result.tap", PASSING)
    done = project.splitbrain("gate", "claims.yaml", "--jobs", "1", "--json")
    assert done.returncode == 0, done.stdout + done.stderr
    answer = json.loads(done.stdout)
    assert answer["runs"] <= 3
    assert answer["cases"][0]["test_faults"] == ["intercept"]
    assert answer["earlier_failures"][0]["why"].startswith("1 of the 59 similar runs")


def test_scripts_and_campaigns_take_only_the_faults_of_the_plan(tmp_path: Path) -> None:
    hit = {"at": 0, "lasts": 1, "sweep": {"callers": "web", "callees": "db", "containing": "GET"}}
    outcome = failed(tmp_path, script=[hit])
    [planned] = planned_faults(outcome.faults)
    assert [span["status"] for span in outcome.faults] == ["applied", "applied"]
    plan = outcome.experiment.plan
    assert len(with_timed_faults(plan, outcome.faults).script) == 1
    failure = KnownFailure.of(outcome.folder, None, "shrink")
    assert StoredReduction(outcome.folder, failure).smallest.ids == [planned["id"]]

    def observe(experiment: Experiment) -> EffectsObserver:
        return EffectsObserver(None, experiment)

    run = run_and_judge(plan.model_copy(update={"script": []}), ["exit-codes"], tmp_path, Keep.NONE, observe)
    assert (run.applied, run.seen.applied, run.test_faults) == ((), (), ("intercept",))


def test_a_result_names_the_test_once_and_the_fault_by_its_call(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    run_screen.outcome(failed(tmp_path))
    printed = capsys.readouterr().out
    assert "command-failed: story: retry failed" in printed
    assert "faults: intercept once" in printed
    assert "kinds hit" not in printed


def test_the_regression_test_of_a_failure_with_own_faults_needs_the_test(tmp_path: Path) -> None:
    outcome = failed(tmp_path)
    plan, failure = outcome.experiment.plan, KnownFailure.of(outcome.folder, None, "verify")
    verification = Verification(outcome.folder, failure, plan, 0.95)
    started: list[Plan] = []
    with Attempts(WorkerPool(1), failure, started.append) as pool:
        verification.run(pool, budget_s=0)
    assert not started
    assert verification.old is not None
    claims_file.add(tmp_path / "claims.yaml", failure, verification.old.plan_of(plan), str(tmp_path / "tested.yaml"), 1)
    [case] = claims_file.load(tmp_path / "claims.yaml")
    assert (case.failure.identity, case.failure.is_test) == (failure.identity, True)


def test_lint_refuses_a_report_outside_the_nodes_files(tmp_path: Path) -> None:
    file = tmp_path / "kv.yaml"
    file.write_text("command: sleep 9\ntest: [{command: 'true', when: once, report: /tmp/a.xml}]\n")
    [mistake] = lint_file([file]).mistakes
    assert "kv.yaml" in mistake and "write it below {data}" in mistake


def test_a_gate_has_the_diagnosis_that_a_run_prints(tmp_path: Path) -> None:
    script = """
        put 1; call "/nodes/db/run?argv=sh&argv=-c&argv=seq+9999|tee+a+b+c+d+e|wc"
        call "/faults/power?targets=db"; call /faults/power/heal; exit 1
    """
    outcome = shop.run(tmp_path, script, entry={"prepare": ["power"]})
    [judged] = run_and_judge(outcome.experiment.plan, ["exit-codes"], tmp_path, Keep.FAILURES).judged
    of_run, of_gate = explain(outcome).finding, judged.sightings[0].finding
    assert of_run and of_gate
    assert {**of_gate, "next": ""} == {**of_run, "next": ""}
