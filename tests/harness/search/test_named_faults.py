"""A campaign does not pass before it has injected the faults of `--nemesis`, and its advice can be followed."""

from typing import Any

import pytest

from splitbrain.harness.campaign.results import document
from splitbrain.harness.contracts.checker import Claim
from splitbrain.harness.plans.plan import PluginSpec
from splitbrain.harness.search.demands import named_faults
from splitbrain.harness.search.record import Call, NamedFault, Record
from splitbrain.harness.search.recorded_run import Run
from splitbrain.harness.search.space import Bounds, menu
from tests.harness.campaign.runs import FAIL, PASS, UNSURE, ran
from tests.harness.terminal.snapshots import campaign_screen

KILL, PAUSE = NamedFault("raft", "kill", ""), NamedFault("raft", "pause", "")


def answer(*runs: Run, faults: tuple[NamedFault, ...] = (KILL, PAUSE)) -> dict[str, Any]:
    calls = (Call(0, ("raft",), 1, faults=faults),) * (runs[-1].call + 1)
    return document("nightly", Record(calls, runs), runs[-1].call, 1.0)


def paused(verdict: Any = PASS, **fields: Any) -> Run:
    return ran(2, verdict, **{"nemeses": ("pause",), "applied": ("pause",), **fields})


def test_the_summary_names_the_fault_and_what_to_do() -> None:
    found = answer(ran(1, PASS))
    assert (found["verdict"], found["exit_code"]) == ("inconclusive", 3)
    assert "missing  pauses\n" in campaign_screen(found)
    assert "repeat the command, which begins with what is missing" in campaign_screen(found)
    assert [fault["family"] for fault in found["uninjected"]] == ["pause"]


@pytest.mark.parametrize(
    ("runs", "verdict"),
    [
        ((ran(1, PASS), paused()), "pass"),
        ((paused(), ran(3, PASS, call=1)), "pass"),
        ((paused(UNSURE), ran(3, PASS, call=1)), "inconclusive"),
        ((paused(UNSURE, is_measuring=True), ran(3, PASS)), "inconclusive"),
        ((paused(target="paxos"), ran(3, PASS)), "inconclusive"),
        ((ran(1, PASS), paused(applied=())), "inconclusive"),
        ((ran(1, FAIL),), "fail"),
    ],
)
def test_the_runs_that_count(runs: tuple[Run, ...], verdict: str) -> None:
    assert answer(*runs)["verdict"] == verdict


@pytest.mark.parametrize(
    ("named", "expected"),
    [
        (None, []),
        (("all",), []),
        (("standard",), [KILL, PAUSE]),
        (("kill", "clock"), [KILL, NamedFault("raft", "clock", "no claim covers it")]),
    ],
)
def test_a_group_requires_only_the_members_that_a_claim_covers(named: Any, expected: list[NamedFault]) -> None:
    claim = Claim.of("held", "linearizable", workload="register", nemeses=["kill", "pause"])
    space = menu(PluginSpec(name="raft"), Bounds(workloads=("register",), families=named), only=claim)
    assert named_faults(named, [space], []) == expected


def test_the_named_faults_are_read_from_the_record() -> None:
    call = Call.from_json({"at_s": 0, "targets": ["raft"], "from_seed": 1, "faults": [["raft", "kill", ""]]})
    assert call is not None
    assert call.faults == (KILL,)


def test_advice_has_the_options_of_a_campaign() -> None:
    doubt = "too few: raise `time` or the workload's `rate`, or lower the faults' `interval`"
    [unproven] = answer(ran(1, UNSURE, doubt=doubt), faults=())["unproven"]
    assert unproven["why"] == (
        "too few: raise --time or the workload's `rate`, or lower --interval "
        "(only a gate or a single run can set `rate`)"
    )
