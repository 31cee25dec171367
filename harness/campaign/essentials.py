# mypy: disallow-any-explicit
"""The essentials: the short list of work without which `splitbrain test` does not pass.

This module derives the list, plans the runs for it, and says from the record what is done. `phases` executes them.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from random import Random
from signal import SIGTERM

from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.campaign.coverage import family_in_words
from splitbrain.harness.campaign.recording import record_of_build
from splitbrain.harness.contracts.abilities import CLIENTS
from splitbrain.harness.contracts.aimed_faults import TRIGGER, is_in_start
from splitbrain.harness.contracts.workload import LOST_WRITES, traits_of
from splitbrain.harness.documents.campaign import EssentialDocument
from splitbrain.harness.history.faults import covers
from splitbrain.harness.plans.factories import make
from splitbrain.harness.plans.plan import Plan, PluginSpec
from splitbrain.harness.search import catalogue, effects, measuring, scripts, sweeps
from splitbrain.harness.search.candidates import Candidates, Outcome, claimed_families, outcomes
from splitbrain.harness.search.catalogue import UNSYNCED
from splitbrain.harness.search.drafts import drafts
from splitbrain.harness.search.experiments import Disturbance, PlaceKind
from splitbrain.harness.search.measuring import FirstPlan, Intent, workloads_of
from splitbrain.harness.search.open_sweeps import CrashSweeps
from splitbrain.harness.search.plans import OPERATIONS, plan_of, with_reused_disks
from splitbrain.harness.search.profile import Profile
from splitbrain.harness.search.record import FIRST_RUNS, Essential, Record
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
from splitbrain.harness.search.space import SearchSpace, expanded_families, nodes_min
from splitbrain.harness.search.sweeps import CRASH_POINTS, SWEEP
from splitbrain.harness.verdicts.failovers import Ending

# Derives the essentials from what a system was seen to do.
#
# An essential is listed only if a claim covers it, the options allow it, and the cluster can inject it.

_CRASHES = 3
"""How often a role is stopped in each way. A single stop may come between two requests, and hit nothing."""

_POWER_LOSSES = 12
"""The power losses at the steps of a write. One that replaces a file has about six steps, so each gets two."""

_RESTARTS_COST = 4.0
"""The nominal CPU seconds that the restarts for either may cost. A program that is dear to restart gets fewer."""

_LOST_REPLIES = 3
"""A sweep begins with the requests that change data, and a caller seldom has more kinds of them on its main path."""


def checklist(space: SearchSpace, profile: Profile, runs: Sequence[Run]) -> list[Essential]:
    """Returns the essentials of a target. `runs` are those that count, and may show that an item does not apply."""
    subject = Subject(space, profile, 0, Random(profile.first_seed))
    roles = _stoppable_roles(subject, runs)
    choices = [
        _contention(subject),
        *(_kills(subject, role, len(roles)) for role in roles),
        *(_stop_signals(subject, role, len(roles)) for role in roles),
        _power_loss(subject, roles, runs),
        _lost_reply(subject, runs),
        _partition(subject, runs),
    ]
    for workload in _further_workloads(space):  # it may have code and files of its own
        choices.append(_with_workload(workload, _contention(subject)))
        own_runs = [run for run in runs if run.workload == workload]
        choices.append(_with_workload(workload, _losses_of_data(subject, roles, own_runs)))
    essentials = [essential for choice in choices if (essential := _first_possible(subject, choice))]
    essentials += _other_faults(subject, essentials)
    return essentials if profile.services and not profile.pending else [FIRST_RUNS, *essentials]


def _first_possible(subject: Subject, alternatives: Iterator[Essential]) -> Essential | None:
    return next((essential for essential in alternatives if is_possible(subject, essential)), None)


def _has_clients(subject: Subject) -> bool:
    return any(traits_of(workload).has_clients for workload in subject.space.regimes)


def _contention(subject: Subject) -> Iterator[Essential]:
    if _has_clients(subject):  # test commands set their own pace
        yield Essential("contention", "concurrent writes", variant=CONTENTION)


def _stoppable_roles(subject: Subject, runs: Sequence[Run]) -> list[str]:
    """Returns the busy roles, callers first. Once a fault has ended a load, those with test commands are left out."""
    roles = [role for role in subject.crashing_roles if role in _busy_roles(subject)]
    if not any(run.has_missed_load for run in runs):
        return roles
    target = make("targets", subject.space.target)
    commands = target.command_suite(subject.system.names).commands
    hosts = {subject.system.node(name).role for command in commands for name in command.nodes}
    return [role for role in roles if role not in hosts]


def _busy_roles(subject: Subject) -> set[str]:
    """Returns the roles that serve clients, have connections or sync files. Without any connection seen, all count."""
    profile, nodes = subject.profile, subject.system.nodes
    connected = {role for link in profile.dependencies for role in (link.caller, link.callee)}
    if not connected:
        return {node.role for node in nodes if not node.idle}
    entries = {service.role for service in profile.services if service.is_entry}
    return {*connected, *entries, *subject.stores, *(role for group in subject.groups for role in group)}


def _named(subject: Subject, role: str) -> str:
    """Returns "" for the only role of a system, which needs no mention."""
    return role if subject.has_roles else ""


def _affordable(subject: Subject, wanted: int, roles: int = 1) -> int:
    """Returns how often each of some roles is restarted. A real cluster has no costs, and its restarts take long."""
    costs = subject.profile.costs
    if costs is None:
        return 1
    return min(max(int(_RESTARTS_COST / roles / costs.restart), 1), wanted) if costs.restart else wanted


def _repeated(subject: Subject, noun: str, plural: str, family: str, role: str, roles: int = 1) -> Essential:
    times = _affordable(subject, _CRASHES, roles)
    return Essential("fault", f"{times} {plural}" if times > 1 else f"a {noun}", family, role, times=times)


def _kills(subject: Subject, role: str, roles: int) -> Iterator[Essential]:
    yield _repeated(subject, "kill", "kills", "kill", _named(subject, role), roles)


def _stop_signals(subject: Subject, role: str, roles: int) -> Iterator[Essential]:
    signals = {node.stop_signal for node in subject.system.nodes if node.role == role}
    noun = "SIGTERM" if signals == {SIGTERM} else "planned stop"
    yield _repeated(subject, noun, f"{noun}s", "restart", _named(subject, role), roles)


def _power_loss(subject: Subject, roles: Sequence[str], runs: Sequence[Run]) -> Iterator[Essential]:
    """A store that never syncs loses most. Pure callers are left out, because a kill does as much to them."""
    yield from _power_losses_during_writes(subject, roles, runs)
    callees = [link.callee for link in subject.dependencies]
    holders = [role for role in roles if role in callees or not callees]
    for role in sorted(holders, key=callees.count, reverse=True):
        yield _repeated(subject, "power loss", "power losses", "power", _named(subject, role) if callees else "")


def _power_losses_during_writes(subject: Subject, roles: Sequence[str], runs: Sequence[Run]) -> Iterator[Essential]:
    if not set(roles).isdisjoint((*subject.stores, *subject.profile.renaming)):
        times = _affordable(subject, _POWER_LOSSES)
        during_writes = Essential("crash-points", "power losses during writes", "power", times=times)
        if _may_apply(during_writes, CRASH_POINTS, runs):
            yield during_writes


def _lost_reply(subject: Subject, runs: Sequence[Run]) -> Iterator[Essential]:
    """A cluster that cannot lose a single reply stalls the connections instead, until the caller has given up."""
    lost_replies = Essential("lost-replies", "lost replies", "sweep", variant="lose-reply", times=_LOST_REPLIES)
    if any(not link.is_quiet for link in subject.dependencies) and _may_apply(lost_replies, SWEEP, runs):
        yield lost_replies
        yield Essential("fault", "a stalled call", "dependency")


def _may_apply(sweep: Essential, schedule: str, runs: Sequence[Run]) -> bool:
    """Returns False if sweeps have had nothing to hit under the load, as when a program only syncs while it starts.

    A sweep also knows the places that were passed before it began, such as those of a first request.
    """
    sweeps = [run for run in runs if run.schedule == schedule and run.ops and not (run.is_broken or run.failures)]
    has_hit = any(sweep.family in run.applied for run in sweeps)
    return not sweeps or (has_hit and has_place(sweep, sweeps))


def _partition(subject: Subject, runs: Sequence[Run]) -> Iterator[Essential]:
    """If another node can take over, the partition must last until it has. Nodes that never talk are no peers."""
    loaded = [run for run in runs if run.ops and not run.is_broken]
    if loaded and all(run.is_unconnected for run in loaded):
        return
    if subject.groups or subject.profile.failover_ending is not None:
        if subject.profile.has_elections and _has_clients(subject):
            yield Essential("fault", "a partition until a failover", "partition", variant=UNTIL_A_FAILOVER)
        yield Essential("fault", "a partition", "partition")


def _further_workloads(space: SearchSpace) -> list[str]:
    """Returns the workloads, but the first, that the user has described or named. Bundled targets have too many."""
    is_users_choice = space.bounds.workloads or (space.has_programs and not space.is_database)
    others = workloads_of(space)[1:] if is_users_choice else []
    return [workload for workload in others if traits_of(workload).has_clients]


def _with_workload(workload: str, alternatives: Iterator[Essential]) -> Iterator[Essential]:
    for essential in alternatives:
        yield replace(essential, text=f"{essential.text} with the workload {workload}", workload=workload)


def _losses_of_data(subject: Subject, roles: Sequence[str], runs: Sequence[Run]) -> Iterator[Essential]:
    """Yields the faults that can lose a workload's data, the strongest first."""
    yield from _power_losses_during_writes(subject, roles, runs)
    for family, noun in (("power", "a power loss"), ("kill", "a kill"), ("partition", "a partition")):
        yield Essential("fault", noun, family)


