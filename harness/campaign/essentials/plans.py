# mypy: disallow-any-explicit
"""Plans the runs that do the essentials. Like the first runs, they use up no seed, and their experiments count."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from splitbrain.harness.basics.units import duration_s
from splitbrain.harness.contracts.aimed_faults import TRIGGER
from splitbrain.harness.contracts.checker import Claim
from splitbrain.harness.contracts.nemesis import ROLES
from splitbrain.harness.contracts.workload import LOST_WRITES
from splitbrain.harness.history.faults import covers
from splitbrain.harness.plans.plan import Plan, PluginSpec
from splitbrain.harness.search import catalogue, effects, load_traits, measuring, scripts, sweeps
from splitbrain.harness.search.candidates import Candidate, Candidates
from splitbrain.harness.search.catalogue import UNSYNCED
from splitbrain.harness.search.deployment_schedules import deployment_schedules
from splitbrain.harness.search.drafts import Draft, drafts
from splitbrain.harness.search.measuring import FirstPlan, Intent
from splitbrain.harness.search.open_sweeps import CrashSweeps
from splitbrain.harness.search.plans import OPERATIONS, plan_of, with_reused_disks
from splitbrain.harness.search.record import Essential
from splitbrain.harness.search.recorded_run import Run
from splitbrain.harness.search.schedule import (
    AT_RANDOM,
    Conditions,
    Load,
    RandomSchedule,
    Schedule,
    ScriptedSchedule,
    TrialSchedule,
    fault,
)
from splitbrain.harness.search.scripts import (
    UNTIL_A_FAILOVER,
    USUAL_NODES,
    Step,
    Subject,
    failover_probes,
    in_turn,
    within,
)
from splitbrain.harness.search.space import SearchSpace, measures_time, nodes_min
from splitbrain.harness.search.sweeps import CRASH_POINTS
from splitbrain.harness.verdicts.failovers import Ending

STOPS = "stops"
"""The name of the schedule that kills, stops and pauses each role in turn."""

CONTENTION = "contention"
"""The name of the schedule with concurrent writes, which is also the variant of its load."""

RESTART_WITH_TRAITS = "other-loads"
"""The name of the schedule that restarts all nodes after large values or deletions."""

TOTAL_LOSS = "all unsynced data"
"""The variant of a power loss that discards all unsynced data."""

_STOPPING = ("kill", "power", "restart", "pause")
"""The faults of that schedule, in their order. Power losses have a run of their own.

