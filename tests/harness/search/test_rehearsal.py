"""A campaign begins with a rehearsal, and fits its loads to what the first runs show."""

import math
import sys
from pathlib import Path
from random import Random
from types import SimpleNamespace

import pytest

from splitbrain.harness.basics.errors import ClusterError, Unsupported
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch.failure_identity import JudgedRun
from splitbrain.harness.batch.judged_run import Job, Keep, execute
from splitbrain.harness.campaign import profiles as campaign_profiles
from splitbrain.harness.campaign.runner import Settings, running
from splitbrain.harness.history.operation import PHASE, Operation, Type
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.plan import Plan, PluginSpec
from splitbrain.harness.search.costs import PYTHON, RUN_MAX, Costs, Period, Spent, Timing, corrected, cost_s, overrun_s
from splitbrain.harness.search.measuring import contended_plan, first_runs, first_start, rehearsal_plan
from splitbrain.harness.search.profile import Profile, admitted_per_node, drain_rate
from splitbrain.harness.search.readings import Instruments, Readings, profile_of
from splitbrain.harness.search.record import Recorder
from splitbrain.harness.search.space import Bounds, SearchSpace, menu
from tests.harness.search.planning import described, first_plans
from tests.support.judging import run_and_judge
from tests.support.supervised import needs_supervisor

SETS = menu(PluginSpec(name="raft"), Bounds(workloads=("set",)))
COUNTED = Costs(nodes=3, fixed=2, idle=0.01, operation=0.002)

COSTLY_SERVER = f"""
import hashlib, http.server, runpy
send = http.server.BaseHTTPRequestHandler.end_headers
def end_headers(self):
    hashlib.pbkdf2_hmac("sha256", b"password", b"salt", 200_000)
    send(self)
http.server.BaseHTTPRequestHandler.end_headers = end_headers
runpy.run_path({str(Path(__file__).parents[2] / "targets" / "http_store.py")!r})
"""


def server(folder: Path, **fields: object) -> SearchSpace:
    (folder / "server.py").write_text(COSTLY_SERVER)
    command = [sys.executable, str(folder / "server.py"), "{address}", "{port}"]
    return described(folder, count=1, command=command, **fields)


@pytest.mark.system
@needs_supervisor
@pytest.mark.parametrize(("claimed", "injected"), [("all", ["kill"]), (["power"], ["power"]), (["pause"], [])])
def test_the_first_run_has_the_crash_that_is_claimed(tmp_path: Path, claimed: object, injected: list[str]) -> None:
    claim = {"expect": "linearizable"} | ({} if claimed == "all" else {"nemeses": claimed})
    [plan] = next(first_runs(server(tmp_path, claims=[claim]), Profile())).plans
    assert plan.rehearse and plan.families == injected and plan.concurrency == 5


@pytest.mark.system
@needs_supervisor
def test_a_costly_server_fails_its_rehearsal_and_gets_a_short_contention(tmp_path: Path) -> None:
    space = server(tmp_path, claims=["linearizable"])
    plan = rehearsal_plan(space, "read-write", 1).plan.model_copy(update={"patience": 0.0})
    run = run_and_judge(plan, [], tmp_path, Keep.NONE, Instruments)
    assert run.applied == ("kill",) and run.judged[0].verdict is Verdict.FAIL, "it keeps its data in memory"
    profile = profile_of([run.seen], 1)
    assert 5 < run.seen.served_rate < 20 < profile.served_rate, "its latency allows more than the load has asked for"
    assert profile.costs.operation > 0.01 and contended_plan(space, "read-write", profile).plan.time < 1.5


@pytest.mark.parametrize(
    ("loaded", "idle", "expected"),
    [
        pytest.param(Period(2, 2, 40), Period(), (0.062, 0.01), id="costly requests"),
        pytest.param(Period(2, 2, 40), Period(2, 2), (0.002, 1), id="a busy loop"),
        pytest.param(Period(3.6, 2, 600), Period(0.1, 2), (0.002, 0.01), id="a slow machine"),
        pytest.param(Period(0.2, 2, 10), Period(), (0.002, 0.01), id="too little to time"),
    ],
)
def test_cpu_time_replaces_only_a_count_that_is_far_too_low(loaded: Period, idle: Period, expected: object) -> None:
    costs = corrected(COUNTED, [Timing(loaded, idle)])
    assert (costs.operation, costs.idle) == expected


@pytest.mark.parametrize(
    ("answered", "shut_out", "limit"),
    [(3, 2, 3), (5, 2, None), (3, 0, None), (0, 5, None)],
    ids=["a full pool", "replaced after timeouts", "idle clients", "a dead node"],
)
def test_a_limit_needs_clients_that_are_never_answered(answered: int, shut_out: int, limit: int | None) -> None:
    events = []
    for process in range(answered + shut_out):
        error = {"type": "conflict" if process < answered else "no-client"}
        read = Operation("read", 0, process=process, node="n1", time=process)
        events += [read, read._replace(type=Type.FAIL, error=error)]
    assert admitted_per_node(events, clients_per_node=5) == limit


@pytest.mark.system
@pytest.mark.parametrize("seed", range(2))
def test_clients_and_final_reads_follow_from_the_profile(seed: int) -> None:
    random = Random(seed)
    operation, admitted = random.uniform(0.05, 0.25), random.randint(2, 4)
    profile = Profile(costs=COUNTED.model_copy(update={"operation": operation}), admitted_clients=admitted)
    for name, plan in first_plans(SETS, profile, depth=1, seed=seed):
        assert plan.nodes <= plan.concurrency < admitted * plan.nodes, name
        assert plan.concurrency * resolve(plan).workload.keys * operation <= 3, name


