"""The schedules that disturb each kind of request, or crash a program at each crash point, in each way."""

from collections.abc import Sequence
from dataclasses import replace
from typing import Any

from splitbrain.harness.basics.units import format_duration
from splitbrain.harness.contracts.abilities import CLIENTS, FILLING
from splitbrain.harness.contracts.aimed_faults import ANY_POINT, FAILED_CALL, TRIGGER
from splitbrain.harness.contracts.workload import LOST_WRITES, traits_of
from splitbrain.harness.plans.plan import PluginSpec
from splitbrain.harness.search.profile import Profile
from splitbrain.harness.search.schedule import (
    HUNDREDS,
    PAGES,
    SIZES,
    Conditions,
    Episode,
    Load,
    RandomSchedule,
    Schedule,
    ScriptedSchedule,
    fault,
)
from splitbrain.harness.search.scripts import USUAL_NODES, Step, Subject, in_turn, within
from splitbrain.harness.search.space import SearchSpace

# Schedules that disturb each kind of request in each way: between nodes, from clients, and in operator commands.

SWEEP, RARE_REQUESTS, SWEEP_OF_COMMANDS = "sweep", "rare-requests", "sweep-of-commands"
LOST_REQUESTS = "lost-requests"

_REQUEST_SWEEP_RATE = 20
"""The request rate. The number of hits depends on the time, so a higher rate would only cost more."""

_RATE_OF_GROUPS = 60
"""The request rate of a group's sweep. A node that is away must miss enough writes to need a snapshot."""

_SWEEP_S = 60.0
"""The longest sweep. At two hits a second, it reaches most kinds of request of a small application."""

_FIRST_SWEEP_S = 14.0
"""The shortest sweep. The longest hold must end within it, and a group needs time to recover from an absence."""

_KEYS_MAX = 10
"""Few enough keys for a late write to meet other writes. With two, the locks that hits leave behind block the load."""

_CLIENTS = 24
"""Enough clients to keep up the rate while some wait for held requests."""

_RARE_S = 120.0
"""The longest sweep of rare requests. Its hits are limited by their occurrences, so it lasts as long as a run may."""

_LOSSES_S = 10.0
"""The duration of a run that only loses requests or replies. A defect shows at the first hit of its kind of request."""

_KILL_INTERVAL_S = 3.0
"""The mean time between two kills of a sweep, in addition to the time of a restart or a recovery."""

_RECOVERIES_MIN = 6
"""The least duration of a sweep of lost replies or kills, in declared recovery times. Random faults get as many."""

_ABSENCE_AT_S, _ABSENCE_S = 0.5, 6.0
"""When a member of a group is taken away, and for how long. That outlasts the usual elections."""

_HEAD_START_S = 1.0
"""The time for which a sweep runs before that member returns, so that it can tell the common requests from new ones."""

_STARTS, _DOWNTIME_S = 4, 0.1
"""The restarts of a sweep of starts, and how long each takes a node away. Each start has time for about one hit."""

_COMMAND_INTERVAL = "1s"
"""Half the time between two operator commands. Each must run several times, because a hit often ends it."""


def request_schedules(subject: Subject) -> list[Schedule]:
    callers = _callers(subject)
    return [
        *_sweeps_of(subject, callers),
        *([_sweep_of_clients(subject)] if _has_clients(subject) and not callers else []),
        *_sweeps_of_starts(subject),
        *_sweeps_of_commands(subject),
    ]


def between_roles(subject: Subject) -> list[Schedule]:
    """Returns the sweeps that disturb the requests of an application's nodes, and not those of its clients."""
    callers = _callers(subject)
    under_load = [] if callers else _sweeps_of(subject, callers)
    return [*under_load, *_sweeps_of_starts(subject), *_sweeps_of_commands(subject)]


