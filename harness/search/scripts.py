"""The steps from which schedules build their scripts of faults, and the scripts of the measuring runs."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from functools import cached_property
from math import ceil
from random import Random
from typing import Any

from splitbrain.harness.basics.units import format_duration
from splitbrain.harness.contracts.nemesis import ONE_PRIMARY, ROLES
from splitbrain.harness.contracts.system import System
from splitbrain.harness.contracts.workload import LOST_WRITES
from splitbrain.harness.plans.loads import default_patience_s
from splitbrain.harness.plans.plan import PluginSpec
from splitbrain.harness.search.costs import MEASURING_MAX, USUAL, Allowance
from splitbrain.harness.search.drafts import CLIENTS, Draft
from splitbrain.harness.search.profile import Profile, RoleDependency
from splitbrain.harness.search.schedule import Conditions, Episode, Load, RandomSchedule, ScriptedSchedule, fault
from splitbrain.harness.search.space import SearchSpace

# Building blocks of scripts.


@dataclass(frozen=True, slots=True)
class Step:
    """A fault that begins `after_s` after the end of the previous one, or before that end if negative.

    The other fields are those of `Episode`.
    """

    fault: PluginSpec
    lasts_s: float
    variant: str = ""
    after_s: float = 1.0
    prepares: bool = False
    until_failover: bool = False


Block = Sequence[Step]
"""Steps that belong in one run."""


def in_turn(steps: Iterable[Step]) -> list[Episode]:
    """Returns the script in which the steps follow each other."""
    script: list[Episode] = []
    for step in steps:
        previous_end_s = script[-1].end_s if script else 0
        at_s = round(previous_end_s + step.after_s, 3)
        script.append(Episode(step.fault, at_s, step.lasts_s, step.variant, step.prepares, step.until_failover))
    return script


def duration_s(blocks: Iterable[Block]) -> float:
    return sum(step.after_s + step.lasts_s for block in blocks for step in block)


def divided(blocks: Sequence[Block], total_s: float, run_s: float) -> list[list[Step]]:
    """Divides blocks that last about `total_s` among as few runs of `run_s` as possible, and keeps their order."""
    if not blocks:
        return []
    blocks_per_run = max(int(len(blocks) * run_s / total_s), 1)
    runs = ceil(len(blocks) / blocks_per_run)
    shares = (blocks[len(blocks) * run // runs : len(blocks) * (run + 1) // runs] for run in range(runs))
    return [[step for block in share for step in block] for share in shares]


def within(roles: Iterable[str], family: str, **options: Any) -> PluginSpec:
    """Returns a fault that is limited to some roles. The only role of a system has no name, and needs no limit."""
    named = [role for role in roles if role]
    return fault(family, **options, **({ROLES: named} if named else {}))


# What the schedules need to know about a target.


USUAL_NODES = 3
"""The size of the cluster in a script that names nodes, unless the target or the user has fixed the size."""

_REAL_S_MAX = 30.0
"""The longest outage or quiet time on a real cluster, where waiting takes real time."""

_RECOVERY_S = 2.0
"""The recovery time of a target that neither declares one nor was seen to fail over."""


def groups_of(space: SearchSpace, profile: Profile) -> list[tuple[str, ...]]:
    """Returns the roles of each replicated group. Without observations, any role with enough nodes counts as one."""
    roles = space.system_with(USUAL_NODES).roles
    if len(roles) == 1:
        return [(role,) for role, nodes in roles.items() if len(nodes) > 1]
    if profile.groups is None:
        return [(role,) for role, nodes in roles.items() if len(nodes) > 2]
    return [group for group in profile.groups if all(role in roles for role in group)]


@dataclass(frozen=True)
class Subject:
    """A target with its measurements. `depth` is the number of earlier runs of the schedule that is being made."""

    space: SearchSpace
    profile: Profile
    depth: int
    random: Random

    @cached_property
    def system(self) -> System:
        return self.space.system_with(USUAL_NODES)

    @cached_property
    def groups(self) -> list[tuple[str, ...]]:
        return groups_of(self.space, self.profile)

    @cached_property
    def dependencies(self) -> list[RoleDependency]:
        """The dependencies that faults may disturb."""
        roles = [role for role in self.system.roles if self.space.exposed("dependency", role) != 0]
        return [link for link in self.profile.dependencies if link.caller in roles and link.callee in roles]

    @property
    def has_roles(self) -> bool:
        """Whether the system has several roles, as an application does."""
        return len(self.system.roles) > 1

    @property
    def recovery_s(self) -> float:
        """The time by which faults are paced. One that needs a slow failover must wait for it (`until_failover`)."""
        return self.space.recovery_s or max(pacing_failover_s(self.profile), _RECOVERY_S)

    @property
    def restart_s(self) -> float:
        """The time from a restart until the system serves again, or 0 if it is unknown."""
        return self.profile.expected_restart_s

    @cached_property
    def crashing_roles(self) -> list[str]:
        """The roles whose nodes may be killed, with callers before their callees.

        In this order, no later restart revives a caller that an earlier one has left stuck.
        """
        roles = [role for role in self.system.roles if self.space.exposed("kill", role) != 0]
        return sorted(roles, key=lambda role: len(self._callers(role)))

    @property
    def stores(self) -> list[str]:
        """The roles that were seen to sync files."""
        return [role for role in self.profile.syncing or () if role in self.system.roles]

    @property
    def writers(self) -> list[str]:
        """The roles that were seen to change files, whether or not they sync them."""
        return [role for role in self.system.roles if role in self.profile.writers]

    def first_or_any[T](self, values: Sequence[T]) -> T:
        """Returns the first value in a schedule's first run, and a random one in later runs."""
        return self.random.choice(values) if self.depth else values[0]

    def script_s(self, rate: float, at_most_s: float, restarts: int = 0) -> float:
        """Returns how long one run's faults may last. This is the same in all rounds, so scripts split alike."""
        if self.space.bounds.time_s:
            return min(self.space.bounds.time_s, at_most_s)
        at_most_s = min(self.profile.load_s or at_most_s, at_most_s)
        return Allowance.of(self.profile, 0).loaded_s(rate, at_most_s, restarts)

    def waiting_s(self, wanted_s: float) -> float:
        """Returns the longest wait that the cluster allows, if `wanted_s` costs little CPU time."""
        return wanted_s if self.space.bounds.cluster == "sim" else min(wanted_s, _REAL_S_MAX)

    def _callers(self, role: str) -> set[str]:
        """Returns the roles that call a role, directly or through others."""
        callers: set[str] = set()
        for _ in self.system.roles:
            callers |= {link.caller for link in self.dependencies if link.callee == role or link.callee in callers}
        return callers