def _other_faults(subject: Subject, essentials: Sequence[Essential]) -> list[Essential]:
    """Returns the further faults that `--nemesis` names. Without it, a list that has no fault gets any one."""
    listed = {essential.family for essential in essentials if essential.family}
    families = (family for family in claimed_families(subject.space) if family not in listed)
    others = (Essential("fault", family_in_words(family), family) for family in families)
    possible = (essential for essential in others if is_possible(subject, essential))
    if expanded_families(subject.space.bounds.families or ()):
        return list(possible)
    return [] if listed else list(possible)[:1]


# The runs that do the essentials. Like the first runs, they use up no seed, and their experiments count.

STOPS = "stops"
"""The name of the schedule that kills and stops each role in turn."""

_STOPPING = ("kill", "power", "restart")
"""The faults of that schedule, in their order. A node may ignore its stop signal, and hold up the steps after it."""

_RATE = 40
"""The request rate around a fault."""

_RATE_OF_WORKERS = 150
"""The rate around the stop of a role that calls another. A worker that takes 10 ms for a job then always has one."""

_SERVICE_S, _DOWNTIME_S = 1.0, 0.1
"""The time for which a system serves between two stops, and the time for which a node stays down."""

_STALLS_MAX = 3
"""The dependencies that one run stalls. Each takes seconds of real time."""

