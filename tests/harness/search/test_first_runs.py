"""The first runs of a campaign search while they measure, and follow what the system is seen to do."""

from collections.abc import Collection
from pathlib import Path

import pytest

from splitbrain.harness.batch.judged_run import Keep
from splitbrain.harness.batch.runner import step_through
from splitbrain.harness.plans.plan import Plan, PluginSpec
from splitbrain.harness.search.candidates import Candidates
from splitbrain.harness.search.chooser import Chooser
from splitbrain.harness.search.measuring import Batch, first_runs
from splitbrain.harness.search.profile import Profile, RoleDependency, services_of
from splitbrain.harness.search.readings import Instruments, Readings
from splitbrain.harness.search.space import Bounds, menu
from splitbrain.harness.verdicts.failovers import Ending
from tests.harness.search.planning import described, first_plans, plans_named
from tests.harness.search.searching import plans_of, space_claiming
from tests.support.judging import run_and_judge
from tests.support.supervised import needs_supervisor

EVERY_FAULT = "kill power partition pause packet clock"


def opened(target: object, runs: Path, known: Profile, cut: Collection[str] = ()) -> tuple[Profile, list[Plan]]:
    """The profile after the first runs, and the plans that ended. Those with a fault of `cut` do not."""
    ended = []

    def execute(batch: Batch) -> list[object]:
        possible = [plan for plan in batch.plans if set(plan.families).isdisjoint(cut)]
        ended.extend(possible)
        return [
            run_and_judge(plan, [], runs, Keep.NONE, Instruments).seen if plan in possible else None
            for plan in batch.plans
        ]

    space = menu(PluginSpec.of(target), Bounds(workloads=("read-write",)))
    return step_through(first_runs(space, known), execute), ended


@pytest.mark.system
def test_the_first_runs_differ_and_have_small_values(tmp_path: Path) -> None:
    profile, plans = opened("raft", tmp_path, Profile())
    assert [sorted(plan.families) for plan in plans] == [[], ["kill", "power"], ["partition"]]
    assert plans[0].concurrency >= 24 and not any(plan.value_size for plan in plans)
    assert profile.restart_s and profile.has_elections and not profile.pending
    assert not profile.reads_wall_clock
    assert profile.latency_s < 0.02, "the waits of the contention are not the system's latency"


@pytest.mark.system
def test_a_store_that_reads_the_wall_clock_gets_a_wrong_one_during_another_fault(tmp_path: Path) -> None:
    profile, plans = opened({"name": "quorum", "bug": "timestamps-by-clock"}, tmp_path, Profile())
    clock, kill = (plans[-1].timed_faults[fault] for fault in ("clock-1", "kill-1"))
    assert profile.reads_wall_clock and not profile.has_elections
    assert clock.at < kill.at < clock.at + clock.lasts


@pytest.mark.system
def test_a_later_invocation_makes_only_the_first_runs_that_are_missing(tmp_path: Path) -> None:
    partial, _ = opened("raft", tmp_path, Profile(), cut=["partition"])
    assert (partial.pending, partial.failover_s) == (("failover",), None)
    profile, plans = opened("raft", tmp_path, Profile.from_json(partial.to_json()))
    assert [list(plan.families) for plan in plans] == [["partition"]]
    assert profile.failover_s and not profile.pending
    assert (profile.restart_s, profile.costs) == (partial.restart_s, partial.costs)


@pytest.mark.system
def test_a_store_on_a_real_cluster_meets_faults_before_its_other_workloads(tmp_path: Path) -> None:
    """Each load takes seconds there, so those of a few workloads would fill the first minute."""
    workloads = ("read-write", "register", "set")
    simulated = first_runs(menu(PluginSpec.of("raft"), Bounds(workloads=workloads)), Profile())
    [load] = next(simulated).plans
    readings = run_and_judge(load, [], tmp_path, Keep.NONE, Instruments).seen
    assert [plan.families for plan in simulated.send([readings]).plans] == [[], []]

    real = first_runs(menu(PluginSpec.of("raft"), Bounds("process", workloads)), Profile())
    next(real)
    following = real.send([readings]).plans
    assert following and all(plan.families for plan in following)


def test_a_later_timeout_completes_a_dependency() -> None:
    first = Profile(dependencies=(RoleDependency(caller="api", callee="db", is_quiet=True),))
    later = Profile(dependencies=(RoleDependency(caller="api", callee="db", timeout_s=2),))
    [dependency] = first.completed_by(later).dependencies
    assert (dependency.timeout_s, dependency.is_quiet) == (2, True)