def _sweeps_of(subject: Subject, callers: dict[str, Any]) -> list[Schedule]:
    sweeps = [_sweep_of_group if subject.groups else _request_sweep, _lost_replies, _sweep_of_crashes, _rare_requests]
    return [schedule(subject, callers) for schedule in sweeps]


def _callers(subject: Subject) -> dict[str, Any]:
    """Returns the option `callers`, which adds the clients unless the nodes are known to send requests.

    All nodes stay callers: their requests may merely be rare, or use a connection that opens after a measuring run.
    A system without roles counts as a group even if its nodes use only datagrams.
    """
    if len(subject.system.nodes) == 1 or subject.profile.has_quiet_nodes or not subject.has_roles:
        return _all_callers(subject)
    return {}


def _all_callers(subject: Subject) -> dict[str, Any]:
    if len(subject.system.nodes) == 1:
        return {"callers": CLIENTS}
    return {"callers": [CLIENTS, *_nodes(subject)]}


def _nodes(subject: Subject) -> list[str]:
    """Returns the names by which the option `callers` selects every node."""
    return list(subject.system.roles if subject.has_roles else subject.system.names)


def _conditions(subject: Subject, **fields: Any) -> Conditions:
    """Returns harsh conditions, with the nodes that `_all_callers` names."""
    return Conditions(nodes=(len(subject.system.nodes),), is_harsh=True, **fields)


def _eager(subject: Subject, callers: dict[str, Any]) -> PluginSpec:
    """Returns a sweep that begins with writes and new kinds. Its first run has only the likeliest behaviours.

    More hits would leave locks held and workflows unfinished, so that a short run would not reach the late steps.
    """
    if subject.depth:
        return fault("sweep", interval="500ms", eager=True, **callers)
    return fault("sweep", interval="1s", eager=True, behaviours=["hold-request", "lose-reply"], **callers)


def _parts(subject: Subject, callers: dict[str, Any]) -> list[PluginSpec]:
    """Returns the faults of `sweep`. Later runs also stall threads, if nodes send requests: a client's cannot stall."""
    has_stalls = subject.depth and subject.has_roles and not subject.profile.has_quiet_nodes
    return [_eager(subject, callers), *([fault("sweep-pause", interval="3s", **callers)] if has_stalls else [])]


def _load(subject: Subject, rate: float) -> Load:
    """Returns the load of a sweep. Each run has other values, because larger ones may be sent in other ways."""
    return Load(
        rates=(rate,),
        crowds=0,
        operations=round(rate * _SWEEP_S),
        sizes=SIZES[subject.depth % len(SIZES)],
        clients=(_CLIENTS,),
        keys_max=_KEYS_MAX,
    )


def _sweep_s(subject: Subject, rate: float) -> float:
    """Returns the duration of a sweep. The first is short, unless test commands set the pace of the workflows."""
    if not subject.depth and _has_clients(subject):
        return _FIRST_SWEEP_S
    return round(max(subject.script_s(rate, _SWEEP_S), _FIRST_SWEEP_S), 1)


def _with_recoveries_s(subject: Subject, time_s: float) -> float:
    """Prolongs a sweep until a system that recovers slowly has the time to do so several times."""
    return round(max(time_s, _RECOVERIES_MIN * (subject.space.recovery_s or 0)), 1)


def _has_clients(subject: Subject) -> bool:
    return all(traits_of(workload).has_clients for workload in subject.space.regimes)


def _request_sweep(subject: Subject, callers: dict[str, Any]) -> Schedule:
    """Loses or holds each kind of request and reply, and stalls its thread: retries, missing timeouts and races."""
    return RandomSchedule(
        SWEEP,
        [[part] for part in _parts(subject, callers)],
        time_s=_sweep_s(subject, _REQUEST_SWEEP_RATE),
        about="sweep",
        load=_load(subject, _REQUEST_SWEEP_RATE),
        conditions=_conditions(subject, is_fast=not subject.depth),
    )


