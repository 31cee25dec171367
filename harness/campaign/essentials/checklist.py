# mypy: disallow-any-explicit
"""Derives the essentials from what a system was seen to do, whatever its kind.

An essential is listed only if a claim covers it, the options allow it, and the cluster can inject it.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from math import ceil
from random import Random
from signal import SIGTERM

from splitbrain.harness.basics.plugins import claim_in_words, family_in_words
from splitbrain.harness.campaign.essentials.plans import CONTENTION, RESTART_WITH_TRAITS, TOTAL_LOSS, is_possible
from splitbrain.harness.contracts.aimed_faults import WHOLE, is_in_start
from splitbrain.harness.contracts.checker import Claim
from splitbrain.harness.contracts.workload import traits_of
from splitbrain.harness.explaining.words import joined
from splitbrain.harness.history.events import DEFAULT_CLAIMS
from splitbrain.harness.history.faults import covers
from splitbrain.harness.plans.factories import make
from splitbrain.harness.search import load_traits
from splitbrain.harness.search.candidates import claimed_families
from splitbrain.harness.search.demands import required_claims
from splitbrain.harness.search.deployment_schedules import NEW_ADDRESS, ONE_PROCESS
from splitbrain.harness.search.evidence import has_hit, has_place
from splitbrain.harness.search.measuring import workloads_of
from splitbrain.harness.search.profile import Profile
from splitbrain.harness.search.record import FIRST_RUNS, Essential
from splitbrain.harness.search.recorded_run import Run
from splitbrain.harness.search.scripts import (
    UNTIL_A_FAILOVER,
    Subject,
)
from splitbrain.harness.search.space import SearchSpace, expanded_families, measures_time
from splitbrain.harness.search.sweeps import CRASH_POINTS, DAMAGED_MAJORITY, LOST_REQUESTS, SWEEP

_CRASHES = 3
"""How often a role is stopped in each way. A single stop may come between two requests, and hit nothing."""

_CRASHES_IN_WRITES = 12
"""The crashes at the steps of a write, for all roles. Replacing a file has about six steps, so each gets two."""

_REPEATED_OUTCOMES = 3
"""The outcomes that are repeated on all members of a group. Those that a sweep sees first are the most common."""

_RESTARTS_COST = 4.0
"""The nominal CPU seconds that the restarts for one item may cost. A program that is dear to restart gets fewer."""

_LOST_MESSAGES = 3
"""A sweep begins with the requests that change data, and a caller seldom has more kinds of them on its main path."""


def checklist(space: SearchSpace, profile: Profile, runs: Sequence[Run]) -> list[Essential]:
    """Returns the essentials of a target. `runs` are those that count, and may show that an item does not apply."""
    subject = Subject(space, profile, 0, Random(profile.first_seed))
    roles = _stoppable_roles(subject, runs)
    # Each choice has alternatives, of which the first possible one is listed.
    choices: list[Iterable[Essential]] = [
        _contention(subject),
        *(_kills(subject, role, len(roles)) for role in roles),
        *(_stop_signals(subject, role, len(roles)) for role in roles),
        *([Essential("fault", "a pause", "pause", _named(subject, role))] for role in roles),
        *_total_losses(subject, roles),
        *([essential] for essential in _crashes_during_writes(subject, roles, runs)),
        *([essential] for essential in _damaged_majorities(subject, runs)),
        *_lost_messages(subject, runs),
        _partition(subject, runs),
        *_other_loads(subject, runs),
        *([essential] for essential in _deployment_faults(subject, roles, runs)),
    ]
    for workload in _further_workloads(space):  # it may have code and files of its own
        choices.append(_with_workload(workload, _contention(subject)))
        own_runs = [run for run in runs if run.workload == workload]
        choices.append(_with_workload(workload, _losses_of_data(subject, roles, own_runs)))
    essentials = [essential for choice in choices if (essential := _first_possible(subject, choice))]
    essentials += _other_faults(subject, essentials)
    essentials += _stated_claims(subject, essentials)
    return essentials if profile.services and not profile.pending else [FIRST_RUNS, *essentials]


def _first_possible(subject: Subject, alternatives: Iterable[Essential]) -> Essential | None:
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
    """Returns the roles that serve clients, have connections or change files. If none is connected, all count."""
    profile, nodes = subject.profile, subject.system.nodes
    connected = {role for link in profile.dependencies for role in (link.caller, link.callee)}
    if not connected:
        return {node.role for node in nodes if not node.idle}
    entries = {service.role for service in profile.services if service.is_entry}
    return {*connected, *entries, *subject.writers, *(role for group in subject.groups for role in group)}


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


def _total_losses(subject: Subject, roles: Sequence[str]) -> Iterator[list[Essential]]:
    """Yields the power losses that discard all unsynced data, for each role that changes files.

    If none was seen to, the most called role gets them, or else the whole system. A kill does as much to a caller.
    """

    def of_role(role: str, roles: int = 1) -> Essential:
        return replace(_repeated(subject, "power loss", "power losses", "power", role, roles), variant=TOTAL_LOSS)

    callees = [link.callee for link in subject.dependencies]
    if writers := [role for role in roles if role in subject.writers]:
        yield from ([of_role(_named(subject, role), len(writers))] for role in writers)
    elif callees:
        yield [of_role(role) for role in sorted(roles, key=callees.count, reverse=True) if role in callees]
    elif roles:
        yield [of_role("")]


def _crashes_during_writes(subject: Subject, roles: Sequence[str], runs: Sequence[Run]) -> Iterator[Essential]:
    """Yields the crashes within the writes of each role that changes files.

    One outcome of a power loss is that of a kill, so kills are listed only for a claim that covers no power losses.
    """
    writers = [role for role in roles if role in subject.writers]
    for family in _crash_families(subject.space):
        for role in writers:
            times = _affordable(subject, ceil(_CRASHES_IN_WRITES / len(writers)), len(writers))
            text = f"{family_in_words(family)} during writes"
            essential = Essential("crash-points", text, family, _named(subject, role), times=times)
            if _may_apply(essential, CRASH_POINTS, runs):
                yield essential


def _damaged_majorities(subject: Subject, runs: Sequence[Run]) -> Iterator[Essential]:
    """Yields the repetition, on each group, of the power losses that have left a member with a part of a change.

    There is none once such a run has met none of those points again.
    """
    if any(run.schedule == DAMAGED_MAJORITY and run.ops and "power" not in run.applied for run in runs):
        return
    counts = (count for run in runs if run.attempt and run.schedule == CRASH_POINTS for count in run.attempt.faults)
    seen = dict.fromkeys(count.disturbance for count in counts if count.family == "power")
    partial = [one for one in seen if one.outcome not in ("", *WHOLE) and not is_in_start(one.place.name)]
    for role in (role for group in subject.groups for role in group):
        outcomes = [(one.place.name, one.outcome) for one in partial if one.place.role == role]
        if repeated := tuple(outcomes[: _affordable(subject, _REPEATED_OUTCOMES)]):
            text = "partial writes on all replicas"
            yield Essential("majority", text, "power", role, variant=DAMAGED_MAJORITY, outcomes=repeated)


def _crash_families(space: SearchSpace) -> list[str]:
    usable = [family for family in ("power", "kill") if family in claimed_families(space)]
    strongest = {next((family for family in usable if covers(claim.nemeses, family)), "") for claim in space.claims}
    return [family for family in usable if family in strongest]


def _lost_messages(subject: Subject, runs: Sequence[Run]) -> Iterator[list[Essential]]:
    """Yields the losses of requests and of replies between nodes.

    A cluster that cannot lose a single message stalls the connections between roles, until the caller has given up.
    """
    replies = Essential("lost-replies", "lost replies", "sweep", variant="lose-reply", times=_LOST_MESSAGES)
    requests = Essential("lost-requests", "lost requests", "sweep", variant="lose-request", times=_LOST_MESSAGES)
    has_calls = any(not link.is_quiet for link in subject.dependencies)
    if (has_calls or subject.groups) and _may_apply(replies, SWEEP, runs):
        yield [replies, *[Essential("fault", "a stalled call", "dependency")] * has_calls]
        yield [requests] if _may_apply(requests, LOST_REQUESTS, runs) else []


def _may_apply(sweep: Essential, schedule: str, runs: Sequence[Run]) -> bool:
    """Returns False if sweeps have had nothing to hit under the load, as when a program only syncs while it starts.

    A sweep also knows the places that were passed before it began, such as those of a first request. Only a sweep
    without any hit shows that those do not recur.
    """
    sweeps = [run for run in runs if run.schedule == schedule and sweep.family in run.nemeses]
    sweeps = [run for run in sweeps if run.ops and not (run.is_broken or run.failures)]
    was_in_vain = any(sweep.family not in run.applied for run in sweeps)
    return not sweeps or has_hit(sweep, sweeps) or (has_place(sweep, sweeps) and not was_in_vain)


def _other_loads(subject: Subject, runs: Sequence[Run]) -> Iterator[list[Essential]]:
    """Yields a restart after each trait of a load that the system accepts. Traits of one workload share an item.

    A trait that an earlier such run has lacked is ruled out, by `--value-size` or by the claims. It stays untried.
    """
    accepted = {
        name: load_traits.accepted(subject.space, subject.profile, name) for name in workloads_of(subject.space)
    }
    listed: set[str] = set()
    for workload in sorted(accepted, key=lambda name: -len(accepted[name])):
        earlier = [run for run in runs if (run.schedule, run.workload) == (RESTART_WITH_TRAITS, workload)]
        unlisted = [trait for trait in accepted[workload] if trait not in listed]
        listed.update(unlisted)
        if traits := tuple(trait for trait in unlisted if all(trait in run.traits for run in earlier)):
            text = f"a restart after {joined(traits)}"
            yield [Essential("load", text, family, workload=workload, traits=traits) for family in ("kill", "power")]


def _partition(subject: Subject, runs: Sequence[Run]) -> Iterator[Essential]:
    """If another node can take over, the partition must last until it has. Nodes that never talk are no peers."""
    loaded = [run for run in runs if run.ops and not run.is_broken]
    if loaded and all(run.is_unconnected for run in loaded):
        return
    if subject.groups or subject.profile.failover_ending is not None:
        if subject.profile.has_elections and _has_clients(subject):
            yield Essential("fault", "a partition until a failover", "partition", variant=UNTIL_A_FAILOVER)
        yield Essential("fault", "a partition", "partition")


def _deployment_faults(subject: Subject, roles: Sequence[str], runs: Sequence[Run]) -> Iterator[Essential]:
    """Yields the death of one worker and a new address, for each role that has workers or is called by its name.

    A run that has aimed at one in vain shows that it does not apply, as when callers know the address without a lookup.
    """
    completed = [run for run in runs if run.ops and not (run.is_broken or run.failures)]
    for role in roles:
        for variant, text in ((ONE_PROCESS, "a kill of one process"), (NEW_ADDRESS, "a change of the address")):
            essential = Essential("deployment", text, "kill", _named(subject, role), variant)
            if has_hit(essential, completed) or not has_place(essential, completed):
                yield essential


def _further_workloads(space: SearchSpace) -> list[str]:
    """Returns the workloads, but the first, that the user has described or named. Bundled targets have too many."""
    is_described = space.has_programs and not space.is_database
    is_users_choice = space.bounds.workloads or space.has_stated_claims or is_described
    others = workloads_of(space)[1:] if is_users_choice else []
    return [workload for workload in others if traits_of(workload).has_clients]


def _with_workload(workload: str, alternatives: Iterator[Essential]) -> Iterator[Essential]:
    for essential in alternatives:
        yield replace(essential, text=f"{essential.text} with the workload {workload}", workload=workload)


def _losses_of_data(subject: Subject, roles: Sequence[str], runs: Sequence[Run]) -> Iterator[Essential]:
    """Yields the faults that can lose a workload's data, the strongest first."""
    yield from _crashes_during_writes(subject, roles[::-1], runs)  # callees first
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


