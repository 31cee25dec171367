"""Adapts a schedule to the claims of a target. Each result is a draft: the workload, faults and claims of one run.

If a claim does not cover a fault of the schedule, it gets a fault that stands in for it, or else the schedule without
the fault.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import product
from random import Random

from splitbrain.harness.batch.campaign._search import scripts
from splitbrain.harness.batch.campaign._search.permitted import Permitted
from splitbrain.harness.batch.campaign._search.schedule import (
    Alternatives,
    RandomSchedule,
    Schedule,
    ScriptedSchedule,
    TrialSchedule,
    swarmed,
)
from splitbrain.harness.batch.campaign._search.search_space import SearchSpace, is_timed, measures_time, nodes_min
from splitbrain.harness.contracts.claims import Claim
from splitbrain.harness.contracts.nemesis import ROLES
from splitbrain.harness.contracts.workload import LOSS_WINDOW
from splitbrain.harness.running.planning.plan import PluginSpec

FAMILIES_MAX = 4
"""The maximum number of fault families in a run. With more families, too few operations complete to check a claim."""

_LIKELY = 0.5
"""The probability with which each of a schedule's `likely` families is added."""


@dataclass(frozen=True, slots=True)
class Draft:
    """The parts of a plan that decide which experiments its run makes.

    Attributes:
        schedule: The schedule. A script has only the episodes that the run gets, in the order of their times.
        faults: One fault for each family, or for each episode of a script.
        checked: The claims that the run checks.
        skipped: The claims that cover the faults too, but are left out so that the run can be harsh.
        added: The fault families that were added at random.
        dropped: The fault families of the schedule that were left out.
        has_stand_in: Whether a fault of the schedule was replaced by one of another family.
    """

    schedule: Schedule
    workload: str
    nodes: int
    faults: Sequence[PluginSpec] = ()
    checked: Sequence[Claim] = ()
    skipped: Sequence[Claim] = ()
    added: Sequence[str] = ()
    dropped: Sequence[str] = ()
    has_stand_in: bool = False

    @property
    def families(self) -> list[str]:
        return list(dict.fromkeys(fault.name for fault in self.faults))

    @property
    def is_adapted(self) -> bool:
        return self.has_stand_in or bool(self.dropped)

    @property
    def breaks_combination(self) -> bool:
        """Whether one of several faults that were to act together is left out."""
        return bool(self.dropped) and isinstance(self.schedule, RandomSchedule) and self.schedule.about is None

    @property
    def can_be_harsh(self) -> bool:
        """Whether the run may have slow conditions and many clients, because none of its claims depends on timing."""
        return not any(map(is_timed, self.checked))


def drafts(space: SearchSpace, schedule: Schedule, random: Random) -> list[Draft]:
    """Returns the drafts of a schedule: one for each workload, choice of fault families, and set of claims."""
    if isinstance(schedule, TrialSchedule):
        return list(_of_trial(space, schedule))
    nodes = space.bounds.nodes or random.choice(schedule.conditions.nodes)
    if isinstance(schedule, ScriptedSchedule) and not scripts.fits(schedule, space.bounds):
        if schedule.is_indivisible:
            return []
        schedule = scripts.at_random(schedule)
    distinct: dict[object, Draft] = {}
    for claim in _claims_to_serve(space, schedule, nodes):
        permitted = Permitted(space, claim, nodes)
        if isinstance(schedule, ScriptedSchedule):
            unjudged = _of_script(schedule, permitted)
        else:
            unjudged = _of_random(schedule, permitted, random)
        for draft in unjudged:
            own_families = [family for family in draft.families if family not in draft.added]
            for judged in _with_claims(space, draft, schedule.conditions.is_harsh):
                key = judged.workload, tuple(own_families), tuple(checked.id for checked in judged.checked)
                distinct.setdefault(key, judged)
    return list(distinct.values())


def _claims_to_serve(space: SearchSpace, schedule: RandomSchedule | ScriptedSchedule, nodes: int) -> list[Claim]:
    """Returns one claim for each workload and set of covered faults."""
    claims = [claim for workload in space.regimes for claim in _claims(space, workload, nodes)]
    if schedule.conditions.is_harsh:
        claims = [claim for claim in claims if not measures_time(claim)]
    return list({(claim.workload, claim.nemeses): claim for claim in claims}.values())


def _claims(space: SearchSpace, workload: str, nodes: int) -> list[Claim]:
    """Returns the claims about a workload. A single node is not asked whether its replicas agree."""
    claims = [claim for claim in space.claims if claim.workload == workload]
    if nodes > 1:
        return claims
    return [claim for claim in claims if claim.expect.name != "replicas-agree"] or claims


def _of_script(schedule: ScriptedSchedule, permitted: Permitted) -> Iterator[Draft]:
    replacements = [permitted.fault_for(episode.fault) for episode in schedule.script]
    pairs = list(zip(schedule.script, replacements, strict=True))
    served = {episode.fault.name for episode, fault in pairs if fault}
    has_experiment = any(fault and not episode.prepares for episode, fault in pairs)
    if not has_experiment or schedule.about not in (None, *served):
        return
    script = scripts.with_faults(pairs)
    yield Draft(
        replace(schedule, script=script),
        permitted.workload,
        permitted.nodes,
        faults=[episode.fault for episode in script],
        dropped=sorted({episode.fault.name for episode in schedule.script} - served),
        has_stand_in=any(fault and fault.name != episode.fault.name for episode, fault in pairs),
    )


