"""The schedules for the faults of a deployment: a process dies, an address changes, a network splits, nodes join.

Each suits only the roles that were seen to depend on what it disturbs.
"""

from collections.abc import Sequence

from splitbrain.harness.basics.units import format_duration
from splitbrain.harness.contracts.abilities import IN_RECOVERY
from splitbrain.harness.contracts.workload import LOST_UPDATES, LOST_WRITES, STALE_READS
from splitbrain.harness.plans.plan import PluginSpec
from splitbrain.harness.plans.variations import LATENCY, STALLS
from splitbrain.harness.search.schedule import (
    RATES,
    Conditions,
    Episode,
    Load,
    RandomSchedule,
    Schedule,
    ScriptedSchedule,
    fault,
)
from splitbrain.harness.search.scripts import USUAL_NODES, Step, Subject, divided, duration_s, in_turn, within

ONE_PROCESS, NEW_ADDRESS = "one process", "new address"

VARIANTS_IN_WORDS = {
    ONE_PROCESS: "kills of one process",
    NEW_ADDRESS: "restarts with another address",
    "split-role": "partitions within a role",
    "joining-members": "members that join",
    "race-in-recovery": "pauses within a recovery",
}
"""The variants of these faults in the account. None of them stands for the usual fault of its family."""

_DOWNTIME_S = 0.05
"""A crash does its damage at once."""

_WORKING_S = 1.5
"""The time for which the system serves between two crashes."""

_SCRIPT_S_MAX = 60.0
"""The length of one run's script if CPU time does not limit it."""

_AIMING = "200ms"
"""The longest wait of a kill for a write. A node under load makes several in that time."""

_YOUNG_S = 6.0
"""A group may refuse to change until its members have been connected for a while. In etcd, that takes 5 s."""

_JOINING_S = 8.0
"""The time for which the load goes on after the first join has begun. Two joins, each with a start, fit into it."""

_RECOVERIES = 4
"""The crashes in one run of `race-in-recovery`. A recovery has a few file calls, and each hold takes one of them."""

_HOLDS_S = (0.2, 0.05, 1.0)
"""The durations of a hold. It must outlast the interval at which the other processes poll a lock."""

_SLOW_SYNC_MS = (20, 30)
"""Syncs this slow keep a lock held nearly all the time, and still let dozens of writes a second through."""


def deployment_schedules(subject: Subject) -> list[Schedule]:
    with_workers = [role for role in subject.crashing_roles if role in subject.profile.with_workers]
    return [
        *(_dying_process(subject, role) for role in with_workers),
        *_new_addresses(subject),
        *_split_roles(subject),
        *(_joining_members(subject, group) for group in subject.groups if _is_possible(subject, _shrinking(group, 1))),
        *(_race_in_recovery(subject, role) for role in with_workers if _aim_at_write(subject, role)),
    ]


def _is_possible(subject: Subject, wanted: PluginSpec) -> bool:
    return subject.space.can_inject(wanted, subject.space.bounds.nodes or USUAL_NODES)


def _aim_at_write(subject: Subject, role: str) -> dict[str, str]:
    """Returns the options with which a kill comes in the middle of a write. There are none if no write was seen."""
    if role in subject.stores:
        return {"aim": "during-sync", "interval": _AIMING}
    return {"aim": "before-rename", "interval": _AIMING} if role in subject.profile.renaming else {}


def _dying_process(subject: Subject, role: str) -> Schedule:
    """Kills single workers: locks and other shared state that a dead process leaves behind.

    The aimed kills come last. A random one may take a process that nobody replaces, and so reset the whole node.
    """
    targets, aim = subject.first_or_any(("primaries", "one")), _aim_at_write(subject, role)
    kills = [within([role], "kill", targets=targets, processes="one", **options) for options in ({}, aim, aim)]
    steps = [Step(kill, _DOWNTIME_S, ONE_PROCESS, after_s=_WORKING_S + subject.restart_s) for kill in kills]
    return ScriptedSchedule(
        "one-process",
        in_turn(steps),
        load=Load(rates=(50, 100), crowds=0, symptom=LOST_WRITES),
        conditions=Conditions(nodes=(USUAL_NODES,), slow=[] if aim else [STALLS], is_harsh=True),
    )


