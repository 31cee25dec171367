"""The plans of a target's first runs. They have small values and the usual conditions, so that they measure it too."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from itertools import product
from typing import NamedTuple

from splitbrain.harness.batch.campaign._costs import as_burst
from splitbrain.harness.batch.campaign._profiling.profile import Profile
from splitbrain.harness.batch.campaign._schedules import failover_probes, probe
from splitbrain.harness.batch.campaign._schedules.any_system import NOISE_OF_RACES
from splitbrain.harness.batch.campaign._schedules.probe import early_power_loss, rehearsal_of
from splitbrain.harness.batch.campaign._schedules.subject import USUAL_NODES
from splitbrain.harness.batch.campaign._search import scripts
from splitbrain.harness.batch.campaign._search.aims import Aims, aims_of
from splitbrain.harness.batch.campaign._search.clients import CLIENTS, CROWDS, in_bytes, within_limits, without_backlog
from splitbrain.harness.batch.campaign._search.drafting import Draft, drafts
from splitbrain.harness.batch.campaign._search.loads import by_sight_of_losses
from splitbrain.harness.batch.campaign._search.plans import plan_of
from splitbrain.harness.batch.campaign._search.schedule import (
    RATES,
    Conditions,
    Load,
    RandomSchedule,
    Schedule,
    TrialSchedule,
)
from splitbrain.harness.batch.campaign._search.search_space import SearchSpace
from splitbrain.harness.contracts._documents.fields import JsonObject
from splitbrain.harness.contracts._load.arrivals import RACING
from splitbrain.harness.contracts._load.traits import traits_of
from splitbrain.harness.contracts._no_claim import NO_CLAIM
from splitbrain.harness.contracts.randomness import Streams
from splitbrain.harness.contracts.workload import LOST_WRITES
from splitbrain.harness.running.planning.plan import Plan, PluginSpec

_LOAD_S, _COMMANDS_S = 2.0, 5.0
"""The duration of the load without faults. Test commands get longer, so that periodic jobs make their calls."""

_REHEARSAL_S, _REHEARSAL_EXTENSION_S = 3.0, 20.0
"""The load of the rehearsal ends a second after its kill, unless it must wait for the system to serve again."""

_SYNCS = {"sync_ms_min": 0.5, "sync_ms_max": 2}
"""The simulator tracks the disks of real programs only if syncs take this long, or a fault needs them."""

_SYNCS_OF_RACES = {"sync_ms_min": 1, "sync_ms_max": 8}
"""A commit then outlasts a round trip, so that other requests can overtake it."""

_QUIET = RandomSchedule(
    "no-faults",
    load=Load(rates=RATES[:1], crowds=0, patience=0),
    conditions=Conditions(variants=0, is_harsh=False),
)

_CONTENDED = RandomSchedule(
    "contention",
    load=Load(rates=(300,), crowds=1, crowded_rates=(300,), patience=0, reveals=1, races=True),
    conditions=Conditions(nodes=(USUAL_NODES,), variants=0, is_harsh=True, noise=NOISE_OF_RACES),
)
"""This has half of the operations of the search's schedule of that name, so that the first faults come soon."""


class Intent(NamedTuple):
    """The experiments that a run is to make, as a run of the search would record them."""

    schedule: str
    claims: Sequence[str]
    aims: Aims


class FirstPlan(NamedTuple):
    """A plan of the first runs. Without an `intent`, the run only measures, and its pass is no evidence."""

    plan: Plan
    intent: Intent | None = None


def workloads_of(space: SearchSpace) -> list[str]:
    """Returns the workloads. Those that detect lost writes come first, because the first runs crash nodes."""
    return sorted(space.regimes, key=lambda workload: LOST_WRITES not in space.detects.get(workload, ()))


