"""A campaign measures a system, and derives its plans from the measurements."""

import json
import sys
from itertools import pairwise
from pathlib import Path
from typing import Any

import pytest

from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch.judged_run import Keep
from splitbrain.harness.campaign import profiles as campaign_profiles
from splitbrain.harness.campaign.essentials.rounds import rounds
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.plan import Plan, PluginSpec
from splitbrain.harness.running.admission import admit
from splitbrain.harness.running.run import record_and_judge
from splitbrain.harness.search.profile import Profile, RoleDependency
from splitbrain.harness.search.record import Record
from splitbrain.harness.search.space import Bounds, SearchSpace, menu
from tests.harness.search.planning import described, first_plans, measure, plans_named
from tests.support.judging import run_and_judge
from tests.support.supervised import needs_supervisor
from tests.targets.test_program_runs import SERVER

CALLS = """
import select, socket, socketserver, sys, threading, time
class Echo(socketserver.BaseRequestHandler):
    def handle(self):
        self.request.sendall(self.request.recv(1))
def call(host, how):
    while True:
        with socket.create_connection((host, 7000)) as link, select.epoll() as loop:
            link.sendall(b"x")
            if how == "loop":
                loop.register(link, select.EPOLLIN)
                loop.poll(2)
            elif how == "polls":
                any(select.select([link], [], [], 0.1)[0] for _ in range(15))
            else:
                select.select([link], [], [], None if how == "forever" else 0.8)
        time.sleep(1)
for word in sys.argv[1:]:
    threading.Thread(target=call, args=word.split("=")).start()
socketserver.ThreadingTCPServer.allow_reuse_address = True
socketserver.ThreadingTCPServer(("", 7000), Echo).serve_forever()
"""


def measured(offered: SearchSpace, runs: Path) -> Profile:
    return measure(
        offered, 1, lambda plans, to: [run_and_judge(one, [], runs, Keep.FAILURES, to).seen for one in plans]
    )


def all_plans(offered: SearchSpace, profile: Profile) -> list[Plan]:
    return [plan for _, plan in first_plans(offered, profile)]


def faults(plans: list[Plan], family: str) -> list[dict[str, Any]]:
    """The options of each fault of a family."""
    parts = [part.options for plan in plans for part in plan.nemeses if part.name == family]
    scripted = [entry.options for plan in plans for entry in plan.script if entry.family == family]
    return scripted + [{**options, **turn} for options in parts for turn in options.get("turns", [{}])]


@pytest.mark.system
@needs_supervisor
def test_timeouts_are_observed_however_a_caller_waits(tmp_path: Path) -> None:
    (tmp_path / "calls.py").write_text(CALLS)
    command = [str(Path(sys.executable).resolve()), "-IS", str(tmp_path / "calls.py")]
    ways = ("direct", "forever", "loop", "polls")
    roles: dict[str, Any] = {way: {"count": 1, "command": command, "port": 7000} for way in ways}
    roles["app"] = {"count": 1, "command": [*command, *(f"{way}1={way}" for way in ways)], "port": 7000, "after": ways}
    test = [{"command": "sleep 1", "node": "tester"}]
    offered = described(tmp_path, roles=roles | {"tester": {"idle": True}}, spare=["tester"], test=test)
    profile = measured(offered, tmp_path)
    assert "app calls direct (timeout 800ms), forever (no timeout), loop (timeout 2s), polls (timeout 1.5s)" in (
        profile.lines()
    )
    assert [note.partition(",")[0] for note in profile.notes()] == [
        "app waits for replies from forever without a timeout"
    ]
    assert profile.groups == () and profile.syncing == () and profile.restart_s
    assert Profile.from_json(json.loads(json.dumps(profile.to_json()))) == profile


@pytest.mark.system
@needs_supervisor
def test_an_application_gets_faults_around_its_timeouts_and_elections_only_in_its_group(tmp_path: Path) -> None:
    roles = {role: {"command": ["sleep", "1"], "count": count} for role, count in (("api", 2), ("db", 3), ("pay", 1))}
    client = {"command": ["cat"], "workloads": ["register"]}
    offered = described(tmp_path, roles=roles, spare={"pay": ["clock"]}, client=client, claims=["linearizable"])
    calls = (RoleDependency(caller="api", callee="db", timeout_s=2), RoleDependency(caller="api", callee="pay"))
    plans = all_plans(offered, Profile(dependencies=calls, groups=(("db",),), syncing=("db",)))
    for plan in plans:
        admit(resolve(plan))
    assert "900ms" in {
        options.get("delay") for options in faults(plans, "dependency") if options.get("callees") == "db"
    }
    killed = {node for one in faults(plans, "kill") for node in one.get("targets", ())}
    assert {name.rstrip("123") for name in killed} >= set(roles)
    elections = [one for one in faults(plans, "partition") if one.get("when") in ("failover", "handover")]
    assert elections and all(one["roles"] == ["db"] for one in elections)
    plain = all_plans(offered, Profile(dependencies=calls, groups=()))
    assert not [one for family in ("partition", "kill") for one in faults(plain, family) if "when" in one]