def _new_addresses(subject: Subject) -> list[Schedule]:
    """Restarts each called node with another address: callers that look a name up only once.

    Callers move before their callees, because a restart makes them look everything up again.
    """
    called = [role for role in subject.crashing_roles if role in subject.profile.called]
    moves = [fault("kill", targets=[node], address="new") for role in called for node in subject.system.roles[role]]
    after_s = _WORKING_S + subject.restart_s
    blocks = [[Step(move, _DOWNTIME_S, NEW_ADDRESS, after_s)] for move in moves if _is_possible(subject, move)]
    run_s = subject.script_s(RATES[0], _SCRIPT_S_MAX, restarts=len(blocks))
    return [
        ScriptedSchedule(
            "new-address",
            in_turn(steps),
            load=Load(rates=RATES[:1], crowds=0),
            conditions=Conditions(nodes=(USUAL_NODES,), is_harsh=True),
        )
        for steps in divided(blocks, duration_s(blocks), run_s)
    ]


def _split_roles(subject: Subject) -> list[Schedule]:
    """Splits a group or a called role, with callers on both sides: two parts that each go on to serve their callers."""
    grouped = {role for group in subject.groups for role in group}
    ungrouped = [(role,) for role in subject.system.roles if role in subject.profile.called and role not in grouped]
    return [
        RandomSchedule(
            "split-role",
            [[_split(roles)]],
            paces=(1, 2),
            load=Load(rates=(20, 50), crowds=0.5, symptom=STALE_READS),
            elects=roles in subject.groups and subject.profile.has_elections,
        )
        for roles in (*subject.groups, *ungrouped)
        if subject.has_roles and _is_possible(subject, _split(roles))
    ]


def _split(roles: Sequence[str]) -> PluginSpec:
    return within(roles, "partition", targets=["primaries", "primaries", "minority"], others="either-side")


def _joining_members(subject: Subject, group: Sequence[str]) -> Schedule:
    """Lets a group grow from one or two members under a load: writes that a newcomer misses, or that it helps to lose.

    Slow links stretch each join over many writes, and a variant of the target makes the newcomers need a snapshot.
    """
    shrinking = _shrinking(group, down_to=subject.first_or_any((1, 2)))
    return ScriptedSchedule(
        "joining-members",
        in_turn([Step(shrinking, _WORKING_S, after_s=_YOUNG_S)]),
        load=Load(rates=(50,), crowds=0, symptom=LOST_WRITES),
        conditions=Conditions(nodes=(USUAL_NODES,), slow=[LATENCY], is_harsh=True),
        afterwards_s=_JOINING_S,
    )


def _shrinking(group: Sequence[str], down_to: int) -> PluginSpec:
    return within(group, "membership", targets="followers", down_to=down_to)


def _race_in_recovery(subject: Subject, role: str) -> Schedule:
    """Holds one worker in each recovery while the others run on: two processes that both clean up after a crash.

    Many clients want the same keys, and syncs are slow, so the held process returns while another one is writing.
    """
    targets = [subject.random.choice(subject.system.roles[role])]
    period_s = round(_WORKING_S + subject.restart_s, 3)
    kill = fault("kill", targets=targets, **_aim_at_write(subject, role))
    hold = fault("pause", targets=targets, aim=IN_RECOVERY, interval=format_duration(period_s))
    held_s = subject.first_or_any(_HOLDS_S)
    times_s = [round(_WORKING_S + turn * (period_s + held_s), 3) for turn in range(_RECOVERIES)]
    return ScriptedSchedule(
        "race-in-recovery",
        [one for at_s in times_s for one in (Episode(kill, at_s, _DOWNTIME_S), Episode(hold, at_s, held_s))],
        about="pause",
        load=Load(crowds=1, crowded_rates=(50,), symptom=LOST_UPDATES, races=True),
        conditions=Conditions(nodes=(USUAL_NODES,), variants=0, is_harsh=True, sync_ms=_SLOW_SYNC_MS),
    )