# The scripts of the first runs with crashes. They also find out when callers give up, and how long a restart takes.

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


def total_power_losses() -> list[ScriptedSchedule]:
    """Returns alternative scripts with a power loss that discards all unsynced data. The first hits every node."""
    return [
        ScriptedSchedule(
            "probe",
            in_turn([Step(fault("power", loses="all", **victims), _DOWNTIME_S, _OUTAGE, _SERVICE_S)]),
            about="power",
            load=Load(rates=(_RATE,), crowds=0, symptom=LOST_WRITES),
            conditions=Conditions(nodes=(USUAL_NODES,), variants=0, is_harsh=True, synced_setups=1),
        )
        for victims in ({"targets": "all"}, {})
    ]


def _stalls(subject: Subject) -> list[Step]:
    """Returns a stall of each dependency. Those whose timeout is still unknown come first."""
    unknown_first = sorted(subject.dependencies, key=lambda link: bool(link.timeout_s) and not link.is_guess)
    return [link_stall(link) for link in unknown_first]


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


# Steps that disturb one dependency of an application, sized by the caller's timeout.

_BELOW, ABOVE = 0.9, 1.2
"""The shares of a timeout that lie just below and just above it."""

LONGEST_S = 10.0
"""The longest timeout or lease that a step outlasts. Longer ones are left to `outage_schedules`."""