def _sweep_of_group(subject: Subject, callers: dict[str, Any]) -> Schedule:
    """Sweeps a group while a member catches up: a late snapshot, vote or append undoes what came after it.

    The member leaves only once, because a crash would destroy the held requests, and a new term would void them.
    """
    away = Episode(_absence(subject), _ABSENCE_AT_S, _ABSENCE_S, prepares=True)
    # The first run lets the others write undisturbed. Later ones also hit the election.
    at_s = subject.first_or_any((away.end_s - _HEAD_START_S, 0))
    lasts_s = _sweep_s(subject, _RATE_OF_GROUPS) - at_s
    sweeps = [Episode(part, at_s, lasts_s) for part in _parts(subject, callers)]
    return ScriptedSchedule(
        SWEEP,
        [away, *sweeps],
        about="sweep",
        load=_load(subject, _RATE_OF_GROUPS),
        conditions=_conditions(subject, variants=1, is_fast=not subject.depth),
    )


def _absence(subject: Subject) -> PluginSpec:
    """Returns a fault that takes a member of a group away. One that was killed starts no election when it returns."""
    claimed = {family for regimes in subject.space.regimes.values() for regime in regimes for family in regime}
    families = [family for family in ("kill", "partition") if family in claimed] or ["partition"]
    group: Sequence[str] = subject.first_or_any(subject.groups)
    return within(group, subject.first_or_any(families), targets=subject.first_or_any(("one", "one_primary")))


def _sweep_of_clients(subject: Subject) -> Schedule:
    """Sweeps the requests of an application's clients, which a driver may repeat."""
    return RandomSchedule(
        "sweep-of-clients",
        [[_eager(subject, {"callers": CLIENTS})]],
        time_s=_FIRST_SWEEP_S,
        load=_load(subject, _REQUEST_SWEEP_RATE),
        conditions=_conditions(subject),
    )


def _sweeps_of_starts(subject: Subject) -> list[Schedule]:
    """Restarts the callers together, if they send no requests under the load. Their first ones may race.

    A caller subscribes, takes a lease or reserves a block of numbers once, and does so before the first fault.
    """
    if not (subject.has_roles and subject.profile.has_quiet_nodes and subject.dependencies):
        return []
    callers = list(dict.fromkeys(link.caller for link in subject.dependencies))
    kill = fault("kill", targets=subject.system.select(callers))
    period_s = _KILL_INTERVAL_S + subject.restart_s
    restarts = [Episode(kill, _ABSENCE_AT_S + turn * period_s, _DOWNTIME_S, prepares=True) for turn in range(_STARTS)]
    sweep = Episode(_eager(subject, {"callers": callers}), 0, _ABSENCE_AT_S + _STARTS * period_s)
    load = Load(rates=(_REQUEST_SWEEP_RATE,), crowds=0, clients=(_CLIENTS,), keys_max=_KEYS_MAX)
    return [ScriptedSchedule("sweep-of-starts", [sweep, *restarts], "sweep", load, _conditions(subject, is_fast=True))]


def _sweeps_of_commands(subject: Subject) -> list[Schedule]:
    """Sweeps the requests that operator commands make or cause. A step that seemed to fail may have taken effect.

    Commands have few kinds of request, so later runs are no longer than the first. The clients of a database are left
    to the other sweeps: a held statement keeps its transaction's locks, for which a command would wait until the end.
    """
    is_database = subject.space.is_database
    if not subject.profile.commands or (is_database and len(subject.system.nodes) == 1):
        return []
    callers = {"callers": _nodes(subject)} if is_database else _all_callers(subject)
    schedule = RandomSchedule(
        SWEEP_OF_COMMANDS,
        [[fault("operator", interval=_COMMAND_INTERVAL)], [_eager(subject, callers)]],
        time_s=_FIRST_SWEEP_S if _has_clients(subject) else _sweep_s(subject, _REQUEST_SWEEP_RATE),
        load=_load(subject, _REQUEST_SWEEP_RATE),
        conditions=_conditions(subject),
    )
    return [schedule]


