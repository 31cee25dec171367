"""Plans drawn from seeds: the same for everybody, and each one that can be run and has something to be judged on."""

from typing import Any

import pytest

from splitbrain.harness.basics import plugins
from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.clusters.sim.cluster import SimCluster
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.plan import Plan, PluginSpec
from splitbrain.harness.search.drafts import FAMILIES_MAX
from splitbrain.harness.search.space import Bounds, SearchSpace, menu
from splitbrain.harness.selftest.selftest import subjects
from splitbrain.nemeses.grudges import NODES_MIN
from tests.harness.search import searching
from tests.support.supervised import needs_supervisor

SEEDS = range(1, 26)


def of(target: str, **bounds: Any) -> SearchSpace:
    return menu(PluginSpec(name=target), Bounds(**bounds))


def plans_of(offered: SearchSpace, seeds: range = SEEDS) -> list[Plan]:
    return searching.plans_of(offered, seeds)


@pytest.mark.system
@pytest.mark.parametrize("target", sorted(subjects()))
def test_every_plan_can_be_run_and_is_judged_on_a_promise(target: str) -> None:
    offered = of(target)
    for seed, plan in zip(SEEDS, plans_of(offered), strict=True):
        experiment = resolve(plan)
        assert plan.seed == seed
        assert any(not claim.expect.negated for claim in experiment.claims)
        assert all(need_met(need) for nemesis in experiment.nemeses for need in nemesis.needs)
        shrinks_on_purpose = any("down_to" in entry.options for entry in plan.script)
        assert plan.nodes > 3 or "membership" not in plan.families or shrinks_on_purpose


def need_met(need: str) -> bool:
    return plugins.load("clusters", "sim").probe()[need] is None


@pytest.mark.system
def test_a_seed_is_a_plan_and_another_seed_another() -> None:
    first, second = ([plan.to_yaml() for plan in plans_of(offered)] for offered in (of("paxos"), of("paxos")))
    assert first == second
    assert len(set(first)) == len(first)


@pytest.mark.system
def test_a_load_that_overruns_queues_is_not_judged_on_availability() -> None:
    offered = of("outbox")
    crowded = [plan for plan in plans_of(offered, range(200)) if plan.time == 6]
    assert crowded
    for plan in crowded:
        assert all(claim.expect.name != "availability" for claim in resolve(plan).claims)


@pytest.mark.system
def test_draws_go_through_all_that_there_is() -> None:
    offered = of("raft")
    plans = plans_of(offered, range(150))
    assert {plan.workload.name for plan in plans} == set(offered.regimes)
    assert {family for plan in plans for family in plan.families} >= {"membership", "power", "clock", "packet"}
    assert {plan.nodes for plan in plans} >= {3, 5}
    assert {0, 1, 2, 3} <= {len(plan.families) for plan in plans} <= set(range(FAMILIES_MAX + 1))
    assert len({part.options["interval"] for plan in plans for part in plan.nemeses}) >= 3


@pytest.mark.system
@pytest.mark.parametrize(("family", "nodes"), [("membership", 3), ("partition", 1), ("packet", 1)])
def test_faults_are_not_drawn_for_a_cluster_that_is_too_small_for_them(family: str, nodes: int) -> None:
    offered = of("raft", nodes=nodes)
    assert f"at least {nodes + 1} nodes" in offered.missing[family]
    assert not [plan for plan in plans_of(offered) if family in plan.families]
    assert family not in of("raft", nodes=nodes + 1).missing


@pytest.mark.system
@pytest.mark.parametrize("target", ["raft", "async-replica", "shop"])
def test_two_nodes_get_no_partition_that_needs_three(target: str) -> None:
    offered = of(target, nodes=2, families=("partition", "kill", "packet"))
    plans = plans_of(offered, range(60))
    named = [part.options.get("grudges", ()) for plan in plans for part in plan.nemeses if part.name == "partition"]
    assert named and all(NODES_MIN[grudge] <= 2 for shapes in named for grudge in shapes)


@pytest.mark.system
def test_what_is_said_is_kept_to() -> None:
    offered = of("raft", workloads=("register", "set"), families=("process",), nodes=7, time_s=3.0)
    plans = plans_of(offered)
    assert {plan.workload.name for plan in plans} == {"register", "set"}
    assert {family for plan in plans for family in plan.families} == {"kill", "pause"}
    assert {(plan.nodes, plan.time) for plan in plans} == {(7, 3.0)}
    assert not any(plan.timed_faults for plan in plans), "no script fits in so short a run"


