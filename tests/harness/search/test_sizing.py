"""Runs are sized by costs that repeat exactly."""

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from random import Random
from typing import Any

import pytest

from splitbrain.harness.basics.units import duration_s
from splitbrain.harness.batch.judged_run import Keep
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.plan import Plan, PluginSpec
from splitbrain.harness.running.admission import admit
from splitbrain.harness.search.chooser import Chooser
from splitbrain.harness.search.costs import MEASURING_MAX, RUN_MAX, Costs, cost_s, fitted
from splitbrain.harness.search.profile import Profile
from splitbrain.harness.search.space import Bounds, menu
from tests.harness.search.planning import described, first_plans, measure
from tests.support.judging import run_and_judge
from tests.support.supervised import needs_supervisor

RAFT = menu(PluginSpec(name="raft"), Bounds(workloads=("set",)))


def executor(runs: Path, executed: list[Plan] | None = None, dearer: float = 1) -> Any:
    """Runs measuring plans, and reports their start as `dearer` times as costly."""

    def execute(plans: Sequence[Plan], observe: Any) -> list[Any]:
        if executed is not None:
            executed.extend(plans)
        seen = [run_and_judge(plan, [], runs, Keep.NONE, observe).seen for plan in plans]
        return [replace(run, spent=replace(run.spent, start=run.spent.start * dearer)) for run in seen]

    return execute


@pytest.mark.system
def test_the_costs_of_a_python_store_repeat_exactly(tmp_path: Path) -> None:
    first, second = (measure(RAFT, 1, executor(tmp_path)) for _ in range(2))
    assert first.costs and first.costs == second.costs
    assert first.costs.idle > 0, "the leader sends heartbeats"
    assert first.costs.operation > 0 and first.costs.commands == 0
    assert Profile.from_json(first.to_json()) == first


@pytest.mark.system
def test_no_plan_depends_on_real_time() -> None:
    profile = Profile(costs=Costs(nodes=3, fixed=5, idle=0.1, operation=0.01))
    fast, slow = (profile.model_copy(update={"run_cost_s": seconds}) for seconds in (0.1, 500))
    assert first_plans(RAFT, fast) == first_plans(RAFT, slow)


@pytest.mark.system
def test_a_dear_target_gets_fewer_measuring_runs(tmp_path: Path) -> None:
    space = menu(PluginSpec(name="raft"), Bounds(workloads=("set", "register", "lock", "queue")))
    cheap: list[Plan] = []
    start = measure(space, 1, executor(tmp_path, cheap)).costs.restart * 3
    dear: list[Plan] = []
    profile = measure(space, 1, executor(tmp_path, dear, dearer=0.4 * MEASURING_MAX / start / 1.5))
    assert [bool(plan.script) for plan in cheap] == [False, False, False, False, True, True]
    assert len(dear) < len(cheap) and dear[-2].script, "the probe shows more than another workload"
    assert sum(cost_s(plan, profile) for plan in dear[:-1]) <= MEASURING_MAX
    dearest: list[Plan] = []
    measure(space, 1, executor(tmp_path, dearest, dearer=2 * MEASURING_MAX / start))
    assert [plan.failover_waits for plan in dearest] == [0, 1], "the failover is measured whatever it costs"


@pytest.mark.parametrize("seed", range(6))
def test_no_run_costs_more_than_the_limit(seed: int) -> None:
    random = Random(seed)
    costs = Costs(
        nodes=3,
        fixed=random.uniform(1, 8),
        idle=random.uniform(0.01, 0.4),
        operation=random.uniform(0.001, 0.03),
        restart=random.uniform(0.1, 0.6),
    )
    profile = Profile(costs=costs, groups=(("",),))
    for name, plan in first_plans(RAFT, profile, depth=seed % 2):
        admit(resolve(plan))
        assert cost_s(plan, profile) <= 1.05 * RUN_MAX, name
        assert all(entry.at + entry.lasts <= plan.time for entry in plan.script), name
        assert all(duration_s(part.options["interval"]) <= plan.time / 3 for part in plan.nemeses), name


@pytest.mark.system
def test_quiet_time_and_outages_are_as_long_as_idle_time_is_cheap() -> None:
    def waits_s(idle: float) -> tuple[float, float]:
        plans = dict(first_plans(RAFT, Profile(costs=Costs(nodes=3, fixed=1, idle=idle, operation=0.001))))
        return plans["quiet-time"].settle, plans["long-outage"].script[0].lasts

    assert waits_s(0) == (630, 330)
    assert waits_s(0.1) == pytest.approx((120, 60), rel=0.02)


@pytest.mark.parametrize(("groups", "expected_s"), [((), 3), ((("",),), 0.25)])
def test_crashes_wait_for_a_slow_restart_unless_other_nodes_serve(groups: Any, expected_s: float) -> None:
    nemeses = [{"name": "kill", "interval": "250ms"}, {"name": "pause", "interval": "250ms"}]
    plan = Plan.build({"target": "raft", "time": "20s", "nemeses": nemeses})
    paced = fitted(plan, Profile(restart_s=3, groups=groups), 0)
    assert [duration_s(part.options["interval"]) for part in paced.nemeses] == [expected_s, 0.25]


@pytest.mark.system
@needs_supervisor
def test_the_idle_cost_of_programs_repeats_and_shows_their_polling(tmp_path: Path) -> None:
    def costs(command: list[str]) -> Costs:
        roles = {"server": {"command": command}, "tests": {"idle": True}}
        space = described(tmp_path, roles=roles, test=[{"command": "sleep 1", "node": "tests"}])
        return measure(space, 1, executor(tmp_path)).costs

    polling = ["sh", "-c", "while sleep 0.1; do :; done"]
    first = costs(polling)
    assert first == costs(polling)
    assert costs(["sleep", "9999"]).idle == 0 < first.idle


@pytest.mark.system
def test_the_network_is_fast_enough_for_a_start_with_many_calls() -> None:
    def slowest_round_trip_ms(calls: int) -> float:
        chooser = Chooser([RAFT], {"raft": Profile(start_s=7, start_calls=calls)})
        networks = [chooser.plan(seed).cluster.options for seed in range(20)]
        return max(network.get("latency_ms_min", 0) + network.get("latency_ms_max", 0) for network in networks)

    assert slowest_round_trip_ms(10) == 41
    assert 3000 * slowest_round_trip_ms(3000) / 1000 < RAFT.system_with(3).ready_timeout_s / 2
