"""Mutations that derive a new plan by moving, repeating, combining or retiming the faults of earlier runs."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from random import Random

from splitbrain._compat.campaign.random_plan import draw_or_try
from splitbrain.harness.batch.campaign._recording.observations import FAULTS_MAX, Derivation, FaultAt, Observations
from splitbrain.harness.batch.campaign._search.search_space import SearchSpace, nodes_min
from splitbrain.harness.contracts.faults import family_of
from splitbrain.harness.running.planning.plan import FaultTime, Plan, PluginSpec

CHANGES_MAX = 4

SAME_LOAD_SHARE = 4
"""Sets how often a mutated run reuses the load seed of the original run. With 4, one run in four does.

With the same load, a fault can hit exactly the moment that was observed in the original run.
"""

OTHERS_MAX = 4

SHORTLY_MS = (0, 1, 2, 5, 10, 20, 50, 100, 200)
"""When a fault is aimed at an event, such as a state change, the fault follows the event by one of these delays."""

NUMBERS = 1000
"""The upper bound on the number in a fault id.

That number determines the fault's parameters (`harness.running.execution._faults.schedule`).
"""


@dataclass(frozen=True, slots=True)
class Parent:
    """An earlier run from which a new plan is derived."""

    seed: int
    seen: Observations

    @property
    def varied(self) -> Derivation:
        """The seeds that generated this run's plan."""
        return self.seen.varied or Derivation(self.seed, (), self.seed, self.seed)


@dataclass(frozen=True, slots=True)
class _Material:
    random: Random
    time_ms: int
    moments: Sequence[int]

    def number(self, family: str, faults: Sequence[FaultAt]) -> str:
        """Returns an unused fault id. Prefers `<family>-1`, because a family's first fault targets a leader."""
        used = {id for id, _, _ in faults}
        first = f"{family}-1"
        if first not in used and self.random.randrange(2):
            return first
        return self.random.choice([id for number in range(2, NUMBERS) if (id := f"{family}-{number}") not in used])


def again(menu: SearchSpace, parent: Parent, seed: int) -> tuple[Plan, Derivation]:
    """Returns the plan of the earlier run `parent` with a new seed, so that the run makes different random choices."""
    varied = replace(parent.varied, seed=seed, load=seed)
    return made_of(menu, varied), varied


def vary(menu: SearchSpace, parent: Parent, other: Parent, load: int, random: Random) -> tuple[Plan, Derivation]:
    """Returns a new plan made by mutating the faults of the run `parent`. May also add faults from the run `other`.

    Most plans use the new `load` seed. A plan that keeps the parent's load seed replays the parent's run up to the
    first changed fault.
    """
    varied = parent.varied
    if random.randrange(SAME_LOAD_SHARE):
        varied = replace(varied, load=load)
    faults = list(parent.seen.faults)
    if random.randrange(2):
        varied = replace(varied, others=tuple(dict.fromkeys((*varied.others, other.varied.base)))[-OTHERS_MAX:])
        known = {family_of(id) for id, _, _ in faults}
        faults += [fault for fault in other.seen.faults if family_of(fault[0]) not in known]
    plan = made_of(menu, varied)
    material = _Material(random, round(plan.time * 1000), parent.seen.moments)
    faults = [fault for fault in faults if family_of(fault[0]) in plan.families and fault[1] < material.time_ms]
    for _ in range(random.randint(1, CHANGES_MAX) if faults else 0):
        faults = random.choice(CHANGES)(faults, material)
    times = {
        id: FaultTime(at=at_ms / 1000, lasts=lasts_ms / 1000)
        for id, at_ms, lasts_ms in sorted(faults, key=lambda fault: (fault[1], fault[0]))[:FAULTS_MAX]
    }
    return _without_script(plan).model_copy(update={"fault_times": times}), varied


def _without_script(plan: Plan) -> Plan:
    """Gives each family of a plan's script a nemesis with the options of its first entry."""
    nemeses = {part.name: part for part in plan.nemeses}
    for entry in plan.script:
        nemeses.setdefault(entry.family, PluginSpec(name=entry.family, options=entry.options))
    return plan.model_copy(update={"nemeses": list(nemeses.values()), "script": []})


def made_of(menu: SearchSpace, varied: Derivation) -> Plan:
    """Rebuilds a plan from the seeds in `varied`. The plan has no fixed fault times.

    A fault family from another plan is added only if one claim covers both that family and the families already in the
    plan.
    """
    plan = draw_or_try(menu, varied.base)
    nemeses = list(plan.nemeses)
    for seed in varied.others:
        for part in draw_or_try(menu, seed).nemeses:
            families = {one.name for one in (*nemeses, part)}
            fits = any(promised.issuperset(families) for promised in menu.promised[plan.workload.name])
            roomy = plan.nodes >= nodes_min(part.name)
            if fits and roomy and len(families) > len(nemeses):
                nemeses.append(part)
    load = None if varied.load == varied.seed else varied.load
    return plan.model_copy(update={"nemeses": nemeses, "seed": varied.seed, "load_seed": load})


def _move(faults: list[FaultAt], material: _Material) -> list[FaultAt]:
    at, (id, _, lasts_ms) = _any(faults, material)
    return [*faults[:at], (id, material.random.randrange(material.time_ms), lasts_ms), *faults[at + 1 :]]


def _repeat(faults: list[FaultAt], material: _Material) -> list[FaultAt]:
    """Adds a fault of the same family shortly after an existing fault ends."""
    _, (id, at_ms, lasts_ms) = _any(faults, material)
    after_ms = at_ms + lasts_ms + material.random.choice(SHORTLY_MS)
    return [*faults, (material.number(family_of(id), faults), after_ms % material.time_ms, lasts_ms)]


def _drop(faults: list[FaultAt], material: _Material) -> list[FaultAt]:
    """Removes a randomly chosen fault, but never the last fault of a family.

    Removing a whole family would make other claims apply, and the load was not chosen for those claims.
    """
    at, (id, _, _) = _any(faults, material)
    alone = sum(family_of(other) == family_of(id) for other, _, _ in faults) == 1
    return faults if alone else [*faults[:at], *faults[at + 1 :]]


def _shorten(faults: list[FaultAt], material: _Material) -> list[FaultAt]:
    at, (id, at_ms, lasts_ms) = _any(faults, material)
    return [*faults[:at], (id, at_ms, max(lasts_ms // material.random.choice((2, 4, 8)), 1)), *faults[at + 1 :]]


def _aim(faults: list[FaultAt], material: _Material) -> list[FaultAt]:
    """Adds a fault shortly after an observed state change."""
    if not material.moments:
        return _move(faults, material)
    _, (id, _, lasts_ms) = _any(faults, material)
    at_ms = material.random.choice(material.moments) + material.random.choice(SHORTLY_MS)
    return [*faults, (material.number(family_of(id), faults), at_ms % material.time_ms, lasts_ms)]


def _replace(faults: list[FaultAt], material: _Material) -> list[FaultAt]:
    """Changes the nodes or parameters of a random fault. The fault's family and timing stay the same."""
    at, (id, at_ms, lasts_ms) = _any(faults, material)
    return [*faults[:at], (material.number(family_of(id), faults), at_ms, lasts_ms), *faults[at + 1 :]]


CHANGES: Sequence[Callable[[list[FaultAt], _Material], list[FaultAt]]] = (
    _move,
    _repeat,
    _drop,
    _shorten,
    _aim,
    _aim,
    _replace,
)


def _any(faults: list[FaultAt], material: _Material) -> tuple[int, FaultAt]:
    at = material.random.randrange(len(faults))
    return at, faults[at]
