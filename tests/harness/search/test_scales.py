"""The schedules for each scale: what their plans hold, and that they expose what they are for."""

import sys
from dataclasses import replace
from itertools import pairwise
from pathlib import Path
from random import Random

import pytest

from splitbrain.harness.basics.units import duration_s
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch.judged_run import Keep
from splitbrain.harness.plans import targets
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.plan import PluginSpec
from splitbrain.harness.running.admission import admit
from splitbrain.harness.search.candidates import Candidates
from splitbrain.harness.search.catalogue import catalogue
from splitbrain.harness.search.chooser import Chooser
from splitbrain.harness.search.costs import Costs
from splitbrain.harness.search.drafts import with_rare_reads
from splitbrain.harness.search.profile import Profile, RoleDependency
from splitbrain.harness.search.space import Bounds, SearchSpace, menu
from tests.harness.search.planning import described, first_plans, plans_named
from tests.harness.search.searching import space_claiming
from tests.support.judging import run_and_judge
from tests.support.supervised import needs_supervisor

RAFT = menu(PluginSpec(name="raft"), Bounds(workloads=("set",)))
CHEAP = Costs(nodes=3, fixed=1, idle=0.001, operation=0.001)
CALLS = [("web", "api"), ("api", "db"), ("api", "cache")]
OF_APPLICATION = Profile(
    dependencies=tuple(RoleDependency(caller=caller, callee=callee, timeout_s=1) for caller, callee in CALLS),
    groups=(),
    costs=CHEAP,
    restart_s=2,
)


def application(folder: Path) -> SearchSpace:
    roles = {role: {"command": ["sleep", "1"], "count": 1} for role in ("db", "cache", "api", "web")}
    return described(folder, roles=roles, client={"command": ["cat"], "workloads": ["set"]}, claims=["set-full"])


@pytest.mark.system
@needs_supervisor
def test_the_list_of_schedules_is_the_same_in_every_round(tmp_path: Path) -> None:
    for space, profile in ((application(tmp_path), OF_APPLICATION), (RAFT, Profile())):
        lists = {tuple(schedule.name for schedule in catalogue(space, profile, n, Random(n))) for n in range(20)}
        assert len(lists) == 1
        for _, plan in first_plans(space, profile, depth=1):
            admit(resolve(plan))


@needs_supervisor
def test_callers_are_stopped_before_their_callees_so_that_no_restart_revives_them(tmp_path: Path) -> None:
    [plan] = plans_named("outages", application(tmp_path), OF_APPLICATION)
    assert [(entry.options["targets"], entry.lasts) for entry in plan.script] == [
        (["api1"], 15),
        (["db1"], 15),
        (["cache1"], 15),
    ]


@needs_supervisor
def test_a_system_has_time_to_recover_between_repeated_restarts(tmp_path: Path) -> None:
    plans = plans_named("repeated-restarts", application(tmp_path), OF_APPLICATION)
    of_database = [entry.family for plan in plans for entry in plan.script if entry.options["targets"] == ["db1"]]
    assert of_database == ["restart", *["kill"] * 6]
    gaps_s = [later.at - entry.at - entry.lasts for plan in plans for entry, later in pairwise(plan.script)]
    assert min(gaps_s) > OF_APPLICATION.restart_s


@needs_supervisor
def test_no_claim_about_time_is_checked_after_a_long_outage(tmp_path: Path) -> None:
    client = {"command": ["cat"], "workloads": ["set"]}
    space = described(tmp_path, count=3, command=["sleep", "1"], port=1, client=client, claims=["set-full", "recovers"])
    plans = plans_named("long-outage", space, Profile(costs=CHEAP))
    assert [plan.families for plan in plans] == [["kill"], ["partition"]]
    for plan in plans:
        [outage] = plan.script
        assert outage.lasts > 300 and plan.time - outage.at - outage.lasts > 120
        assert plan.recovery > 180, "a correct system may wait two minutes before it retries"
        assert "recovers" in plan.skip


def test_waits_on_a_real_cluster_are_short() -> None:
    real = SearchSpace(RAFT.target, Bounds(cluster="process"), RAFT.regimes, (), {})
    schedules = catalogue(real, Profile(), 0, Random(1))
    assert max(schedule.conditions.quiet_s for schedule in schedules) <= 30
    assert max(episode.lasts_s for schedule in schedules for episode in getattr(schedule, "script", ())) <= 30


