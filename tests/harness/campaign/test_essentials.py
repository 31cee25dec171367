"""The essentials follow from what a system was seen to do, and a pass of `splitbrain test` needs evidence of each."""

from dataclasses import replace
from functools import cache
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory
from types import SimpleNamespace
from typing import Any
from unittest.mock import ANY

import pytest
import yaml

from splitbrain.harness.basics.process import Cost
from splitbrain.harness.batch.budget import Budget
from splitbrain.harness.campaign.coverage import one_line
from splitbrain.harness.campaign.essentials.checklist import checklist
from splitbrain.harness.campaign.essentials.plans import plans_for_missing
from splitbrain.harness.campaign.phases import do_essentials
from splitbrain.harness.campaign.progress import CampaignProgress
from splitbrain.harness.campaign.results import verdict_of
from splitbrain.harness.plans.plan import Plan, PluginSpec
from splitbrain.harness.search import load_traits
from splitbrain.harness.search.demands import first_claims
from splitbrain.harness.search.evidence import is_done
from splitbrain.harness.search.experiments import Attempt, Disturbance, FaultCount, Place, PlaceKind
from splitbrain.harness.search.profile import Profile
from splitbrain.harness.search.record import FIRST_RUNS, Call, Essential, Record, Recorder
from splitbrain.harness.search.recorded_run import Run
from splitbrain.harness.search.scripts import Subject, at_primary
from splitbrain.harness.search.space import Bounds, SearchSpace, menu
from tests.harness.campaign.accounts import STEPS, kill, lost, run_with
from tests.harness.campaign.runs import FAIL, PASS, UNSURE, ran
from tests.harness.search.planning import described
from tests.harness.search.searching import space_claiming

SERVER = {"command": "true", "port": 8080}
CLIENT = {
    "http": {
        "set": {"add": {"request": "POST /{key}/{value}"}, "read": {"request": "GET /{key}", "done": {200: "body"}}}
    }
}
SHOP = {"roles": {"api": SERVER, "db": {"command": "true"}, "mail": {"command": "true"}}, "client": CLIENT}
SEEN = {
    "services": [{"role": role, "nodes": 1, "is_entry": role == "api"} for role in SHOP["roles"]],
    "dependencies": [{"caller": "api", "callee": "db"}],
    "groups": [],
    "syncing": ["db"],
}
GROUP = Profile.model_validate({"services": [{"role": "", "nodes": 3}]})
KILL = Essential("fault", "a kill", "kill", "db")


@cache
def shop(**bounds: Any) -> SearchSpace:
    with TemporaryDirectory() as folder:
        target = described(Path(folder), **SHOP).target
    return menu(target, Bounds(**bounds))


def line(space: SearchSpace, profile: Profile, *runs: Run) -> str:
    return one_line((essential.text, essential.role) for essential in checklist(space, profile, runs))


def seen(**fields: Any) -> Profile:
    return Profile.model_validate(SEEN | fields)


@pytest.mark.system
def test_the_list_follows_from_what_an_application_does() -> None:
    stops = "concurrent writes; a kill, a SIGTERM and a pause of api and db"
    crashes = "a power loss and power losses during writes of db"
    assert line(shop(), seen()) == f"{stops}; {crashes}; lost replies; lost requests"
    assert line(shop(), seen(syncing=[], writing=["db"])) == line(shop(), seen()), "it need not sync its files"
    quiet = [{"caller": "api", "callee": "db", "is_quiet": True}]
    assert line(shop(), seen(syncing=[], dependencies=quiet)) == f"{stops}; a power loss of db"


def sweep_with(*counts: FaultCount) -> Run:
    applied = ("power",) if any(count.times for count in counts) else ()
    return replace(swept(*counts), nemeses=("power",), applied=applied, ops=9)


@pytest.mark.parametrize(
    ("point", "hits", "is_listed"),
    [("during-sync wal", 1, True), ("during-sync wal", 0, False), ("after-sync log, in the first start", 9, False)],
)
def test_crash_points_that_the_load_never_reaches_are_no_essential(point: str, hits: int, is_listed: bool) -> None:
    assert ("during writes" in line(shop(), seen(), sweep_with(at_point(point, hits)))) is is_listed


@pytest.mark.system
def test_the_writes_of_one_role_do_not_count_for_another() -> None:
    profile = seen(writing=["api"])
    run = sweep_with(at_point("after-sync log", 20), at_point("after-write x", 0, "api"))
    sweeps = [essential for essential in checklist(shop(), profile, [run]) if essential.kind == "crash-points"]
    [missing] = [essential for essential in sweeps if not is_done(essential, [run])]
    [first] = plans_for_missing(Subject(shop(), profile, 0, Random(1)), [missing], [run])
    assert missing.role == "api" and first.plan.nemeses[0].options["roles"] == ["api"]


