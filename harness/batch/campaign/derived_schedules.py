"""Derives fault schedules from the profile of a target.

Each function returns one *track*: schedules for one aspect of a system, with the most promising first. `depth` counts
the rounds of the search from 0. The first round uses the values that follow from the measurements, and later rounds
vary them. A track may propose faults that are impossible or unclaimed; the search leaves those out.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import replace
from itertools import cycle, islice
from math import ceil
from random import Random
from typing import Any

from splitbrain.harness.batch.campaign._region_schedules import of_regions
from splitbrain.harness.batch.campaign.profile import Profile, RoleDependency
from splitbrain.harness.batch.campaign.schedules import RATES, SWARM, WRITING, Episode, Schedule, fault
from splitbrain.harness.batch.campaign.search_space import SearchSpace
from splitbrain.harness.contracts.dependencies import CLIENTS
from splitbrain.harness.contracts.units import format_duration
from splitbrain.harness.contracts.workload import LOST_WRITES
from splitbrain.harness.running.planning.plan import PluginSpec
from splitbrain.harness.running.planning.swarm import LATENCY, STALLS, SYNC

_BELOW, _ABOVE = 0.9, 1.2
"""The shares of a timeout that lie just below and just above it."""

_LONGEST_S = 10.0
"""The longest timeout or lease that a script outlasts. Longer ones would leave a run few episodes."""

_UNKNOWN_S = (0.5, 2.0)
"""The round-trip times that are tried if a timeout is unknown."""

_STALL_S = 6.0
"""The duration of a stall that reveals when a caller gives up. Common timeouts are at most 5 s."""

_LEASES_S = (1.5, 6.0, 3.0, 11.0)
"""Delays that outlast common leases. A lease that is compared with the clock sets no timer, and cannot be observed."""

_SCRIPT_S_PER_NODE, _SCRIPT_S_MAX = 12.0, 120.0
"""The length of one run's script for an application. Each node adds to the cost of starting a run."""

_STEPS = {"backward": ("1h", "5m", "2d"), "forward": ("1h", "5m")}
"""The sizes of clock steps. Days forward would rightly delete data that has a retention period."""


def tracks(menu: SearchSpace, profile: Profile, depth: int, random: Random) -> list[list[Schedule]]:
    """Returns the tracks that suit the target."""
    groups = groups_of(menu, profile)
    return [
        of_regions(list(menu.bounds.regions)),
        _application(menu, profile, depth, random),
        *([replace(one, roles=tuple(filter(None, group))) for one in menu.schedules] for group in groups),
        _single_servers(menu, profile, groups),
        _any_system(menu, profile, depth, random),
        [Schedule("trial", (), trial=one) for one in menu.trials],
    ]


def probe(menu: SearchSpace, profile: Profile) -> Schedule:
    """Returns the schedule of the measuring run that finds out when callers give up, and how long recovery takes."""
    system, groups = menu.system_with(3), groups_of(menu, profile)
    script = [_stall(one) for one in profile.dependencies]
    deposed = [fault("kill", targets="primaries", roles=list(filter(None, group))) for group in groups]
    script += [Episode(one, min(3 * (menu.recovery_s or 2), 20)) for one in deposed]
    callees = [one.callee for one in profile.dependencies]
    restarted = [max(callees, key=callees.count)] if callees else [role for group in groups[:1] for role in group]
    script.append(Episode(fault("kill", targets=system.select(restarted) or "all"), 0.1))
    return _scripted("probe", script, nodes=(3,), rates=RATES[:1], crowds=0, is_impatient=True, variants=0)


def groups_of(menu: SearchSpace, profile: Profile) -> list[tuple[str, ...]]:
    """Returns the roles of each replicated group. Without observations, any role with enough nodes counts as one."""
    roles = menu.system_with(3).roles
    least = 2 if len(roles) == 1 else 3
    if profile.groups is None or len(roles) == 1:
        return [(role,) for role, nodes in roles.items() if len(nodes) >= least]
    return [group for group in profile.groups if all(role in roles for role in group)]