def _rare_requests(subject: Subject, callers: dict[str, Any]) -> Schedule:
    """Lets common requests pass, so that workflows reach their late steps. It continues the experiments of `sweep`."""
    return RandomSchedule(
        RARE_REQUESTS,
        [[fault("sweep", interval="500ms", rare=True, **callers)]],
        time_s=min(subject.profile.load_s or _RARE_S, _RARE_S),
        variant=SWEEP,
        load=Load(rates=(_REQUEST_SWEEP_RATE,), crowds=0, operations=round(_REQUEST_SWEEP_RATE * _RARE_S)),
        conditions=_conditions(subject, is_fast=True),
    )


def lost_requests(subject: Subject) -> RandomSchedule:
    """Loses each kind of request between the nodes. A caller may take the error for a success, or never repeat it."""
    return RandomSchedule(
        LOST_REQUESTS,
        [[fault("sweep", interval="300ms", eager=True, behaviours="lose-request")]],
        time_s=_with_recoveries_s(subject, subject.script_s(_REQUEST_SWEEP_RATE, _LOSSES_S)),
        about="sweep",
        load=Load(rates=(_REQUEST_SWEEP_RATE,), crowds=0, patience=1, symptom=LOST_WRITES),
        conditions=_conditions(subject),
    )


def _lost_replies(subject: Subject, callers: dict[str, Any]) -> Schedule:
    """Loses only replies, so that a retry repeats a request that took effect.

    A write that is indeterminate and did not take effect would excuse one duplicate. This schedule causes none.
    """
    return RandomSchedule(
        "lost-replies",
        [[fault("sweep", interval="300ms", behaviours="lose-reply", **callers)]],
        time_s=_with_recoveries_s(subject, subject.script_s(_REQUEST_SWEEP_RATE, _LOSSES_S)),
        load=Load(rates=(_REQUEST_SWEEP_RATE,), crowds=0, patience=1, symptom=LOST_WRITES),
        conditions=_conditions(subject),
    )


def _sweep_of_crashes(subject: Subject, callers: dict[str, Any]) -> Schedule:
    """Takes either side of each kind of request away, between two steps that should have been one.

    A run kills and stops nodes, or pauses them, or cuts them off. Only a stop runs the shutdown code with work in hand.
    """
    interval_s = _KILL_INTERVAL_S + max(subject.restart_s, subject.space.recovery_s or 0)
    time_s = subject.script_s(_REQUEST_SWEEP_RATE, _SWEEP_S, restarts=round(_SWEEP_S / interval_s))
    options = {"interval": f"{interval_s:.2f}s", **callers}
    actions = [
        fault("sweep-kill", behaviours=["kill-caller", "kill-callee", "stop-caller", "stop-callee"], **options),
        fault("sweep-pause", behaviours=["pause-caller", "pause-callee"], **options),
    ]
    if len(subject.system.nodes) > 1:
        actions.append(fault("sweep", behaviours=["isolate-caller", "isolate-callee"], **options))
    return RandomSchedule(
        "sweep-of-crashes",
        [actions],
        time_s=_with_recoveries_s(subject, time_s),
        load=Load(
            rates=(_REQUEST_SWEEP_RATE,),
            crowds=0,
            operations=round(_REQUEST_SWEEP_RATE * _SWEEP_S),
            symptom=LOST_WRITES,
        ),
        conditions=_conditions(subject),
    )


# Sweeps of crash points, for simulated programs that were seen to change files.

CRASH_POINTS, DAMAGED_MAJORITY = "crash-points", "damaged-majority"

_INTERVAL_S_MIN, _LATER_INTERVAL_S_MIN = 0.25, 0.125
"""The least time for each hit, in which a server that restarts at once still completes several writes.

Later runs need more hits, because they repeat the common outcomes with other values before a compaction adds its own.
"""