@cache
def server(**fields: Any) -> SearchSpace:
    with TemporaryDirectory() as folder:
        settings = {name: yaml.safe_load(text) for name, text in fields.items()}
        return menu(described(Path(folder), **SERVER, **settings).target, Bounds())


def alone(**fields: Any) -> Profile:
    return Profile.model_validate({"services": [{"role": "", "nodes": 1}], "syncing": [], **fields})


def plan_for(space: SearchSpace, profile: Profile, kind: str, *runs: Run) -> Plan:
    wanted = [essential for essential in checklist(space, profile, runs) if essential.kind == kind]
    [first] = plans_for_missing(Subject(space, profile, 0, Random(1)), wanted, runs)
    return first.plan


@pytest.mark.system
def test_a_claim_that_covers_no_power_loss_gets_kills_within_writes() -> None:
    space = server(count="1", claims="[{expect: linearizable, nemeses: [kill, pause]}]")
    [sweep] = plan_for(space, alone(writing=[""]), "crash-points").nemeses
    assert (sweep.name, sweep.options["trigger"]["point"]) == ("kill", "any")


@pytest.mark.system
def test_a_stated_claim_about_time_needs_a_fault_that_outlasts_its_grace_period() -> None:
    space = server(count="1", claims="[linearizable, {expect: {availability: {min: 0.9, after: 30s}}}]")
    [_, timed] = [essential for essential in checklist(space, alone(), ()) if essential.claim]
    plan = plan_for(space, alone(), "claim")
    assert [(entry.family, entry.lasts > 30) for entry in plan.script] == [("kill", True)] and not plan.skip
    runs = (run_with([kill("")], [claim], workload=timed.workload) for claim in ("linearizable", timed.claim))
    assert [is_done(timed, [run]) for run in runs] == [False, True]


@pytest.mark.system
def test_a_group_restarts_after_large_values_if_it_accepts_them() -> None:
    space = server(count="3")
    [workload] = space.regimes
    accepting = GROUP.model_copy(update={"large_values": (workload,)})
    assert "large values" not in line(space, GROUP)
    plan = plan_for(space, accepting, "load")
    assert "large values" in load_traits.of_plan(plan) and plan.script[0].options["targets"] == "all"
    with_small_values = ran(schedule="other-loads", workload=workload)
    assert "large values" not in line(space, accepting, with_small_values), "the user has set their size"


@pytest.mark.system
def test_a_partial_write_of_one_replica_is_repeated_on_all_before_they_restart() -> None:
    point = Place(PlaceKind.CRASH_POINT, name="during-sync wal")
    outcomes = ("nothing", "first-page", "everything")
    run = sweep_with(*(FaultCount.of(Disturbance.at_point("power", one, point), times=1) for one in outcomes))
    *losses, restart = plan_for(server(count="3"), GROUP.model_copy(update={"syncing": ("",)}), "majority", run).script
    assert [(loss.options["targets"], loss.options["trigger"]["outcome"]) for loss in losses] == [
        ([node], "first-page") for node in restart.options["targets"]
    ]
    assert len(losses) == 3


@pytest.mark.system
def test_a_role_with_workers_loses_one_unless_a_run_has_found_none() -> None:
    profile = seen(with_workers=["db"])
    [essential] = [essential for essential in checklist(shop(), profile, ()) if essential.kind == "deployment"]
    assert {entry.options["processes"] for entry in plan_for(shop(), profile, "deployment").script} == {"one"}
    of_one = Disturbance("kill", "one process", Place(PlaceKind.ROLE, "db"))
    assert [is_done(wanted, [run_with([of_one])]) for wanted in (essential, KILL)] == [True, False]
    in_vain = ran(verdict=UNSURE, ops=9, attempt=Attempt(faults=(FaultCount.of(of_one, is_aimed=True),)))
    assert essential not in checklist(shop(), profile, [in_vain])


def test_a_failover_behind_an_application_takes_away_the_member_that_it_calls() -> None:
    assert at_primary(shop(), seen(called_member="db"), "partition").options == {"targets": ["db"]}


@pytest.mark.system
def test_the_list_of_a_group_has_a_failover_only_if_one_can_occur() -> None:
    raft = menu(PluginSpec(name="raft"), Bounds(workloads=("set",)))
    assert (
        line(raft, GROUP) == "concurrent writes, a kill, a SIGTERM, a pause, a power loss, a partition until a failover"
    )
    assert line(raft, Profile.model_validate(GROUP.model_dump() | {"failover_ending": "served"})).endswith(
        "a partition"
    )


