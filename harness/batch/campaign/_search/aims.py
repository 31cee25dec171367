"""Derives the disturbances at which a draft aims, and compares them with those that took effect in its run."""

from __future__ import annotations

import inspect
from collections import Counter
from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass, field
from functools import cache
from typing import Any

from splitbrain.harness.batch.campaign._profiling.profile import Profile
from splitbrain.harness.batch.campaign._search.drafting import Draft
from splitbrain.harness.batch.campaign._search.effects import AppliedFault, Effects
from splitbrain.harness.batch.campaign._search.experiments import AT_CRASH_POINTS, Disturbance, Place, PlaceKind
from splitbrain.harness.batch.campaign._search.schedule import AT_RANDOM, ScriptedSchedule
from splitbrain.harness.batch.campaign._search.search_space import SearchSpace
from splitbrain.harness.batch.campaign._search.stored import FaultCount
from splitbrain.harness.batch.campaign._search.sweeping import is_sweep_of_points
from splitbrain.harness.contracts import plugins
from splitbrain.harness.contracts._draws.requests import FAMILY_OF
from splitbrain.harness.contracts.nemesis import ROLES
from splitbrain.harness.contracts.system import System
from splitbrain.harness.running.planning.plan import PluginSpec


@dataclass(frozen=True, slots=True)
class Aims:
    """The disturbances at which a run aims.

    `variants` names the run's faults: those of a script by their IDs, such as `kill-2`, and sweeps and others by their
    families. Any other fault has the variant `default`. `preparations` are the IDs of the faults that are no
    experiments.
    """

    disturbances: tuple[Disturbance, ...] = ()
    variants: Mapping[str, str] = field(default_factory=dict)
    default: str = AT_RANDOM
    preparations: Collection[str] = ()

    def counted(self, effects: Effects) -> list[FaultCount]:
        """Returns how often each aim was hit, followed by the other disturbances that the run made or revealed."""
        aimed = dict.fromkeys(self.disturbances, 0)
        others: Counter[Disturbance] = Counter()
        for fault in effects.applied:
            if fault.id in self.preparations:
                continue
            variant = self.variants.get(fault.id) or self.variants.get(fault.family) or self.default
            hit = [aim for aim in aimed if (aim.family, aim.variant) == (fault.family, variant) and _hits(fault, aim)]
            for aim in hit:
                aimed[aim] += 1
            if _is_definite(fault):
                made = (Disturbance(fault.family, variant, place) for place in fault.places)
                others.update(disturbance for disturbance in made if disturbance not in aimed)
        others.update(effects.sweep_hits)
        # A load without faults needs nothing to take effect.
        counts = [FaultCount.of(aim, times=times if aim.family else 1, is_aimed=True) for aim, times in aimed.items()]
        return counts + [FaultCount.of(disturbance, times=times) for disturbance, times in others.most_common()]


def _hits(fault: AppliedFault, aim: Disturbance) -> bool:
    if aim.place.kind is PlaceKind.ROLE and any(place.is_link for place in fault.places):  # see `_dependencies`
        return any(place.callee == aim.place.role for place in fault.places)
    return any(map(aim.place.contains, fault.places))


def _is_definite(fault: AppliedFault) -> bool:
    """Returns whether all places of a fault exist. One that names many dependencies may name some that nobody uses."""
    return sum(place.is_link for place in fault.places) < 2


def aims_of(space: SearchSpace, profile: Profile, draft: Draft) -> Aims:
    """Returns the aims of a draft."""
    if not draft.faults:
        return Aims((Disturbance("", _own_variant(draft), Place()),))
    system = space.system_with(draft.nodes)
    disturbances, variants, preparations = [], {}, []
    for key, fault, variant in _named_faults(draft):
        if variant is None:
            preparations.append(key)
            continue
        variants[key] = variant
        disturbances += [Disturbance(fault.name, variant, place) for place in _places(fault, space, system, profile)]
    return Aims(tuple(dict.fromkeys(disturbances)), variants, preparations=tuple(preparations))


