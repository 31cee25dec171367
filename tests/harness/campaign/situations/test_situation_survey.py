"""Which situations get runs, in which order, and with what share of a campaign."""

from dataclasses import replace
from itertools import count
from unittest.mock import patch

from splitbrain.harness.contracts.checker import NO_CLAIM
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.search.goals import Seeds
from splitbrain.harness.search.profile import Profile
from splitbrain.harness.search.situations import ROWS
from splitbrain.harness.search.space import Bounds
from splitbrain.harness.search.survey import Tour, table
from tests.harness.search.searching import space_claiming


def plans_of(claimed: str, seeds: int, families: tuple[str, ...] | None = None, **bounds) -> list[Plan]:
    """The plans that a campaign of so many seeds gives the situations."""
    space = space_claiming(Bounds(**bounds), linearizable=claimed)
    return plans_of_table(Tour.of(space, families), Profile(), seeds)


def plans_of_table(tour, profile, seed_count):
    seeds, plans = Seeds(count()), []
    goal = table([tour], {tour.target: profile}, [], seeds)
    for _ in range(seed_count + 1):
        while errand := next(goal.due([]), None):
            goal.begin(errand)
            plans.append(errand.plan)
        seeds.take()
    return plans


def test_every_fault_of_the_cluster_gets_a_run_and_the_claimed_ones_come_first() -> None:
    plans = plans_of("pause kill", 22)
    families = [family for plan in plans for family in plan.families]
    assert families[:3] == ["kill", "pause", "kill"]
    assert sorted(families[3:]) == ["clock", "corruption", "disk", "membership", "packet", "partition", "power"]
    for plan in plans:
        assert plan.expect == ([] if set(plan.families) <= {"pause", "kill"} else [NO_CLAIM])
        assert resolve(plan).claims


def test_the_search_keeps_most_of_the_runs() -> None:
    assert [len(plans_of("kill", seeds)) for seeds in (1, 2, 22, 102)] == [0, 1, 11, 21]


def test_without_a_claimed_fault_the_situations_have_most_of_the_runs() -> None:
    plans = plans_of("", 2)
    assert len(plans) == 11 and plans[1].script[0].until


def test_later_runs_have_other_seeds_and_other_forms_of_the_fault() -> None:
    disks = [plan for plan in plans_of("disk", 20, ("disk",)) if plan.families]
    assert [(plan.seed, plan.script[0].options["kinds"]) for plan in disks[:2]] == [(1, ["error"]), (2, ["full"])]


def test_every_fault_waits_until_real_programs_have_settled() -> None:
    space = replace(space_claiming(Bounds(), linearizable="kill"), recovery_s=None)
    with patch.object(type(space), "has_programs", True):
        scripts = [Tour.of(space, None).fields(situation, Profile())["script"] for situation in ROWS[1:]]
    assert {entry["at"] for [entry] in scripts} == {"12s"}


def test_only_a_replicated_database_has_its_failovers_before_the_search() -> None:
    def families(bounds: Bounds, profile: Profile, *, is_database: bool = True) -> list[str]:
        space = replace(space_claiming(bounds, linearizable="kill pause partition"), is_database=is_database)
        plans = plans_of_table(Tour.of(space, bounds.families), profile, 0)
        return [family for plan in plans for family in plan.families]

    replicated = Profile(groups=(("",),))
    assert families(Bounds(), replicated) == ["partition", "kill", "pause"]
    assert families(Bounds(families=("kill",)), replicated) == ["kill"]
    assert not families(Bounds(), replicated, is_database=False)
    assert not families(Bounds(), Profile(groups=())), "a server behind a proxy has no replicas"
    assert not families(Bounds(nodes=1), replicated)
    assert not families(Bounds(interval_s=1), replicated)


def test_the_options_of_the_campaign_limit_the_situations() -> None:
    assert not plans_of("kill", 50, ())
    assert {tuple(plan.families) for plan in plans_of("kill", 50, ("power",))} == {(), ("power",)}
    paced = plans_of("kill", 50, ("kill", "power"), interval_s=1)
    assert {(tuple(plan.families), len(plan.script)) for plan in paced} == {(("power",), 0)}
    alone = Tour.of(space_claiming(Bounds(nodes=1), linearizable="kill"), None).to_json()["obstacles"]
    assert alone == dict.fromkeys(("primary-killed", "primary-cut-off"), "the system has only one node")
