"""The plans that a campaign generates for a target that has no trials."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Mapping
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from splitbrain.harness.batch.campaign.guide import Guided
from splitbrain.harness.batch.campaign.mutate import made_of
from splitbrain.harness.batch.campaign.observations import Derivation, Observations
from splitbrain.harness.batch.campaign.pairing import paired
from splitbrain.harness.batch.campaign.random_plan import draw
from splitbrain.harness.batch.campaign.schedules import SCHEDULES
from splitbrain.harness.batch.campaign.search_space import Bounds, SearchSpace, menu
from splitbrain.harness.contracts.claims import Claim
from splitbrain.harness.contracts.randomness import dealt
from splitbrain.harness.running.planning import target_files
from splitbrain.harness.running.planning.experiment import admit, check_nodes, resolve
from splitbrain.harness.running.planning.plan import Plan, PluginSpec
from splitbrain.harness.running.run import attempt
from splitbrain.harness.running.run_directory import RunFolder
from splitbrain.targets.bundled.raft import raft
from splitbrain.targets.toy import Toy
from tests.supervised import needs_supervisor

ROUNDS = range(1, 4 * len(SCHEDULES) + 1)


def store(*, faults: str = "partition kill pause power membership", expect: Any = "linearizable") -> Toy:
    """A third party's store: Raft with other claims, and without trials."""
    claims = [Claim.of(name, expect, workload=name, nemeses=faults.split()) for name in ("register", "queue", "lock")]
    return replace(raft(), claims=claims, trials=())


def space(bounds: Bounds | None = None, **options: Any) -> SearchSpace:
    return menu(PluginSpec(name=f"{__name__}:store", options=options), bounds or Bounds())


def plans(offered: SearchSpace) -> list[Plan]:
    return [draw(offered, seed) for seed in ROUNDS]


def has(plan: Plan, family: str, **options: str) -> bool:
    return any(
        part.name == family and all(value in part.options.get(name, ()) for name, value in options.items())
        for part in plan.nemeses
    )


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


def test_a_store_without_trials_gets_every_strong_schedule() -> None:
    drawn = plans(space())
    assert [name for name, matches in STRONG.items() if not any(map(matches, drawn))] == []
    changing = [plan for plan in drawn if has(plan, "membership")]
    assert any(has(plan, "partition", grudges="halves") for plan in changing)
    assert {plan.nodes for plan in changing} == {4, 5}


@needs_supervisor
def test_a_target_file_gets_them_too(tmp_path: Path) -> None:
    file = tmp_path / "kv.yaml"
    file.write_text(
        "command: [sleep, '1']\nport: 80\nclient: {command: [cat], workloads: [register]}\nclaims: [linearizable]\n"
    )
    drawn = plans(menu(PluginSpec.of(target_files.expanded({"name": str(file)}, tmp_path)), Bounds()))
    assert [name for name, matches in STRONG.items() if not any(map(matches, drawn))] == []
    assert any(has(plan, "power", targets="all", aim="unsynced-send") for plan in drawn)
    assert any("during-sync" in part.options.get("aim", ()) for plan in drawn for part in plan.nemeses)
    assert all(plan.infer_leader and plan.await_recovery and plan.extend for plan in drawn)
    cuts = [part for plan in drawn for part in plan.nemeses if part.name == "power"]
    assert len(cuts) / 2 < sum("sync_setup" in part.options for part in cuts) < len(cuts)
    assert len({plan.cluster.options.get("stall_reads") for plan in drawn}) > 2


@needs_supervisor
def test_faults_concentrate_on_roles_and_leave_out_what_is_spared(tmp_path: Path) -> None:
    file = tmp_path / "kv.yaml"
    file.write_text(
        "roles:\n"
        "  store: {command: [sleep, '1'], count: 3}\n"
        "  cache: {command: [sleep, '1'], count: 2}\n"
        "  proxy: {command: [sleep, '1'], count: 1}\n"
        "spare: {store: [clock], cache: [clock], proxy: [clock, kill]}\n"
        "client: {command: [cat], workloads: [register]}\nclaims: [linearizable]\n"
    )
    offered = menu(PluginSpec.of(target_files.expanded({"name": str(file)}, tmp_path)), Bounds())
    assert offered.missing["clock"] == "the target spares 6 of its 6 nodes"
    drawn = plans(offered)
    aims = {(part.name, *part.options.get("roles", ())) for plan in drawn for part in plan.nemeses}
    assert {("kill",), ("kill", "store"), ("partition", "store"), ("partition", "cache")} <= aims
    assert not {("kill", "proxy"), ("partition", "proxy"), ("clock",)} & aims
    for plan in drawn:
        check_nodes(resolve(plan))


@pytest.mark.parametrize("faults", ["partition", "kill", "clock", "pause packet", "partition power", ""])
@pytest.mark.parametrize("nodes", [None, 2])
def test_only_claimed_faults_are_drawn_and_every_plan_can_run(faults: str, nodes: int | None) -> None:
    drawn = plans(space(Bounds(nodes=nodes), faults=faults))[: len(SCHEDULES)]
    assert {family for plan in drawn for family in plan.families} == set(faults.split())
    for plan in drawn:
        admit(resolve(plan))


def with_commands() -> Toy:
    claim = Claim.of("exit-codes", "exit-codes", workload="commands", nemeses=("kill", "partition"))
    return replace(raft(), workloads=("commands",), claims=[claim], trials=())


