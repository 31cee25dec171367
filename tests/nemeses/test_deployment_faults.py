"""A process dies, an address changes, a role is split, members join, and a recovery is held: faults and schedules."""

import json
import shlex
import sys
from pathlib import Path
from random import Random
from typing import Any

import pytest

import splitbrain
from splitbrain import Outcome, UsageError, Verdict
from splitbrain.harness.batch.judged_run import Keep
from splitbrain.harness.clusters.programs import processes
from splitbrain.harness.clusters.programs.children import Child, victim
from splitbrain.harness.contracts.system import System, SystemNode
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.history.faults import fault_spans
from splitbrain.harness.history.operation import Type
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.nemesis_options import aimed
from splitbrain.harness.plans.plan import Plan, PluginSpec
from splitbrain.harness.running.admission import admit
from splitbrain.harness.running.run import record_and_judge
from splitbrain.harness.search.candidates import Candidates, scope_of
from splitbrain.harness.search.profile import Profile
from splitbrain.harness.search.readings import Instruments, profile_of
from splitbrain.harness.search.space import Bounds, menu
from splitbrain.nemeses.partition import Partition
from tests.harness.search.planning import described, first_plans, plans_named
from tests.harness.search.searching import played
from tests.support.judging import run_and_judge
from tests.support.supervised import needs_supervisor

PROGRAM = [str(Path(sys.executable).resolve()), "-IS", str(Path(__file__).with_name("worker_store.py"))]
SCHEDULES = {"one-process", "new-address", "split-role", "joining-members", "race-in-recovery"}

KILL_ONE = {"kill": {"processes": "one", "aim": "during-sync", "interval": "200ms"}}
MOVE = {"kill": {"targets": ["store"], "address": "new"}}
HOLD = {"lasts": "100ms", "pause": {"aim": "recovery-call", "interval": "1s"}}


def server(kind: str) -> dict[str, Any]:
    return {"count": 1, "command": [*PROGRAM, kind]}


def behind(proxy: str, host: str = "store", **fields: Any) -> dict[str, Any]:
    roles = {
        "store": {"port": 8080, "command": [*PROGRAM, "correct"]},
        "proxy": {"port": 8080, "command": [*PROGRAM, proxy, host], "after": ["store"]},
    }
    return {"roles": roles, "clients": ["proxy"], "spare": ["proxy"], **fields}


def plan_fields(folder: Path, target: dict[str, Any], *faults: dict[str, Any]) -> dict[str, Any]:
    (folder / "store.yaml").write_text(json.dumps(target))
    load = {"workload": {"name": "read-write", "rate": 30, "keys": 2}, "concurrency": 3, "time": 2, "seed": 1}
    script = [{"at": "1s", "lasts": "50ms", **fault} for fault in faults]
    return {"target": str(folder / "store.yaml"), "script": script, "recovery": 5, "patience": 1, **load}


def run(folder: Path, target: dict[str, Any], *faults: dict[str, Any], **fields: Any) -> Outcome:
    plan = plan_fields(folder, target, *faults) | fields
    return splitbrain.run(plan.pop("target"), runs=folder, **plan)


def measured(outcome: Outcome, id: str) -> dict[str, Any]:
    [evidence] = next(fault for fault in outcome.faults if fault["id"] == id)["nodes"].values()
    return dict(evidence["measured"])


def told(outcome: Outcome) -> str:
    return (outcome.folder.path / "verdict.json").read_text()


@pytest.mark.system
@needs_supervisor
def test_a_worker_that_dies_with_a_shared_lock_blocks_its_successor(tmp_path: Path) -> None:
    outcome = run(tmp_path, server("shared-lock"), KILL_ONE)
    assert outcome.verdict is Verdict.FAIL
    assert measured(outcome, "kill-1")["successor_pid"] > measured(outcome, "kill-1")["pid"]
    assert "kills one process of n1 while n1 was syncing" in told(outcome)
    assert "a new process has replaced it" in told(outcome)


