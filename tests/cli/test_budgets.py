"""The options that the commands with many runs share."""

from __future__ import annotations

import pytest

from splitbrain.harness.batch.published import catalog
from splitbrain.harness.batch.published.reproduce import Reproduction, SeedResult
from splitbrain.harness.cli import (
    bugs_command,
    campaign_command,
    compare_command,
    explain_command,
    findings_command,
    gate_command,
    selftest_command,
    shrink_command,
    verify_command,
)
from splitbrain.harness.contracts.verdict import Verdict
from tests.cli.conftest import Splitbrain

MODULES = (campaign_command, explain_command, findings_command, gate_command, selftest_command, shrink_command)
COMMANDS = [
    *(module.command for module in MODULES),
    verify_command.command,
    compare_command.command,
    bugs_command.reproduce_command,
]


@pytest.mark.parametrize("command", COMMANDS, ids=lambda command: command.name)
def test_a_command_with_many_runs_has_the_shared_options(command) -> None:
    assert {"--jobs", "--budget", "--cpu-budget"} <= {flag for option in command.params for flag in option.opts}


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


@pytest.mark.parametrize("budget", ["--budget", "--cpu-budget"])
def test_a_comparison_that_a_budget_cuts_short_has_the_same_seeds_for_all(splitbrain: Splitbrain, budget: str) -> None:
    words = ("--nodes", "3", "--time", "1s", "--settle", "0s", "--seed", "4", "--seeds", "50", "--jobs", "1")
    found = splitbrain.json("compare", "quorum", "multi-leader", *words, budget, "1ms", "--markdown", "table.md")
    assert found["seeds"] == [4]
    assert found["targets"]["quorum"]["consistent"]["why"].endswith("the budget ended before the extra runs")
    assert [(target["seeds"], target["seeds_planned"]) for target in found["targets"].values()] == 2 * [([4], 50)]
    for file in ("table.md", found["report"]):
        assert "The budget ended after 1 of 50 seeds." in (splitbrain.folder / file).read_text()


def test_a_bug_that_a_budget_left_no_time_to_find_is_not_missed() -> None:
    bug, passed = catalog.load("kafka-power-loss"), (SeedResult(0, Verdict.PASS, None, "", "", 1),)
    assert Reproduction(bug, passed, (), 1).verdict is Verdict.FAIL
    assert Reproduction(bug, passed, (), 1, is_cut_short=True).verdict is Verdict.INCONCLUSIVE