_Generated = RandomSchedule | ScriptedSchedule


def is_possible(subject: Subject, essential: Essential) -> bool:
    """Returns whether a claim covers an essential, and the options and the cluster allow it."""
    return _schedule(subject, [essential]) is not None


def plans_for_missing(subject: Subject, missing: Sequence[Essential], runs: Sequence[Run]) -> list[FirstPlan]:
    """Returns plans for some essentials. All stops share one. Each earlier run of a schedule advances its seed."""
    stops = [essential for essential in missing if _is_stop(essential)]
    groups = [[essential] for essential in missing if not _is_stop(essential)]
    planned = (_plan(subject, group, runs) for group in (*groups, stops) if group)
    return [first for first in planned if first]


def _is_stop(essential: Essential) -> bool:
    return essential.kind == "fault" and essential.family in _STOPPING and not essential.workload


def _plan(subject: Subject, essentials: Sequence[Essential], runs: Sequence[Run]) -> FirstPlan | None:
    schedule = _schedule(subject, essentials)
    if schedule is None:
        return None
    earlier = [run for run in runs if run.schedule == schedule.name]
    if essentials[0].kind == "crash-points":
        return _sweep_of_points(subject, essentials[0].workload, earlier)
    profile = subject.profile.model_copy(update={"first_seed": subject.profile.first_seed + len(earlier)})
    first = measuring.first_plan_of(
        _covering(subject.space, essentials[0].family, essentials[0].workload), profile, schedule
    )
    if first is None:
        return None
    plan = with_reused_disks(subject.space, profile, first.plan)
    return first._replace(plan=plan.model_copy(update={"extend": plan.extend + _grace_s(subject, plan)}))