@pytest.mark.system
@needs_supervisor
def test_no_restart_cures_a_replacement_that_hangs_in_its_start(tmp_path: Path) -> None:
    outcome = run(tmp_path, server("stuck-start"), KILL_ONE)
    assert (outcome.verdict, outcome.faults[0]["resolved"]["replaced_on"]) == (Verdict.FAIL, ["n1"])


@pytest.mark.system
@needs_supervisor
@pytest.mark.parametrize(
    ("target", "replaced"),
    [
        pytest.param(server("correct"), ["n1"], id="replaced"),
        pytest.param(server("unsupervised"), [], id="nobody restarts it"),
        pytest.param(
            {"count": 1, "command": ["sh", "-c", f"{shlex.join([*PROGRAM, 'correct'])}; exit 1"]}, ["n1"], id="wrapped"
        ),
    ],
)
def test_a_correct_server_survives_the_death_of_a_process(
    tmp_path: Path, target: dict[str, Any], replaced: list[str]
) -> None:
    outcome = run(tmp_path, target, KILL_ONE, time=8 if not replaced else 2)
    assert outcome.verdict is Verdict.PASS, (outcome.problem, outcome.claims)
    assert outcome.faults[0]["resolved"]["replaced_on"] == replaced


@pytest.mark.system
@needs_supervisor
@pytest.mark.parametrize("kind", ["forking", "scheduling"])
def test_a_process_that_its_parent_starts_anyway_replaces_no_worker(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, kind: str
) -> None:
    monkeypatch.setattr(processes, "victim", lambda children, *_, **__: children[0])
    plan = Plan.build(plan_fields(tmp_path, server(kind), {"kill": {"processes": "one"}}) | {"time": 8})
    outcome = record_and_judge(resolve(plan), RunFolder.create(tmp_path, kind, 1))
    assert outcome.faults[0]["resolved"]["replaced_on"] == []
    assert outcome.verdict is Verdict.PASS, (outcome.problem, outcome.claims)


@pytest.mark.system
@needs_supervisor
def test_a_wrapper_may_exit_with_its_only_child(tmp_path: Path) -> None:
    target = behind("proxy", spare=["store"])
    target["roles"]["proxy"]["command"] = ["sh", "-c", f"{shlex.join([*PROGRAM, 'proxy', 'store'])}; exit 1"]
    outcome = run(tmp_path, target, {"kill": {"processes": "one"}})
    assert outcome.verdict is Verdict.PASS, (outcome.problem, outcome.claims)
    assert measured(outcome, "kill-1")["state"] == "running"


def test_an_unaimed_kill_spares_supervisors_and_only_a_like_sibling_replaces_its_victim() -> None:
    master = Child(2, 1, 2, ["python", "master.py"], has_executed=True, last_turn_ns=9)
    worker = Child(3, 2, 3, ["python", "--pipe=7"], has_executed=True, last_turn_ns=5)
    assert {victim([master, worker], seed, is_aimed=False).pid for seed in range(9)} == {3}
    assert victim([master, worker], 0, is_aimed=True) == master
    assert Child(4, 2, 4, ["python", "--pipe=11"], has_executed=True, last_turn_ns=0).succeeds(worker)
    assert not Child(4, 2, 4, ["sleep", "1"], has_executed=True, last_turn_ns=0).succeeds(worker)
    assert not Child(4, 1, 4, worker.argv, has_executed=True, last_turn_ns=0).succeeds(worker)
    assert not Child(4, 2, 4, worker.argv, has_executed=True, last_turn_ns=0, is_handler=True).succeeds(worker)


@pytest.mark.system
@needs_supervisor
@pytest.mark.parametrize(("proxy", "verdict"), [("forgetful-proxy", Verdict.FAIL), ("proxy", Verdict.PASS)])
def test_a_caller_must_look_up_a_moved_node_again(tmp_path: Path, proxy: str, verdict: Verdict) -> None:
    outcome = run(tmp_path, behind(proxy), MOVE)
    assert outcome.verdict is verdict, (outcome.problem, outcome.claims)
    assert measured(outcome, "kill-1").items() >= {"former_address": "10.0.0.1", "address": "10.0.0.3"}.items()
    assert ("with the address 10.0.0.3 instead of 10.0.0.1" in told(outcome)) == (verdict is Verdict.FAIL)