A node may ignore its stop signal, and hold up the steps after it. A restart would undo whatever a pause has done.
"""

_PAUSE_S = 2.0
"""A pause outlasts the usual timeout of a request, so that the node returns to clients that have given up."""

_PAUSE_FAILOVERS = 2
"""The pause of a leader lasts as long as this many failovers. It counts only if the others have served meanwhile."""

_RATE = 40
"""The request rate around a fault."""

_RATE_OF_WORKERS = 150
"""The rate around the stop of a role that calls another. A worker that takes 10 ms for a job then always has one."""

_SERVICE_S, _DOWNTIME_S = 1.0, 0.1
"""The time for which a system serves between two stops, and the time for which a node stays down."""

_TIMEOUT_S_MIN = 0.15
"""Around a stop, clients wait until a request counts as slow. With less, a lasting slowdown would not show."""

_STALLS_MAX = 3
"""The dependencies that one run stalls. Each takes seconds of real time."""

_RATE_OF_TRAITS, _TRAITS_S = 15, 2.0
"""The request rate with large values or deletions, and its time before the restart. That writes a few megabytes."""

_KEYS_OF_TRAITS = 5
"""The keys of that load. Each is read and probed on every node at the end, which is dear with large values."""

_CLAIMED_FAULT_S = 10.0
"""The time for which a stated claim must hold under a fault. It is the mean duration of a fault in a plan or a gate."""

_Generated = RandomSchedule | ScriptedSchedule


def is_possible(subject: Subject, essential: Essential) -> bool:
    """Returns whether a claim covers an essential, and the options and the cluster allow it."""
    return _schedule(subject, [essential]) is not None


def plans_for_missing(subject: Subject, missing: Sequence[Essential], runs: Sequence[Run]) -> list[FirstPlan]:
    """Returns plans for some essentials, which share them where they can.

    The runs of the others judge most claims too, so a claim gets its own at once only if it needs mild conditions.
    """
    due = [essential for essential in missing if not essential.claim or _needs_mild_run(subject, essential)] or missing
    groups: dict[object, list[Essential]] = {}
    for essential in due:
        groups.setdefault(_shared_run(essential), []).append(essential)
    in_order = sorted(groups.values(), key=lambda group: _is_stop(group[0]))
    planned = (_plan(subject, group, runs) for group in in_order)
    return [first for first in planned if first]


def _shared_run(essential: Essential) -> object:
    """Returns a value that is equal for the essentials that one run can do."""
    if _is_stop(essential):  # a power loss waits for unsynced data, and would come after the pause
        return STOPS, essential.family == "power"
    if essential.kind in ("crash-points", "claim"):
        return essential.kind, essential.family, essential.workload
    if essential.kind == "deployment":  # one script moves several roles
        return essential.variant
    return essential


def _is_stop(essential: Essential) -> bool:
    return essential.kind == "fault" and essential.family in _STOPPING and not essential.workload


def _claims_of(space: SearchSpace, essentials: Sequence[Essential]) -> list[Claim]:
    named = {(essential.workload, essential.claim) for essential in essentials}
    return [claim for claim in space.claims if (claim.workload, claim.id) in named]


def _needs_mild_run(subject: Subject, essential: Essential) -> bool:
    return any(map(measures_time, _claims_of(subject.space, [essential])))


def _plan(subject: Subject, essentials: Sequence[Essential], runs: Sequence[Run]) -> FirstPlan | None:
    """Each earlier run of the schedule advances the seed."""
    schedule = _schedule(subject, essentials)
    if schedule is None:
        return None
    earlier = [run for run in runs if run.schedule == schedule.name]
    if essentials[0].kind == "crash-points":
        return _sweep_of_points(subject, essentials, earlier)
    profile = subject.profile.model_copy(update={"first_seed": subject.profile.first_seed + len(earlier)})
    first = measuring.first_plan_of(_covering(subject.space, essentials[0]), profile, schedule)
    if first is None:
        return None
    plan = with_reused_disks(subject.space, profile, first.plan)
    fields = {"extend": plan.extend + _grace_s(subject, plan)}
    if schedule.name == STOPS:
        fields["timeout"] = max(plan.timeout, _TIMEOUT_S_MIN)
    return first._replace(plan=plan.model_copy(update=fields))


def _grace_s(subject: Subject, plan: Plan) -> float:
    """Returns the time by which nodes that ignore their stop signals hold up a script."""
    stops = sum(entry.family == "restart" for entry in plan.script)
    return stops * max(node.stop_grace_s for node in subject.system.nodes)


def _covering(space: SearchSpace, essential: Essential) -> SearchSpace:
    """Keeps the claims that cover an essential's fault, so that no other fault stands in for it."""
    claims = (claim for claim in space.claims if essential.workload in ("", claim.workload))
    return replace(
        space, claims=[one for one in claims if not essential.family or covers(one.nemeses, essential.family)]
    )


def _schedule(subject: Subject, essentials: Sequence[Essential]) -> _Generated | None:
    """Returns a schedule whose runs can have the first of some essentials. Its load hides no loss."""
    space = _covering(subject.space, essentials[0])
    for schedule in _schedules(subject, essentials):
        if any(_can_do(draft, essentials[0]) for draft in drafts(space, schedule, subject.random)):
            return replace(schedule, load=replace(schedule.load, reveals=1))
    return None


def _can_do(draft: Draft, essential: Essential) -> bool:
    has_claim = essential.claim in ("", *(claim.id for claim in draft.checked))
    return has_claim and essential.family in ("", *draft.families)


