"""The plans that a campaign generates for a target that has no trials."""

from collections import Counter
from collections.abc import Callable, Mapping
from dataclasses import replace
from functools import cache
from pathlib import Path
from typing import Any

import pytest

from splitbrain.harness.basics.randomness import dealt
from splitbrain.harness.contracts.checker import Claim
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.history.faults import covers
from splitbrain.harness.plans import targets
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.plan import Plan, PluginSpec
from splitbrain.harness.running.admission import admit
from splitbrain.harness.running.run import record_and_judge
from splitbrain.harness.search.catalogue import OF_A_GROUP
from splitbrain.harness.search.profile import Profile
from splitbrain.harness.search.space import Bounds, SearchSpace, menu
from splitbrain.targets.stores.raft import raft
from splitbrain.targets.toy import Toy
from tests.harness.search.searching import plans_of
from tests.support.supervised import needs_supervisor

ROUNDS = range(1, 81)


def store(*, faults: str = "partition kill pause power membership", expect: Any = "linearizable") -> Toy:
    """A third party's store: Raft with other claims, and without trials."""
    claims = [Claim.of(name, expect, workload=name, nemeses=faults.split()) for name in ("register", "queue", "lock")]
    return replace(raft(), claims=claims, trials=())


def space(bounds: Bounds | None = None, **options: Any) -> SearchSpace:
    return menu(PluginSpec(name=f"{__name__}:store", options=options), bounds or Bounds())


def plans(offered: SearchSpace) -> list[Plan]:
    return plans_of(offered, ROUNDS)


@cache
def usual_plans() -> list[Plan]:
    return plans(space())


def has(plan: Plan, family: str, **options: str) -> bool:
    return any(all(value in own.get(name, ()) for name, value in options.items()) for own in options_of(plan, family))


def options_of(plan: Plan, family: str) -> list[dict[str, Any]]:
    listed = [part.options for part in plan.nemeses if part.name == family]
    return listed + [entry.options for entry in plan.script if entry.family == family]


STRONG: dict[str, Callable[[Plan], bool]] = {
    "crash in a partition": lambda plan: has(plan, "partition") and (has(plan, "kill") or has(plan, "power")),
    "election": lambda plan: has(plan, "kill", when="election"),
    "handover": lambda plan: has(plan, "partition", when="handover"),
    "failover": lambda plan: has(plan, "partition", when="failover") and plan.timeout < 2 and plan.concurrency > 20,
    "rotation": lambda plan: has(plan, "kill", when="rotation") or has(plan, "power", when="rotation"),
    "all killed": lambda plan: has(plan, "kill", targets="all"),
    "all without power": lambda plan: has(plan, "power", targets="all"),
    "majority": lambda plan: has(plan, "kill", targets="majority") or has(plan, "power", targets="majority"),
    "crowd": lambda plan: plan.concurrency > 20 and plan.workload.options.get("keys", 99) <= 4,
}


@pytest.mark.system
def test_a_store_without_trials_gets_every_strong_schedule() -> None:
    drawn = usual_plans()
    assert [name for name, matches in STRONG.items() if not any(map(matches, drawn))] == []
    changing = [plan for plan in drawn if has(plan, "membership")]
    assert any(has(plan, "partition", grudges="halves") for plan in changing)
    growing = [plan for plan in changing if any("down_to" in options for options in options_of(plan, "membership"))]
    assert growing and {plan.nodes for plan in changing if plan not in growing} == {4, 5}


@pytest.mark.system
@needs_supervisor
def test_a_target_file_gets_them_too(tmp_path: Path) -> None:
    file = tmp_path / "kv.yaml"
    file.write_text(
        "command: [sleep, '1']\nport: 80\nclient: {command: [cat], workloads: [register]}\nclaims: [linearizable]\n"
    )
    drawn = plans(menu(PluginSpec.of(targets.expand_target({"name": str(file)}, tmp_path)), Bounds()))
    assert [name for name, matches in STRONG.items() if not any(map(matches, drawn))] == []
    assert any(has(plan, "power", targets="all", aim="unsynced-send") for plan in drawn)
    assert any("during-sync" in part.options.get("aim", ()) for plan in drawn for part in plan.nemeses)
    assert all(plan.infer_leader and (plan.await_recovery or plan.script) and plan.extend for plan in drawn)
    cuts = [options_of(plan, "power")[0] for plan in drawn if "power" in plan.families]
    assert len(cuts) / 2 < sum("sync_setup" in options for options in cuts) < len(cuts)
    assert len({plan.cluster.options.get("stall_reads") for plan in drawn}) > 2
    for noise in ("stall_threads", "split_writes", "stagger_held"):
        assert {plan.cluster.options.get(noise) for plan in drawn} == {True, None}


@pytest.mark.system
@pytest.mark.parametrize("faults", ["partition", "kill", "clock", "pause packet", "partition power", ""])
@pytest.mark.parametrize("nodes", [None, 2])
def test_only_claimed_faults_are_drawn_and_every_plan_can_run(faults: str, nodes: int | None) -> None:
    drawn = plans_of(space(Bounds(nodes=nodes), faults=faults), ROUNDS[:20])
    families = {family for plan in drawn for family in plan.families}
    assert families >= set(faults.split()) and all(covers(faults.split(), family) for family in families)
    for plan in drawn:
        admit(resolve(plan))


def with_commands() -> Toy:
    claim = Claim.of("exit-codes", "exit-codes", workload="commands", nemeses=("kill", "partition"))
    return replace(raft(), workloads=("commands",), claims=[claim], trials=())


