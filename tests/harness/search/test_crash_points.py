"""A campaign sweeps crash points, carries their counts from run to run, and says which are untried."""

import json
from bisect import bisect
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.campaign.account_document import counted_points, crash_points
from splitbrain.harness.campaign.coverage import coverage_rows
from splitbrain.harness.contracts.checker import Expectation
from splitbrain.harness.documents.campaign import CrashPoints
from splitbrain.harness.gate.plans import Stated
from splitbrain.harness.gate.series import Search, space_of
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.plans.variations import with_faults
from splitbrain.harness.running.admission import admit
from splitbrain.harness.search import effects as search_effects
from splitbrain.harness.search.candidates import Candidate, accounts
from splitbrain.harness.search.chooser import Chooser
from splitbrain.harness.search.effects import Aims, Effects
from splitbrain.harness.search.experiments import Attempt, FaultCount
from splitbrain.harness.search.profile import Profile
from splitbrain.harness.search.record import Record
from splitbrain.harness.search.recorded_run import Run
from splitbrain.harness.search.space import SearchSpace
from splitbrain.reports.campaign.page import write_campaign
from tests.harness.campaign.accounts import answer, scope
from tests.harness.campaign.runs import PASS, UNSURE, ran
from tests.harness.search.planning import described, first_plans, plans_named
from tests.harness.search.searching import as_planned, played
from tests.harness.terminal.snapshots import campaign_screen
from tests.reports.markup import parse
from tests.support.supervised import needs_supervisor

CLIENT = {"command": ["cat"], "workloads": ["set"]}
SYNCING = Profile(syncing=("",))


def servers(folder: Path, faults: str = "power kill disk partition", count: int = 1) -> SearchSpace:
    claim = {"expect": "set-full", "nemeses": faults.split()}
    return described(folder, count=count, command=["sleep", "1"], port=80, client=CLIENT, claims=[claim])


def point(name: str, **hits: int) -> dict[str, Any]:
    return {"role": "nodes", "point": name, "outcome": "", "hits": hits}


def swept(verdict: Verdict, *points: dict[str, Any]) -> Run:
    counts = Aims().counted(Effects(sweep_hits=search_effects.hits_of_points(points, [""])))
    return ran(1, verdict, attempt=Attempt.of(0, ["held"], counts))


@needs_supervisor
@pytest.mark.parametrize(
    ("claimed", "sweeps"),
    [
        ("power kill disk", ["power", "disk kill", "disk power"]),
        ("power kill", ["power", "kill"]),
        ("disk", ["disk"]),
        ("clock", []),
    ],
)
def test_each_claimed_fault_of_files_sweeps_the_points(tmp_path: Path, claimed: str, sweeps: list[str]) -> None:
    plans = plans_named("crash-points", servers(tmp_path, claimed), SYNCING)
    assert [" ".join(plan.families) for plan in plans] == sweeps
    for plan in plans:
        admit(resolve(plan))
        assert all(map(search_effects.is_sweep_of_points, plan.nemeses))


@needs_supervisor
def test_only_roles_that_keep_files_are_swept(tmp_path: Path) -> None:
    roles = {role: {"command": ["sleep", "1"], "count": 1} for role in ("db", "cache", "api")}
    space = described(tmp_path, roles=roles, client=CLIENT, claims=["set-full"])
    plan, *_ = plans_named("crash-points", space, Profile(syncing=("db",), renaming=("cache",)))
    assert plan.nemeses[0].options["roles"] == ["db", "cache"]
    assert not plans_named("crash-points", space, Profile(syncing=()))