@pytest.mark.parametrize("depth", range(4))
def test_no_write_becomes_more_than_hours_old_by_a_clock_step(depth: int) -> None:
    steps_s = []
    for _, plan in first_plans(RAFT, Profile(), depth, seed=depth):
        for entry in (entry for entry in plan.script if entry.options.get("kinds") == "step"):
            offset_s = duration_s(entry.options["offset"])
            assert entry.options["direction"] == "backward" or offset_s <= 3600 or entry.at == 0
            assert offset_s <= 3600 or entry.options.get("together"), "to the others, one node's writes would be old"
            steps_s.append(offset_s if entry.options["direction"] == "forward" else -offset_s)
    assert min(steps_s) < -28 * 86_400 and max(steps_s) > 28 * 86_400


@pytest.mark.parametrize(("bounds", "why"), [(Bounds(interval_s=1), "--interval"), (Bounds(time_s=5), "--time")])
def test_without_scripts_no_clock_steps_forward_by_weeks_and_the_account_says_so(bounds: Bounds, why: str) -> None:
    space = space_claiming(bounds, linearizable="clock kill")
    steps = [part.options for plan in plans_named("clock-steps", space, Profile()) for part in plan.nemeses]
    forward_s = [duration_s(options["offset"]) for options in steps if options.get("direction") == "forward"]
    assert steps and max(forward_s, default=0) <= 3600
    [scope] = Chooser([space]).scopes()
    lacking = {name for entry in scope.impossible if entry.why.startswith(why) for name in entry.schedules}
    assert {"clock-steps", "long-outage", "repeated-restarts"} <= lacking


def test_clocks_that_are_weeks_ahead_are_corrected_whatever_a_run_costs() -> None:
    dear = Profile(costs=Costs(nodes=3, fixed=28, idle=1, restart=5))
    ahead = plans_named("clock-steps", RAFT, dear)[-1]
    assert [entry.options["direction"] for entry in ahead.script if entry.family == "clock"] == ["forward", "backward"]


def test_a_shortened_script_gains_no_claim_about_time() -> None:
    space = space_claiming(linearizable="kill partition", recovers="kill")
    [plan] = plans_named("quiet-time", space, Profile(costs=Costs(nodes=3, fixed=28, idle=1)))
    assert plan.families == ["kill"]
    assert [claim.id for claim in resolve(plan).claims] == ["linearizable"]


def test_a_long_outage_and_the_recovery_from_it_fit_into_the_given_time() -> None:
    [plan] = plans_named("long-outage", space_claiming(Bounds(time_s=200), linearizable="kill"), Profile(costs=CHEAP))
    [outage] = plan.script
    assert 60 < outage.lasts <= plan.time - outage.at - outage.lasts


def test_contention_has_no_faults_and_many_clients_on_fresh_keys() -> None:
    [plan] = plans_named("contention", menu(PluginSpec(name="raft"), Bounds(workloads=("append",))), Profile())
    assert not plan.families and plan.concurrency >= 20
    assert plan.workload.options["rate"] == 400 and plan.workload.options["writes_per_key"] == 4


@pytest.mark.parametrize(("workload", "reads"), [("set", False), ("register", True)])
def test_a_load_only_writes_if_the_final_reads_show_every_loss(workload: str, reads: bool) -> None:
    space = menu(PluginSpec(name="raft"), Bounds(workloads=(workload,)))
    [plan] = plans_named("blackout-by-kills", space, Profile())
    assert bool(resolve(plan).workload.mix["read"]) == reads
    assert resolve(with_rare_reads(plan)).workload.mix["read"]


@pytest.mark.long
@pytest.mark.parametrize(("bug", "expected"), [("holder-checks-expiry", Verdict.FAIL), ("", Verdict.PASS)])
def test_a_straggler_writes_after_its_lease_has_expired(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, bug: str, expected: Verdict
) -> None:
    monkeypatch.syspath_prepend(Path(__file__).parents[3] / "benchmarks" / "systems" / "stores")
    monkeypatch.setenv("BUG", bug)
    space = menu(PluginSpec(name="leases:target"), Bounds())
    plans = [plan for seed in (1, 2, 3) for plan in plans_named("stragglers", space, Profile(), seed=seed)]
    results = [run_and_judge(plan, [], tmp_path, Keep.NONE) for plan in plans]
    assert Verdict.worst(claim.verdict for result in results for claim in result.judged) is expected, results