def test_no_client_of_a_slow_server_gives_up_while_it_waits_in_the_queue() -> None:
    profile = Profile.model_validate({"served_rate": 4, "services": [{"role": "", "nodes": 3}]})
    crowd = contended_plan(SETS, "set", profile).plan
    generated = [plan for _, plan in first_plans(SETS, profile)]
    assert all(plan.timeout >= 2 * plan.concurrency / 4 for plan in (crowd, *generated))
    assert contended_plan(SETS, "set", profile.model_copy(update={"served_rate": 500})).plan.timeout < crowd.timeout


@pytest.mark.parametrize(
    ("sizes", "rate"),
    [((10, 13, 25, 27), 3), ((10, 10, 10, 27), 0), ((10, 27, 27, 27), 0), ((25, 26, 26, 27), 0)],
    ids=["a slow worker", "a periodic flush", "a short lag", "two retries"],
)
def test_only_a_steady_growth_of_the_final_reads_is_a_backlog(sizes: tuple[int, ...], rate: float) -> None:
    events = []
    for at_s, size in zip((0, 1, 5, 21), sizes, strict=True):
        mark = Operation(PHASE, value="final", process=-1, time=at_s * 10**9)
        events += [mark, Operation("read", 0, list(range(size)), type=Type.OK, process=0, time=mark.time)]
    assert drain_rate(events) == rate


def test_a_load_leaves_slow_workers_no_more_than_they_can_finish() -> None:
    profile = Profile.model_validate({"drain_rate": 2, "services": [{"role": "", "nodes": 3}]})
    for name, plan in [("contention", contended_plan(SETS, "set", profile).plan), *first_plans(SETS, profile)]:
        assert (plan.workload.options["rate"] - 1) * plan.time <= 2 * 45, name


@pytest.mark.system
def test_only_a_measured_target_has_a_limit_and_it_is_far_above_the_estimate() -> None:
    profile = Profile(costs=COUNTED)
    for name, plan in first_plans(SETS, profile):
        waits = max(plan.recovery / 90, 1)  # the load may go on while a run waits for a recovery
        assert max(3 * cost_s(plan, profile), RUN_MAX) <= overrun_s(plan, profile) < 4 * RUN_MAX * waits, name
        assert overrun_s(plan, profile, expected_cpu_s=100) >= 300 and overrun_s(plan, Profile()) == math.inf


def test_each_first_run_but_the_first_has_an_estimate(tmp_path: Path) -> None:
    costs = []

    def measure(plans: list[Plan], *_: object) -> list[Readings]:
        costs.extend(runner.profiles["raft"].costs for _ in plans)
        spent = Spent(3, PYTHON, start=1, load=1, load_s=2, operations=100, restarts=0, idle=0, idle_s=0, end=0)
        return [Readings(SETS.system_with(3), is_flawless=True, wall_s=1, spent=spent) for _ in plans]

    runner = SimpleNamespace(measure=measure, has_mistake=False)
    with Recorder(tmp_path, "raft") as recorder:
        campaign_profiles.completed_profiles([SETS], recorder, runner, first_seed=1)
    assert costs[0] is None and costs[1:] and all(costs[1:])


@pytest.mark.system
@pytest.mark.parametrize(
    ("bug", "verdict"), [({}, Verdict.INCONCLUSIVE), ({"bug": "stale-leader-reads"}, Verdict.FAIL)]
)
def test_a_run_that_overruns_is_judged_on_what_it_recorded(tmp_path: Path, bug: dict, verdict: Verdict) -> None:
    nemesis = {"name": "partition", "interval": "1s"}
    plan = Plan.build({"target": {"name": "raft", **bug}, "time": "1h", "nemeses": [nemesis], "seed": 1})
    run = execute(Job(plan, ["linearizable"], overrun_s=1.0), tmp_path)
    [claim] = run.judged
    assert (claim.verdict, run.problem, run.is_abandoned) == (verdict, "", False)
    assert verdict is Verdict.FAIL or (claim.is_outage and "--quota cpu=2s" in claim.why)


@pytest.mark.system
@needs_supervisor
def test_a_system_that_syncs_loses_the_unsynced_files_of_its_first_start(tmp_path: Path) -> None:
    space = server(tmp_path, claims=["linearizable"])
    [power_loss] = first_start(space, Profile(syncing=("",))).plan.script
    assert (power_loss.family, power_loss.options["loses"]) == ("power", "all")
    assert "sync_setup" not in power_loss.options and first_start(space, Profile(syncing=())) is None


def test_a_trial_whose_replies_cannot_be_read_has_a_result_unlike_one_that_broke(tmp_path: Path, monkeypatch) -> None:
    plan = rehearsal_plan(SETS, "set", 1).plan
    failures = [Unsupported("none of 5 responses held a result"), ClusterError("the disk is full")]

    def results(jobs):
        return ((next(jobs), JudgedRun(1, (), "", "", 0, 0, 0, error=error)) for error in failures)

    rejected = Readings(SETS.system_with(1), is_flawless=False, wall_s=0)
    with Recorder(tmp_path, "sets") as recorder, running([SETS], recorder, Settings(tmp_path, 1), print) as runner:
        monkeypatch.setattr(runner, "_results", results)
        assert runner.try_out([plan, plan], Instruments, rejected) == [rejected, None]
