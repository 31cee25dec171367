"""`explain` and `verify`, on a store that loses the orders that it has not delivered when it is killed."""

import json
import signal
from pathlib import Path

import pytest

from splitbrain.harness.batch.attempts import Attempts
from splitbrain.harness.batch.failure_identity import KnownFailure
from splitbrain.harness.batch.pool import WorkerPool
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.failures.explain import Experiments
from tests.harness.cli.conftest import Splitbrain, wait_until

STORE = """\
from splitbrain.harness.basics import plugins

def make():
    return plugins.load("targets", "outbox")({options})
"""
BUG = "bug='forgets-queue'"
PLAN = """\
target: mine:make
workload: {name: orders, rate: 40, keys: 2, mix: {order: 20, read: 1}}
nodes: 2
concurrency: 2
nemeses: [{name: kill, targets: [n2]}, {name: pause, targets: [n1]}]
fault_times: {pause-1: {at: 200ms, lasts: 700ms}, kill-1: {at: 700ms, lasts: 100ms}, pause-2: {at: 2s, lasts: 100ms}}
time: 2.5s
settle: 2s
seed: 1
expect: [exactly_once]
"""


def build(splitbrain: Splitbrain, options: str) -> None:
    (splitbrain.folder / "mine.py").write_text(STORE.format(options=options))


@pytest.fixture
def run(splitbrain: Splitbrain) -> str:
    build(splitbrain, BUG)
    (splitbrain.folder / "plan.yaml").write_text(PLAN)
    verdict = splitbrain.json("run", "--plan", "plan.yaml")
    assert verdict["verdict"] == "fail", verdict
    return str(verdict["run"])


@pytest.mark.system
def test_explain_names_the_necessary_faults_and_the_reports_open_with_them(splitbrain: Splitbrain, run: str) -> None:
    history = Path(splitbrain.folder, run, "history.arrow").read_bytes()
    found = splitbrain.json("explain", run, "--budget", "1h")
    assert (found["injected"], found["needed"]) == (["pause-1", "kill-1", "pause-2"], ["pause-1", "kill-1"])
    assert found["without_faults"] == {"failed": 0, "runs": 1}
    assert found["is_complete"] and found["continuations"][0]["at_s"] == 0
    assert found["cause"]["standing"] == "confirmed" and set(found["cause"]["without"]) == {"pause", "kill"}
    assert found["sentences"][0].startswith("Of the 3 faults, pause-1 (n1, 0.20 to 0.90 s) and kill-1 (n2, 0.70 to")
    assert found["without"]["kill-1"]["failed"] == 0 < found["with_needed"]["failed"]
    for report in (found["report"], found["finding"]):
        assert "are enough for the failure" in Path(splitbrain.folder, report).read_text(encoding="utf-8")
    assert Path(splitbrain.folder, run, "history.arrow").read_bytes() == history
    assert splitbrain.json("explain", run, "--budget", "1h")["runs"] == found["runs"], "no replay is repeated"

    build(splitbrain, "")
    assert splitbrain.json("verify", run, "--budget", "1h")["conclusion"] == "fixed", "explain stored the old rate"


def test_a_small_budget_goes_to_the_necessary_faults(splitbrain: Splitbrain) -> None:
    (splitbrain.folder / "plan.yaml").write_text(PLAN.replace("mine:make", "{name: outbox, bug: forgets-queue}"))
    folder = RunFolder(splitbrain.folder / splitbrain.json("run", "--plan", "plan.yaml")["run"])
    failure = KnownFailure.of(folder, None, "explain")
    experiments = Experiments(folder, failure, budget_s=3600, runs_max=5, jobs=1)
    with Attempts(WorkerPool(1), failure, lambda plan: None) as pool:
        experiments.run(pool)
    assert (experiments.found.needed, experiments.found.runs) == (["pause-1", "kill-1"], 5)

    without_budget = Experiments(folder, failure, budget_s=3600, runs_max=0, jobs=1)
    without_budget.store()
    assert (without_budget.found.needed, without_budget.found.runs) == (["pause-1", "kill-1"], 5)