def _named_faults(draft: Draft) -> Iterator[tuple[str, PluginSpec, str | None]]:
    """Yields each fault with its key in `Aims.variants`, and its variant, or None if it only prepares another."""
    schedule = draft.schedule
    if isinstance(schedule, ScriptedSchedule):
        numbers: Counter[str] = Counter()
        for episode in schedule.script:
            family = episode.fault.name
            numbers[family] += 1
            variant = None if episode.prepares else episode.variant or schedule.name
            is_sweep = family in FAMILY_OF.values()  # each of its hits has an ID of its own
            yield family if is_sweep else f"{family}-{numbers[family]}", episode.fault, variant
    else:
        for fault in draft.faults:
            variant = AT_RANDOM if fault.name in draft.added else _own_variant(draft)
            yield fault.name, fault, AT_CRASH_POINTS if is_sweep_of_points(fault) else variant


def _own_variant(draft: Draft) -> str:
    """Returns the variant of a schedule's own faults. They act together, so one that is missing changes the others."""
    schedule = draft.schedule
    variant = schedule.name if isinstance(schedule, ScriptedSchedule) else schedule.variant or schedule.name
    if draft.dropped and variant != AT_RANDOM:
        return f"{variant} without {' and '.join(draft.dropped)}"
    return variant


def _places(fault: PluginSpec, space: SearchSpace, system: System, profile: Profile) -> list[Place]:
    """Returns the narrowest places that the options of a fault name."""
    if _has_option(fault.name, "commands"):
        commands = _listed(fault.options.get("commands")) or profile.commands
        return [Place(PlaceKind.COMMAND, name=name) for name in commands] or [Place()]
    if _has_option(fault.name, "callers"):
        return _dependencies(fault, system, profile) or [Place()]
    roles = _exposed_roles(fault, space, system)
    events = [event for event in _listed(fault.options.get("aim")) if event != "any"]
    if events:
        return [Place(PlaceKind.DISK_EVENT, role, name=event) for role in roles for event in events]
    return [Place(PlaceKind.ROLE, role) for role in roles] or [Place()]


def _dependencies(fault: PluginSpec, system: System, profile: Profile) -> list[Place]:
    """Returns the one dependency that a fault names, or else the measured dependencies that it can affect.

    The evidence is counted by callee, so the place of a fault that names several callers is the callee. A sweep
    cannot be expected to affect a dependency without requests.
    """
    callers, callees = (_roles(fault.options.get(end), system) for end in ("callers", "callees"))
    if len(callers) > 1 and callees:
        return [Place(PlaceKind.ROLE, callee) for callee in callees]
    if len(callers) == len(callees) == 1:
        return [Place(PlaceKind.DEPENDENCY, callers[0], callees[0])]
    needs_requests = fault.name in FAMILY_OF.values()
    return [
        Place(PlaceKind.DEPENDENCY, dependency.caller, dependency.callee)
        for dependency in profile.dependencies
        if dependency.caller in (callers or system.roles) and dependency.callee in (callees or system.roles)
        if not (needs_requests and dependency.is_quiet)
    ]


def _exposed_roles(fault: PluginSpec, space: SearchSpace, system: System) -> list[str]:
    roles = _roles(fault.options.get(ROLES), system) or list(system.roles)
    targets = _listed(fault.options.get("targets"))
    if targets and all(target in system.names for target in targets):
        roles = _roles(targets, system)
    return [role for role in roles if space.exposed(fault.name, role) != 0]


def _roles(option: Any, system: System) -> list[str]:
    """Returns the roles that an option names, directly or by one of their nodes."""
    role_of = {node.name: node.role for node in system.nodes}
    return list(dict.fromkeys(role_of.get(name, name) for name in _listed(option)))


def _listed(option: Any) -> list[Any]:
    if option is None:
        return []
    return list(option) if isinstance(option, list | tuple) else [option]


@cache
def _has_option(family: str, option: str) -> bool:
    return option in inspect.signature(plugins.load("nemeses", family)).parameters
