"""The commands that find a failure test its cause by replays, and `explain` updates the finding later."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import pytest
from cli.conftest import Splitbrain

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


def test_a_run_confirms_its_cause(splitbrain: Splitbrain) -> None:
    answer = splitbrain.json("run", "--plan", "plan.yaml")
    finding = answer["finding"]
    assert (finding["cause"]["standing"], finding["cause"]["faults"]) == ("confirmed", ["clock-1"])
    assert finding == stored_finding(splitbrain, answer["run"])
    assert "Confirmed cause" in Path(splitbrain.folder, answer["run"], "report.html").read_text(encoding="utf-8")


def test_explain_confirms_what_a_run_had_no_budget_for(splitbrain: Splitbrain, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("SPLITBRAIN_CAUSE_BUDGET", "0")
    run = splitbrain.json("run", "--plan", "plan.yaml")["run"]
    before = stored_finding(splitbrain, run)["cause"]
    assert before["standing"] in ("suspected", "unknown") and not before["trials"]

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


def test_a_search_shows_a_tested_cause(splitbrain: Splitbrain) -> None:
    search = ("quorum", "--bug", "timestamps-by-clock", "--workload", "read-write", "--nemesis", "clock")
    answer = splitbrain.json("test", *search, "--jobs", "1", "--cpu-budget", "1h")
    [failure] = answer["failures"]
    assert failure["finding"]["cause"]["standing"] == "confirmed"
    assert failure["finding"] == stored_finding(splitbrain, str(Path("runs", failure["run"])))