@needs_supervisor
def test_a_script_is_left_out_if_a_claim_covers_only_its_preparations(tmp_path: Path) -> None:
    space = application(tmp_path)
    of_packets = replace(space, claims=[replace(claim, nemeses=frozenset({"packet"})) for claim in space.claims])
    assert plans_named("stragglers", space, OF_APPLICATION)
    assert not plans_named("stragglers", of_packets, OF_APPLICATION)


@pytest.mark.system
@needs_supervisor
def test_a_preparation_does_not_count_as_a_new_fault_family(tmp_path: Path) -> None:
    candidate, *_ = Candidates(application(tmp_path), OF_APPLICATION).first["stragglers", 0]
    assert set(candidate.draft.families) == {"dependency", "pause"}
    assert candidate.own_families == {"pause"}


@pytest.mark.system
@needs_supervisor
def test_a_long_load_of_large_values_writes_no_more_than_a_short_one() -> None:
    folder = Path(__file__).parents[3] / "benchmarks" / "systems" / "log"
    space = menu(PluginSpec.of(targets.expand_target({"name": str(folder / "log.yaml")}, folder)), Bounds())
    plans = [plan for seed in range(8) for _, plan in first_plans(space, Profile(large_values=("set",)), seed=seed)]
    assert any(plan.value_size > 10_000 and plan.time > 100 for plan in plans)
    assert max(plan.value_size * plan.workload.options["rate"] * plan.time for plan in plans) < 35e6


def test_several_restarts_fit_into_one_isolation() -> None:
    [plan] = plans_named("restarts-in-isolation", RAFT, Profile())
    isolation, restart = (nemesis.interval_s for nemesis in resolve(plan).nemeses)
    assert plan.nodes == 5 and isolation >= 4 * restart


@pytest.mark.system
@needs_supervisor
def test_one_run_has_every_operator_command(tmp_path: Path) -> None:
    fields = {"count": 3, "command": ["sleep", "1"], "port": 80, "client": {"command": ["cat"], "workloads": ["set"]}}
    space = described(tmp_path, **fields, operator={"backup": "true", "compact": "true"}, claims=["set-full"])
    [candidate] = Candidates(space, Profile(commands=("backup", "compact"))).first["interrupted-command", 0]
    assert [aim.place.name for aim in candidate.aims.disturbances if aim.family == "operator"] == ["backup", "compact"]


@pytest.mark.system
@needs_supervisor
@pytest.mark.parametrize(
    ("schedule", "gives_up", "expected"),
    [
        ("outages", "seconds", Verdict.FAIL),
        ("outages", "never", Verdict.PASS),
        ("long-outage", "minutes", Verdict.FAIL),
        ("long-outage", "never", Verdict.PASS),
        ("repeated-restarts", "restarts", Verdict.FAIL),
        ("repeated-restarts", "never", Verdict.PASS),
    ],
)
def test_a_worker_that_gives_up_is_found_and_one_that_backs_off_is_not(
    tmp_path: Path, schedule: str, gives_up: str, expected: Verdict
) -> None:
    program = [str(Path(sys.executable).resolve()), "-IS", str(Path(__file__).with_name("patient_worker.py"))]
    roles = {
        "db": {"count": 1, "command": [*program, "db"], "port": 7000},
        "worker": {"count": 1, "command": [*program, gives_up], "after": ["db"]},
        "tests": {"idle": True},
    }
    test = [
        {"name": "load", "node": "tests", "command": [*program, "load"], "when": "once"},
        {"name": "works", "node": "worker", "command": "test -e works", "when": "final", "local": True},
    ]
    profile = Profile(dependencies=(RoleDependency(caller="worker", callee="db"),), groups=(), costs=CHEAP)
    plan = plans_named(schedule, described(tmp_path, roles=roles, test=test), profile)[0]
    result = run_and_judge(plan, [], tmp_path, Keep.NONE)
    assert Verdict.worst(claim.verdict for claim in result.judged) is expected, result
