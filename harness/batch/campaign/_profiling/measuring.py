"""The short runs with which a campaign begins. They yield its profile.

Together they cost at most `MEASURING_MAX`, apart from the one that measures the failover, on which many plans depend.
"""

from __future__ import annotations

from collections.abc import Callable, Generator, Sequence
from dataclasses import replace
from itertools import product
from typing import NamedTuple

from splitbrain.harness.batch._experiments import conduct
from splitbrain.harness.batch._judged_runs.judged_run import Observe
from splitbrain.harness.batch.campaign._costs.sizing import MEASURING_MAX, cost_s
from splitbrain.harness.batch.campaign._profiling.profile import Profile
from splitbrain.harness.batch.campaign._profiling.readings import Instruments, Readings, profile_of
from splitbrain.harness.batch.campaign._schedules import failover_probes, groups_of, probe
from splitbrain.harness.batch.campaign._schedules.subject import USUAL_NODES
from splitbrain.harness.batch.campaign._search import scripts
from splitbrain.harness.batch.campaign._search.clients import CLIENTS, LARGE_VALUES
from splitbrain.harness.batch.campaign._search.drafting import Draft, drafts
from splitbrain.harness.batch.campaign._search.loads import by_sight_of_losses
from splitbrain.harness.batch.campaign._search.plans import plan_of
from splitbrain.harness.batch.campaign._search.schedule import RATES, Conditions, Load, RandomSchedule
from splitbrain.harness.batch.campaign._search.search_space import SearchSpace
from splitbrain.harness.contracts._documents.fields import JsonObject
from splitbrain.harness.contracts._load.arrivals import RACING
from splitbrain.harness.contracts._load.traits import traits_of
from splitbrain.harness.contracts._no_claim import NO_CLAIM
from splitbrain.harness.contracts.randomness import Streams
from splitbrain.harness.contracts.workload import LOST_WRITES
from splitbrain.harness.running.planning.plan import Plan, PluginSpec

Execute = Callable[[Sequence[Plan], Observe[Readings | None]], Sequence[Readings | None]]
"""A function that runs plans with an observer. It returns what the observer saw, or None for a run that did not end."""

_LOAD_S, _COMMANDS_S = 2.0, 5.0
"""The duration of the load without faults. Test commands get longer, so that periodic jobs make their calls."""

_SYNCS = {"sync_ms_min": 0.5, "sync_ms_max": 2}
"""The simulator tracks the disks of real programs only if syncs take this long, or a fault needs them."""

_QUIET = RandomSchedule(
    "no-faults",
    load=Load(rates=RATES[:1], crowds=0, patience=0),
    conditions=Conditions(variants=0, is_harsh=False),
)


class Batch(NamedTuple):
    """Plans to run with `Instruments`. The failure of a trial is no finding: the target may not accept its requests."""

    plans: Sequence[Plan]
    is_trial: bool = False


def measure(menu: SearchSpace, first_seed: int, execute: Execute, try_out: Execute | None = None) -> Profile:
    """Executes the measuring runs, and returns what they showed. Without `try_out`, the trials are omitted."""

    def readings_of(batch: Batch) -> Sequence[Readings | None]:
        run = try_out if batch.is_trial else execute
        return run(batch.plans, Instruments) if run else [None] * len(batch.plans)

    return conduct(measuring_runs(menu, first_seed), readings_of)


def measuring_runs(space: SearchSpace, first_seed: int) -> Generator[Batch, Sequence[Readings | None], Profile]:
    """Yields workloads without faults, and then the probes with faults. The caller sends the readings of each batch.

    The first run shows what a run costs, and thereby which of the others the search can afford.
    """
    quiet = [_without_faults(space, workload, first_seed) for workload in _workloads(space)]
    seen = yield Batch(quiet[:1])
    readings = list(filter(None, seen))
    profile = profile_of(readings, first_seed)
    budget = _Budget(profile, spent=sum(run.spent.total for run in readings if run.spent))
    if not (readings and _are_workloads_alike(space, profile)):
        # Half of the budget is left for the probe, which shows more than another workload does.
        seen = yield Batch(budget.affordable(quiet[1:], share=0.5))
        readings += filter(None, seen)
        profile = profile_of(readings, first_seed)
    if not readings:
        return profile
    failover = _failover_probe(space, profile) if _may_fail_over(space, profile, readings[0]) else []
    seen = yield Batch([*budget.affordable(_probes(space, profile, budget.left)), *failover])
    profile = profile_of([*readings, *filter(None, seen)], first_seed)
    if space.runs_programs and not groups_of(space, profile):
        large = budget.affordable([_with_large_values(plan) for plan in quiet if _has_large_values(space, plan)])
        seen = yield Batch(large, is_trial=True)
        working = tuple(plan.workload.name for plan, run in zip(large, seen, strict=True) if run and run.is_flawless)
        profile = profile.model_copy(update={"large_values": working})
    return profile