def test_nodes_that_never_talk_need_no_partition() -> None:
    raft, alone = menu(PluginSpec(name="raft"), Bounds(workloads=("set",))), ran(1, ops=9, is_unconnected=True)
    assert "partition" not in line(raft, GROUP, alone)
    assert "partition" in line(raft, GROUP, alone, ran(2, ops=9))


@pytest.mark.system
def test_the_list_respects_the_named_faults() -> None:
    assert (
        line(shop(families=("kill", "pause")), seen()) == "a kill and a pause of api and db; kills during writes of db"
    )
    assert line(shop(families=()), seen()) == "concurrent writes"


def test_each_further_workload_that_the_user_has_named_needs_a_race_and_a_crash_of_its_own() -> None:
    raft = menu(PluginSpec(name="raft"), Bounds(workloads=("set", "register")))
    race, own = [essential for essential in checklist(raft, GROUP, ()) if essential.workload]
    assert race.text == "concurrent writes with the workload register"
    assert own.text == "a power loss with the workload register"
    [first] = plans_for_missing(Subject(raft, GROUP, 0, Random(1)), [own], ())
    assert (first.plan.workload.name, first.plan.families) == ("register", ["power"])
    power_loss = Disturbance("power", "short outage", Place())
    assert [is_done(own, [run_with([power_loss], workload=name)]) for name in ("set", "register")] == [
        False,
        True,
    ]


@pytest.mark.system
def test_the_list_is_open_until_the_first_runs_have_ended() -> None:
    assert FIRST_RUNS in checklist(shop(), seen(pending=["sweep"]), ())
    assert not is_done(FIRST_RUNS, [run_with([STEPS])])


@pytest.mark.system
def test_each_item_has_a_plan_with_its_fault_and_the_stops_share_one() -> None:
    essentials = checklist(shop(), seen(), ())
    planned = plans_for_missing(Subject(shop(), seen(), 0, Random(1)), essentials, ())
    stops = ["kill", "restart", "pause"]
    assert [first.plan.families for first in planned] == [[], ["power"], ["sweep"], ["sweep"], stops, ["power"]]
    assert [entry.options["loses"] for entry in planned[-1].plan.script if entry.family == "power"] == ["all"]
    assert planned[1].plan.nemeses[0].options["trigger"]["first_start"] is False
    assert planned[-2].plan.extend > 20, "both roles may ignore their SIGTERM for ten seconds"


@pytest.mark.parametrize("failover_s", [0.5, 2.7, 20])
def test_the_pause_of_a_leader_outlasts_its_failover(failover_s: float) -> None:
    raft = menu(PluginSpec(name="raft"), Bounds(workloads=("set",)))
    profile = Profile.model_validate(GROUP.model_dump() | {"failover_s": failover_s, "failover_ending": "failover"})
    [first] = plans_for_missing(Subject(raft, profile, 0, Random(1)), [Essential("fault", "a pause", "pause")], ())
    [pause] = first.plan.script
    assert failover_s + 1 < pause.lasts < first.plan.time


def test_the_pause_of_a_leader_fits_into_the_time_that_the_user_has_set() -> None:
    raft = menu(PluginSpec(name="raft"), Bounds(workloads=("set",), time_s=20))
    profile = Profile.model_validate(GROUP.model_dump() | {"failover_s": 8, "failover_ending": "failover"})
    [first] = plans_for_missing(Subject(raft, profile, 0, Random(1)), [Essential("fault", "a pause", "pause")], ())
    [pause] = first.plan.script
    assert pause.at + pause.lasts < first.plan.time == 20


def at_point(name: str, times: int, role: str = "db") -> FaultCount:
    place = Place(PlaceKind.CRASH_POINT, role, name=name)
    return FaultCount.of(Disturbance.at_point("power", "everything", place), times=times)


def swept(*counts: FaultCount) -> Run:
    return ran(schedule="crash-points", attempt=Attempt(claims=("held",), faults=counts))


@pytest.mark.system
def test_power_losses_count_only_during_writes_and_until_enough_or_all_points_are_hit() -> None:
    during_writes = Essential("crash-points", "", "power", times=3)
    in_start = at_point("after-sync log, in the first start", 9)
    assert not is_done(during_writes, [swept(in_start, at_point("after-sync log", 0))])
    assert not is_done(during_writes, [swept(at_point("before-sync log", 2), at_point("after-sync log", 0))])
    assert is_done(during_writes, [swept(at_point("before-sync log", 3), at_point("after-sync log", 0))])
    assert is_done(during_writes, [swept(at_point("before-sync log", 1))])