_FIRST_INTERVALS = (24, 48, 72, 72)
"""The lengths of the first runs, one for each size of value. They leave a short campaign time for other faults."""

_LATER_S_MAX = 30.0
"""The limit on those lengths after the first, for a server that restarts slowly. It is that of the usual loads."""

_CRASH_SWEEP_RATE = 200
"""The request rate of small values. Files must grow fast enough to be extended, rotated and compacted."""

_OVERLAPPING_SYNCS_MS = (2, 14)
"""The syncs of a store's first two runs. At their low rates, only then do writes meet a commit or a compaction."""

_UNSYNCED_RUN = 1
"""The run of a store's sweep that finds the files as the first start left them, so that it may lose them."""

_AFTER_FAILED_CALL = ("250ms", "1500ms")
"""The times until the power loss. After the first, little has been overwritten. The second outlasts a retry's pause."""

_HITS_PER_RESTART = 6
"""The intervals of a group's sweep between two restarts of all nodes. A majority has then usually had a hit."""

_MAJORITY_RATE = 30
"""The request rate while a majority is damaged. A higher one would cause compactions, which replace the files."""

_FIRST_RATE_OF_FILLING = 12
"""A short write needs no growth. A run that has lost a large value reads all others many times, which is dear."""


def crash_point_schedules(subject: Subject) -> list[Schedule]:
    if not (subject.space.runs_programs and subject.writers):
        return []
    claimed = {family for regimes in subject.space.regimes.values() for regime in regimes for family in regime}
    sweeps = []
    if "power" in claimed:  # recovery must discard a torn record, and reconcile files of which only some have a change
        sweeps.append([_crash_sweep(subject, "power")])
    # Power losses leave the states of kills too. The first run of a disk fault need not repeat their dear first starts.
    first_start = "power" not in claimed or subject.depth > 0
    if "disk" in claimed:  # a short write leaves a part of a record in a file, which only a restart reads
        filling = _crash_sweep(subject, "disk", kinds=FILLING, lasts=_interval(subject))
        sweeps.append([filling, _crash_sweep(subject, "kill", first_start=first_start)])
    elif "kill" in claimed:
        sweeps.append([_crash_sweep(subject, "kill")])
    if {"disk", "power"} <= claimed:  # the second sweep limits the run to the claims that cover power losses
        failing = _crash_sweep(subject, "disk", kinds=FAILED_CALL, lasts=subject.first_or_any(_AFTER_FAILED_CALL))
        sweeps.append([failing, _crash_sweep(subject, "power", first_start=first_start)])
    return [_schedule(subject, faults) for faults in sweeps]


def is_store(space: SearchSpace, profile: Profile) -> bool:
    """Returns whether a system is a single program that keeps files. Its likeliest bugs need a crash."""
    is_alone = len(space.system_with(USUAL_NODES).nodes) == 1
    return space.runs_programs and is_alone and bool(profile.writers)


def _interval_s(subject: Subject) -> float:
    return round(max(subject.restart_s, _LATER_INTERVAL_S_MIN if subject.depth else _INTERVAL_S_MIN), 3)


def _interval(subject: Subject) -> str:
    return format_duration(_interval_s(subject))


def _time_s(subject: Subject) -> float | None:
    """Returns the duration of a load, or None for the usual one, in which slow timers fire too."""
    if subject.depth >= len(_FIRST_INTERVALS):
        return None
    intervals = _FIRST_INTERVALS[subject.depth]
    time_s = round(intervals * _interval_s(subject), 1)
    return min(time_s, _LATER_S_MAX) if subject.depth else time_s


def _crash_sweep(subject: Subject, family: str, *, first_start: bool = True, **options: Any) -> PluginSpec:
    trigger: dict[str, Any] = {"point": ANY_POINT}
    if not first_start or _leaves_setup_unsynced(subject):  # after a crash, the first start's files are on the disk
        trigger["first_start"] = False
    return fault(family, interval=_interval(subject), **{TRIGGER: trigger}, **options)