def _schedules(subject: Subject, essentials: Sequence[Essential]) -> Iterator[_Generated]:
    """Yields alternatives, the best first. Mild ones follow for a target that has only claims about time."""
    essential = essentials[0]
    schedules: Sequence[Schedule]
    match essential.kind:
        case "contention":
            schedules = [catalogue.contention_schedule(subject)]
        case "crash-points":
            schedules = sweeps.crash_point_schedules(subject)[:1]
        case "lost-replies":
            schedules = sweeps.request_schedules(subject)[:1]
        case "lost-requests":
            schedules = [sweeps.lost_requests(subject)]
        case "majority":
            schedules = [sweeps.damaged_majority(subject, essential.role, essential.outcomes)]
        case "deployment":
            schedules = [
                schedule for schedule in deployment_schedules(subject) if _aims_at(subject, schedule, essential)
            ]
        case "load":
            schedules = [_restart_with_traits(essential)]
        case "claim":
            schedules = [_of_claims(subject, essentials)]
        case _ if essential.variant == UNTIL_A_FAILOVER:
            schedules = failover_probes(subject.space, subject.profile)[:1]
        case _:
            schedules = [_of_fault(subject, essentials, is_harsh) for is_harsh in (True, False)]
    yield from (schedule for schedule in schedules if not isinstance(schedule, TrialSchedule))


def _aims_at(subject: Subject, schedule: Schedule, essential: Essential) -> bool:
    """Returns whether a run of a schedule aims at the variant and the role of an essential."""
    own = (draft for draft in drafts(subject.space, schedule, subject.random) if not draft.has_stand_in)
    aims = (aim for draft in own for aim in effects.aims_of(subject.space, subject.profile, draft).disturbances)
    return any(aim.variant == essential.variant and essential.role in ("", *aim.place.roles) for aim in aims)


def _restart_with_traits(essential: Essential) -> _Generated:
    """All nodes crash together, because one that kept its data in memory would repair the others.

    The size of the values is lowered to what the system accepts.
    """
    load = Load(
        rates=(_RATE_OF_TRAITS,),
        crowds=0,
        symptom=LOST_WRITES,
        sizes=[load_traits.LARGE_SIZE] if set(essential.traits) - {load_traits.DELETIONS} else [],
        churns=True,
        keys_max=_KEYS_OF_TRAITS,
    )
    crash = Step(fault(essential.family, targets="all"), _DOWNTIME_S, "short outage", _TRAITS_S)
    conditions = Conditions(nodes=(USUAL_NODES,), variants=0, is_harsh=True, synced_setups=1)
    return ScriptedSchedule(RESTART_WITH_TRAITS, in_turn([crash]), load=load, conditions=conditions)


def _of_claims(subject: Subject, essentials: Sequence[Essential]) -> _Generated:
    """Returns a mild run, in which every claim is judged. Its fault outlasts the grace period of each."""
    family = essentials[0].family
    load = Load(rates=(_RATE,), crowds=0, patience=0)
    conditions = Conditions(nodes=(max(USUAL_NODES, nodes_min(family or "kill")),), variants=0, is_harsh=False)
    if family not in ("kill", "power", "partition", "pause"):
        parts = [[fault(family)]] if family else []
        return RandomSchedule("stated-claims", parts, variant=AT_RANDOM, load=load, conditions=conditions)
    claims = _claims_of(subject.space, essentials)
    grace_s = max(duration_s(claim.expect.options.get("after", 0)) for claim in claims)
    aimed = scripts.at_primary(subject.space, subject.profile, family) if subject.groups else fault(family)
    warm_up_s = scripts.failover_warm_up_s(subject.space) if subject.groups else _SERVICE_S
    step = Step(aimed, grace_s + _CLAIMED_FAULT_S, "long outage", warm_up_s)
    return ScriptedSchedule("stated-claims", in_turn([step]), load=load, conditions=conditions)


def _of_fault(subject: Subject, essentials: Sequence[Essential], is_harsh: bool) -> _Generated:
    family = essentials[0].family
    load = Load(rates=(_RATE,), crowds=0, is_impatient=True, symptom=LOST_WRITES)
    conditions = Conditions(
        nodes=(max(USUAL_NODES, nodes_min(family)),), variants=0, is_harsh=is_harsh, synced_setups=1
    )
    if family in _STOPPING:
        if any(link.caller == essential.role for link in subject.dependencies for essential in essentials):
            load = replace(load, rates=(_RATE_OF_WORKERS,), operations=OPERATIONS)
        return ScriptedSchedule(STOPS, in_turn(_stops(subject, essentials)), load=load, conditions=conditions)
    if family == "dependency" and subject.dependencies:
        busiest = sorted(subject.dependencies, key=lambda link: -link.calls)[:_STALLS_MAX]
        return ScriptedSchedule("probe", in_turn(map(scripts.link_stall, busiest)), load=load, conditions=conditions)
    return RandomSchedule("one-family", [[fault(family)]], variant=AT_RANDOM, load=load, conditions=conditions)


