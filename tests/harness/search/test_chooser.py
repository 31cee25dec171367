"""The schedules take turns, and the plans are the same for any number of workers."""

import json
from collections import Counter
from random import Random

import pytest

from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.plans.plan import Plan, PluginSpec
from splitbrain.harness.search import catalogue
from splitbrain.harness.search.candidates import Candidate, Candidates, State, accounts
from splitbrain.harness.search.catalogue import OF_A_GROUP
from splitbrain.harness.search.chooser import Chooser, lag
from splitbrain.harness.search.effects import Effects
from splitbrain.harness.search.profile import Profile
from splitbrain.harness.search.record import NamedFault, Record
from splitbrain.harness.search.recorded_run import Run
from splitbrain.harness.search.schedule import Load, RandomSchedule, fault
from splitbrain.harness.search.space import Bounds, menu
from tests.harness.campaign.runs import FAIL, PASS, UNSURE
from tests.harness.search.searching import as_planned, plans_of, played, space_claiming
from tests.support.supervised import needs_supervisor


def by_chance(plan: Plan, candidate: Candidate) -> tuple[Verdict, Effects]:
    """Some runs are inconclusive, and in some no fault takes effect."""
    random = Random(plan.seed)
    return random.choice([PASS, PASS, UNSURE]), random.choice([as_planned(plan, candidate)[1], Effects()])


def schedules(campaign: dict[int, tuple[Plan, Run]]) -> list[str]:
    return [run.schedule for _, run in campaign.values()]


@pytest.mark.system
def test_the_plans_depend_on_results_but_not_on_the_number_of_workers() -> None:
    spaces = [space_claiming(linearizable="partition kill clock"), menu(PluginSpec(name="paxos"), Bounds())]
    alone = played(spaces, range(1, 50), by_chance)
    assert played(spaces, range(1, 50), by_chance, workers=16) == alone
    assert schedules(played(spaces, range(1, 50))) != schedules(alone)


@pytest.mark.system
@pytest.mark.parametrize("finished", [range(1, 21), [*range(1, 17), 18, 20]], ids=["stopped", "killed"])
def test_a_resumed_campaign_has_the_plans_of_an_uninterrupted_one(finished: list[int]) -> None:
    spaces = [space_claiming(linearizable="partition kill clock")]
    whole = played(spaces, range(1, 40), by_chance)
    stored = [Run.from_json(json.loads(json.dumps(whole[seed][1].to_json())), 0) for seed in reversed(finished)]
    rest = [seed for seed in whole if seed not in finished]
    assert played(spaces, rest, by_chance, workers=3, earlier=stored, counted=stored) == {
        seed: whole[seed] for seed in rest
    }


@pytest.mark.system
def test_every_planned_experiment_is_made_in_the_end() -> None:
    space = space_claiming(linearizable="pause clock", recovers="kill pause")
    runs = tuple(run for _, run in played([space], range(100)).values())
    [scope] = Chooser([space]).scopes()
    account = accounts(Record(runs=runs, scopes={scope.target: scope}))[scope.target]
    assert len(account.experiments) > 15
    assert [experiment for experiment, tally in account.experiments.items() if tally.state is not State.TRIED] == []


@pytest.mark.system
def test_a_schedule_whose_faults_had_no_effect_gets_one_run_in_a_hundred() -> None:
    def rotation_in_vain(plan: Plan, candidate: Candidate) -> tuple[Verdict, Effects]:
        return (UNSURE, Effects()) if candidate.part[0] == "rotation" else as_planned(plan, candidate)

    spaces = [space_claiming(linearizable="kill")]
    assert schedules(played(spaces, range(40))).count("rotation") > 1
    in_vain = schedules(played(spaces, range(210), rotation_in_vain))
    assert (in_vain[:200].count("rotation"), in_vain[200:].count("rotation")) == (1, 1)


def test_no_schedule_is_repeated_before_the_result_of_its_first_run_is_used(monkeypatch) -> None:
    given = [RandomSchedule("given", [[fault("kill")]], load=Load(rates=(10,), crowds=0))]
    monkeypatch.setattr(catalogue, "OF_A_GROUP", given)
    space = space_claiming(linearizable="kill")
    names = schedules(played([space], range(lag(0) + 3)))
    assert names[: lag(0) + 1].count("given") == 1 and "given" in names[lag(0) + 1 :]


def test_a_main_schedule_that_never_fits_does_not_hold_up_the_others() -> None:
    def is_no_rotation(plan: Plan) -> bool:
        return all(nemesis.options.get("when") != "rotation" for nemesis in plan.nemeses)

    names = schedules(played([space_claiming(linearizable="kill")], range(20), fits=is_no_rotation))
    assert "rotation" not in names and {"contention", "one-family"} <= set(names)


@pytest.mark.system
def test_a_fault_that_a_gate_asks_for_is_tried_again_after_it_had_no_effect() -> None:
    spaces = [space_claiming(linearizable="partition clock")]
    earlier = played(spaces, range(40), lambda plan, candidate: (UNSURE, Effects()))
    chooser = Chooser(spaces, earlier=[run for _, run in earlier.values()])
    assert "clock" in chooser.plan(40, families=["clock"]).families


