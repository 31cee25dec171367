"""Scripts that disturb each role and each dependency of an application in turn."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence

from splitbrain.harness.batch.campaign._schedules import links
from splitbrain.harness.batch.campaign._schedules.scripts import Block, Step, divided, duration_s, in_turn
from splitbrain.harness.batch.campaign._schedules.subject import Subject
from splitbrain.harness.batch.campaign._search.schedule import (
    RATES,
    Conditions,
    Episode,
    RandomSchedule,
    Schedule,
    ScriptedSchedule,
    fault,
)

_SCRIPT_S_MAX = 120.0
"""The length of one run's script if CPU time does not limit it. A failure should not have too many possible causes."""

_OUTAGES_S = (0.1, 1, 4)
"""The times for which a crashed node stays down. `outages` has longer ones."""

_WORKING_S = 2.0
"""The time for which the system serves between two crashes."""


def schedules(subject: Subject) -> list[Schedule]:
    if not subject.has_roles:
        return []
    if not subject.dependencies:  # they were not observed, so each fault picks one that is in use
        unknown = RandomSchedule(
            "connections", [[fault("dependency")]], paces=(1, 2), conditions=Conditions(is_harsh=True)
        )
        return [*_crashes_and_slow_replicas(subject), unknown]
    return [*_crashes_and_slow_replicas(subject), *_slow_calls(subject), *_connections(subject)]


def _crashes_and_slow_replicas(subject: Subject) -> list[Schedule]:
    """Crashes each role in turn while one replica lags: work that is acknowledged too early, and lost updates."""
    crashes = [[_crash(subject, role)] for role in subject.crashing_roles]
    total_s = len(crashes) * (_WORKING_S + subject.restart_s + _OUTAGES_S[1])
    run_s = subject.script_s(RATES[0], _SCRIPT_S_MAX, restarts=len(crashes))
    runs = divided(crashes, total_s, run_s) or [[]]
    scripts = [[*_lags(subject, duration_s([steps])), *in_turn(steps)] for steps in runs]
    return [ScriptedSchedule("crashes-and-slow-replicas", script) for script in scripts if script]


def _crash(subject: Subject, role: str) -> Step:
    """Returns a crash of one node of a role. In later runs, it may stop in order, or lose power if it syncs files."""
    may_have_files = subject.profile.syncing is None or role in subject.stores
    family = subject.first_or_any(["kill", "restart", *(["power"] if may_have_files else [])])
    crash = fault(family, targets=[subject.random.choice(subject.system.roles[role])])
    return Step(crash, subject.random.choice(_OUTAGES_S), "short outage", after_s=_WORKING_S + subject.restart_s)


def _lags(subject: Subject, crashes_s: float) -> list[Episode]:
    """Returns delays that make one replica of each caller lag behind its peers, although none of its calls times out.

    The roles take turns. Otherwise a slow reader would miss a slow writer's race.
    """
    callers = dict.fromkeys(link.caller for link in subject.dependencies)
    replicated = [role for role in callers if len(subject.system.roles[role]) > 1]
    subject.random.shuffle(replicated)
    lags = []
    for turn, role in enumerate(replicated):
        own = [link for link in subject.dependencies if link.caller == role]
        round_trip_s = min(links.tolerated_s(link)[0] for link in own) * _shortening(subject)
        replica = subject.random.choice(subject.system.roles[role])
        lag = links.delay(replica, [link.callee for link in own], round_trip_s, "lagging replica")
        turn_s = (crashes_s or links.LONGEST_S) / len(replicated)
        lags.append(Episode(lag.fault, turn * turn_s, turn_s, lag.variant))
    return lags


def _shortening(subject: Subject) -> float:
    """Returns the factor by which later runs shorten a delay, because a timeout may be shorter than it seemed."""
    return subject.first_or_any((1, 1, 0.6, 0.3))


def _slow_calls(subject: Subject) -> list[Schedule]:
    """Makes one caller's calls take long without timing out, so that its locks and leases expire."""
    usual_s = duration_s(_delays(subject, shortening=1))
    return _in_runs(subject, "slow-calls", _delays(subject, _shortening(subject)), usual_s)


def _delays(subject: Subject, shortening: float) -> list[Block]:
    blocks: list[Block] = []
    for link in subject.dependencies:
        replica = subject.random.choice(subject.system.roles[link.caller])
        round_trips_s = [shortening * seconds for seconds in links.tolerated_s(link)]
        blocks += [[links.delay(replica, link.callee, seconds, "delay below the timeout")] for seconds in round_trips_s]
    return blocks


def _connections(subject: Subject) -> list[Schedule]:
    """Breaks each connection, and makes each callee vanish: callers that do not reconnect.

    No caller restarts in these runs, which would revive a stuck one.
    """
    behaviours = ("reset", "vanish-caller")
    # The sweep holds replies too, but only in a simulation of programs.
    late = [] if subject.space.runs_programs else [[links.late_replies(link)] for link in subject.dependencies]
    broken = [[links.breakage(link, subject.first_or_any(behaviours))] for link in subject.dependencies]
    vanishing = [links.vanishing(subject.system, callee) for callee in _least_called_first(subject)]
    blocks: list[Block] = [*late, *broken, *vanishing]
    return _in_runs(subject, "connections", blocks, duration_s(blocks))


def _least_called_first(subject: Subject) -> list[str]:
    """Returns the callees. Callers that still wait for a busy one would send no request to the one that follows it."""
    calls: Counter[str] = Counter()
    for link in subject.dependencies:
        calls[link.callee] += link.calls
    return sorted(calls, key=calls.__getitem__)


def _in_runs(subject: Subject, name: str, blocks: Sequence[Block], total_s: float) -> list[Schedule]:
    run_s = subject.script_s(RATES[0], _SCRIPT_S_MAX)
    return [ScriptedSchedule(name, in_turn(steps)) for steps in divided(blocks, total_s, run_s)]