def _stops(subject: Subject, essentials: Sequence[Essential]) -> list[Step]:
    in_order = sorted(essentials, key=lambda essential: _STOPPING.index(essential.family))
    return [_stop(subject, essential) for essential in in_order for _ in range(essential.times)]


def _stop(subject: Subject, essential: Essential) -> Step:
    """Returns a stop of a role. A group also gets the time to agree on a leader before it."""
    is_group = any(essential.role in group or not subject.has_roles for group in subject.groups)
    after_s = _SERVICE_S + subject.restart_s + (subject.recovery_s if is_group else 0)
    lasts_s = _pause_s(subject, is_group) if essential.family == "pause" else _DOWNTIME_S
    return Step(_stopping_fault(subject, essential, is_group), lasts_s, essential.variant or "short outage", after_s)


def _pause_s(subject: Subject, is_group: bool) -> float:
    """A longer pause might not fit into a load whose length the user has set, and no stop would then be tried."""
    if not is_group or subject.profile.failover_ending is not Ending.FAILOVER or subject.space.bounds.time_s:
        return _PAUSE_S
    return max(_PAUSE_S, subject.waiting_s(_PAUSE_FAILOVERS * (subject.profile.failover_s or 0)))


def _stopping_fault(subject: Subject, essential: Essential, is_group: bool) -> PluginSpec:
    """A group loses one member, if possible its leader. A power loss hits all, so that none can repair the others."""
    whole_role = subject.system.roles[essential.role] if essential.role else "all"
    if essential.family == "power":
        loss = {"loses": "all"} if subject.space.bounds.cluster == "sim" else {}
        after_early_reply = {"aim": UNSYNCED} if subject.space.runs_programs else {}
        return fault("power", targets=whole_role, **loss, **after_early_reply)
    if not is_group:
        return fault(essential.family, targets=whole_role)
    member = "primaries" if subject.profile.failover_ending is Ending.FAILOVER else "one"
    return within([essential.role], essential.family, targets=member)


def _sweep_of_points(subject: Subject, essentials: Sequence[Essential], earlier: Sequence[Run]) -> FirstPlan:
    """Returns the next run of the search's first sweep of crash points, which the search then continues.

    Each has the short form of a first run. Later ones add operator commands, and cost several times as much.
    An essential's workload hits the points again that only another has hit, because it may write other data there.
    """
    family, workload, profile = essentials[0].family, essentials[0].workload, subject.profile
    space = _covering(subject.space, essentials[0])
    own = [run for run in earlier if run.attempt and run.attempt.part == 0 and workload in ("", run.workload)]
    sweep = CrashSweeps(profile)
    for run in own:
        sweep.learn(run, None)
    candidates = [one for one in Candidates(space, profile).of((CRASH_POINTS, 0), depth=0) if _sweeps(one, family)]
    best = min(candidates, key=lambda candidate: (candidate.shortfalls, -len(candidate.claims)))
    plan = plan_of(space, profile, sweep.draft_of(best), profile.first_seed + len(own), best.depth)
    if workload or not sweeps.is_store(space, profile):
        plan = _after_first_start(plan)
    if roles := [essential.role for essential in essentials if essential.role]:
        plan = effects.with_options(plan, family, **{ROLES: roles})
    return FirstPlan(sweep.plan(best, plan), Intent(CRASH_POINTS, best.claims, best.aims))


def _sweeps(candidate: Candidate, family: str) -> bool:
    return any(fault.name == family and effects.is_sweep_of_points(fault) for fault in candidate.draft.faults)


def _after_first_start(plan: Plan) -> Plan:
    """Spares the first start. With several nodes it would use up the hits, and few clusters promise to survive that."""
    for sweep in filter(effects.is_sweep_of_points, plan.nemeses):
        plan = effects.with_options(plan, sweep.name, trigger=sweep.options[TRIGGER] | {"first_start": False})
    return plan