def _of_random(schedule: RandomSchedule, permitted: Permitted, random: Random) -> Iterator[Draft]:
    """Yields a draft for each way to choose one family for each part."""
    choices, dropped, has_stand_in = [], [], False
    for part in schedule.parts:
        part = [_limited_to(schedule.roles, fault) for fault in part]
        alternatives = permitted.faults_among(part)
        if alternatives:
            choices.append(_one_of_each_family(alternatives, random))
            has_stand_in |= alternatives[0].name not in {fault.name for fault in part}
        elif _is_needed(schedule, part, permitted):
            return
        else:
            dropped.append(part[0].name)
    if schedule.parts and not choices:
        return
    for chosen in product(*choices):
        own = list({fault.name: fault for fault in chosen}.values())  # a stand-in may be of another part's family
        added = _added(schedule, own, permitted, random)
        faults = [*own, *added]
        wants_faults = schedule.others or permitted.space.bounds.families
        if wants_faults and not faults:
            continue
        nodes = _nodes_for(faults, permitted)
        families_added = [fault.name for fault in added]
        yield Draft(
            schedule,
            permitted.workload,
            nodes,
            faults,
            added=families_added,
            dropped=dropped,
            has_stand_in=has_stand_in,
        )


def _limited_to(roles: Sequence[str], fault: PluginSpec) -> PluginSpec:
    return PluginSpec(name=fault.name, options=fault.options | {ROLES: list(roles)}) if roles else fault


def _one_of_each_family(alternatives: Alternatives, random: Random) -> list[PluginSpec]:
    families = dict.fromkeys(fault.name for fault in alternatives)
    return [random.choice([fault for fault in alternatives if fault.name == family]) for family in families]


def _is_needed(schedule: RandomSchedule, part: Alternatives, permitted: Permitted) -> bool:
    """Returns whether a schedule is pointless without one of its parts.

    Unless the schedule says what it is about, a part that no claim could have shows that it does not suit the system.
    """
    if schedule.about:
        return any(fault.name == schedule.about for fault in part)
    return not any(map(permitted.injectable, part))


def _added(
    schedule: RandomSchedule, own: Sequence[PluginSpec], permitted: Permitted, random: Random
) -> list[PluginSpec]:
    """Chooses the faults that a run gets besides its `own`. If it has none of its own, it gets at least one."""
    if not (schedule.others or schedule.likely):
        return []
    families = [family for family in permitted.usual_families() if family not in {fault.name for fault in own}]
    # A larger cluster costs more, so it is not enlarged for a fault that the schedule can do without.
    small = [family for family in families if nodes_min(family) <= max(permitted.nodes, 2)]
    families = small if small or own else families
    random.shuffle(families)
    chosen = [
        family for family in families if random.random() < (_LIKELY if family in schedule.likely else schedule.others)
    ]
    if not own:
        chosen = chosen or families[:1]
    varied = [swarmed(family, random) for family in chosen[: max(FAMILIES_MAX - len(own), 0)]]
    return [permitted.injectable(fault) or PluginSpec(name=fault.name) for fault in varied]


def _nodes_for(faults: Sequence[PluginSpec], permitted: Permitted) -> int:
    required = max((nodes_min(fault.name) for fault in faults), default=1)
    if permitted.space.bounds.nodes or permitted.nodes >= required:
        return permitted.nodes
    return required if required % 2 else required + 1


def _with_claims(space: SearchSpace, draft: Draft, is_harsh: bool | None) -> Iterator[Draft]:
    """Yields the draft with all claims that cover it, and without those that would keep its run from being harsh.

    A loss window cannot pass without a fault, so it is left to the runs that have one, if there can be any.
    """
    families = draft.families
    claims = _claims(space, draft.workload, draft.nodes)
    covering = [claim for claim in claims if claim.speaks_for(draft.workload, families)]
    skips: list[list[Claim]] = []
    if is_harsh is not False:
        skips += [list(filter(is_timed, covering)), list(filter(measures_time, covering))]
    if not is_harsh:
        skips.append([])
    leaves_out_faults = not families and any(space.regimes.get(draft.workload, ()))
    untestable = [claim for claim in covering if leaves_out_faults and claim.expect.name == LOSS_WINDOW]
    for timed in skips:
        skipped = [claim for claim in covering if claim in (*timed, *untestable)]
        if checked := [claim for claim in covering if claim not in skipped]:
            yield replace(draft, checked=checked, skipped=skipped)


def _of_trial(space: SearchSpace, schedule: TrialSchedule) -> Iterator[Draft]:
    trial = schedule.trial
    if not any(set(trial.nemeses) <= set(families) for families in space.regimes.get(trial.workload, ())):
        return
    faults = [PluginSpec.of(fault) for fault in trial.fields.get("nemeses", trial.nemeses)]
    nodes = space.bounds.nodes or trial.fields.get("nodes", 5)
    draft = Draft(schedule, trial.workload, nodes, faults)
    yield from _with_claims(space, draft, is_harsh=False)