@pytest.mark.system
@needs_supervisor
def test_the_clients_reach_a_moved_node(tmp_path: Path) -> None:
    outcome = run(tmp_path, behind("forgetful-proxy", clients=["store"]), MOVE)
    assert outcome.verdict is Verdict.PASS, (outcome.problem, outcome.claims)
    assert measured(outcome, "kill-1")["address"] == "10.0.0.3"


@pytest.mark.system
@needs_supervisor
def test_a_node_that_is_called_by_its_address_stays(tmp_path: Path) -> None:
    [fault] = run(tmp_path, behind("proxy", "10.0.0.1"), MOVE, extend=0).faults
    assert (fault["status"], fault["why"]) == ("skipped", "store: proxy has called it without looking up its name")


@needs_supervisor
def test_a_configured_address_cannot_change(tmp_path: Path) -> None:
    target = behind("proxy", "{lists.stores}", lists={"stores": {"nodes": ["store"], "each": "{address}"}})
    with pytest.raises(UsageError, match="new address: its address is in the configuration of proxy"):
        admit(resolve(Plan.build(plan_fields(tmp_path, target, MOVE))))
    assert not plans_named("new-address", described(tmp_path, **target), Profile(called=("store",)))


@needs_supervisor
def test_a_peer_may_move_although_every_program_is_offered_its_address(tmp_path: Path) -> None:
    peers = described(tmp_path, count=3, command=[*PROGRAM, "proxy", "n1"])
    assert plans_named("new-address", peers, Profile(called=("",)))


@pytest.mark.parametrize(
    "fault",
    [
        {"name": "kill", "processes": "one"},
        {"name": "kill", "address": "new"},
        {"name": "pause", "aim": "recovery-call"},
    ],
)
def test_a_python_store_has_no_processes_addresses_or_file_calls(fault: dict[str, Any]) -> None:
    with pytest.raises(UsageError, match=r"needs? real programs|cannot get a new address"):
        admit(resolve(Plan.build({"target": "raft", "nemeses": [fault]})))


@pytest.mark.system
@needs_supervisor
@pytest.mark.parametrize("is_held", [True, False])
def test_a_race_for_a_stale_lock_needs_a_hold(tmp_path: Path, is_held: bool) -> None:
    kill = {"kill": {"aim": "during-sync", "interval": "200ms"}}
    cluster = {"name": "sim", "sync_ms_min": 30, "sync_ms_max": 40}
    load = {"name": "read-write", "rate": 60, "keys": 100, "mix": {"read": 1, "write": 9}}
    outcome = run(
        tmp_path, server("stale-lock"), kill, *[HOLD] * is_held, cluster=cluster, workload=load, concurrency=6
    )
    assert outcome.verdict is (Verdict.FAIL if is_held else Verdict.PASS), (outcome.problem, outcome.claims)
    assert ("pauses one thread of n1 just before it renames lock" in told(outcome)) == is_held


@pytest.mark.system
@needs_supervisor
def test_no_thread_is_held_if_the_recovery_makes_no_new_call(tmp_path: Path) -> None:
    outcome = run(tmp_path, server("correct"), {"kill": {}}, HOLD, extend=0)
    assert {fault["id"]: fault["status"] for fault in outcome.faults} == {"kill-1": "applied", "pause-1": "skipped"}


def test_a_split_role_has_each_other_role_on_both_sides() -> None:
    roles = {"db": ["d1", "d2", "d3"], "app": ["a1", "a2"], "cache": ["c1", "c2", "c3"]}
    system = System(tuple(SystemNode(name, role) for role, names in roles.items() for name in names))
    partition = aimed(Partition(targets="primaries", others="either-side"), system, {"roles": "db"})
    partition.check_nodes(system.names)
    for seed in range(20):
        drops = partition.toll(system.names, {**partition.draw(Random(seed)), "primaries": ["d2"]}).drops
        far = set(drops["d2"])
        assert far & set(roles["db"]) == {"d1", "d3"}
        assert all(far & set(roles[role]) and set(roles[role]) - far for role in ("app", "cache"))
        assert all(set(drops[node]) == set(system.names) - far for node in far)


