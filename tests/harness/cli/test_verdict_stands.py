"""No failure while a violation is explained replaces it, and the verdict comes before the slow explanations."""

from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from splitbrain.harness.basics import plugins
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch import judged_run
from splitbrain.harness.cli.main import cli
from splitbrain.harness.explaining import runs
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.terminal import output
from tests.support.judging import run_and_judge

pytestmark = pytest.mark.system

PLAN = {"target": "multi-leader", "nodes": 2, "time": 0.3, "settle": 0, "seed": 1, "expect": ["linearizable"]}
RUN = ("run", "--plan", "plan.yaml")


class Panic(BaseException):
    """Like a panic of the core, this is not an Exception."""


def panic(*_: Any, **__: Any) -> None:
    raise Panic("index out of bounds")


@pytest.fixture
def exit_code(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Callable[..., int]:
    """Runs a command in this process, beside a plan that fails."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(output, "_unsaved", [])
    Path("plan.yaml").write_text(Plan.build(PLAN).to_yaml())
    return lambda *words: output.settled(cli.main(list(words), standalone_mode=False))


def break_plugins(monkeypatch: pytest.MonkeyPatch, *names: str) -> None:
    load = plugins.load
    monkeypatch.setattr(plugins, "load", lambda kind, name: panic if name in names else load(kind, name))


@pytest.mark.parametrize(
    "step",
    [
        "explaining.runs.retrace_messages",
        "running.maelstrom.program_notes",
        "running.assessment.with_node_errors",
        "terminal.show.draw",
    ],
)
def test_a_run_whose_explanation_fails(
    step: str, exit_code: Callable[..., int], monkeypatch: pytest.MonkeyPatch, capsys: Any, caplog: Any
) -> None:
    monkeypatch.setattr(f"splitbrain.harness.{step}", panic)
    assert exit_code(*RUN) == 1
    assert "index out of bounds" in "".join(capsys.readouterr()) + caplog.text


def test_a_run_whose_reports_fail_and_checking_it_again(
    exit_code: Callable[..., int], monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    break_plugins(monkeypatch, "html", "stats", "check")
    assert exit_code(*RUN) == 1
    assert "index out of bounds" in capsys.readouterr().out
    [run] = map(str, Path("runs").glob("*/*"))
    assert exit_code("check", run) == 1
    assert exit_code("check", run, "--model", "cas-register", "--report", "report.html") == 1


def test_a_gate_whose_outputs_fail(exit_code: Callable[..., int], monkeypatch: pytest.MonkeyPatch) -> None:
    claim = "{id: one, target: multi-leader, nodes: 2, time: 300ms, settle: 0s, expect: linearizable, seeds: 1}"
    Path("claims.yaml").write_text(f"claims: [{claim}]")
    break_plugins(monkeypatch, "junit", "sarif", "markdown", "github")
    monkeypatch.setattr("splitbrain.harness.terminal.show.draw", panic)
    outputs = ("--junit", "j.xml", "--sarif", "s.json", "--markdown", "m.md", "--github")
    assert exit_code("gate", "claims.yaml", "--jobs", "1", *outputs) == 1


def test_a_run_of_a_gate_whose_witness_fails(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(judged_run, "witness", panic)
    monkeypatch.setattr(runs, "retrace_messages", panic)
    run = run_and_judge(Plan.build(PLAN), ["linearizable"], tmp_path, judged_run.Keep.FAILURES)
    assert run.judged[0].verdict is Verdict.FAIL and "index out of bounds" in run.judged[0].sightings[0].witness[0]


@pytest.mark.parametrize("more", [(), ("--json",)])
def test_the_verdict_and_an_announcement_precede_the_replay(
    more: tuple[str, ...], exit_code: Callable[..., int], monkeypatch: pytest.MonkeyPatch, capsys: Any
) -> None:
    printed: list[Any] = []
    monkeypatch.setattr(runs, "retrace_messages", lambda *_, **__: printed.append(capsys.readouterr()))
    assert exit_code(*RUN, *more) == 1
    [before] = printed
    assert not before.out and "the run has failed; replaying it" in before.err