def _application(menu: SearchSpace, profile: Profile, depth: int, random: Random) -> list[Schedule]:
    """Returns schedules that disturb each dependency and each role in turn."""
    system = menu.system_with(3)
    if len(system.roles) < 2:
        return []
    dependencies = [one for one in profile.dependencies if {one.caller, one.callee} <= system.roles.keys()]
    dependencies = random.sample(dependencies, len(dependencies))
    calls = [one.callee for one in dependencies]

    def stretch() -> float:
        return random.choice((0.3, 0.6, 1, 1)) if depth else 1

    # One replica lags behind its peers, although none of its calls times out: their steps cross, and it is always busy.
    lags, lags_s = [], {}
    for role in dict.fromkeys(one.caller for one in dependencies if len(system.roles[one.caller]) > 1):
        own = [one for one in dependencies if one.caller == role]
        lags_s[role] = min(_tolerated_s(one)[0] for one in own)
        callees = sorted(one.callee for one in own)
        lag = _delay(random.choice(system.roles[role]), callees, lags_s[role] * stretch())
        lags.append(replace(lag, is_background=True))
    # A call takes long, but does not time out: leases expire.
    slow = [
        _delay(random.choice(system.roles[one.caller]), one.callee, round_trip_s * stretch())
        for one in dependencies
        for round_trip_s in _tolerated_s(one)
        if round_trip_s > _ABOVE * lags_s.get(one.caller, 0)
    ]
    # The callee acts, but the caller has given up and tries again.
    late = [_delay(one.caller, one.callee, _ABOVE * (_timeout_s(one) or _STALL_S), trips=2) for one in dependencies]
    late += [_stall(one) for one in dependencies if depth]
    # These come last in their runs, and no caller restarts afterwards, which would revive a stuck one.
    broken = [
        Episode(fault("dependency", callers=one.caller, callees=one.callee, behaviours=behaviour), 0.5)
        for one in dependencies
        for behaviour in [random.choice(("reset", "vanish-caller")) if depth else "reset"]
    ]
    # If a caller was seen to wait without a timeout, its callee vanishes as soon as the crashes are over.
    unbounded = dict.fromkeys(one.callee for one in dependencies if one.is_unbounded)
    suspected = [one for callee in unbounded for one in _vanishing(menu, callee, after_s=4)]
    broken += [one for callee in dict.fromkeys(calls) if callee not in unbounded for one in _vanishing(menu, callee)]
    crashes = [
        Episode(crash, random.choice((0.1, 1, 4)), after_s=2 + (profile.restart_s or 0))
        for role in sorted(random.sample(list(system.roles), len(system.roles)), key=calls.count)
        for crash in [_crash_of(menu, profile, role, depth, random)]
    ]
    length_s = menu.bounds.time_s or min(_SCRIPT_S_PER_NODE * len(system.nodes), profile.load_s or _SCRIPT_S_MAX)
    length_s = max(length_s - 4, 1)
    runs = [
        _scripted("crashes-and-slow-replicas", [*lags, *part] if part[0] in crashes else part)
        for part in _split([*crashes, *suspected], length_s)
    ]
    runs += [_scripted("connections", part) for part in _split([*slow, *late, *broken], length_s)]
    if not dependencies:  # each fault picks a dependency that is in use
        runs.append(Schedule("dependencies", [[fault("dependency")]], others=0, paces=(1, 2), is_harsh=True))
    return runs


def _vanishing(menu: SearchSpace, callee: str, after_s: float = 2.0) -> list[Episode]:
    """Returns a pause in which a callee vanishes. Its kernel has acknowledged the requests, so nobody retransmits."""
    system = menu.system_with(3)
    vanish = fault("dependency", callees=callee, behaviours="vanish", callers=system.names)
    return [Episode(fault("pause", targets=system.roles[callee]), 2.0, after_s), Episode(vanish, 1, -0.5)]


def _timeout_s(dependency: RoleDependency) -> float | None:
    return dependency.timeout_s if dependency.timeout_s and dependency.timeout_s <= _LONGEST_S else None