def _leaves_setup_unsynced(subject: Subject) -> bool:
    return is_store(subject.space, subject.profile) and subject.depth == _UNSYNCED_RUN


def _restart_of_all(subject: Subject) -> PluginSpec:
    """Returns a kill of all nodes, after several hits. A replica that was never restarted would repair the others."""
    interval = format_duration(round(_HITS_PER_RESTART * _interval_s(subject), 3))
    return fault("kill", targets="all", interval=interval, lasts=format_duration(_DOWNTIME_S))


def damaged_majority(subject: Subject, role: str, outcomes: Sequence[tuple[str, str]]) -> ScriptedSchedule:
    """Repeats outcomes of a power loss, each given with its point, on every member of a group, and then restarts them.

    A member that silently damages its files in a recovery is repaired by the others, unless they have done so too.
    """
    members, pause_s = subject.system.roles[role], _interval_s(subject)
    steps = []
    for point, outcome in outcomes:
        trigger = {TRIGGER: {"point": point, "outcome": outcome}}
        losses = (fault("power", targets=[member], **trigger) for member in members)
        steps += [Step(loss, _DOWNTIME_S, DAMAGED_MAJORITY, after_s=pause_s) for loss in losses]
        steps.append(Step(fault("kill", targets=members), _DOWNTIME_S, DAMAGED_MAJORITY, after_s=2 * pause_s))
    sizes = SIZES[PAGES if subject.profile.large_values or subject.profile.size_limits else HUNDREDS]
    load = Load(
        rates=(_MAJORITY_RATE,),
        crowds=0,
        is_impatient=True,
        symptom=LOST_WRITES,
        sizes=sizes,
        writes_only=True,
        churns=True,
    )
    conditions = Conditions(nodes=(USUAL_NODES,), variants=0, is_harsh=True, synced_setups=1)
    return ScriptedSchedule(DAMAGED_MAJORITY, in_turn(steps), "power", load, conditions)


def _schedule(subject: Subject, faults: Sequence[PluginSpec]) -> Schedule:
    """Returns a sweep whose load `open_sweeps` chooses."""
    is_alone = subject.space.is_standalone or not subject.groups
    is_first_filling = faults[0].options.get("kinds") == FILLING and not subject.depth
    # A command may compact files that no load would. The other runs can hit the first start, and leave timers alone.
    has_commands = subject.profile.commands and subject.depth % 3 and not _leaves_setup_unsynced(subject)
    # Each hit ends a command, so the commands are nearly as frequent.
    commands = [fault("operator", interval=_interval(subject))] if has_commands else []
    restarts = [_restart_of_all(subject)] if subject.depth and faults[0].name == "power" and not is_alone else []
    # Slow syncs and stalls let threads overlap in new ways, but a fast server reaches more points.
    is_fast = is_alone and subject.depth % 4 != 3
    conditions = Conditions(nodes=(1 if is_alone else USUAL_NODES,), is_harsh=True, is_fast=is_fast)
    if is_store(subject.space, subject.profile) and subject.depth <= _UNSYNCED_RUN:
        synced_setups = int(not _leaves_setup_unsynced(subject))
        conditions = replace(conditions, sync_ms=_OVERLAPPING_SYNCS_MS, synced_setups=synced_setups)
    return RandomSchedule(
        CRASH_POINTS,
        [[part] for part in (*restarts, *faults, *commands)],
        roles=[role for role in subject.writers if role],  # a sweep of any other would find no point
        time_s=_time_s(subject),
        about=faults[0].name,
        load=Load(
            rates=(_FIRST_RATE_OF_FILLING if is_first_filling and subject.profile.large_values else _CRASH_SWEEP_RATE,),
            crowds=0,
            is_impatient=True,
            symptom=LOST_WRITES,
            writes_only=True,
            churns=True,
        ),
        conditions=conditions,
    )
