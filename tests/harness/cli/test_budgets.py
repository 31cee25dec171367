"""The options that the commands with many runs share."""

import json
from itertools import count
from pathlib import Path
from typing import Any

import pytest
from click.testing import CliRunner

from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch.runner import Runner
from splitbrain.harness.cli import bugs, declarations, explain, findings, shrink, verify
from splitbrain.harness.selftest import published
from splitbrain.harness.selftest.published import Reproduction
from tests.harness.cli.conftest import Splitbrain
from tests.harness.selftest.test_scorecard import run_with

COMMANDS = [
    *(module.command for module in (explain, findings, shrink, verify)),
    declarations.test,
    declarations.campaign,
    declarations.gate,
    declarations.compare,
    declarations.selftest,
    bugs.reproduce_command,
]


@pytest.mark.parametrize("command", COMMANDS, ids=lambda command: command.name)
def test_a_command_with_many_runs_has_the_shared_options(command) -> None:
    assert {"--jobs", "--budget", "--cpu-budget"} <= {flag for option in command.params for flag in option.opts}


@pytest.mark.system
def test_a_gate_that_has_spent_its_cpu_budget_is_inconclusive(splitbrain: Splitbrain) -> None:
    claim = "{id: a, target: raft, nodes: 3, time: 1s, settle: 0s, seeds: 50, expect: linearizable}"
    (splitbrain.folder / "claims.yaml").write_text(f"claims: [{claim}]")
    result = splitbrain.json("gate", "claims.yaml", "--jobs", "1", "--cpu-budget", "1ms")
    assert result["cpu_s"] > 0.001
    [case] = result["cases"]
    assert case["verdict"] == "inconclusive" and "the CPU budget of 0.001 s ended after 0 of" in case["why"]


def test_a_selftest_that_has_spent_its_cpu_budget_is_inconclusive(splitbrain: Splitbrain) -> None:
    words = ("--repeat", "0", "--clean-seeds", "3", "--jobs", "1", "--cpu-budget", "1ms")
    found = splitbrain.json("selftest", "crdt", *words)
    assert found["exit_code"] == 3 and "the budget ran out" in found["told"]


@pytest.mark.system
@pytest.mark.parametrize("budget", ["--budget", "--cpu-budget"])
def test_a_comparison_stops_a_seed_that_outlasts_its_budget(splitbrain: Splitbrain, budget: str) -> None:
    done = splitbrain("compare", "raft", "quorum", "--time", "10h", "--jobs", "1", budget, "4s", "--json")
    assert done.returncode == 3 and "the budget ended before the first runs of raft, read-write; quorum" in done.stderr
    assert json.loads(done.stdout)["targets"] == {}


def compared_until(tasks: int, folder: Path, monkeypatch: pytest.MonkeyPatch) -> tuple[int, dict[str, Any]]:
    """The exit code and result of a comparison whose budget has room for that many runs. Each seed needs eight."""

    def admits(_runner: Runner, _plan: object) -> bool:
        return next(begun) < tasks

    begun = count()
    monkeypatch.setattr(Runner, "admits", admits)
    monkeypatch.chdir(folder)
    words = ("--nodes", "3", "--time", "1s", "--settle", "0s", "--seed", "4", "--seeds", "2", "--budget", "100h")
    options = (*words, "--markdown", "table.md", "--json")
    done = CliRunner().invoke(declarations.compare, ["quorum", "multi-leader", *options], standalone_mode=False)
    assert done.exception is None, done.output
    return done.return_value, json.loads(done.stdout)


@pytest.mark.system
def test_a_seed_that_one_target_has_not_finished_counts_for_none(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    exit_code, found = compared_until(12, tmp_path, monkeypatch)
    assert (exit_code, found["seeds"]) == (0, [4])
    assert found["targets"]["quorum"]["consistent"]["why"].endswith("the budget ended before the extra runs")
    assert [(target["seeds"], target["seeds_planned"]) for target in found["targets"].values()] == 2 * [([4], 2)]
    for file in ("table.md", found["report"]):
        assert "The budget ended after 1 of 2 seeds." in (tmp_path / file).read_text()


@pytest.mark.system
def test_a_target_without_any_run_makes_a_comparison_inconclusive(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    exit_code, found = compared_until(5, tmp_path, monkeypatch)
    assert (exit_code, list(found["targets"])) == (3, ["quorum"])


@pytest.mark.system
def test_extra_runs_that_a_budget_cuts_short_leave_the_rule_untested(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    exit_code, found = compared_until(16, tmp_path, monkeypatch)
    assert (exit_code, found["seeds"]) == (0, [4, 5])
    assert found["targets"]["quorum"]["consistent"]["why"].endswith("the budget ended before the extra runs")


def test_a_bug_that_a_budget_left_no_time_to_find_is_not_missed() -> None:
    bug, passed = published.load_bug("kafka-power-loss"), (run_with(Verdict.PASS),)
    assert Reproduction(bug, passed, (), 1).verdict is Verdict.FAIL
    assert Reproduction(bug, passed, (), 1, is_cut_short=True).verdict is Verdict.INCONCLUSIVE