@pytest.mark.system
def test_verify_tells_a_fix_from_another_change_and_the_gate_keeps_watching(splitbrain: Splitbrain, run: str) -> None:
    before = splitbrain.json("verify", run, "--budget", "1h")
    assert (before["conclusion"], before["exit_code"], before["old"]["failed"]) == ("still failing", 1, 12)

    build(splitbrain, f"{BUG}, limit=150")
    unrelated = splitbrain.json("verify", run, "--budget", "1h")
    assert (unrelated["conclusion"], unrelated["old"]) == ("still failing", before["old"])
    assert Path(splitbrain.folder, unrelated["report"]).is_file()

    build(splitbrain, "")
    hurried = splitbrain.json("verify", run, "--budget", "0s")
    assert hurried["conclusion"] == "not enough evidence"
    assert "new build: no run has ended" in hurried["lines"]
    claims = splitbrain.folder / "claims.yaml"
    claims.write_text("# Ours\ndefaults: {time: 1s}\nclaims:\n- {id: mine, target: raft, expect: linearizable}\n")
    fixed = splitbrain.json("verify", run, "--budget", "1h", "--add-to", "claims.yaml")
    assert (fixed["conclusion"], fixed["exit_code"]) == ("fixed", 0)
    assert fixed["new"]["passed"] == fixed["new"]["needed"] > 10
    assert claims.read_text().startswith("# Ours\n")

    gate = ("gate", "claims.yaml", "--only", "regression-exactly-once", "--jobs", "1")
    assert splitbrain(*gate).returncode == 0
    build(splitbrain, BUG)
    assert splitbrain(*gate).returncode == 1


@pytest.mark.long
def test_without_the_old_build_or_its_rate_nothing_is_called_fixed(splitbrain: Splitbrain, run: str) -> None:
    build(splitbrain, "")
    told = splitbrain("verify", run, "--budget", "20s")
    assert told.returncode == 3, told.stderr
    assert "mine.py has changed since the run, so the old build's failure rate is unknown" in told.stdout
    assert not (splitbrain.folder / run / "failures.json").exists(), "the new build is not measured as the old one"


@pytest.mark.system
@pytest.mark.parametrize(("command", "kept"), [("explain", "shrunk.yaml"), ("shrink", "shrunk.yaml")])
def test_an_interrupt_keeps_the_best_result(splitbrain: Splitbrain, run: str, command: str, kept: str) -> None:
    folder = splitbrain.folder / run

    def has_dropped_faults() -> bool:  # the first smaller plan may only have fewer operations
        [failure] = json.loads((folder / "failures.json").read_text())["failures"]
        return failure["cause"].get("fewest") == ["pause-1", "kill-1"]

    with splitbrain.started(command, run) as running:
        wait_until(lambda: (folder / kept).exists() and (folder / "failures.json").exists() and has_dropped_faults())
        running.send_signal(signal.SIGINT)
        printed, told = running.communicate(timeout=120)
    assert "Traceback" not in told
    assert ("the smallest failing run" if command == "shrink" else "are enough for the failure") in printed
    if command == "shrink":
        assert splitbrain("run", "--plan", str(folder / kept)).returncode == 1
    else:
        assert json.loads((folder / "explanation.json").read_text())["needed"] == ["pause-1", "kill-1"]
        assert "are enough for the failure" in (folder / "report.html").read_text(encoding="utf-8")


@pytest.mark.system
def test_a_spent_budget_begins_no_run_and_leaves_an_answer(splitbrain: Splitbrain, run: str) -> None:
    shrunk = splitbrain.json("shrink", run, "--cpu-budget", "1ms")
    assert (shrunk["run"], shrunk["shrunk"]["tries"], shrunk["shrunk"]["stopped"]) == (run, 0, True)
    assert "give it a larger budget" in splitbrain("shrink", run, "--budget", "1ms").stdout
    explained = splitbrain.json("explain", run, "--cpu-budget", "1ms")
    assert (explained["runs"], explained["is_complete"]) == (0, False)


@pytest.mark.system
def test_a_passing_run_has_nothing_to_explain_or_verify(splitbrain: Splitbrain, refused) -> None:
    run = splitbrain.json("run", "raft", "--time", "1s", "--seed", "1", "--expect", "linearizable")["run"]
    for command in ("explain", "verify"):
        assert f"there is nothing to {command}" in refused(splitbrain(command, run), 2)