_UNKNOWN_S = (0.5, 2.0)
"""The round-trip times that are tried if a timeout is unknown."""

_STALL_S = 6.0
"""The duration of a stall that reveals when a caller gives up. Common timeouts are at most 5 s."""

_POLL_S_MAX = 0.25
"""A shorter wait is probably one turn of a loop, whose real timeout is longer."""

_DELAY_S_MIN = 4.0
"""The least duration of a delay, which lets periodic work pass through it."""


def timeout_s(link: RoleDependency) -> float | None:
    """Returns the caller's likely timeout, if a step can outlast it."""
    if link.timeout_s is None or (link.is_guess and link.timeout_s <= _POLL_S_MAX):
        return None
    return link.timeout_s if link.timeout_s <= LONGEST_S else None


def tolerated_s(link: RoleDependency) -> Sequence[float]:
    """Returns round-trip times that the caller probably waits for."""
    known_s = timeout_s(link)
    return [_BELOW * known_s] if known_s else _UNKNOWN_S


def link_delay(caller: str, callees: str | list[str], round_trip_s: float, variant: str, trips: int = 5) -> Step:
    """Returns a delay that lasts for some round trips."""
    each_way = format_duration(round(round_trip_s / 2, 3))
    delayed = fault("dependency", callers=caller, callees=callees, behaviours="delay", delay=each_way)
    return Step(delayed, min(max(trips * round_trip_s, _DELAY_S_MIN), LONGEST_S), variant)


def late_replies(link: RoleDependency) -> Step:
    """Returns a delay in which the callee acts, but the caller has given up and tries again."""
    round_trip_s = ABOVE * (timeout_s(link) or _STALL_S)
    return link_delay(link.caller, link.callee, round_trip_s, "delay above the timeout", trips=2)


def stall_s(link: RoleDependency) -> float:
    """Returns the duration of a stall in which the caller gives up."""
    known_s = timeout_s(link) or 0
    return 1 + ABOVE * known_s if known_s > _POLL_S_MAX else _STALL_S


def link_stall(link: RoleDependency) -> Step:
    stalled = fault("dependency", callers=link.caller, callees=link.callee, behaviours="stall")
    return Step(stalled, stall_s(link), "stall")


def link_breakage(link: RoleDependency, behaviour: str) -> Step:
    """Returns a step that ends the open connections, which the caller must replace."""
    broken = fault("dependency", callers=link.caller, callees=link.callee, behaviours=behaviour)
    return Step(broken, 0.5, "broken connections")


def vanishing_callee(system: System, callee: str) -> Block:
    """Returns a pause in which a callee vanishes. Its kernel has acknowledged the requests, so nobody retransmits."""
    vanish = fault("dependency", callees=callee, behaviours="vanish", callers=system.names)
    return [
        Step(fault("pause", targets=system.roles[callee]), 2.0, "pause before vanishing", after_s=2),
        Step(vanish, 1, "vanishing", after_s=-0.5),
    ]


# Gives the schedules that depend on an election the time that the target's failover takes.
#
# Faults that are paced by a slow failover would make every run many times as long. They keep their usual pace instead,
# and a few of them wait for the failover under a thin load (the plan's `await_failovers`).

_QUICK_S = 2.0
"""The longest failover for which no fault waits. A load has time for so many such faults that some outlast one."""

_DECLARED_MARGIN = 3
"""A declared recovery time paces the faults, unless a failover takes more than this many times as long."""

_PACE_S_MAX = 6.0
"""The longest failover by which faults are paced. A load has room for four or five such faults."""