def quiet(space: SearchSpace, workload: str, seed: int) -> FirstPlan:
    """Returns a light load without faults."""
    plain = replace(_with_short_load(space, workload), revealing={})
    claims = [claim for claim in space.claims if claim.workload == workload]
    plan = plan_of(plain, Profile(), Draft(_QUIET, workload, space.bounds.nodes or 3, checked=claims), seed, 0)
    fields = {"extend": 10 * plan.time, "concurrency": CLIENTS[0]}
    return FirstPlan(_under_usual_conditions(space, plan).model_copy(update=fields))


def rehearsal(space: SearchSpace, workload: str, seed: int) -> FirstPlan:
    """Returns a few requests around a kill and a restart. If the claims or the options forbid that, it is `quiet`."""
    time_s = min(_REHEARSAL_S, space.bounds.time_s or _REHEARSAL_S)
    short = replace(_with_short_load(space, workload), bounds=replace(space.bounds, time_s=time_s))
    schedule = rehearsal_of(short)
    candidates = drafts(short, schedule, Streams(seed).stream("probe")) if scripts.fits(schedule, short.bounds) else []
    own = [draft for draft in candidates if draft.workload == workload]
    if not own:
        return quiet(space, workload, seed)
    draft = max(own, key=lambda draft: (not draft.has_stand_in, len(draft.checked)))
    plan = _under_usual_conditions(space, plan_of(short, Profile(), draft, seed, 0))
    fields = {"rehearse": True, "extend": _REHEARSAL_EXTENSION_S}
    return FirstPlan(plan.model_copy(update=fields), _intent(space, Profile(), draft))


def contended(space: SearchSpace, workload: str, profile: Profile) -> FirstPlan | None:
    """Returns a race of many clients for few keys, unless the claims or the campaign's options rule that out.

    A system that has had a rehearsal gets the largest crowd that it can afford, to show how many clients it admits.
    """
    seed = profile.first_seed
    candidates = drafts(space, _CONTENDED, Streams(seed).stream("probe"))
    own = [draft for draft in candidates if draft.workload == workload]
    if not (own and traits_of(workload).has_clients):
        return None
    draft = max(own, key=lambda draft: (draft.can_be_harsh, len(draft.checked)))
    plan = plan_of(_with_short_load(space, workload), Profile(), draft, seed, 0)
    plan = _under_usual_conditions(space, plan, _SYNCS_OF_RACES, NOISE_OF_RACES).model_copy(update={"extend": _LOAD_S})
    if profile.services:
        clients = max(CROWDS) if plan.concurrency in CROWDS else plan.concurrency
        plan = plan.model_copy(update={"concurrency": clients, "rehearse": False})
    plan = as_burst(without_backlog(profile, within_limits(space, profile, plan)), profile)
    return FirstPlan(plan, _intent(space, Profile(), draft))


def with_large_values(space: SearchSpace, workload: str, seed: int, size: str) -> FirstPlan:
    """Returns a run that shows whether the target accepts values of a size."""
    plan = quiet(space, workload, seed).plan
    fields = {"value_size": in_bytes(size), "time": 1.0, "extend": 2.0, "rehearse": False}
    return FirstPlan(plan.model_copy(update=fields))


def of_schedule(space: SearchSpace, profile: Profile, schedule: Schedule) -> FirstPlan | None:
    """Returns the first run of a schedule, unless no claim covers its faults."""
    assert not isinstance(schedule, TrialSchedule), "a trial has its own conditions"
    workloads = workloads_of(space)

    def shortcomings(draft: Draft) -> tuple[int, ...]:
        is_blind = schedule.load.symptom not in space.detects.get(draft.workload, ())
        is_mild = schedule.load.crowds > 0 and not draft.can_be_harsh
        return -len(draft.faults), is_blind, workloads.index(draft.workload), is_mild, -len(draft.checked)

    draft = min(drafts(space, schedule, Streams(profile.first_seed).stream("probe")), key=shortcomings, default=None)
    if draft is None:
        return None
    plan = plan_of(space, profile, draft, profile.first_seed, 0)
    plan = _under_usual_conditions(space, plan, noise=schedule.conditions.noise)
    return FirstPlan(plan, _intent(space, profile, draft))


