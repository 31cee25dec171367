"""The generator of earlier releases still makes plans, through the current one."""

from __future__ import annotations

from dataclasses import replace
from importlib import import_module
from random import Random

from splitbrain.harness.batch.campaign._profiling.profile import Profile
from splitbrain.harness.batch.campaign._search.chooser import Chooser
from splitbrain.harness.running.planning._resolving.experiment import resolve
from tests.harness.batch.campaign.searching import space_claiming

schedules, drafts, scheduled_plan, derived_schedules, search = (
    import_module(f"splitbrain.harness.batch.campaign.{name}")
    for name in ("schedules", "drafts", "scheduled_plan", "derived_schedules", "search")
)


def test_a_released_script_becomes_a_plan() -> None:
    space, fault, episode = space_claiming(linearizable="kill pause"), schedules.fault, schedules.Episode
    script = [episode(fault("pause"), 1, is_background=True), episode(fault("kill"), 2), episode(fault("kill"), 1, 3)]
    draft = drafts.draft_of(space, schedules.Schedule("mine", (), script=script), "register", Random(1))
    plan = scheduled_plan.plan_of(menu=space, profile=Profile(), draft=draft, seed=7, depth=0)
    times = [(entry.family, entry.at, entry.lasts) for entry in plan.script]
    assert times == [("pause", 0, 7), ("kill", 1, 2), ("kill", 6, 1)]


def test_a_released_schedule_needs_a_claim_that_covers_it() -> None:
    space = space_claiming(linearizable="partition")
    fitting = {each.name for each in schedules.SCHEDULES if drafts.draft_of(space, each, "register", Random(1))}
    assert "failover" in fitting and "crash-in-partition" not in fitting
    assert "swarm" in {each.name for each in derived_schedules.tracks(space, Profile(), 0, Random(1))[0]}
    assert derived_schedules.probe(space, Profile()).script


def test_a_retired_schedule_can_still_be_picked_by_name() -> None:
    assert "exchanges" in {each.name for each in schedules.SCHEDULES}


def test_a_released_search_depends_only_on_the_seed_and_uses_the_given_schedules() -> None:
    mine = schedules.Schedule("mine", [[schedules.fault("pause", targets="all")]], others=0)
    space = replace(space_claiming(linearizable="pause"), schedules=[mine])
    forwards, backwards = search.Search([space]), search.Search([space])
    plans = [forwards.plan(seed)[0] for seed in range(1, 31)]
    assert [backwards.plan(seed)[0] for seed in range(30, 0, -1)] == plans[::-1]
    assert resolve(plans[0]).claims
    assert "mine" in {forwards.draft(seed).schedule.name for seed in range(1, 31)}


def test_a_program_can_read_the_schedules_of_a_search_space_and_keep_some() -> None:
    space = space_claiming(linearizable="partition")
    assert list(space.schedules) == list(schedules.SCHEDULES)
    kept = [each for each in space.schedules if each.name == "failover" and each.fits(["partition"])]
    [scope] = Chooser([replace(space, schedules=kept)]).scopes()
    variants = {planned.variant for planned in scope.planned}
    assert "failover" in variants and "handover" not in variants