@pytest.mark.system
@needs_supervisor
def test_the_counts_reach_later_sweeps_also_after_an_interruption(tmp_path: Path) -> None:
    hit = point("after-sync wal", power=3)

    def first_sweep_hits(plan: Plan, candidate: Candidate) -> tuple[Verdict, Effects]:
        verdict, effects = as_planned(plan, candidate)
        is_first = candidate.part == ("crash-points", 0) and not candidate.depth
        seen = [hit] if is_first else []
        return verdict, replace(effects, sweep_hits=search_effects.hits_of_points(seen, [""]))

    space = servers(tmp_path, "power")
    profiles = {space.target.name: SYNCING}
    whole = played([space], range(30), first_sweep_hits, profiles=profiles)
    *_, last = (plan for plan, run in whole.values() if run.schedule == "crash-points")
    assert last.nemeses[0].options["trigger"] == {"point": "any", "tried": [hit]}
    for plan, _ in whole.values():
        resolve(plan)
    stored = [Run.from_json(json.loads(json.dumps(whole[seed][1].to_json())), 0) for seed in range(last.seed)]
    assert played([space], [last.seed], profiles=profiles, earlier=stored, call=1)[last.seed][0] == last


@needs_supervisor
def test_a_single_server_is_swept_first_and_a_moment_that_never_recurs_is_replayed(tmp_path: Path) -> None:
    def grows_in_the_first_load(plan: Plan, candidate: Candidate) -> tuple[Verdict, Effects]:
        verdict, effects = as_planned(plan, candidate)
        if candidate.part[0] != "crash-points":
            return verdict, effects
        seen = [point("after-sync wal", power=1)]
        if plan.seed == 0:
            seen.append(point("after-grow wal", power=int("then" in plan.nemeses[0].options["trigger"])))
        return verdict, replace(effects, sweep_hits=search_effects.hits_of_points(seen, [""]))

    space = servers(tmp_path, "power")
    runs = played([space], range(7), grows_in_the_first_load, profiles={space.target.name: SYNCING})
    sweeps = [plan for plan, run in runs.values() if run.schedule == "crash-points"]
    assert [plan.seed for plan in sweeps] == [0, 2, 4, 0]
    [departure] = sweeps[-1].nemeses[0].options["trigger"]["then"]
    assert departure["point"] == "after-grow wal"
    resolve(sweeps[-1])


@needs_supervisor
@pytest.mark.parametrize(
    ("seen", "has_compacted"),
    [("after-sync db", False), ("after-truncate wal, in recovery", False), ("after-sync db, after-remove wal", True)],
)
def test_a_heavier_load_follows_unless_a_compaction_was_seen(tmp_path: Path, seen: str, has_compacted: bool) -> None:
    def passes_the_point(plan: Plan, candidate: Candidate) -> tuple[Verdict, Effects]:
        verdict, effects = as_planned(plan, candidate)
        rows = [point("after-sync wal", power=1), point(seen, power=1)]
        return verdict, replace(effects, sweep_hits=search_effects.hits_of_points(rows, [""]))

    claims = [{"expect": "linearizable", "nemeses": ["power"]}]
    client = CLIENT | {"workloads": ["read-write"]}
    space = described(tmp_path, count=1, command=["sleep", "1"], port=80, client=client, claims=claims)
    profile = Profile(syncing=("",), large_values=("read-write",))
    runs = played([space], range(9), passes_the_point, profiles={space.target.name: profile})
    sweeps = [plan for plan, run in runs.values() if run.schedule == "crash-points"]
    written = max(plan.value_size * plan.workload.options["rate"] * plan.time for plan in sweeps)
    assert written == pytest.approx(30e6 if has_compacted else 200e6, rel=0.05)
    count = counted_points(search_effects.hits_of_points([point(seen, power=1)], [""]))
    assert count and count["has_compaction"] is has_compacted


def swept_registers(folder: Path, profile: Profile, rows: Callable[[int], list[dict[str, Any]]]) -> list[Plan]:
    """Returns the first plans of a sweep of power losses. `rows` gives the points of its run with each number."""

    def passes_the_points(plan: Plan, candidate: Candidate) -> tuple[Verdict, Effects]:
        verdict, effects = as_planned(plan, candidate)
        return verdict, replace(effects, sweep_hits=search_effects.hits_of_points(rows(candidate.depth), [""]))

    claims = [{"expect": "linearizable", "nemeses": ["power", "kill"]}]
    fields = {"client": CLIENT | {"workloads": ["read-write"]}, "claims": claims, "operator": {"compact": "true"}}
    space = described(folder, count=1, command=["sleep", "1"], port=80, **fields)
    runs = played([space], range(4), passes_the_points, profiles={space.target.name: profile}, sweep_period=1)
    plans = [plan for plan, run in runs.values() if run.schedule == "crash-points" and "power" in plan.families]
    for plan in plans:
        admit(resolve(plan))
    return plans


