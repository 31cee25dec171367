"""The commands that find a failure reduce it by replays, and `explain` continues where they have stopped."""

import json
import signal
from pathlib import Path
from typing import Any

import pytest

from tests.harness.cli.conftest import Splitbrain, wait_until

pytestmark = pytest.mark.system

PLAN = """\
target: {name: quorum, bug: timestamps-by-clock}
workload: {name: read-write, keys: 2, rate: 50}
nodes: 3
concurrency: 3
script:
  - {at: 100ms, lasts: 100ms, pause: {targets: [n2]}}
  - {at: 500ms, lasts: 900ms, clock: {targets: [n1], kinds: bump, offset: 10s, direction: backward}}
time: 1.5s
settle: 0s
seed: 1
expect: [linearizable]
"""
CLAIMS = "claims:\n- {id: ordered, plan: plan.yaml, target: quorum:bug=timestamps-by-clock, expect: linearizable}\n"


@pytest.fixture(autouse=True)
def _plan_and_budget(splitbrain: Splitbrain, monkeypatch: pytest.MonkeyPatch) -> None:
    (splitbrain.folder / "plan.yaml").write_text(PLAN)
    monkeypatch.setenv("SPLITBRAIN_CAUSE_BUDGET", "1h")


def stored_finding(splitbrain: Splitbrain, run: str) -> Any:
    return json.loads(Path(splitbrain.folder, run, "verdict.json").read_text())["finding"]


def has_dropped_a_fault(splitbrain: Splitbrain) -> bool:
    records = (json.loads(file.read_text())["failures"] for file in splitbrain.folder.glob("runs/*/*/failures.json"))
    return any(record["cause"]["fewest"] == ["clock-1"] for [record] in records)


def test_a_run_confirms_its_cause(splitbrain: Splitbrain) -> None:
    answer = splitbrain.json("run", "--plan", "plan.yaml")
    finding = answer["finding"]
    assert (finding["cause"]["standing"], finding["cause"]["faults"]) == ("confirmed", ["clock-1"])
    assert finding == stored_finding(splitbrain, answer["run"])
    report = Path(splitbrain.folder, answer["run"], "report.html").read_text(encoding="utf-8")
    assert "Cause: " in report and 'href="./smallest/report.html"' in report
    smallest = Path(splitbrain.folder, answer["run"], "smallest")
    assert [json.loads(line)["id"] for line in (smallest / "faults.jsonl").read_text().splitlines()] == ["clock-1"]
    assert stored_finding(splitbrain, str(smallest))["next"] == finding["next"] == f"splitbrain verify {answer['run']}"


def test_the_violation_comes_first_and_an_interrupt_keeps_what_is_known(splitbrain: Splitbrain) -> None:
    with splitbrain.started("run", "--plan", "plan.yaml") as running:
        wait_until(lambda: has_dropped_a_fault(splitbrain))
        running.send_signal(signal.SIGINT)
        printed, told = running.communicate(timeout=120)
    assert running.returncode == 1 and told.startswith("found a violation: ") and "Traceback" not in told
    assert "reduced the 2 faults to 1" in printed


def test_explain_confirms_what_a_run_had_no_budget_for(splitbrain: Splitbrain, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("SPLITBRAIN_CAUSE_BUDGET", "0")
    run = splitbrain.json("run", "--plan", "plan.yaml")["run"]
    before = stored_finding(splitbrain, run)["cause"]
    assert before == {"standing": "unknown", "faults": [], "trials": []}

    explained = splitbrain.json("explain", run, "--budget", "1h")["cause"]
    assert (explained["standing"], explained["faults"]) == ("confirmed", ["clock-1"])
    assert stored_finding(splitbrain, run)["cause"] == explained

    splitbrain("explain", run, "--cpu-budget", "1ms")
    assert stored_finding(splitbrain, run)["cause"] == explained, "a smaller budget does not undo a result"


def test_a_gate_shows_a_tested_cause(splitbrain: Splitbrain) -> None:
    (splitbrain.folder / "claims.yaml").write_text(CLAIMS)
    [case] = splitbrain.json("gate", "claims.yaml", "--jobs", "1")["cases"]
    finding = case["shown"]["finding"]
    assert (finding["cause"]["standing"], finding["cause"]["faults"]) == ("confirmed", ["clock-1"])
    assert finding["story"] == stored_finding(splitbrain, f"{case['shown']['run']}/{finding['smallest']}")["story"]


def test_a_search_shows_a_tested_cause(splitbrain: Splitbrain) -> None:
    search = ("quorum", "--bug", "timestamps-by-clock", "--workload", "read-write", "--nemesis", "clock")
    answer = splitbrain.json("test", *search, "--jobs", "1", "--cpu-budget", "1h")
    [failure] = answer["failures"]
    assert failure["finding"]["cause"]["standing"] == "confirmed"
    smallest = stored_finding(splitbrain, str(Path("runs", failure["run"], "smallest")))
    assert failure["finding"] == smallest | {"smallest": "smallest"}