@pytest.mark.system
def test_test_commands_keep_their_own_rate_and_are_not_waited_for() -> None:
    drawn = plans(menu(PluginSpec(name=f"{__name__}:with_commands"), Bounds()))
    assert any(map(STRONG["crash in a partition"], drawn))
    assert all(plan.workload == PluginSpec(name="commands") and not plan.await_recovery for plan in drawn)


def test_workloads_take_turns() -> None:
    drawn = [plan.workload.name for plan in usual_plans()]
    assert len(set(drawn[:6])) == 3 and min(Counter(drawn).values()) >= len(drawn) / 5


@pytest.mark.parametrize("size", [1, 2, 7])
def test_a_deck_deals_each_card_once_before_it_is_shuffled_again(size: int) -> None:
    cards = list(range(size))
    decks = [[dealt("cards", cards, size * deck + turn + 1) for turn in range(size)] for deck in range(20)]
    assert all(sorted(deck) == cards for deck in decks)
    assert size == 1 or len(set(map(tuple, decks))) > 1


def test_conditions_vary_and_are_stored_in_the_plan(tmp_path: Path) -> None:
    drawn = usual_plans()
    for option in ("latency_ms_max", "sync_ms_max"):
        assert len({plan.cluster.options.get(option) for plan in drawn}) == 4
    for plan in drawn[:5]:
        (tmp_path / "plan.yaml").write_text(plan.to_yaml())
        assert Plan.build({}, tmp_path / "plan.yaml") == plan


@pytest.mark.system
def test_a_claim_about_time_is_not_judged_under_slow_conditions() -> None:
    for plan in plans(space(expect={"availability": {"min": 0.9}})):
        assert max(plan.cluster.options.values(), default=0) <= 2
        assert plan.concurrency <= 15 and plan.timeout == 2


@pytest.mark.system
def test_some_queues_are_drained_only_after_the_faults() -> None:
    mixes = [plan.workload.options.get("mix", {}) for plan in plans(space(Bounds(workloads=("queue",))))]
    assert len(mixes) / 4 < sum(mix.get("dequeue") == 0 for mix in mixes) < len(mixes) * 3 / 4


@pytest.mark.system
def test_a_loss_that_indeterminate_dequeues_would_excuse_is_found(tmp_path: Path) -> None:
    def lost(options: Mapping[str, Any]) -> int:
        fields = {"target": {"name": "primary-backup", "bug": "acknowledges-alone"}, "nodes": 3, "seed": 1}
        fields |= {"workload": {"name": "queue", "keys": 1, "rate": 60, **options}, "expect": ["total-queue"]}
        fields |= {"nemeses": [{"name": "partition", "interval": "1s", "targets": "primaries"}], "time": "4s"}
        experiment = resolve(Plan.build(fields | {"timeout": "300ms", "settle": "2s"}))
        return int(record_and_judge(experiment, RunFolder.create(tmp_path, "store", 1)).claims[0].stats["lost"])

    assert lost({}) == 0 < lost(*space().revealing["queue"])


@pytest.mark.system
@needs_supervisor
def test_variants_of_a_target_are_used_unless_the_user_set_the_option() -> None:
    def counts(**options: int) -> set[int | None]:
        offered = menu(PluginSpec(name="hashicorp-raft", options=options), Bounds())
        return {plan.target.options.get("snapshot_count") for plan in plans(offered)}

    assert counts() == {None, 20, 100}
    assert counts(snapshot_count=7) == {7}


@pytest.mark.system
@needs_supervisor
def test_only_a_standalone_target_is_tested_on_a_single_node() -> None:
    single = [plan for plan in plans(menu(PluginSpec(name="hashicorp-raft"), Bounds())) if plan.nodes == 1]
    assert single and all(set(plan.families) <= {"kill", "power", "clock"} for plan in single)
    assert all("replicas" not in claim.id for claim in resolve(single[0]).claims)
    assert min(plan.nodes for plan in usual_plans()) == 3


def with_mixed_claims() -> Toy:
    faults = ("partition", "kill", "pause", "clock", "packet", "disk", "power", "membership")
    claims = [
        Claim.of("safe", "linearizable", workload="register", nemeses=faults),
        Claim.of("back", "recovers", workload="register", nemeses=faults),
        Claim.of("up", {"availability": {"min": 0.5}}, workload="register", nemeses=["packet"]),
        Claim.of("kept", "set-full", workload="set", nemeses=["kill"]),
    ]
    return replace(raft(), claims=claims, trials=())


@pytest.mark.system
@pytest.mark.parametrize("first", [1, 1001, 77_777])
def test_the_first_runs_try_every_claim_and_every_kind_of_fault(first: int) -> None:
    offered = menu(PluginSpec(name=f"{__name__}:with_mixed_claims"), Bounds())
    drawn = plans_of(offered, range(first, first + 2 * len(OF_A_GROUP)), Profile(first_seed=first))
    assert {claim.id for plan in drawn[:4] for claim in resolve(plan).claims} == {"safe", "back", "up", "kept"}
    assert {family for plan in drawn for family in plan.families} >= offered.claims[0].nemeses
    assert any(has(plan, "clock", kinds="step", direction="backward") for plan in drawn)


@pytest.mark.system
def test_a_timed_claim_is_skipped_in_harsh_runs_and_does_not_soften_them() -> None:
    drawn = plans(menu(PluginSpec(name=f"{__name__}:with_mixed_claims"), Bounds(workloads=("register",))))
    harsh = [plan for plan in drawn if plan.concurrency > 20 or max(plan.cluster.options.values(), default=0) > 2]
    assert len(harsh) > len(drawn) / 3
    assert all([claim.id for claim in resolve(plan).claims] == ["safe"] for plan in harsh)