def test_a_fault_counts_only_at_its_place_and_in_a_run_that_passed() -> None:
    without_effect = Attempt(claims=("held",), faults=(FaultCount.of(kill("db"), is_aimed=True),))
    others = [run_with([kill("api")]), run_with([kill("db")], verdict=UNSURE), ran(attempt=without_effect)]
    assert not is_done(KILL, [*others, run_with([kill("db")], ["held"], excused=("held",))])
    assert is_done(KILL, [run_with([kill("db")])])
    replies = Essential("lost-replies", "", "sweep", variant="lose-reply")
    assert [is_done(replies, [run_with([lost(caller, "db", "PUT")])]) for caller in ("clients", "api")] == [
        False,
        True,
    ]


@pytest.mark.parametrize(
    ("earlier", "later", "verdict"),
    [
        ({}, {}, PASS),
        ({}, {"changes": {"raft": "it has changed"}}, UNSURE),
        ({"bounds": {"workloads": ["set"]}}, {}, UNSURE),
        ({"bounds": {"cluster": "process"}}, {"bounds": {"cluster": "process"}}, UNSURE),
        ({"bounds": {"cluster": "process"}, "essentials": (FIRST_RUNS,)}, {"bounds": {"cluster": "process"}}, PASS),
    ],
    ids=["same build", "other build", "other options", "real, after a pass", "real, unfinished"],
)
def test_an_earlier_invocation_counts_only_if_the_system_is_the_same(earlier: dict, later: dict, verdict: Any) -> None:
    call = Call(0, ("raft",), 1, is_test=True, essentials=(KILL,))
    runs = run_with([kill("db")]), run_with([STEPS], call=1)
    assert verdict_of(Record((replace(call, **earlier), replace(call, **later)), runs), 1) is verdict


@pytest.mark.system
@pytest.mark.parametrize(
    ("verdict", "runs_max", "rounds"), [(UNSURE, 9, 3), (FAIL, 0, 1)], ids=["no effect", "no room"]
)
def test_the_work_ends_without_progress(verdict: Any, runs_max: int, rounds: int, tmp_path: Path) -> None:
    seeds, ended = [], []

    def measure(planned: list, *_: Any) -> None:
        seeds.extend(errand.plan.seed for errand in planned)
        run = ran(verdict=verdict, schedule="stops", nemeses=("pause",), doubt="it met no request")
        ended.extend(([run] * len(planned))[:runs_max])

    with Recorder(tmp_path, "shop") as recorder:
        recorder.append({"call": {"at_s": 0, "targets": ["shop"], "from_seed": 1}})
        runner = SimpleNamespace(ended=ended, measure=measure)
        may_search = do_essentials(shop(families=("pause",)), seen(), (), runner, recorder, lambda _: None)
        _, essential = recorder.read().calls[0].essentials
    assert (may_search, len(set(seeds))) == (bool(runs_max), rounds)
    assert essential.obstacle == ("it met no request" if runs_max else "")


@pytest.mark.parametrize(
    ("used", "is_spent"),
    [(Cost(61, 110), True), (Cost(200, 40), False), (Cost(310, 61), True), (Cost(601, 30), True)],
    ids=["idle", "busy", "busy, after a CPU minute", "at the limit"],
)
def test_a_busy_machine_gets_a_minute_of_cpu_time(monkeypatch: pytest.MonkeyPatch, used: Cost, is_spent: bool) -> None:
    budget = Budget(wall_s=60, may_include_start=False)
    budget.made_up_s_max = 540
    monkeypatch.setattr(Budget, "used", used)
    assert budget.is_spent == is_spent
    progress = CampaignProgress("shop", float("inf"), 60, is_test=True)
    progress.follow(SimpleNamespace(budget=budget), 0)
    assert is_spent or "200 s · 67 % done · going on, because the machine is busy" in progress.line()


def test_overtime_outlasts_a_budget_and_is_explained() -> None:
    budget = Budget(wall_s=1e-9, may_include_start=False)
    assert budget.is_spent
    budget.overtime = Cost(wall_s=600)
    progress = CampaignProgress("shop", float("inf"), 0, is_test=True)
    progress.follow(SimpleNamespace(budget=budget), 0)
    progress.announce([KILL])
    assert not budget.is_spent and "of at most 10 min · going on, because a pass needs a kill of db" in progress.line()


def test_a_pass_needs_no_claim_that_covers_no_fault_unless_there_is_no_other() -> None:
    assert first_claims([space_claiming(linearizable="", sequential="kill")]) == [(ANY, "register", "sequential")]
    assert first_claims([space_claiming(linearizable="")]) == [(ANY, "register", "linearizable")]