def _grace_s(subject: Subject, plan: Plan) -> float:
    """Returns the time by which nodes that ignore their stop signals hold up a script."""
    stops = sum(entry.family == "restart" for entry in plan.script)
    return stops * max(node.stop_grace_s for node in subject.system.nodes)


def _covering(space: SearchSpace, family: str, workload: str = "") -> SearchSpace:
    """Keeps the claims that cover a fault, so that no other fault stands in for it. They may be of one workload."""
    claims = (claim for claim in space.claims if workload in ("", claim.workload))
    return replace(space, claims=[claim for claim in claims if not family or covers(claim.nemeses, family)])


def _schedule(subject: Subject, essentials: Sequence[Essential]) -> _Generated | None:
    """Returns a schedule whose runs can have the first of some essentials. Its load hides no loss."""
    family = essentials[0].family
    space = _covering(subject.space, family, essentials[0].workload)
    for schedule in _schedules(subject, essentials):
        if any(not family or family in draft.families for draft in drafts(space, schedule, subject.random)):
            return replace(schedule, load=replace(schedule.load, reveals=1))
    return None


def _schedules(subject: Subject, essentials: Sequence[Essential]) -> Iterator[_Generated]:
    """Yields alternatives, the best first. Mild ones follow for a target that has only claims about time."""
    essential = essentials[0]
    schedules: Sequence[Schedule]
    if essential.kind == "contention":
        schedules = [catalogue.contention_schedule(subject)]
    elif essential.kind == "crash-points":
        schedules = sweeps.crash_point_schedules(subject)[:1]
    elif essential.kind == "lost-replies":
        schedules = sweeps.request_schedules(subject)[:1]
    elif essential.variant:
        schedules = failover_probes(subject.space, subject.profile)[:1]
    else:
        schedules = [_of_fault(subject, essentials, is_harsh) for is_harsh in (True, False)]
    yield from (schedule for schedule in schedules if not isinstance(schedule, TrialSchedule))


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
    return Step(_stopping_fault(subject, essential, is_group), _DOWNTIME_S, "short outage", after_s)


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


def _sweep_of_points(subject: Subject, workload: str, earlier: Sequence[Run]) -> FirstPlan:
    """Returns the next run of the search's sweep of power losses, which the search then continues.

    Each has the short form of a first run. Later ones add operator commands, and cost several times as much.
    A given `workload` hits the points again that only another has hit, because it may write other data there.
    """
    space, profile = _covering(subject.space, "power", workload), subject.profile
    own = [run for run in earlier if run.attempt and run.attempt.part == 0 and workload in ("", run.workload)]
    sweep = CrashSweeps(profile)
    for run in own:
        sweep.learn(run, None)
    candidates = Candidates(space, profile).of((sweeps.CRASH_POINTS, 0), depth=0)
    best = min(candidates, key=lambda candidate: (candidate.shortfalls, -len(candidate.claims)))
    fresh = plan_of(space, profile, sweep.draft_of(best), profile.first_seed + len(own), best.depth)
    has_first_start = sweeps.is_store(space, profile) and not workload
    plan = sweep.plan(best, fresh if has_first_start else _after_first_start(fresh))
    return FirstPlan(plan, Intent(sweeps.CRASH_POINTS, best.claims, best.aims))


def _after_first_start(plan: Plan) -> Plan:
    """Spares the first start. With several nodes it would use up the hits, and few clusters promise to survive that."""
    [power] = plan.nemeses
    return effects.with_options(plan, power.name, trigger=power.options[TRIGGER] | {"first_start": False})