def _tolerated_s(dependency: RoleDependency) -> Sequence[float]:
    """Returns round-trip times that a caller probably waits for."""
    timeout_s = _timeout_s(dependency)
    return [_BELOW * timeout_s] if timeout_s else _UNKNOWN_S


def _delay(caller: str, callee: str | list[str], round_trip_s: float, trips: int = 5) -> Episode:
    delay = format_duration(round(round_trip_s / 2, 3))
    lasts_s = min(max(trips * round_trip_s, 4), _LONGEST_S)
    return Episode(fault("dependency", callers=caller, callees=callee, behaviours="delay", delay=delay), lasts_s)


def _stall(dependency: RoleDependency) -> Episode:
    stall = fault("dependency", callers=dependency.caller, callees=dependency.callee, behaviours="stall")
    timeout_s = _timeout_s(dependency) or 0
    return Episode(stall, 1 + _ABOVE * timeout_s if timeout_s > _UNKNOWN_S[0] / 2 else _STALL_S)


def _crash_of(menu: SearchSpace, profile: Profile, role: str, depth: int, random: Random) -> PluginSpec:
    """Returns a crash of one node of a role. A node that syncs files loses power in some rounds."""
    node = [random.choice(menu.system_with(3).roles[role])]
    families = ["kill", "restart", *(["power"] if profile.syncing is None or role in profile.syncing else [])]
    return fault(random.choice(families) if depth else "kill", targets=node)


def _split(script: Sequence[Episode], length_s: float) -> list[Sequence[Episode]]:
    """Splits a script into similar parts of at most about `length_s`. Overlapping episodes stay together."""
    total_s = sum(one.after_s + one.lasts_s for one in script)
    count = max(ceil(total_s / length_s), 1)
    parts: dict[int, list[Episode]] = {}
    elapsed_s, part = 0.0, 0
    for one in script:
        part = part if one.after_s < 0 else int((elapsed_s + one.lasts_s / 2) * count / total_s)
        parts.setdefault(part, []).append(one)
        elapsed_s += one.after_s + one.lasts_s
    return list(parts.values())


def _single_servers(menu: SearchSpace, profile: Profile, groups: Sequence[Sequence[str]]) -> list[Schedule]:
    """Returns schedules with many crashes of a server that has no replica to repair it."""
    roles = menu.system_with(3).roles
    if len(roles) > 1:
        stateful = [role for role in profile.syncing or () if role in roles and not any(role in g for g in groups)]
        crashes = [fault(family, aim=_events(profile, stateful)) for family in ("kill", "power")]
        return [Schedule("crashes-of-stores", [crashes], others=0, paces=(1,), roles=stateful)] if stateful else []
    if groups and not menu.is_standalone:
        return []
    interval = format_duration(max(profile.restart_s or 0, 0.25) if not groups else 0.5)
    events = _events(profile, roles)
    crashes = [
        fault("kill", interval=interval),
        fault("power", interval=interval),
        fault("power", interval=interval, aim="unsynced-reply", loses="all"),
        fault("kill", interval=interval, aim=events),
        fault("power", interval=interval, aim=events),
    ]
    storm = Schedule("crashes", (), others=0, nodes=(1,), crowds=0.25, is_impatient=True, symptom=LOST_WRITES)
    storm = replace(storm, rates=RATES[1:3], prefers=[SYNC], is_harsh=True)
    return [replace(storm, parts=[part]) for part in ([crashes[1:]] if groups else [[one] for one in crashes])]


def _events(profile: Profile, roles: Iterable[str]) -> list[str]:
    """Returns the disk events that the roles were seen to cause, and one that needs only a write."""
    if profile.syncing is None:
        return WRITING
    seen = {"sync": profile.syncing, "rename": profile.renaming}
    return [one for one in WRITING if not set(seen[one.partition("-")[2]]).isdisjoint(roles)] or ["unsynced-reply"]


