"""The next plan goes to what is untried, cheap and likely to find something, whatever the number of workers."""

from __future__ import annotations

import json
from collections import Counter
from dataclasses import replace
from pathlib import Path
from random import Random

import pytest

from splitbrain.harness.batch.campaign._costs import Costs
from splitbrain.harness.batch.campaign._profiling.profile import Profile, RoleDependency
from splitbrain.harness.batch.campaign._recording.record import Record
from splitbrain.harness.batch.campaign._recording.run import Run
from splitbrain.harness.batch.campaign._schedules import catalogue
from splitbrain.harness.batch.campaign._schedules.groups import OF_A_GROUP
from splitbrain.harness.batch.campaign._search.account import State, accounts
from splitbrain.harness.batch.campaign._search.candidates import Candidate
from splitbrain.harness.batch.campaign._search.chooser import Chooser
from splitbrain.harness.batch.campaign._search.effects import Effects
from splitbrain.harness.batch.campaign._search.priors import PRIORS
from splitbrain.harness.batch.campaign._search.schedule import Load, RandomSchedule, fault
from splitbrain.harness.batch.campaign._search.search_space import Bounds, menu
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.running.planning.plan import Plan, PluginSpec
from tests.harness.batch.campaign.planning import described
from tests.harness.batch.campaign.runs import FAIL, PASS, UNSURE
from tests.harness.batch.campaign.searching import as_planned, plans_of, played, space_claiming
from tests.supervised import needs_supervisor

CLIENT = {"client": {"command": ["cat"], "workloads": ["register"]}, "claims": ["linearizable"]}


def by_chance(plan: Plan, candidate: Candidate) -> tuple[Verdict, Effects]:
    """Some runs are inconclusive, and in some no fault takes effect."""
    random = Random(plan.seed)
    return random.choice([PASS, PASS, UNSURE]), random.choice([as_planned(plan, candidate)[1], Effects()])


def schedules(campaign: dict[int, tuple[Plan, Run]]) -> list[str]:
    return [run.schedule for _, run in campaign.values()]


def test_the_plans_depend_on_results_but_not_on_the_number_of_workers() -> None:
    spaces = [space_claiming(linearizable="partition kill clock"), menu(PluginSpec(name="paxos"), Bounds())]
    alone = played(spaces, range(1, 50), by_chance)
    assert played(spaces, range(1, 50), by_chance, workers=16) == alone
    assert schedules(played(spaces, range(1, 50))) != schedules(alone)


@pytest.mark.parametrize("finished", [range(1, 21), [*range(1, 17), 18, 20]], ids=["stopped", "killed"])
def test_a_resumed_campaign_has_the_plans_of_an_uninterrupted_one(finished: list[int]) -> None:
    spaces = [space_claiming(linearizable="partition kill clock")]
    whole = played(spaces, range(1, 40), by_chance)
    stored = [Run.from_json(json.loads(json.dumps(whole[seed][1].to_json())), 0) for seed in reversed(finished)]
    rest = [seed for seed in whole if seed not in finished]
    assert played(spaces, rest, by_chance, workers=3, earlier=stored, call=1) == {seed: whole[seed] for seed in rest}


def test_every_planned_experiment_is_made_in_the_end() -> None:
    space = space_claiming(linearizable="pause clock", recovers="kill pause")
    runs = tuple(run for _, run in played([space], range(100)).values())
    [scope] = Chooser([space]).scopes()
    account = accounts(Record(runs=runs, scopes={scope.target: scope}))[scope.target]
    assert len(account.experiments) > 15
    assert [experiment for experiment, tally in account.experiments.items() if tally.state is not State.TRIED] == []


def test_an_experiment_that_came_to_nothing_is_repeated_sooner_but_does_not_take_over() -> None:
    def no_clock(plan: Plan, candidate: Candidate) -> tuple[Verdict, Effects]:
        return (PASS, Effects()) if "clock" in plan.families else as_planned(plan, candidate)

    spaces = [space_claiming(linearizable="partition clock")]
    usual, in_vain = (
        sum("clock" in plan.families for plan, _ in played(spaces, range(60), imagine).values())
        for imagine in (as_planned, no_clock)
    )
    assert usual < in_vain < 40


def test_the_cheaper_of_two_equal_schedules_goes_first() -> None:
    def first(*rates: int) -> float:
        given = [
            RandomSchedule("given", [[fault("kill")]], load=Load(rates=(rate,), crowds=0), variant=str(rate))
            for rate in rates
        ]
        space = replace(space_claiming(linearizable="kill"), schedules=given)
        return Chooser([space], only="given").plan(1)[0].workload.options["rate"]

    assert first(10, 400) == first(400, 10) == 10