# Says which essentials the runs of a record have done.
#
# A fault counts only if it took effect at the essential's place, in a run that passed. The pass rule ensures that the
# system served requests in that run, and recovered.

CONTENTION = "contention"
"""The name of the schedule with concurrent writes, which is also the variant of its load."""

_SWEEPS = ("crash-points", "lost-replies")


def essential_documents(record: Record, call: int) -> list[EssentialDocument]:
    """Returns the items of `essentials` in the JSON document of invocation number `call`."""
    essentials = record.calls[call].essentials if call < len(record.calls) else ()
    runs = counted_runs(record, call) if essentials else ()
    return [_document(essential, is_done(essential, runs)) for essential in essentials]


def _document(essential: Essential, done: bool) -> EssentialDocument:
    return {
        "text": essential.text,
        "family": essential.family,
        "role": essential.role,
        "is_done": done,
        "obstacle": "" if done else essential.obstacle,  # the search may have done it later
    }


def are_essentials_done(record: Record, call: int) -> bool:
    """Returns whether no essential of invocation number `call` is missing."""
    return all(essential["is_done"] for essential in essential_documents(record, call))


def counted_runs(record: Record, call: int) -> list[Run]:
    """Returns the runs that count for an invocation: those of its build, and with its cluster and other options.

    A real cluster does not reveal a change of its programs. There, the list begins anew once it has had a result.
    """
    bounds = record.calls[call].bounds
    build = record_of_build(record, call).runs
    counted: list[Run] = []
    for number, invocation in enumerate(record.calls[: call + 1]):
        if invocation.bounds != bounds:
            continue
        counted += [run for run in build if run.call == number]
        if number < call and bounds.get("cluster", "sim") != "sim" and _has_result(invocation.essentials, counted):
            counted = []
    return counted


def _has_result(essentials: Iterable[Essential], runs: Sequence[Run]) -> bool:
    has_found_something = any(run.failures or run.is_unexplained_outage for run in runs)
    return has_found_something or all(is_done(essential, runs) for essential in essentials)


def is_done(essential: Essential, runs: Sequence[Run]) -> bool:
    return hits_needed(essential, runs) == 0


def hits_needed(essential: Essential, runs: Sequence[Run]) -> int:
    """Returns how many more hits an essential needs. A sweep needs none once it has hit all that it has seen."""
    hits: Counter[Disturbance] = Counter()
    for run in runs:
        hits.update(_judged_hits(essential, run))
    if essential.kind in _SWEEPS and hits and all(hits.values()):
        return 0
    return max(essential.times - hits.total(), 0)


def has_place(essential: Essential, runs: Iterable[Run]) -> bool:
    """Returns whether a run has shown a place at which the essential is possible, whatever its verdict."""
    counts = (count for run in runs if run.attempt for count in run.attempt.faults)
    return any(_is_instance(essential, count.disturbance) for count in counts)


def _judged_hits(essential: Essential, run: Run) -> dict[Disturbance, int]:
    """Returns how often a passing run has hit each place of an essential that it has seen."""
    if run.verdict is not Verdict.PASS or essential.workload not in ("", run.workload):
        return {}
    judged = {experiment.disturbance for experiment, outcome in outcomes(run) if outcome is Outcome.PASSED}
    seen = {count.disturbance: count.times for count in run.attempt.faults} if run.attempt else dict.fromkeys(judged, 1)
    return {fault: times for fault, times in seen.items() if _is_instance(essential, fault)} if judged else {}


def _is_instance(essential: Essential, disturbance: Disturbance) -> bool:
    family, variant, place = disturbance
    if family != essential.family or essential.variant not in ("", variant):
        return False
    match essential.kind:
        case "first-runs":
            return False
        case "crash-points":
            return place.kind is PlaceKind.CRASH_POINT and not is_in_start(place.name)
        case "lost-replies":
            return place.kind is PlaceKind.REQUEST and place.role != CLIENTS
    # A sweep counts each hit twice: at its own place, and at the role.
    return not place.is_swept and (not essential.role or essential.role in place.roles)