def crashes(space: SearchSpace, profile: Profile, budget: float) -> FirstPlan | None:
    """Returns the run with stalls and restarts, unless no claim covers them or the user has chosen their timing."""
    first = of_schedule(space, profile, probe(space, profile, budget))
    return first if first and first.plan.script else None


def first_start(space: SearchSpace, profile: Profile) -> FirstPlan | None:
    """Returns the run that loses the unsynced files of the first start, if the system was seen to sync any others."""
    first = of_schedule(space, profile, early_power_loss(space, profile)) if profile.syncing else None
    return first if first and first.plan.script else None


def failover(space: SearchSpace, profile: Profile) -> FirstPlan | None:
    """Returns the run that measures the failover, unless the user has chosen the timing or excluded its faults.

    If no claim covers any of those faults, the plan has no claim.
    """
    schedules = failover_probes(space, profile)
    space = replace(space, bounds=replace(space.bounds, time_s=None))  # the wait decides how long the run takes
    schedules = [schedule for schedule in schedules if scripts.fits(schedule, space.bounds)]
    workloads = by_sight_of_losses(workload for workload in space.regimes if traits_of(workload).has_clients)
    # With the usual options, the run also shows what the failover costs, in a way that later runs can repeat.
    space = replace(space, loads={workload: [{}] for workload in workloads})
    random = Streams(profile.first_seed).stream("probe")
    for schedule in schedules:
        claimed = [draft for draft in drafts(space, schedule, random) if draft.workload in workloads]
        claimed.sort(key=lambda draft: (workloads.index(draft.workload), -len(draft.checked)))
        if claimed:
            plan = plan_of(space, profile, claimed[0], profile.first_seed, 0)
            return FirstPlan(_as_situation(space, plan), _intent(space, profile, claimed[0]))
    nodes = space.bounds.nodes or USUAL_NODES
    for schedule, workload in product(schedules, workloads):
        fault = schedule.script[0].fault
        is_named = space.bounds.families is None or fault.name in space.bounds.families
        if is_named and space.admits(fault) and space.can_inject(fault, nodes):
            plan = plan_of(space, profile, Draft(schedule, workload, nodes, [fault]), profile.first_seed, 0)
            return FirstPlan(_as_situation(space, plan).model_copy(update={"expect": [NO_CLAIM]}))
    return None


def _intent(space: SearchSpace, profile: Profile, draft: Draft) -> Intent:
    return Intent(draft.schedule.name, [claim.id for claim in draft.checked], aims_of(space, profile, draft))


def _with_short_load(space: SearchSpace, workload: str) -> SearchSpace:
    time_s = min(_LOAD_S if traits_of(workload).has_clients else _COMMANDS_S, space.bounds.time_s or _COMMANDS_S)
    fewest = min(space.loads[workload], key=_key_count)  # few final reads
    return replace(space, bounds=replace(space.bounds, time_s=time_s), loads={workload: [fewest]})


def _key_count(options: JsonObject) -> float:
    keys = options.get("keys")
    return keys if isinstance(keys, int) else float("inf")


def _as_situation(space: SearchSpace, plan: Plan) -> Plan:
    """Returns the plan with the arrivals of a situation's run, because it fills a row of that table too."""
    arrivals = plan.arrivals if plan.arrivals == "fixed" else RACING
    return _under_usual_conditions(space, plan).model_copy(update={"arrivals": arrivals})


def _under_usual_conditions(
    space: SearchSpace, plan: Plan, syncs: Mapping[str, float] = _SYNCS, noise: Sequence[str] = ()
) -> Plan:
    """Returns the plan under mild conditions. Of its noise, it keeps only the given kinds."""
    kept = {option: value for option, value in plan.cluster.options.items() if option in noise}
    cluster = PluginSpec(name=plan.cluster.name, options={**syncs, **kept} if space.runs_programs else {})
    return plan.model_copy(update={"cluster": cluster})