_FAILOVERS_TO_RECOVER = 3
"""The least time to recover, in failovers. The last fault may start one, and its first try may fail."""

HELD_S = 5.0
"""The time for which a measured fault goes on after the failover. It outlasts a request's timeout, so that the clients
show whether the new primary serves without the old one."""

_WARM_UP_S = 12.0
"""The time that real programs get to find their standbys. Sentinel, for example, looks for them every 10 s."""


def failover_warm_up_s(space: SearchSpace) -> float:
    """Returns the time from the start of the load until a failover can be expected to work."""
    if space.recovery_s or not space.has_programs:
        return 1.0
    return min(_WARM_UP_S, space.bounds.time_s or _WARM_UP_S)


def pacing_failover_s(profile: Profile) -> float:
    """Returns the time of a failover if faults can be paced by it, and otherwise 0."""
    return profile.failover_s if profile.failover_s and profile.failover_s <= _PACE_S_MAX else 0


def awaited_failovers(space: SearchSpace, profile: Profile, draft: Draft, depth: int) -> int:
    """Returns the number of failovers for which a run waits. A second one lets a former primary return.

    However quick a promotion is, only a wait runs it. It retires a replica, so it would void a comparison of replicas.
    """
    schedule = draft.schedule
    only_compares_replicas = all(claim.expect.name == "replicas-agree" for claim in draft.checked)
    is_slow = (profile.failover_s or 0) > max(_QUICK_S, _DECLARED_MARGIN * (space.recovery_s or 0))
    needs_wait = is_slow or (space.has_promotion and not only_compares_replicas)
    is_timed_by_user = space.bounds.interval_s or space.bounds.paced
    if not (isinstance(schedule, RandomSchedule) and schedule.elects and needs_wait) or is_timed_by_user:
        return 0
    return 2 if depth else 1


def time_to_recover_s(space: SearchSpace, profile: Profile) -> float:
    """Returns the usual time to recover, or more if a failover is slow."""
    return max(default_patience_s(space.recovery_s), _FAILOVERS_TO_RECOVER * (profile.failover_s or 0))


def least_time_s(space: SearchSpace, failovers: int) -> float:
    """Returns the shortest load that has a warm-up before each failover, and as much time after the last."""
    return (failovers + 1) * failover_warm_up_s(space) if failovers else 0


# The script of the measuring run that finds out how long a failover takes.

_FAMILIES = ("partition", "kill", "pause")
"""The faults that take a primary away, the best first. One that is cut off may accept writes that are then lost."""

UNTIL_A_FAILOVER = "until a failover"
"""The variant of the fault."""

_RATE = 20


def at_primary(space: SearchSpace, profile: Profile, family: str) -> PluginSpec:
    """Returns a fault of the node that takes the writes, also if the clients reach it only through an application."""
    system = space.system_with(USUAL_NODES)
    if profile.called_member in system.names:
        return fault(family, targets=[profile.called_member])
    groups = groups_of(space, profile)
    serving = [group for group in groups if not set(system.select(group)).isdisjoint(system.serving)]
    return within([role for group in serving or groups for role in group], family, targets=ONE_PRIMARY)


def failover_probes(space: SearchSpace, profile: Profile) -> list[ScriptedSchedule]:
    """Returns alternative scripts, the best first. Each takes one primary away until another node has taken over."""
    return [
        ScriptedSchedule(
            "probe",
            [
                Episode(
                    at_primary(space, profile, family),
                    failover_warm_up_s(space),
                    HELD_S,
                    variant=UNTIL_A_FAILOVER,
                    until_failover=True,
                )
            ],
            about=family,
            load=Load(rates=(_RATE,), crowds=0, is_impatient=True, symptom=LOST_WRITES, reveals=0),
            conditions=Conditions(nodes=(USUAL_NODES,), variants=0, is_harsh=True),
        )
        for family in _FAMILIES
    ]