def _stated_claims(subject: Subject, essentials: Sequence[Essential]) -> Iterator[Essential]:
    """Yields each claim that the user has stated under the faults that could break it.

    Those are a crash, and a partition if the list has one. A claim about time then also needs a pause, because clients
    may wait for a silent node for ever. A claim that covers none of these gets any fault that it covers.
    """
    space = subject.space
    required = {(workload, id) for _, workload, id in required_claims([space])} if space.has_stated_claims else set()
    has_partition = any(essential.family == "partition" for essential in essentials)
    for claim in space.claims:
        if (claim.workload, claim.id) not in required or claim.expect.name in DEFAULT_CLAIMS:
            continue
        alternatives = [["kill", "power"]]
        if has_partition:
            alternatives += [["partition"], ["pause"]] if measures_time(claim) else [["partition"]]
        choices = (_first_possible(subject, _under(space, claim, families)) for families in alternatives)
        if usual := [essential for essential in choices if essential]:
            yield from usual
        elif other := _first_possible(subject, _under(space, claim, (*claimed_families(space), ""))):
            yield other


def _under(space: SearchSpace, claim: Claim, families: Iterable[str]) -> Iterator[Essential]:
    name = claim_in_words(claim.id, space.target.name, claim.workload)
    for family in families:
        text = f"{name} under {family_in_words(family)}" if family else name
        yield Essential("claim", text, family, workload=claim.workload, claim=claim.id)
