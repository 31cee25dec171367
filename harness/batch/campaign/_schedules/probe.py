"""The scripts of the first runs with crashes. They also find out when callers give up, and how long a restart takes."""

from __future__ import annotations

from collections.abc import Sequence
from random import Random

from splitbrain.harness.batch.campaign._costs import MEASURING_MAX, USUAL
from splitbrain.harness.batch.campaign._profiling.profile import Profile
from splitbrain.harness.batch.campaign._schedules import links
from splitbrain.harness.batch.campaign._schedules.scripts import Step, duration_s, in_turn, within
from splitbrain.harness.batch.campaign._schedules.subject import USUAL_NODES, Subject
from splitbrain.harness.batch.campaign._search.clients import CLIENTS
from splitbrain.harness.batch.campaign._search.schedule import Conditions, Load, ScriptedSchedule, fault
from splitbrain.harness.batch.campaign._search.search_space import SearchSpace

_RATE = 20

_REHEARSAL_RATE = 10
"""Nothing is known of the costs yet. The twenty requests before the kill are enough to time one."""

_ABSENT_RECOVERIES = 3
"""The downtime of a leader, in recovery times. The others then usually have time to accept writes without it."""

_ABSENT_S_MAX = 20.0

_AFTERWARDS_S = 10.0
"""About the time for which a run goes on after its last fault."""

_OUTAGE = "short outage"
_DOWNTIME_S = 0.1

_STORES_MAX = 2
"""The number of roles with files that are killed. The recovery of a database is a large part of a short run."""

_SERVICE_S = 2.0
"""The time before a crash, in which the system acknowledges writes that it can lose."""

_RESTART_S_MAX = 3.0
"""The time between the restarts of two roles. A longer restart of the first shows in that of the second."""


def rehearsal_of(space: SearchSpace) -> ScriptedSchedule:
    """Returns a light load, during which the nodes that serve the clients are killed and restarted."""
    system = space.system_with(USUAL_NODES)
    targets = list(system.serving) if len(system.roles) > 1 else "all"
    return ScriptedSchedule(
        "rehearsal",
        in_turn([Step(fault("kill", targets=targets), _DOWNTIME_S, _OUTAGE, after_s=_SERVICE_S)]),
        load=Load(rates=(_REHEARSAL_RATE,), crowds=0, patience=0, reveals=0, clients=CLIENTS[:1]),
        conditions=Conditions(nodes=(USUAL_NODES,), variants=0, is_harsh=True, synced_setups=1),
    )


def probe(space: SearchSpace, profile: Profile, budget: float = MEASURING_MAX / 2) -> ScriptedSchedule:
    """Returns the probe. It has only as many stalls as fit into `budget`, which is in nominal CPU seconds."""
    subject = Subject(space, profile, 0, Random(profile.first_seed))
    crashes = [*_absences(subject), *_restarts(subject)]
    costs = profile.costs or USUAL
    left = budget - costs.fixed - len(crashes) * costs.restart
    per_second = max(costs.loaded(_RATE), costs.loaded(None))
    stalls = _stalls(subject)
    while stalls and (duration_s([stalls, crashes]) + _AFTERWARDS_S) * per_second > left:
        stalls.pop()
    return ScriptedSchedule(
        "probe",
        in_turn([*stalls, *crashes]),
        load=Load(rates=(_RATE,), crowds=0, is_impatient=True),
        conditions=Conditions(nodes=(USUAL_NODES,), variants=0, is_harsh=True, synced_setups=1),
    )


def early_power_loss(space: SearchSpace, profile: Profile) -> ScriptedSchedule:
    """Returns a power loss soon after the first start, which takes whatever that start has left unsynced."""
    system = space.system_with(USUAL_NODES)
    syncing = [node for role in profile.syncing or () for node in system.roles.get(role, ())]
    power_loss = fault("power", targets=syncing if len(system.roles) > 1 else "all", loses="all")
    return ScriptedSchedule(
        "probe",
        in_turn([Step(power_loss, _DOWNTIME_S, _OUTAGE)]),
        about="power",
        load=Load(rates=(_RATE,), crowds=0),
        conditions=Conditions(nodes=(USUAL_NODES,), variants=0, is_harsh=True, synced_setups=0),
    )


def _stalls(subject: Subject) -> list[Step]:
    """Returns a stall of each dependency. Those whose timeout is still unknown come first."""
    unknown_first = sorted(subject.dependencies, key=lambda link: bool(link.timeout_s) and not link.is_guess)
    return [links.stall(link) for link in unknown_first]


def _absences(subject: Subject) -> list[Step]:
    """Returns a crash of each group's leader. It returns with stale data, unlike after a restart of all nodes."""
    lasts_s = min(_ABSENT_RECOVERIES * subject.recovery_s, _ABSENT_S_MAX)
    return [Step(within(group, "kill", targets="primaries"), lasts_s, _OUTAGE) for group in subject.groups]


def _restarts(subject: Subject) -> list[Step]:
    """Returns kills of an application's outermost caller and of its stores, and a power loss of its most called role.

    Any other system loses power as a whole. Without a leader to kill, it is killed afterwards, because a recovery may
    leave files that only the next one cannot read.
    """
    callees = [link.callee for link in subject.dependencies]
    if not callees:
        group = subject.system.select(subject.groups[0]) if subject.groups and subject.has_roles else "all"
        kill = _kill(subject, group, has_files=bool(subject.stores))
        return [_power_loss(group, after_s=_SERVICE_S), *([] if subject.groups else [kill])]
    callers = [role for role in subject.crashing_roles if any(link.caller == role for link in subject.dependencies)]
    nodes = subject.system.roles
    stores = [role for role in subject.stores if role in subject.crashing_roles and subject.space.runs_programs]
    killed = dict.fromkeys([*callers[:1], *stores[:_STORES_MAX]])
    kills = [_kill(subject, nodes[role], has_files=role in stores) for role in killed]
    return [*kills, _power_loss(nodes[max(callees, key=callees.count)], after_s=_RESTART_S_MAX)]


def _kill(subject: Subject, targets: str | Sequence[str], *, has_files: bool) -> Step:
    """Returns a kill right after a sync, if possible. A change that takes two commits is then half done."""
    aim = {"aim": "after-sync"} if has_files and subject.space.runs_programs else {}
    return Step(fault("kill", targets=targets, **aim), _DOWNTIME_S, _OUTAGE, after_s=_RESTART_S_MAX)


def _power_loss(targets: str | Sequence[str], after_s: float) -> Step:
    return Step(fault("power", targets=targets), _DOWNTIME_S, _OUTAGE, after_s)