def _any_system(menu: SearchSpace, profile: Profile, depth: int, random: Random) -> list[Schedule]:
    is_alone = len(menu.system_with(3).nodes) == 1
    callers = {"callers": CLIENTS} if is_alone else {}
    messages = [[fault("exchange", interval="500ms", **callers)], [fault("exchange-kill", interval="3s", **callers)]]
    interrupting = [fault(family, when="command") for family in ("kill", "kill", "power", "partition")]
    busy = Schedule("crash-under-load", [[fault("kill")]], 0, paces=(0.25, 0.5), nodes=(3,), rates=RATES[3:])
    stragglers = [_stragglers(menu, profile, random) for _ in range(0 if is_alone else 1 if menu.runs_programs else 3)]
    return [
        *stragglers[:1],
        _clock_steps(menu, profile, "backward", depth, random),
        *stragglers[1:2],
        Schedule("exchanges", messages, others=0, is_harsh=True),
        # Maintenance rewrites files and moves leadership, and is rarely tested for a crash halfway.
        Schedule("interrupted-command", [[fault("operator")], interrupting], others=0, paces=(0.25, 0.5, 1)),
        *stragglers[2:],
        # A stalled thread stays between two steps that should be atomic, while other threads save the partial result.
        replace(busy, prefers=[STALLS], symptom=LOST_WRITES, is_harsh=True),
        _clock_steps(menu, profile, "forward", depth, random),
        # Shutdown code runs only in a planned restart, and each node stops while the previous one is still catching up.
        Schedule("rolling-restart", [[fault("restart", when="rolling")]], paces=(1, 2), is_harsh=True),
        SWARM,
    ]


def _stragglers(menu: SearchSpace, profile: Profile, random: Random) -> Schedule:
    """Returns a schedule in which one node after another is paused or delayed until its locks and leases expire.

    A slow network lengthens the time for which a node holds a lock, and so the chance that a fault finds it holding.
    """
    nodes = menu.bounds.nodes or random.choice((3, 3, 5))
    system = menu.system_with(nodes)
    longest_s = [_ABOVE * seconds for seconds in profile.timers_s if seconds <= _LONGEST_S][-1:]
    outages_s = list(islice(cycle([*_LEASES_S, *longest_s]), 4 if menu.runs_programs else 12))
    script = []
    for seconds in outages_s:
        delay, after_s = format_duration(round(seconds, 3)), random.uniform(0.5, 1.5)
        script.append(Episode(fault("pause", targets=["one", "one", "primaries"]), seconds, after_s))
        if len(system.roles) == 1:
            late = {"callers": random.choice(system.names), "callees": system.names, "delay": delay}
            script.append(Episode(fault("dependency", behaviours="delay", **late), min(seconds, 1), after_s))
    return _scripted(
        "stragglers", script, nodes=(nodes,), crowds=0.5, rates=RATES[2:], prefers=[LATENCY], patience=0.75
    )


def _clock_steps(menu: SearchSpace, profile: Profile, direction: str, depth: int, random: Random) -> Schedule:
    """Returns a schedule whose clock steps are never undone. A step is followed by a restart, which reads old times.

    In a store or a single server, a step also comes last, because the restart revives a node that waits for the old
    time. An application has other nodes that keep running.
    """
    offset = random.choice(_STEPS[direction]) if depth else _STEPS[direction][0]
    victims = {"together": True} if not depth or random.randrange(2) else {"targets": ["one", "primaries"]}
    step = fault("clock", kinds="step", offset=offset, direction=direction, **victims)
    steps = Episode(step, 2, after_s=1 + min(profile.restart_s or 0, 1))
    if len(menu.system_with(3).roles) > 1 and menu.exposed("kill") != 1:
        stateful = [role for role in profile.syncing or () if role in menu.system_with(3).roles]
        script = [steps, Episode(fault("kill", targets="one", roles=stateful), 1, after_s=3)]
    else:
        crash = Episode(fault("kill", targets="one"), 0.5)
        script = [crash, steps, crash, steps]
    return _scripted("clock-steps", script, about="clock", is_harsh=False, rates=RATES[:1])


def _scripted(name: str, script: Sequence[Episode], **settings: Any) -> Schedule:
    return replace(Schedule(name, (), others=0, script=script, is_harsh=True), **settings)