@pytest.mark.system
@needs_supervisor
def test_replicas_of_different_roles_lag_in_turn_while_nodes_crash(tmp_path: Path) -> None:
    for plan in first_runs_of_an_application(tmp_path, "linearizable"):
        lags = faults([plan], "dependency")
        assert sorted((one["callers"][:-1], one["delay"]) for one in lags) == [("api", "450ms"), ("job", "450ms")]
        first, second, last_kill = (plan.timed_faults[name] for name in ("dependency-1", "dependency-2", "kill-3"))
        assert first.at == 0 and second.at == pytest.approx(first.lasts, abs=0.01)
        assert second.at + second.lasts == pytest.approx(last_kill.at + last_kill.lasts, abs=0.01)


@needs_supervisor
@pytest.mark.parametrize(("family", "count"), [("kill", 3), ("dependency", 2)])
def test_a_script_keeps_its_times_if_a_claim_covers_only_some_faults(tmp_path: Path, family: str, count: int) -> None:
    for plan in first_runs_of_an_application(tmp_path, {"expect": "linearizable", "nemeses": [family]}):
        times = [plan.timed_faults[f"{family}-{number + 1}"] for number in range(count)]
        assert all(one.at + one.lasts <= later.at + 0.002 for one, later in pairwise(times))


def first_runs_of_an_application(folder: Path, claim: object) -> list[Plan]:
    """The first run of crashes with each of several seeds. Faults spare one of the roles."""
    counts = {"api": 2, "job": 2, "db": 1, "spared": 1}
    roles = {role: {"command": ["sleep", "1"], "count": count} for role, count in counts.items()}
    client = {"command": ["cat"], "workloads": ["register"]}
    offered = described(folder, roles=roles, spare=["spared"], client=client, claims=[claim])
    calls = tuple(RoleDependency(caller=role, callee="db", timeout_s=1) for role in ("api", "job"))
    profile = Profile(dependencies=calls, groups=())
    return [plans_named("crashes-and-slow-replicas", offered, profile, seed=seed)[0] for seed in range(1, 5)]


@needs_supervisor
@pytest.mark.parametrize("is_unbounded", [False, True])
def test_a_callee_vanishes_in_a_run_without_crashes(tmp_path: Path, is_unbounded: bool) -> None:
    roles = {role: {"command": ["sleep", "1"], "count": 1} for role in ("api", "pay")}
    client = {"command": ["cat"], "workloads": ["register"]}
    offered = described(tmp_path, roles=roles, client=client, claims=["linearizable"])
    calls = (RoleDependency(caller="api", callee="pay", is_unbounded=is_unbounded),)
    plans = first_plans(offered, Profile(dependencies=calls, groups=()))
    vanishing = [
        name for name, plan in plans if any(entry.options.get("behaviours") == "vanish" for entry in plan.script)
    ]
    assert vanishing == ["connections"]


@needs_supervisor
def test_the_least_called_callee_vanishes_first(tmp_path: Path) -> None:
    roles = {role: {"command": ["sleep", "1"], "count": 1} for role in ("api", "db", "pay")}
    client = {"command": ["cat"], "workloads": ["register"]}
    offered = described(tmp_path, roles=roles, client=client, claims=["linearizable"])
    calls = tuple(RoleDependency(caller="api", callee=role, calls=count) for role, count in (("db", 900), ("pay", 30)))
    plans = plans_named("connections", offered, Profile(dependencies=calls, groups=()))
    vanishing = [options for options in faults(plans, "dependency") if options.get("behaviours") == "vanish"]
    assert [options["callees"] for options in vanishing] == ["pay", "db"]


@needs_supervisor
def test_the_first_round_has_crashes_under_high_load(tmp_path: Path) -> None:
    client = {"command": ["cat"], "workloads": ["set"]}
    offered = described(tmp_path, count=3, command=["sleep", "1"], port=80, client=client, claims=["set-final"])
    plans = plans_named("crash-under-load", offered, Profile())
    assert max(plan.workload.options["rate"] for plan in plans if list(plan.families) == ["kill"]) >= 100


@needs_supervisor
def test_a_single_server_gets_many_crashes_and_clients_that_do_not_wait(tmp_path: Path) -> None:
    client = {"command": ["cat"], "workloads": ["set"]}
    offered = described(tmp_path, count=1, command=["sleep", "1"], port=80, client=client, claims=["set-full"])
    plans = plans_named("crashes", offered, Profile(latency_s=0.002, restart_s=0.1, syncing=("",)))
    storms = [plan for plan in plans if plan.timeout < 0.5 and plan.time / resolve(plan).nemeses[0].interval_s > 40]
    assert {family for plan in storms for family in plan.families} == {"kill", "power"}
    assert {options.get("aim") for options in faults(storms, "power")} == {None, "unsynced-reply"}


