# mypy: disallow-any-explicit
"""Derives the essentials from what a system was seen to do.

An essential is listed only if a claim covers it, the options allow it, and the cluster can inject it.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace
from random import Random
from signal import SIGTERM

from splitbrain.harness.batch.campaign._essentials import plans
from splitbrain.harness.batch.campaign._essentials.essential import FIRST_RUNS, Essential
from splitbrain.harness.batch.campaign._essentials.evidence import CONTENTION, has_place
from splitbrain.harness.batch.campaign._profiling.first_plans import workloads_of
from splitbrain.harness.batch.campaign._profiling.profile import Profile
from splitbrain.harness.batch.campaign._recording.run import Run
from splitbrain.harness.batch.campaign._results.coverage import family_in_words
from splitbrain.harness.batch.campaign._schedules.crash_points import CRASH_POINTS
from splitbrain.harness.batch.campaign._schedules.failover_probe import UNTIL_A_FAILOVER
from splitbrain.harness.batch.campaign._schedules.subject import Subject
from splitbrain.harness.batch.campaign._schedules.sweeps import SWEEP
from splitbrain.harness.batch.campaign._search.candidates import claimed_families
from splitbrain.harness.batch.campaign._search.search_space import SearchSpace, expanded_families
from splitbrain.harness.contracts._load.command_suite import HasCommandSuite
from splitbrain.harness.contracts._load.traits import traits_of
from splitbrain.harness.running.planning._resolving.factories import make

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
    return next((essential for essential in alternatives if plans.is_possible(subject, essential)), None)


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
    commands = target.command_suite(subject.system.names).commands if isinstance(target, HasCommandSuite) else ()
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
    possible = (essential for essential in others if plans.is_possible(subject, essential))
    if expanded_families(subject.space.bounds.families or ()):
        return list(possible)
    return [] if listed else list(possible)[:1]