@needs_supervisor
@pytest.mark.parametrize(
    ("accepted", "digits"), [("large_values", [4, 5, 2, 3]), ("padded_values", [3, 2, 3]), ("", [0, 0, 0])]
)
def test_a_sweep_without_news_goes_on_to_other_values(tmp_path: Path, accepted: str, digits: list[int]) -> None:
    profile = SYNCING.model_copy(update={accepted: ("read-write",)} if accepted else {})
    plans = swept_registers(tmp_path, profile, lambda _: [point("after-remove wal", power=1)])
    assert [bisect([1, 10, 100, 1000, 20_000], plan.value_size) for plan in plans] == digits


@needs_supervisor
def test_each_load_goes_through_its_keys_once(tmp_path: Path) -> None:
    profile = Profile(syncing=("",), large_values=("read-write",))
    for plan in swept_registers(tmp_path, profile, lambda _: [point("after-remove wal", power=1)]):
        options = plan.workload.options
        writes = plan.time * options["rate"] * options["mix"]["write"] / sum(options["mix"].values())
        assert options["keys"] - 5 < writes / options["writes_per_key"] <= options["keys"]


@needs_supervisor
def test_the_second_run_of_a_store_can_lose_the_files_of_its_first_start(tmp_path: Path) -> None:
    first, second, _ = swept_registers(tmp_path, SYNCING, lambda _: [point("after-sync wal", power=1)])
    assert first.nemeses[0].options["sync_setup"] and "sync_setup" not in second.nemeses[0].options
    assert second.nemeses[0].options["trigger"]["first_start"] is False


@needs_supervisor
def test_the_first_runs_of_other_sweeps_do_not_delay_the_loads_of_the_first(tmp_path: Path) -> None:
    def passes_a_point(plan: Plan, candidate: Candidate) -> tuple[Verdict, Effects]:
        verdict, effects = as_planned(plan, candidate)
        return verdict, replace(
            effects, sweep_hits=search_effects.hits_of_points([point("after-sync wal", power=1)], [""])
        )

    space, profile = servers(tmp_path), Profile(syncing=("",), large_values=("set",))
    runs = played([space], range(7), passes_a_point, profiles={space.target.name: profile})
    sweeps = {seed: list(plan.families) for seed, (plan, run) in runs.items() if run.schedule == "crash-points"}
    assert [sweeps[seed] for seed in (0, 2, 4, 6)] == [["power"]] * 4
    assert (sweeps[1], sweeps[3]) == (["disk", "kill"], ["disk", "power"])


@needs_supervisor
def test_the_sweeps_take_turns_once_the_first_has_had_its_loads(tmp_path: Path) -> None:
    def finds_news(plan: Plan, candidate: Candidate) -> tuple[Verdict, Effects]:
        verdict, effects = as_planned(plan, candidate)
        rows = [point(f"after-sync file-{plan.seed}", power=1), point("after-sync never-hit", power=0)]
        return verdict, replace(effects, sweep_hits=search_effects.hits_of_points(rows, [""]))

    space = servers(tmp_path, "power kill disk")
    runs = [run for _, run in played([space], range(17), finds_news, profiles={space.target.name: SYNCING}).values()]
    parts = [run.attempt.part for run in runs if run.schedule == "crash-points"]
    assert parts == [0, 1, 0, 2, 0, 0, 1, 2, 1, 2, 1]