@pytest.mark.system
@pytest.mark.parametrize(("fences", "is_found"), [(False, True), (True, False)])
def test_a_lease_expires_while_its_holder_is_delayed(tmp_path: Path, fences: bool, is_found: bool) -> None:
    target = PluginSpec(name="tests.harness.search.lease_store:store", options={"fences": fences})
    offered = menu(target, Bounds())
    profile = measured(offered, tmp_path)
    assert profile.timers_s == (0.7,) and profile.latency_s
    seeds = (4, 5, 6)  # about one run in five shows the bug; two of these do
    plans = [plans_named("stragglers", offered, profile, seed=seed)[0] for seed in seeds]
    verdicts = [
        record_and_judge(resolve(plan), RunFolder.create(tmp_path, "lease", plan.seed)).verdict for plan in plans
    ]
    assert (Verdict.FAIL in verdicts) == is_found and Verdict.ERROR not in verdicts


@pytest.mark.parametrize("raw", [None, [], {"first_seed": -1}, {"timers_s": [1e99]}, {"dependencies": [{"caller": 1}]}])
def test_a_damaged_profile_is_not_used(raw: Any) -> None:
    assert Profile.from_json(raw) is None


@pytest.mark.system
@needs_supervisor
@pytest.mark.parametrize(("more", "expected"), [([], ("read-write",)), (["deaf"], ())])
def test_large_values_are_used_if_a_server_accepts_them(tmp_path: Path, more: list[str], expected: tuple) -> None:
    def execute(plans: list[Plan], to: Any) -> list[Any]:
        return [run_and_judge(one, [], tmp_path, Keep.NONE, to).seen for one in plans]

    offered = described(tmp_path, count=1, command=[sys.executable, str(SERVER), "{address}", "{port}", *more])
    profile = measure(offered, 1, execute, execute)  # the deaf server fails on a value that is not a number
    assert profile.large_values == expected
    assert any(plan.value_size for plan in all_plans(offered, profile)) == bool(expected)


@needs_supervisor
def test_no_restart_follows_the_last_clock_step_of_a_server_with_test_commands(tmp_path: Path) -> None:
    roles = {"server": {"command": "sleep 600"}, "tests": {"idle": True}}
    offered = described(tmp_path, roles=roles, test=[{"command": "true", "node": "tests"}])
    times = plans_named("clock-steps", offered, Profile())[0].timed_faults
    assert max(times, key=lambda id: times[id].at) == "clock-3"


@pytest.mark.system
@needs_supervisor
def test_a_profile_is_measured_again_when_the_services_have_changed(tmp_path: Path) -> None:
    def application(database: str, command: str = "sleep 1") -> SearchSpace:
        roles = {"web": {"command": command}, database: {"command": "sleep 1"}}
        return described(tmp_path, roles=roles)

    before = application("db")
    profile = Profile(dependencies=(RoleDependency(caller="web", callee="db"),))
    old = {"target": before.target.name, "bounds": before.bounds.to_json(), "measured": profile.to_json()}
    new = old | {"settings": campaign_profiles._settings(before)}

    def is_reused(line: dict[str, Any], offered: SearchSpace) -> bool:
        return bool(campaign_profiles.stored_profiles([offered], Record(profiles=(line,))))

    assert is_reused(new, application("db")) and is_reused(old, application("db"))
    assert not is_reused(new, application("store")) and not is_reused(old, application("store"))
    assert not is_reused(new, application("db", command="sleep 2"))


@pytest.mark.system
@needs_supervisor
@pytest.mark.parametrize(("limit", "largest"), [(1000, 700), (100_000, 70 * 1024)])
def test_a_server_that_refuses_large_values_gets_what_it_accepts(tmp_path: Path, limit: int, largest: int) -> None:
    def execute(plans: list[Plan], to: Any) -> list[Any]:
        return [run_and_judge(one, [], tmp_path, Keep.NONE, to).seen for one in plans]

    def try_out(plans: list[Plan], to: Any) -> list[Any]:
        return [None] if plans[0].value_size > limit else execute(plans, to)

    offered = described(tmp_path, count=1, command=[sys.executable, str(SERVER), "{address}", "{port}"])
    profile = measure(offered, 1, execute, try_out)
    assert (profile.large_values, profile.padded_values) == ((), ("read-write",))
    assert 0 < max(plan.value_size for plan in all_plans(offered, profile)) <= largest
    first_round = next(rounds(offered, profile.model_copy(update={"pending": ()}), list))
    restarts = [first.plan for first in first_round.plans if first.intent.schedule == "other-loads"]
    assert [plan.value_size for plan in restarts] == [largest] * (largest > 700)