@pytest.mark.system
@needs_supervisor
def test_a_caller_on_the_side_of_a_split_node_still_reaches_it(tmp_path: Path) -> None:
    target = behind("proxy", "store1", spare=[])
    for role in target["roles"].values():
        role["count"] = 2
    split = {"lasts": "2s", "partition": {"roles": ["store"], "targets": ["store1"], "others": "either-side"}}
    outcome = run(tmp_path, target, split, time=4, concurrency=4)
    assert outcome.verdict is Verdict.PASS, (outcome.problem, outcome.claims)
    [span] = fault_spans(outcome.history)
    [near] = {"proxy1", "proxy2"} - set(span.resolved["drops"]["store1"])
    during = [op for op in outcome.history if span.start_ns + 10**8 < op.time < span.end_ns and op.type is Type.OK]
    assert span.applied and {op.node for op in during} == {near}


def test_a_split_needs_another_role() -> None:
    with pytest.raises(UsageError, match="needs `roles` with several nodes to split, and another role"):
        Partition(others="either-side").check_nodes(["n1", "n2", "n3"])


@pytest.mark.system
def test_a_group_grows_from_one_member_under_a_load(tmp_path: Path) -> None:
    script = [{"at": "1s", "lasts": "1s", "membership": {"targets": "followers", "down_to": 1}}]
    load = {"name": "set", "rate": 50}
    outcome = splitbrain.run("raft", runs=tmp_path, script=script, nodes=3, time=4, settle=1, seed=1, workload=load)
    assert outcome.verdict is Verdict.PASS, (outcome.problem, outcome.claims)
    changes = [evidence["measured"] for evidence in outcome.faults[0]["nodes"].values()]
    assert sorted(len(change["members"]) for change in changes) == [1, 2]
    assert sorted(len(change["healed_members"]) for change in changes) == [2, 3]


@pytest.mark.system
@needs_supervisor
def test_the_schedules_follow_from_what_a_run_has_shown(tmp_path: Path) -> None:
    plan = Plan.build(plan_fields(tmp_path, behind("proxy"), {"power": {}}))
    profile = profile_of([run_and_judge(plan, [], tmp_path, Keep.NONE, Instruments).seen], first_seed=1)
    assert (profile.with_workers, profile.called) == (("store",), ("store",))
    space = described(tmp_path, **behind("proxy"))
    assert not SCHEDULES & dict(first_plans(space, Profile())).keys()
    plans = {name: plan for name, plan in first_plans(space, profile) if name in SCHEDULES}
    assert plans.keys() == {"one-process", "new-address", "race-in-recovery"}
    for plan in plans.values():
        admit(resolve(plan))
    owed = {planned.disturbance.fault for planned in scope_of(Candidates(space, profile)).planned}
    assert owed >= {"kill (one process)", "kill (new address)", "pause (race-in-recovery)"}
    order = [run.schedule for _, run in played([space], range(1, 40), profiles={space.target.name: profile}).values()]
    assert plans.keys() <= set(order[: order.index("quiet-time")])


@needs_supervisor
def test_only_a_role_with_several_called_nodes_is_split(tmp_path: Path) -> None:
    roles = {role: {"command": ["sleep", "1"], "count": count} for role, count in (("db", 3), ("cache", 1), ("api", 2))}
    space = described(tmp_path, roles=roles, client={"command": ["cat"], "workloads": ["set"]}, claims=["set-full"])
    [plan] = plans_named("split-role", space, Profile(called=("cache", "db"), groups=()))
    assert plan.nemeses[0].options.items() >= {"roles": ["db"], "others": "either-side"}.items()


@pytest.mark.parametrize(("target", "count"), [("raft", 1), ("primary-backup", 0)])
def test_only_a_group_that_can_change_its_members_grows(target: str, count: int) -> None:
    assert len(plans_named("joining-members", menu(PluginSpec(name=target), Bounds()), Profile())) == count