@needs_supervisor
def test_a_failed_call_is_repeated_without_other_values(tmp_path: Path) -> None:
    def hits_a_write(plan: Plan, candidate: Candidate) -> tuple[Verdict, Effects]:
        verdict, effects = as_planned(plan, candidate)
        rows = [point("after-append wal", **{plan.families[0]: 1})]
        return verdict, replace(effects, sweep_hits=search_effects.hits_of_points(rows, [""]))

    space = servers(tmp_path, "power disk")
    runs = played([space], range(9), hits_a_write, profiles={space.target.name: SYNCING}, sweep_period=1)
    last = {run.attempt.part: plan.nemeses[0].options["trigger"].get("tried") for plan, run in runs.values()}
    assert [row["hits"] for row in (*last[0], *last[2])] == [{"power": 2}, {"disk": 0}]


@needs_supervisor
def test_a_sweep_of_disk_faults_without_effect_is_not_repeated(tmp_path: Path) -> None:
    def disk_is_unaffected(plan: Plan, candidate: Candidate) -> tuple[Verdict, Effects]:
        verdict, effects = as_planned(plan, candidate)
        applied = tuple(fault for fault in effects.applied if fault.family != "disk")
        rows = [point(f"after-append wal-{plan.seed}", **{family: int(family != "disk") for family in plan.families})]
        return verdict, replace(effects, applied=applied, sweep_hits=search_effects.hits_of_points(rows, [""]))

    space = servers(tmp_path, "power disk")
    runs = played([space], range(16), disk_is_unaffected, profiles={space.target.name: SYNCING})
    parts = [run.attempt.part for _, run in runs.values() if run.schedule == "crash-points"]
    assert (parts.count(1), parts.count(2)) == (1, 1) and parts.count(0) > 1


@needs_supervisor
@pytest.mark.parametrize(("claimed", "hit"), [("power kill disk", [True, False, False]), ("kill disk", [True])])
def test_only_one_sweep_begins_with_the_first_start(tmp_path: Path, claimed: str, hit: list[bool]) -> None:
    plans = plans_named("crash-points", servers(tmp_path, claimed), SYNCING)
    assert [plan.nemeses[-1].options["trigger"].get("first_start", True) for plan in plans] == hit


@needs_supervisor
def test_half_a_sweep_goes_before_another_schedule_that_fits_the_budget(tmp_path: Path) -> None:
    space = servers(tmp_path)
    profiles = {space.target.name: SYNCING}
    whole = Chooser([space], profiles).plan(1)
    half = Chooser([space], profiles, fits=lambda plan: plan != whole).plan(1)
    assert (half.time, half.nemeses) == (whole.time / 2, whole.nemeses)


@needs_supervisor
def test_other_values_repeat_the_outcomes_of_a_serving_node(tmp_path: Path) -> None:
    rows = [point("after-sync wal", power=1), point("after-sync wal, in recovery", power=1)]
    profile = Profile(syncing=("",), large_values=("read-write",))
    _, heaviest, smallest, _ = swept_registers(tmp_path, profile, lambda _: rows)
    assert [row["hits"]["power"] for row in smallest.nemeses[0].options["trigger"]["tried"]] == [0, 2]
    assert all(row["hits"]["power"] for row in heaviest.nemeses[0].options["trigger"]["tried"])


@needs_supervisor
@pytest.mark.parametrize(("tries", "counts"), [(0, [1, 0, 0]), (1, [1, 0, 0]), (2, [0, 2, 0])])
def test_the_heaviest_load_hits_the_last_steps_of_a_compaction_first(
    tmp_path: Path, tries: int, counts: list[int]
) -> None:
    rows = [point("after-append snapshot", power=0), point("after-remove wal", power=tries)]
    rows.append(point("during-sync snapshot", power=0) | {"outcome": "names"})
    _, heaviest, *_ = swept_registers(tmp_path, Profile(syncing=("",), large_values=("read-write",)), lambda _: rows)
    tried = {row["point"]: row["hits"]["power"] for row in heaviest.nemeses[0].options["trigger"]["tried"]}
    assert [tried[row["point"]] for row in rows] == counts