def test_the_first_runs_check_every_claim_and_an_inconclusive_one_again() -> None:
    def unsure_of_recovery(plan: Plan, candidate: Candidate) -> tuple[Verdict, Effects]:
        verdict, effects = as_planned(plan, candidate)
        return UNSURE if "recovers" in candidate.claims else verdict, effects

    spaces = [space_claiming(linearizable="partition kill pause", recovers="disk", converges="")]
    runs = [run for _, run in played(spaces, range(12), unsure_of_recovery).values()]
    assert {claim for run in runs[:3] for claim in run.claims} == {"linearizable", "recovers", "converges"}
    assert any("recovers" in run.claims for run in runs[9:])


@pytest.mark.parametrize(("start_cost", "is_rationed"), [(10, True), (0.1, False)])
def test_on_a_slow_system_each_family_has_a_run_before_any_has_a_third(start_cost: float, is_rationed: bool) -> None:
    claimed = {"partition", "kill", "power", "pause", "packet", "clock", "disk"}
    space = space_claiming(linearizable=" ".join(sorted(claimed)))
    profile = Profile(costs=Costs(nodes=3, fixed=start_cost, idle=0.001))
    runs: Counter[str] = Counter()
    early_thirds = []
    for plan in plans_of(space, range(20), profile):
        waiting = claimed - runs.keys()
        runs.update(claimed.intersection(plan.families))
        if waiting and waiting.isdisjoint(plan.families):
            early_thirds += [family for family in plan.families if runs[family] > 2]
    assert runs.keys() == claimed
    assert bool(early_thirds) is not is_rationed


def test_a_known_failure_gets_few_runs() -> None:
    def power_fails(plan: Plan, candidate: Candidate) -> tuple[Verdict, Effects]:
        return FAIL if "power" in plan.families else PASS, as_planned(plan, candidate)[1]

    spaces = [space_claiming(linearizable="partition pause power")]
    usual, failing = (
        sum(set(plan.families) == {"power"} for plan, _ in list(played(spaces, range(80), imagine).values())[30:])
        for imagine in (as_planned, power_fails)
    )
    assert failing < usual / 2


@needs_supervisor
@pytest.mark.parametrize("first", [1, 1001, 77_777])
def test_a_replicated_group_gets_its_consensus_schedules_first(first: int) -> None:
    space = menu(PluginSpec(name="hashicorp-raft"), Bounds())
    names = schedules(
        played([space], range(first, first + 18), profiles={space.target.name: Profile(first_seed=first)})
    )  # without first runs, four of these go to the families of the sweeps and to the wrong clock
    consensus = Counter(name for name in names if name in {schedule.name for schedule in OF_A_GROUP})
    assert consensus.total() >= 10 and max(consensus.values()) <= 2
    assert {"rotation", "failover", "returning-leader", "unsynced-acknowledgement"} <= consensus.keys()


@pytest.mark.parametrize("first", [1, 1001, 77_777])
def test_each_workload_meets_a_fault_family_before_another_meets_it_again(first: int) -> None:
    space = menu(PluginSpec(name="etcd"), Bounds())
    profiles = {"etcd": Profile(first_seed=first)}
    chooser = Chooser([space], profiles, only="returning-leader")
    workloads = [chooser.plan(first + place)[0].workload.name for place in range(len(space.regimes))]
    assert sorted(workloads) == sorted(space.regimes)


def test_a_benchmark_can_ask_for_one_schedule() -> None:
    spaces = [space_claiming(linearizable="partition kill")]
    assert set(schedules(played(spaces, range(5), only="rotation"))) == {"rotation"}
    with pytest.raises(ValueError, match="no schedule called 'clock-steps' suits"):
        Chooser(spaces, only="clock-steps")


@needs_supervisor
def test_every_schedule_has_a_prior(tmp_path: Path) -> None:
    roles = {role: {"command": ["sleep", "1"], "count": count} for role, count in (("api", 2), ("db", 3), ("kv", 1))}
    application = described(tmp_path, roles=roles, **CLIENT)
    in_regions = replace(application, bounds=Bounds(regions=dict.fromkeys("abc")))
    measured = Profile(dependencies=(RoleDependency(caller="api", callee="db"),), groups=(("db",),), syncing=("kv",))
    server = described(tmp_path, count=1, command=["sleep", "1"], port=80, **CLIENT)
    subjects = [(application, measured), (in_regions, Profile()), (server, Profile())]
    names = {schedule.name for space, profile in subjects for schedule in catalogue(space, profile, 0, Random(1))}
    assert names | {"trial", "one-family", "no-faults"} <= PRIORS.keys()
