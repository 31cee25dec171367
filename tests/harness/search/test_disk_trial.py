"""A campaign finds out by itself whether its runs can begin with the disks of one first start."""

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from splitbrain.harness.batch.judged_run import Keep
from splitbrain.harness.contracts.system import System
from splitbrain.harness.plans.plan import BEFORE_SETUP, Plan
from splitbrain.harness.search import measuring
from splitbrain.harness.search.costs import PROGRAMS, Spent
from splitbrain.harness.search.measuring import measuring_runs
from splitbrain.harness.search.plans import with_reused_disks
from splitbrain.harness.search.profile import Profile
from splitbrain.harness.search.readings import Instruments, Readings
from splitbrain.harness.search.space import SearchSpace
from tests.harness.search.planning import described
from tests.harness.search.searching import plans_of
from tests.support.judging import run_and_judge
from tests.support.supervised import needs_supervisor

pytestmark = needs_supervisor

SERVER = """
if [ -e installed ]; then
    {again}
else
    for number in $(seq 2000); do echo $number >> installed; done
fi
touch started
exec sleep 1000
"""


def readings(start: float, *links: str, **fields: Any) -> Readings:
    """Each link is a caller and a callee among the nodes a, b and c."""
    spent = Spent(3, PROGRAMS, start, load=1, load_s=2, operations=10, restarts=0, idle=0, idle_s=1, end=0)
    documents = [{"caller": caller, "callee": callee} for caller, callee in links]
    usual = Readings(System.of_equals("abc"), True, 1, documents, spent=spent, knows_primary=True)
    return replace(usual, **{"has_cached_disks": True, **fields})


def test_a_trial_succeeds_whichever_node_leads() -> None:
    concluded = measuring.after_disk_trial(readings(10, "ba", "ca"), readings(2, "ab", "cb"))
    assert concluded.can_reuse_disks and concluded.spent.start == 2


@pytest.mark.parametrize(
    "trial",
    [
        None,
        readings(6, "ba", "ca"),
        readings(2, "ba"),
        readings(2, "ba", "ca", is_flawless=False),
        readings(2, "ba", "ca", knows_primary=False),
        readings(2, "ba", "ca", has_cached_disks=False),
    ],
    ids=["unfinished", "dear", "standby-missing", "flawed", "no-primary", "not-cached"],
)
def test_any_doubt_keeps_the_first_starts(trial: Readings | None) -> None:
    fresh = readings(10, "ba", "ca")
    assert measuring.after_disk_trial(fresh, trial) == fresh


def test_only_a_dear_start_of_an_undecided_target_gets_a_trial(tmp_path: Path) -> None:
    def is_tried(start: float, **setting: bool) -> bool:
        return measuring.needs_disk_trial(described(tmp_path, command="sleep 1", **setting), readings(start))

    assert is_tried(10) and not is_tried(1)
    assert not is_tried(10, reuse_disks=False) and not is_tried(10, reuse_disks=True)


@pytest.mark.system
def test_some_searched_runs_still_test_the_first_start(tmp_path: Path) -> None:
    plans = plans_of(described(tmp_path, command="sleep 1", count=3), range(1, 41), Profile(reusing_nodes=3))
    assert {plan.reuse_disks for plan in plans} == {False, BEFORE_SETUP}
    assert sum(bool(plan.reuse_disks) for plan in plans) > 20


def test_a_plan_about_the_start_or_with_an_untried_system_starts_afresh(tmp_path: Path) -> None:
    space = described(tmp_path, command="sleep 1")

    def reuses(nodes: int = 1, **fields: Any) -> bool:
        plan = Plan.build({"target": space.target, "nodes": nodes, **fields})
        return bool(with_reused_disks(space, Profile(reusing_nodes=1), plan).reuse_disks)

    assert reuses(nemeses=["kill"]) and reuses(nemeses=[{"name": "power", "sync_setup": True}])
    assert not reuses(nemeses=["power"])
    assert not reuses(script=[{"at": 1, "lasts": 1, "power": {}}])
    assert not reuses(nemeses=[{"name": "kill", "trigger": {"point": "any"}}])
    assert not reuses(nodes=3)


def space_of(folder: Path, again: str) -> SearchSpace:
    (folder / "server.sh").write_text(SERVER.format(again=again))
    roles = {"db": {"command": "sh server.sh", "port": None}, "tests": {"idle": True}}
    setup = [{"command": "sh -c 'rm started && mkdir schema'", "node": "db"}]
    return described(folder, roles=roles, setup=setup, test=[{"command": "sleep 0.5", "node": "tests"}])


@pytest.mark.system
@pytest.mark.parametrize(("again", "reuses"), [("rm started", True), ("exit 1", False)], ids=["restarts", "refuses"])
def test_the_runs_after_the_first_reuse_disks_only_if_the_system_starts_from_them(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, again: str, reuses: bool
) -> None:
    """The setup cannot run twice. A server that refuses its disks is started afresh, so its trial has no error."""
    monkeypatch.setattr(measuring, "_START_COST_MIN", 0)

    def executed(plans: Sequence[Plan]) -> list[Readings]:
        runs = [run_and_judge(plan, (), tmp_path / "runs", Keep.NONE, Instruments) for plan in plans]
        assert [run.problem for run in runs] == [""]
        return [run.seen for run in runs]

    batches = measuring_runs(space_of(tmp_path, again), 1)
    first = next(batches)
    trial = batches.send(executed(first.plans))
    assert [plan.reuse_disks for plan in (*first.plans, *trial.plans)] == [False, BEFORE_SETUP] and trial.is_trial
    later = batches.send(executed(trial.plans))
    while not later.plans:
        later = batches.send([])
    assert {bool(plan.reuse_disks) for plan in later.plans} == {reuses}