@needs_supervisor
def test_a_load_stays_while_it_advances_through_a_compaction(tmp_path: Path) -> None:
    def advances(run: int) -> list[dict[str, Any]]:
        new = [point(f"after-sync {'x' * run}{name}", power=1) for name in "abcd" if run < 2]
        return [*new, point("after-remove wal", power=0)]

    profile = Profile(syncing=("",), large_values=("read-write",), commands=("compact",))
    plans = swept_registers(tmp_path, profile, advances)
    assert [bisect([100, 1000, 20_000], plan.value_size) for plan in plans] == [2, 3, 3, 0]
    assert ["operator" in plan.families for plan in plans] == [False, False, True, False]


@needs_supervisor
@pytest.mark.parametrize("has_served", [False, True])
def test_a_first_start_that_ended_a_run_is_left_out_of_later_ones(tmp_path: Path, has_served: bool) -> None:
    def hits_the_first_start(plan: Plan, candidate: Candidate) -> tuple[Verdict, Effects]:
        verdict, effects = as_planned(plan, candidate)
        rows = [
            point("after-create wal, in the first start", power=1),
            *[point("after-sync wal", power=1)] * has_served,
        ]
        return verdict, replace(effects, sweep_hits=search_effects.hits_of_points(rows, [""]))

    space = servers(tmp_path, "power")
    runs = played([space], range(5), hits_the_first_start, profiles={space.target.name: SYNCING})
    sweeps = [plan for plan, run in runs.values() if run.schedule == "crash-points"]
    assert [plan.nemeses[0].options["trigger"].get("first_start", True) for plan in sweeps] == [True, False, has_served]
    resolve(sweeps[-1])


@needs_supervisor
def test_a_stated_rate_does_not_multiply_the_data_of_a_gate(tmp_path: Path) -> None:
    client = CLIENT | {"workloads": ["read-write"]}
    space = described(tmp_path, count=1, command=["sleep", "1"], port=80, client=client)
    fields = {"nemeses": ["disk"], "time": 120, "workload": {"name": "read-write", "rate": 200}}
    stated = Stated(
        Plan.build({"target": space.target, **fields}), frozenset(fields), Expectation.parse("linearizable")
    )
    search = Search(stated, space_of(stated), Profile(syncing=("",), large_values=("read-write",)))
    plan = search.choose(1).plan
    assert plan.value_size * plan.workload.options["rate"] * plan.time == pytest.approx(200e6, rel=0.05)


def test_a_point_is_tried_once_a_claim_was_judged_after_a_hit(tmp_path: Path) -> None:
    judged = swept(PASS, point("after-sync wal", power=1, kill=0), point("after-grow <b>", power=0))
    found = answer([judged, swept(UNSURE, point("after-remove wal", power=2))], scope([]))
    untried = found["experiments"]["raft"]["crash_points"]["untried"]
    assert [entry["point"] for entry in untried] == ["after-grow <b>", "after-remove wal", "after-sync wal"]

    assert "; 1 of 4 known crash outcomes tried" in campaign_screen(found)

    assert "3 of the 4 known outcomes of a crash during a write or a start" in [
        text for _, text in coverage_rows(found)
    ]

    page = parse(write_campaign(tmp_path / "campaign.html", found, tmp_path).read_text())
    assert [item.text for item in page.one("section", id="tried").one("details").all("p")] == [
        "nodes, just after <b> grew, before its sync: power",
        "nodes, just after wal was removed: power",
        "nodes, just after a sync of wal: kill",
    ]


def test_without_a_sweep_the_number_of_points_is_unknown() -> None:
    assert answer([ran()], scope([]))["experiments"]["raft"]["crash_points"] is None


@needs_supervisor
def test_a_cluster_gets_aimed_crashes_with_a_short_downtime_beside_partitions(tmp_path: Path) -> None:
    [plan] = plans_named("interrupted-write", servers(tmp_path, count=3), SYNCING)
    admit(resolve(plan))
    assert plan.families == ["power", "partition"]
    assert plan.nemeses[0].options["aim"] and plan.nemeses[0].options["lasts"] == "50ms"


