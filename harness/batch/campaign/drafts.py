"""Turns a fault schedule into a draft: the workload, the nodes, the faults and the claims of one run."""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass, replace
from functools import cache
from itertools import takewhile
from random import Random

from splitbrain.harness.batch.campaign.schedules import Episode, Schedule
from splitbrain.harness.batch.campaign.search_space import SearchSpace, is_timed, measures_time, nodes_min
from splitbrain.harness.contracts.claims import Claim
from splitbrain.harness.contracts.faults.description import Effect, covers, installed_description
from splitbrain.harness.contracts.nemesis import ROLES
from splitbrain.harness.running.planning.plan import PluginSpec

_HARSH_SHARE = 2 / 3
"""The share of the runs that skip their claims about time, if they have other claims to check."""


@dataclass(frozen=True, slots=True)
class Draft:
    """The parts of a plan that decide what its run covers.

    `faults` has one entry for each family, unless the schedule has a script. `checked` and `skipped` are the claims
    that cover the faults.
    """

    schedule: Schedule
    workload: str
    nodes: int
    faults: Sequence[PluginSpec]
    checked: Sequence[Claim]
    skipped: Sequence[Claim] = ()

    @property
    def families(self) -> list[str]:
        return list(dict.fromkeys(one.name for one in self.faults))


def draft_of(menu: SearchSpace, schedule: Schedule, workload: str, random: Random) -> Draft | None:
    """Returns a draft, or None if the schedule is impossible or no claim about the workload covers it."""
    if schedule.trial:
        return _of_trial(menu, schedule, workload)
    nodes = menu.bounds.nodes or random.choice(schedule.nodes)
    claims = [claim for claim in menu.claims if claim.workload == workload]
    if nodes == 1:
        claims = [claim for claim in claims if claim.expect.name != "replicas-agree"] or claims
    regimes = _regimes(menu, workload, [one for one in claims if not (schedule.is_harsh and measures_time(one))])
    limited = _limited(menu, schedule, nodes)
    fitting = [one for regime in regimes if (one := _within(limited, regime))]
    if not fitting:
        return None
    longest = max(len(one.script) for one, _ in fitting)
    schedule, regime = random.choice([pair for pair in fitting if len(pair[0].script) == longest])
    schedule = replace(schedule, script=_overlaid(schedule.script))
    faults = [one.fault for one in schedule.script] or _faults(menu, schedule, regime, nodes, random)
    least = max((nodes_min(one.name) for one in faults), default=1)
    nodes = nodes if menu.bounds.nodes or schedule.script or nodes >= least else least | 1
    claims = [claim for claim in claims if claim.speaks_for(workload, {one.name for one in faults})]
    skipped = _skipped(claims, schedule, random)
    return Draft(schedule, workload, nodes, faults, [one for one in claims if one not in skipped], skipped)


def _regimes(menu: SearchSpace, workload: str, claims: Sequence[Claim]) -> list[Callable[[str], bool]]:
    """Returns, for each claim, a function that tells whether a run that checks the claim may have a fault family.

    A fault that is injected only on request may be used where a schedule names it.
    """
    usable = {family for regime in menu.regimes[workload] for family in regime}

    def regime_of(listed: Collection[str]) -> Callable[[str], bool]:
        @cache
        def allows(family: str) -> bool:
            is_offered = menu.bounds.families is None and installed_description(family).on_request
            return covers(listed, family) and (family in usable or is_offered)

        return allows

    regimes = [regime_of(listed) for listed in dict.fromkeys(claim.nemeses for claim in claims)]
    return [allows for allows in regimes if any(map(allows, usable)) or not usable]


def _limited(menu: SearchSpace, schedule: Schedule, nodes: int) -> Schedule:
    """Returns the schedule with its faults limited to its roles, and without the faults that are impossible."""

    def aimed(fault: PluginSpec) -> PluginSpec:
        options = {name: value for name, value in fault.options.items() if value != []}
        options |= {ROLES: list(schedule.roles)} if schedule.roles else {}
        plain = {name: value for name, value in options.items() if name != "grudges"}  # the defaults fit any size
        made = PluginSpec(name=fault.name, options=options)
        return made if menu.can_inject(made, nodes) else PluginSpec(name=fault.name, options=plain)

    parts = [[aimed(one) for one in part] for part in schedule.parts]
    script = [replace(one, fault=aimed(one.fault)) for one in schedule.script]
    return _only(replace(schedule, parts=parts, script=script), lambda fault: menu.can_inject(fault, nodes))


def _within(schedule: Schedule, allows: Callable[[str], bool]) -> tuple[Schedule, Callable[[str], bool]] | None:
    kept = _only(schedule, lambda fault: allows(fault.name))
    return (kept, allows) if all(kept.parts) else None


def _only(schedule: Schedule, is_kept: Callable[[PluginSpec], bool]) -> Schedule:
    """Filters a schedule's faults. A script that loses the kind of fault that it is about gets an empty part."""
    kept = schedule.only(is_kept)
    is_lost = schedule.script and not any(schedule.about in (None, one.fault.name) for one in kept.script)
    return replace(kept, parts=[[]]) if is_lost else kept


def _overlaid(script: Sequence[Episode]) -> Sequence[Episode]:
    """Spreads a script's background over the crashes that remain after filtering.

    The background episodes take turns. Otherwise a slow reader would miss a slow writer's race.
    """
    background = [one for one in script if one.is_background]
    rest = [one for one in script if not one.is_background]
    crashes = takewhile(lambda one: installed_description(one.fault.name).has(Effect.RESTARTS), rest)
    seconds = sum(one.after_s + one.lasts_s for one in crashes)
    if not (background and seconds):
        return script
    turns = [Episode(one.fault, seconds / len(background), 0) for one in background]
    return [*turns, replace(rest[0], after_s=rest[0].after_s - seconds), *rest[1:]]


def _faults(
    menu: SearchSpace, schedule: Schedule, allows: Callable[[str], bool], nodes: int, random: Random
) -> list[PluginSpec]:
    families = sorted({family for regimes in menu.regimes.values() for one in regimes for family in one})
    # A larger cluster costs more, so it is not enlarged for a fault that the schedule can do without.
    others = [one for one in families if allows(one)]
    small = [one for one in others if nodes_min(one) <= max(nodes, 2)]
    needed = [one.name for part in schedule.parts for one in part]
    chosen = schedule.faults([*(small if small or needed else others), *needed], random)
    return [
        one if menu.can_inject(one, max(nodes, nodes_min(one.name))) else PluginSpec(name=one.name) for one in chosen
    ]


def _skipped(claims: Sequence[Claim], schedule: Schedule, random: Random) -> list[Claim]:
    """Returns the claims that a run leaves out, so that it can be harsh. At least one claim remains."""
    if schedule.is_harsh is False or not (schedule.is_harsh or random.random() < _HARSH_SHARE):
        return []
    choices = [list(filter(is_timed, claims)), list(filter(measures_time, claims))]
    return random.choice([one for one in choices if len(one) < len(claims)] or [[]])


def _of_trial(menu: SearchSpace, schedule: Schedule, workload: str) -> Draft | None:
    trial = schedule.trial
    assert trial is not None, "only called for the schedule of a trial"
    if trial.workload != workload or not any(set(trial.nemeses) <= set(one) for one in menu.regimes[workload]):
        return None
    faults = [PluginSpec.of(one) for one in trial.fields.get("nemeses", trial.nemeses)]
    claims = [claim for claim in menu.claims if claim.speaks_for(workload, trial.nemeses)]
    return Draft(schedule, workload, menu.bounds.nodes or trial.fields.get("nodes", 5), faults, claims)