@pytest.mark.system
def test_a_trial_of_the_target_keeps_to_what_is_said_and_its_own_options() -> None:
    unbounded = of("raft", workloads=("register",))
    free = plans_of(unbounded, range(60))
    assert any(part.options.get("when") == "election" for plan in free for part in plan.nemeses)
    assert all(len(resolve(plan).claims) >= 1 for plan in free[:25])
    offered = of("raft", workloads=("register",), families=("partition", "kill"), nodes=7, time_s=3.0, interval_s=0.7)
    plans = plans_of(offered, range(100))
    assert {(plan.workload.name, plan.nodes, plan.time) for plan in plans} == {("register", 7, 3.0)}
    assert {family for plan in plans for family in plan.families} == {"partition", "kill"}
    assert {part.options["interval"] for plan in plans for part in plan.nemeses} == {"700ms"}


@pytest.mark.system
def test_an_interval_is_for_all_faults() -> None:
    offered = of("raft", interval_s=0.7)
    assert {part.options["interval"] for plan in plans_of(offered) for part in plan.nemeses} == {"700ms"}


@pytest.mark.system
def test_a_planted_bug_stays_planted_and_no_faults_are_none() -> None:
    offered = menu(PluginSpec(name="raft", options={"bug": "votes-twice"}), Bounds(families=()))
    plans = plans_of(offered)
    assert {plan.target.options["bug"] for plan in plans} == {"votes-twice"}
    assert all(plan.families == [] for plan in plans)


@pytest.mark.parametrize(
    ("target", "bounds", "told"),
    [
        ("rafft", {}, "did you mean raft?"),
        ("raft", {"workloads": ("regster",)}, "no client for workload 'regster'"),
        ("raft", {"families": ("parttion",)}, "did you mean partition?"),
        ("raft", {"families": ("limits",)}, "cluster sim cannot inject limits: simulated nodes"),
        ("paxos", {"families": ("membership",)}, "its members are fixed"),
        ("paxos", {"families": ("corruption",)}, "has no claim for any workload under corruption"),
        ("raft", {"cluster": "moon"}, "no cluster is called 'moon'"),
    ],
)
def test_what_cannot_be_is_said_before_anything_runs(target: str, bounds: dict[str, object], told: str) -> None:
    with pytest.raises(UsageError) as refusal:
        of(target, **bounds)
    assert told in str(refusal.value)


def test_a_promised_fault_that_this_cluster_lacks_is_told_of() -> None:
    class Lame(SimCluster):
        @classmethod
        def probe(cls) -> dict[str, str | None]:
            return {**super().probe(), "clock": "no clocks here"}

    with pytest.MonkeyPatch.context() as patch:
        load = plugins.load
        patch.setattr(plugins, "load", lambda kind, name: Lame if kind == "clusters" else load(kind, name))
        offered = of("raft")
    assert offered.missing == {"clock": "no clocks here"}
    assert all("clock" not in families for sets in offered.regimes.values() for families in sets)


@pytest.mark.system
@needs_supervisor
@pytest.mark.parametrize("target", ["etcd", "mariadb", "rabbitmq"])
def test_loads_of_real_systems_vary_and_faults_leave_them_time_to_recover(target: str) -> None:
    offered = menu(PluginSpec(name=target), Bounds())
    plans = plans_of(offered, range(60))
    for option in ("keys", "mix", "rate"):
        assert len({str(plan.workload.options.get(option)) for plan in plans}) > 2, option
    assert len({plan.time for plan in plans}) > 1
    for experiment in map(resolve, plans):
        assert experiment.claims
        if not experiment.nemeses:
            continue
        assert experiment.plan.timed_faults or experiment.plan.await_recovery >= 3 * offered.recovery_s
        assert all(one.interval_s > offered.recovery_s for one in experiment.nemeses if one.family == "sweep-kill")
        assert all(one.interval_s <= experiment.plan.time / 4 for one in experiment.nemeses)


@pytest.mark.system
def test_a_campaign_of_quorum_has_a_register_load_that_the_store_can_serve() -> None:
    plans = plans_of(of("quorum", workloads=("register",)), range(1, 13))
    assert any(not resolve(plan).workload.mix["cas"] for plan in plans)