@needs_supervisor
@pytest.mark.parametrize(
    ("options", "is_swept"),
    [
        ({}, True),
        ({"targets": "all"}, True),
        ({"targets": ["primaries"]}, False),
        ({"aim": "after-sync"}, False),
        ({"when": "rotation"}, False),
        ({"lasts": "2s"}, False),
        ({"trigger": {"log": "compacting"}}, False),
    ],
)
def test_a_gate_sweeps_only_if_the_claim_leaves_the_moment_open(
    tmp_path: Path, options: dict[str, Any], is_swept: bool
) -> None:
    fields = {"target": servers(tmp_path, count=3).target, "workload": "set", "nodes": 3, "infer_leader": True}
    fields["nemeses"] = [{"name": "power", **options}]
    stated = Stated(Plan.build(fields), frozenset(fields), Expectation.parse("set-full"))
    plans = first_plans(space_of(stated), SYNCING)
    assert any(schedule == "crash-points" for schedule, _ in plans) is is_swept
    for _, plan in plans:
        resolve(stated.imposed_on(plan))


@needs_supervisor
@pytest.mark.parametrize(("other", "is_shared"), [("kill", False), ("pause", True)])
def test_the_sweep_of_a_gate_leaves_runs_for_the_faults_that_it_lacks(
    tmp_path: Path, other: str, is_shared: bool
) -> None:
    fields = {"target": servers(tmp_path).target, "workload": "set", "nodes": 1, "nemeses": ["power", other]}
    stated = Stated(Plan.build(fields), frozenset(fields), Expectation.parse("set-full"))
    search = Search(stated, space_of(stated), SYNCING)
    assert search.choose(0).schedule == "crash-points"
    assert search.can_choose(1) is is_shared


@pytest.mark.parametrize(("kind", "checked"), [("error", ["set-full", "no-crash"]), ("failed-call", ["no-crash"])])
def test_a_failed_call_needs_a_claim_that_covers_power_losses(tmp_path: Path, kind: str, checked: list[str]) -> None:
    claims = [{"expect": "set-full", "nemeses": ["disk"]}, {"expect": "no-crash", "nemeses": ["disk", "power"]}]
    target = described(tmp_path, count=1, command=["sleep", "1"], port=80, client=CLIENT, claims=claims).target
    plan = Plan.build({"target": target, "workload": "set", "nodes": 1, "nemeses": [{"name": "disk", "kinds": kind}]})
    assert [claim.expect.name for claim in resolve(plan).claims] == checked


def test_the_power_losses_of_a_single_server_stay_short_when_its_kills_are_removed(tmp_path: Path) -> None:
    plan = Plan.build({"target": servers(tmp_path).target, "workload": "set", "nodes": 1, "nemeses": ["kill", "power"]})
    [power] = with_faults(plan, ["power-2"]).nemeses
    assert power.options == {"lasts": 0.05}


def test_the_random_outcomes_of_an_earlier_release_are_not_counted_beside_named_ones() -> None:
    def sweep(row: dict[str, Any]) -> dict[str, object]:
        hits = search_effects.hits_of_points([row], [""])
        faults = tuple(FaultCount.of(outcome, times=times) for outcome, times in hits.items())
        return {"run": ran(attempt=Attempt(claims=("held",), faults=faults)).to_json()}

    def counted(*sweeps: object) -> CrashPoints | None:
        lines = [json.dumps(line).encode() for line in ({"format": 1, "campaign": "nightly"}, *sweeps)]
        return crash_points(accounts(Record.read(lines, "campaign.jsonl"))["raft"].experiments)

    earlier = sweep(point("after-sync wal", power=0, kill=1))
    count = counted(earlier)
    assert count and (count["tried"], count["total"]) == (1, 2)
    count = counted(earlier, sweep(point("after-sync wal", power=1) | {"outcome": "everything"}))
    assert count and count["tried"] == count["total"] == 2