def test_a_cheap_schedule_gets_as_much_time_as_a_costly_one(monkeypatch) -> None:
    given = [
        RandomSchedule("given", [[fault("kill")]], load=Load(rates=(rate,), crowds=0), variant=str(rate))
        for rate in (10, 400)
    ]
    monkeypatch.setattr(catalogue, "OF_A_GROUP", given)
    space = space_claiming(linearizable="kill")
    chooser = Chooser([space], only="given")
    spent: dict[int, float] = Counter()
    for seed in range(30):
        chooser.plan(seed)
        spent[chooser.candidate(seed).part[1]] += chooser.candidate(seed).cost
    costs = [own[0].cost for part, own in Candidates(space, Profile()).first.items() if part[0] == "given"]
    assert costs[1] > 1.5 * costs[0]
    assert abs(spent[0] - spent[1]) <= costs[1]


def test_the_cheaper_of_two_equal_schedules_goes_first(monkeypatch) -> None:
    def first(*rates: int) -> float:
        given = [
            RandomSchedule("given", [[fault("kill")]], load=Load(rates=(rate,), crowds=0), variant=str(rate))
            for rate in rates
        ]
        monkeypatch.setattr(catalogue, "OF_A_GROUP", given)
        space = space_claiming(linearizable="kill")
        return Chooser([space], only="given").plan(1).workload.options["rate"]

    assert first(10, 400) == first(400, 10) == 10


@pytest.mark.system
def test_the_first_runs_check_every_claim_and_an_inconclusive_one_again() -> None:
    def unsure_of_recovery(plan: Plan, candidate: Candidate) -> tuple[Verdict, Effects]:
        verdict, effects = as_planned(plan, candidate)
        return UNSURE if "recovers" in candidate.claims else verdict, effects

    spaces = [space_claiming(linearizable="partition kill pause", recovers="disk", converges="")]
    runs = [run for _, run in played(spaces, range(12), unsure_of_recovery).values()]
    assert {claim for run in runs[:3] for claim in run.claims} == {"linearizable", "recovers", "converges"}
    assert any("recovers" in run.claims for run in runs[9:])


@pytest.mark.system
def test_each_fault_family_has_a_run_before_any_schedule_has_a_second() -> None:
    claimed = {"partition", "kill", "power", "pause", "packet", "clock", "disk"}
    families: set[str] = set()
    parts = set()
    for plan, run in played([space_claiming(linearizable=" ".join(sorted(claimed)))], range(30)).values():
        assert run.attempt and (claimed <= families or (run.schedule, run.attempt.part) not in parts)
        families.update(plan.families)
        parts.add((run.schedule, run.attempt.part))
    assert claimed <= families


def test_each_named_fault_has_a_run_before_the_main_schedules_have_had_theirs() -> None:
    space = space_claiming(linearizable="partition kill clock")
    named = [NamedFault(space.target.name, family, "") for family in ("partition", "kill", "clock")]

    def aimed_at(chooser: Chooser) -> set[str]:
        for seed in range(len(named)):
            chooser.plan(seed)
        return {family for seed in range(len(named)) for family in chooser.candidate(seed).own_families}

    assert aimed_at(Chooser([space])) == {"partition", "kill"}
    assert aimed_at(Chooser([space], named=named)) == {"partition", "kill", "clock"}


def test_a_power_loss_comes_before_the_cheaper_kills() -> None:
    [plan] = plans_of(space_claiming(linearizable="kill power"), [1])
    assert "power" in plan.families


@pytest.mark.system
def test_a_known_failure_gets_few_runs() -> None:
    def power_fails(plan: Plan, candidate: Candidate) -> tuple[Verdict, Effects]:
        return FAIL if "power" in plan.families else PASS, as_planned(plan, candidate)[1]

    spaces = [space_claiming(linearizable="partition pause power")]
    usual, failing = (
        sum(set(plan.families) == {"power"} for plan, _ in list(played(spaces, range(80), imagine).values())[30:])
        for imagine in (as_planned, power_fails)
    )
    assert failing < usual / 2


@pytest.mark.system
@needs_supervisor
@pytest.mark.parametrize("first", [1, 1001, 77_777])
def test_a_replicated_group_gets_its_own_schedules_first_and_then_half_of_the_time(first: int) -> None:
    space = menu(PluginSpec(name="hashicorp-raft"), Bounds(workloads=("register",)))
    chooser = Chooser([space], {space.target.name: Profile(first_seed=first)})
    own = {"late-replies", *(schedule.name for schedule in OF_A_GROUP)}
    chosen = []
    for seed in range(first, first + 60):
        chooser.plan(seed)
        chosen.append(chooser.candidate(seed))
    assert {schedule.name for schedule in OF_A_GROUP} <= {candidate.part[0] for candidate in chosen[: len(own)]}
    own_time = sum(candidate.cost for candidate in chosen if candidate.part[0] in own)
    assert own_time / sum(candidate.cost for candidate in chosen) == pytest.approx(0.5, abs=0.05)


@pytest.mark.system
@pytest.mark.parametrize("first", [1, 1001, 77_777])
def test_each_workload_meets_a_fault_family_before_another_meets_it_again(first: int) -> None:
    space = menu(PluginSpec(name="etcd"), Bounds())
    profiles = {"etcd": Profile(first_seed=first)}
    chooser = Chooser([space], profiles, only="returning-leader")
    workloads = [chooser.plan(first + place).workload.name for place in range(len(space.regimes))]
    assert sorted(workloads) == sorted(space.regimes)


@pytest.mark.system
def test_the_choice_can_be_limited_to_one_schedule() -> None:
    spaces = [space_claiming(linearizable="partition kill")]
    assert set(schedules(played(spaces, range(5), only="rotation"))) == {"rotation"}
    with pytest.raises(ValueError, match="no schedule called 'clock-steps' suits"):
        Chooser(spaces, only="clock-steps")