def test_test_commands_keep_their_own_rate_and_are_not_waited_for() -> None:
    drawn = plans(menu(PluginSpec(name=f"{__name__}:with_commands"), Bounds()))
    assert any(map(STRONG["crash in a partition"], drawn))
    assert all(plan.workload == PluginSpec(name="commands") and not plan.await_recovery for plan in drawn)


def test_workloads_take_turns() -> None:
    drawn = [plan.workload.name for plan in plans(space())]
    assert Counter(drawn[:12]) == {"register": 4, "queue": 4, "lock": 4}


def test_a_schedule_usually_gets_a_workload_that_detects_its_symptom() -> None:
    offered = space()
    pairs = [paired(offered, seed) for seed in range(1, 1201)]
    assert set(Counter(workload for workload, _ in pairs).values()) == {400}
    for name, best in (("failover", "register"), ("blackout", "queue")):
        workloads = Counter(workload for workload, schedule in pairs if schedule.name == name)
        assert len(workloads) == 3 and workloads[best] > workloads.total() / 2


@needs_supervisor
def test_the_plans_of_real_programs_are_repeated_but_not_mutated() -> None:
    def chosen(offered: SearchSpace) -> list[tuple[Plan, Derivation | None]]:
        seen = Observations(features=(1,), faults=(("kill-1", 1000, 500),), moments=())
        guided = Guided([offered], 1, (), dict.fromkeys(range(1, 100), seen))
        return [guided.plan(seed) for seed in range(1, 100)]

    assert any(plan.fault_times for plan, _ in chosen(space()))
    real = chosen(menu(PluginSpec(name="hashicorp-raft"), Bounds()))
    assert any(derived for _, derived in real) and not any(plan.fault_times for plan, _ in real)


@pytest.mark.parametrize("size", [1, 2, 7])
def test_a_deck_deals_each_card_once_before_it_is_shuffled_again(size: int) -> None:
    cards = list(range(size))
    decks = [[dealt("cards", cards, size * deck + turn + 1) for turn in range(size)] for deck in range(20)]
    assert all(sorted(deck) == cards for deck in decks)
    assert size == 1 or len(set(map(tuple, decks))) > 1


def test_conditions_vary_and_are_stored_in_the_plan(tmp_path: Path) -> None:
    drawn = plans(space())
    for option in ("latency_ms_max", "sync_ms_max"):
        assert len({plan.cluster.options.get(option) for plan in drawn}) == 4
    for plan in drawn[:5]:
        (tmp_path / "plan.yaml").write_text(plan.to_yaml())
        assert Plan.build({}, tmp_path / "plan.yaml") == plan


def test_a_claim_about_time_is_not_judged_under_slow_conditions() -> None:
    for plan in plans(space(expect={"availability": {"min": 0.9}})):
        assert max(plan.cluster.options.values(), default=0) <= 2
        assert plan.concurrency <= 15 and plan.timeout == 2


def test_some_queues_are_drained_only_after_the_faults() -> None:
    mixes = [plan.workload.options.get("mix", {}) for plan in plans(space(Bounds(workloads=("queue",))))]
    assert len(mixes) / 4 < sum(mix.get("dequeue") == 0 for mix in mixes) < len(mixes) * 3 / 4


def test_a_loss_that_indeterminate_dequeues_would_excuse_is_found(tmp_path: Path) -> None:
    def lost(options: Mapping[str, Any]) -> int:
        fields = {"target": {"name": "primary-backup", "bug": "acknowledges-alone"}, "nodes": 3, "seed": 1}
        fields |= {"workload": {"name": "queue", "keys": 1, "rate": 60, **options}, "expect": ["total-queue"]}
        fields |= {"nemeses": [{"name": "partition", "interval": "1s", "targets": "primaries"}], "time": "4s"}
        experiment = resolve(Plan.build(fields | {"timeout": "300ms", "settle": "2s"}))
        return int(attempt(experiment, RunFolder.create(tmp_path, "store", 1)).claims[0].stats["lost"])

    assert lost({}) == 0 < lost(*space().revealing["queue"])


@needs_supervisor
def test_variants_of_a_target_are_used_unless_the_user_set_the_option() -> None:
    def counts(**options: int) -> set[int | None]:
        offered = menu(PluginSpec(name="hashicorp-raft", options=options), Bounds())
        return {plan.target.options.get("snapshot_count") for plan in plans(offered)}

    assert counts() == {None, 20, 100}
    assert counts(snapshot_count=7) == {7}


@needs_supervisor
def test_only_a_standalone_target_is_tested_on_a_single_node() -> None:
    single = [plan for plan in plans(menu(PluginSpec(name="hashicorp-raft"), Bounds())) if plan.nodes == 1]
    assert single and all(set(plan.families) <= {"kill", "power"} for plan in single)
    assert all("replicas" not in claim.id for claim in resolve(single[0]).claims)
    assert min(plan.nodes for plan in plans(space())) == 3


@needs_supervisor
def test_a_single_node_gets_no_network_faults_from_other_plans() -> None:
    offered = menu(PluginSpec(name="hashicorp-raft"), Bounds())
    base = next(plan.seed for plan in plans(offered) if plan.nodes == 1)
    combined = made_of(offered, Derivation(base, tuple(ROUNDS), base, base))
    assert combined.nodes == 1 and {"kill", "power"} <= set(combined.families) <= {"kill", "power", "clock"}