class _Budget:
    """What the remaining measuring runs may cost. There is no limit if the work of runs is not counted."""

    def __init__(self, profile: Profile, spent: float) -> None:
        self._profile = profile
        self.left = MEASURING_MAX - spent

    def affordable(self, plans: Sequence[Plan], share: float = 1) -> list[Plan]:
        """Returns the plans that fit into a share of what is left, and deducts their cost."""
        if self._profile.costs is None:
            return list(plans)
        reserved, kept = (1 - share) * self.left, []
        for plan in plans:
            cost = cost_s(plan, self._profile)
            if cost <= self.left - reserved:
                self.left -= cost
                kept.append(plan)
        return kept


def _workloads(space: SearchSpace) -> list[str]:
    """Returns the workloads. Those that detect lost writes come first, because the probe crashes nodes."""
    return sorted(space.regimes, key=lambda workload: LOST_WRITES not in space.detects.get(workload, ()))


def _are_workloads_alike(space: SearchSpace, profile: Profile) -> bool:
    """Returns whether other workloads would show nothing new. A group's connections do not depend on its load."""
    return space.runs_programs and len(profile.services) == 1 and bool(profile.groups)


def _has_large_values(space: SearchSpace, plan: Plan) -> bool:
    return plan.workload.name in space.large_values


def _with_large_values(plan: Plan) -> Plan:
    size = Plan.build({"target": "none", "value_size": LARGE_VALUES[-1]}).value_size
    return plan.model_copy(update={"value_size": size, "time": 1.0, "extend": 2.0})


def _key_count(options: JsonObject) -> float:
    keys = options.get("keys")
    return keys if isinstance(keys, int) else float("inf")


def _without_faults(space: SearchSpace, workload: str, seed: int) -> Plan:
    time_s = min(_LOAD_S if traits_of(workload).has_clients else _COMMANDS_S, space.bounds.time_s or _COMMANDS_S)
    fewest = min(space.loads[workload], key=_key_count)  # few final reads
    plain = replace(space, bounds=replace(space.bounds, time_s=time_s), revealing={}, loads={workload: [fewest]})
    claims = [claim for claim in space.claims if claim.workload == workload]
    plan = plan_of(plain, Profile(), Draft(_QUIET, workload, space.bounds.nodes or 3, checked=claims), seed, 0)
    fields = {"extend": 10 * time_s, "concurrency": CLIENTS[0]}
    return _under_usual_conditions(space, plan).model_copy(update=fields)


def _probes(space: SearchSpace, profile: Profile, budget: float) -> list[Plan]:
    """Returns the plan of the probe, unless no claim covers its faults or the user has chosen their timing."""
    candidates = drafts(space, probe(space, profile, budget), Streams(profile.first_seed).stream("probe"))
    workloads = _workloads(space)
    candidates.sort(key=lambda draft: (-len(draft.faults), workloads.index(draft.workload), -len(draft.checked)))
    plans = [plan_of(space, profile, draft, profile.first_seed, 0) for draft in candidates[:1]]
    return [_under_usual_conditions(space, plan) for plan in plans if plan.script]


def _may_fail_over(space: SearchSpace, profile: Profile, quiet: Readings) -> bool:
    """Returns whether the system has replicas. A primary and a standby in roles of their own form no group."""
    has_standby = space.has_promotion or (quiet.knows_primary and len(quiet.system.serving) > 1)
    return has_standby or bool(groups_of(space, profile))


def _failover_probe(space: SearchSpace, profile: Profile) -> list[Plan]:
    """Returns the plan that measures the failover, unless the user has chosen the timing or excluded its faults.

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
            return [_as_situation(space, plan_of(space, profile, claimed[0], profile.first_seed, 0))]
    nodes = space.bounds.nodes or USUAL_NODES
    for schedule, workload in product(schedules, workloads):
        fault = schedule.script[0].fault
        is_named = space.bounds.families is None or fault.name in space.bounds.families
        if is_named and space.admits(fault) and space.can_inject(fault, nodes):
            plan = plan_of(space, profile, Draft(schedule, workload, nodes, [fault]), profile.first_seed, 0)
            return [_as_situation(space, plan).model_copy(update={"expect": [NO_CLAIM]})]
    return []


def _as_situation(space: SearchSpace, plan: Plan) -> Plan:
    """Returns the plan with the arrivals of a situation's run, because it fills a row of that table too."""
    arrivals = plan.arrivals if plan.arrivals == "fixed" else RACING
    return _under_usual_conditions(space, plan).model_copy(update={"arrivals": arrivals})


def _under_usual_conditions(space: SearchSpace, plan: Plan) -> Plan:
    """Returns the plan under mild conditions. It reuses disks if most runs will, so that it costs what they do."""
    cluster = PluginSpec(name=plan.cluster.name, options=dict(_SYNCS) if space.runs_programs else {})
    return plan.model_copy(update={"cluster": cluster, "reuse_disks": space.reuses_disks})