def test_the_clock_of_an_isolated_leader_goes_back_after_the_cut() -> None:
    profile = Profile(failover_s=1, failover_ending=Ending.FAILOVER)
    [plan] = plans_named("wrong-clock", space_claiming(linearizable=EVERY_FAULT), profile)
    cut, step = plan.script[:2]
    assert (cut.family, step.options["targets"], step.options["direction"]) == ("partition", "primaries", "backward")
    assert cut.at < step.at < cut.at + 0.1 and cut.lasts > profile.failover_s


@pytest.mark.system
@pytest.mark.parametrize("reads", [True, False])
def test_later_runs_of_random_faults_have_wrong_clocks_if_the_system_reads_them(reads: bool) -> None:
    space, profile = space_claiming(linearizable=EVERY_FAULT), Profile(reads_wall_clock=reads)
    plans = [plan for seed in range(12) for plan in plans_named("rotation", space, profile, depth=1, seed=seed)]
    assert any("clock" in plan.families for plan in plans) == reads


@pytest.mark.parametrize("ending", [None, *Ending])
def test_a_group_without_elections_gets_no_schedules_for_them(ending: Ending | None) -> None:
    plans = first_plans(space_claiming(linearizable=EVERY_FAULT), Profile(failover_ending=ending))
    names = {name for name, _ in plans}
    elects = ending not in (Ending.TIME_UP, Ending.SERVED)
    assert bool(names & {"deposed-leader", "failover", "returning-leader", "handover", "election"}) == elects
    assert ("absent-member" in names) != elects and "rotation" in names


@needs_supervisor
@pytest.mark.parametrize(("entry", "is_group"), [("store", True), ("api", False)])
def test_a_group_that_serves_the_clients_is_searched_as_one(tmp_path: Path, entry: str, is_group: bool) -> None:
    roles = {role: {"command": "sleep 1", "count": count} for role, count in (("api", 1), ("store", 3))}
    client = {"command": ["cat"], "workloads": ["register"]}
    space = described(tmp_path, roles=roles, clients=[entry], client=client, claims=["linearizable"])
    profile = Profile(groups=(("store",),), services=services_of(space.system, has_clients=True))
    main_names = Candidates(space, profile).main_names
    assert ("rotation" in main_names, "sweep" in main_names) == (is_group, not is_group)


@pytest.mark.system
def test_a_plan_that_does_not_fit_is_passed_over() -> None:
    space = space_claiming(linearizable=EVERY_FAULT)
    chooser = Chooser([space], fits=lambda plan: plan.time <= 12)
    assert any(plan.time > 12 for plan in plans_of(space, range(8)))
    assert all(chooser.plan(seed).time <= 12 for seed in range(8))


@needs_supervisor
def test_a_lone_node_keeps_old_values_until_after_its_restart_with_a_wrong_clock(tmp_path: Path) -> None:
    client = {"command": ["cat"], "workloads": ["read-write"]}
    space = described(tmp_path, count=1, command=["sleep", "1"], port=80, client=client, claims=["linearizable"])
    for seed in range(10):
        [plan] = plans_named("wrong-clock", space, Profile(), seed=seed)
        assert plan.concurrency < 24 and plan.workload.options["writes_per_key"]


@needs_supervisor
@pytest.mark.parametrize(("syncs", "is_swept_first"), [(1, True), (0, False)])
def test_a_store_leaves_requests_and_clocks_to_the_search(tmp_path: Path, syncs: int, is_swept_first: bool) -> None:
    client = {"command": ["cat"], "workloads": ["read-write"]}
    space = described(tmp_path, count=1, command=["sleep", "1"], port=80, client=client, claims=["linearizable"])
    system = space.system_with(1)
    readings = Readings(system, True, 1, disks={system.names[0]: {"syncs": syncs, "renames": 0, "changes": 0}})
    families: set[str] = set()

    def execute(batch: Batch) -> list[Readings]:
        families.update(family for plan in batch.plans for family in plan.families)
        return [readings] * len(batch.plans)

    assert not step_through(first_runs(space, Profile()), execute).pending
    assert families == {"power", "kill"} | (set() if is_swept_first else {"sweep", "clock"})
