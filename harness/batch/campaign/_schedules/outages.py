"""Schedules of long outages, repeated outages and quiet time, which outlast retry limits and periodic jobs.

A correct system may wait longer and longer between its retries. These runs therefore check no claim about time, and
leave it as long to recover as the outage lasted.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from splitbrain.harness.batch.campaign._costs import Allowance
from splitbrain.harness.batch.campaign._schedules.scripts import Step, divided, duration_s, in_turn, within
from splitbrain.harness.batch.campaign._schedules.subject import USUAL_NODES, Subject
from splitbrain.harness.batch.campaign._search.schedule import Conditions, Load, Schedule, ScriptedSchedule, fault
from splitbrain.harness.contracts.workload import LOST_WRITES
from splitbrain.harness.running.planning.plan import PluginSpec

_SECONDS_S = 15.0
"""The duration of an outage of seconds. It outlasts the usual timeouts, and a few retries of each."""

_MINUTES_S = (330.0, 100.0, 930.0)
"""The durations of a long outage. They outlast limits of five minutes, of one minute, and of a quarter of an hour."""

_QUIET_S = (630.0, 200.0)
"""The durations of quiet time. Jobs that run every ten minutes are common, and so is data that expires after hours."""

_BACKOFF_S_MAX = 130.0
"""The longest wait between two retries of a correct system. TCP and gRPC wait for up to 120 s."""

_RESTARTS = 6
"""The number of crashes of one dependency. That is more than the usual limits of three and five retries."""

_WORKING_S = 3.0
"""The time for which the system serves before an outage, and between two."""

_BEFORE_LONG_OUTAGE_S = 3 * _WORKING_S
"""The time for which the system serves before a long outage, whose load is slower."""

_RATE = 10
"""The request rate around outages of seconds. Most of these requests fail, and prove little."""

_SLOW_RATES = (5, 1)
"""The request rates around a long outage, if the run can afford its full length at the first rate, and otherwise."""

_SCRIPT_S_MAX = 180.0


def schedules(subject: Subject) -> list[Schedule]:
    return [*_outages(subject), *_long_outages(subject), *_repeated_restarts(subject), _quiet_time(subject)]


def _callees(subject: Subject) -> list[str]:
    """Returns the roles on which others depend, or all roles if that is unknown. Callers come before their callees."""
    called = {link.callee for link in subject.dependencies}
    return [role for role in subject.crashing_roles if role in called or not called]


def _outage(subject: Subject, roles: Sequence[str], family: str = "kill") -> PluginSpec:
    """Returns an outage of whole roles. A system with one role loses one node, or all if it has only one."""
    return fault(family, targets=subject.system.select(roles) if subject.has_roles else "one")


def _scale(seconds: float) -> str:
    return "minutes" if seconds >= 60 else "seconds"


def _patient(name: str, steps: Sequence[Step], rate: float, afterwards_s: float = 0, quiet_s: float = 0) -> Schedule:
    operations = round(rate * (duration_s([steps]) + afterwards_s)) + 100
    return ScriptedSchedule(
        name,
        in_turn(steps),
        load=Load(rates=(rate,), crowds=0, operations=operations, symptom=LOST_WRITES),
        conditions=Conditions(nodes=(USUAL_NODES,), is_harsh=True, quiet_s=round(quiet_s, 1)),
        afterwards_s=afterwards_s,
    )


def _outages(subject: Subject) -> list[Schedule]:
    """Stops each dependency of an application until its callers have used up their retries."""
    if not subject.has_roles:
        return []
    lasts_s = min(_SECONDS_S, subject.script_s(_RATE, _SCRIPT_S_MAX))
    after_s = _WORKING_S + subject.restart_s
    blocks = [[Step(_outage(subject, [role]), lasts_s, "outage of seconds", after_s)] for role in _callees(subject)]
    run_s = subject.script_s(_RATE, _SCRIPT_S_MAX, restarts=len(blocks)) - lasts_s  # the recovery takes as long
    runs = divided(blocks, duration_s(blocks), run_s)
    return [_patient("outages", steps, _RATE, afterwards_s=lasts_s) for steps in runs]


def _long_outages(subject: Subject) -> list[Schedule]:
    """Stops or cuts off nodes for minutes, until sessions expire, members are evicted and callers give up for good.

    An application loses all the dependencies that call no other, because a run can afford only one such outage.
    """
    callers = {link.caller for link in subject.dependencies}
    roles = [role for role in _callees(subject) if role not in callers] or _callees(subject)
    if subject.depth:
        roles = subject.random.sample(roles, min(len(roles), subject.random.randint(1, 2)))
    wanted_s = subject.waiting_s(subject.first_or_any(_MINUTES_S))
    allowance = Allowance.of_waiting(subject.profile, subject.depth)
    full_s = subject.profile.load_s or wanted_s + _BACKOFF_S_MAX
    if time_s := subject.space.bounds.time_s:  # the outage and the recovery from it share that time
        full_s = min(full_s, max(time_s - _BEFORE_LONG_OUTAGE_S, 2 * _SECONDS_S))
    rate = _SLOW_RATES[0] if allowance.loaded_s(_SLOW_RATES[0], full_s) == full_s else _SLOW_RATES[1]
    load_s = allowance.loaded_s(rate, full_s)
    lasts_s = round(min(max(load_s / 2, load_s - _BACKOFF_S_MAX), wanted_s), 1)
    afterwards_s = min(lasts_s, _BACKOFF_S_MAX)
    families = ["kill", "partition"] if len(subject.system.nodes) > 1 else ["kill"]
    schedules = []
    for family in families if roles else ():
        step = Step(
            _outage(subject, roles, family), lasts_s, f"long outage of {_scale(lasts_s)}", _BEFORE_LONG_OUTAGE_S
        )
        schedules.append(_patient("long-outage", [step], rate, afterwards_s=afterwards_s))
    return schedules


def _repeated_restarts(subject: Subject) -> list[Schedule]:
    """Restarts one dependency again and again, with recovery in between: retry counts and pools that never reset.

    A planned stop comes first, because no crash runs the shutdown code.
    """
    schedules = []
    for role in _callees(subject):
        nodes = subject.system.roles[role]
        targets = nodes if subject.has_roles else [subject.random.choice(nodes)]
        kill = Step(fault("kill", targets=targets), 1, "repeated restarts", after_s=_WORKING_S + subject.restart_s)
        planned_stop = replace(kill, fault=fault("restart", targets=targets), variant="planned stop")
        steps = [planned_stop, *[replace(kill, prepares=True)] * (_RESTARTS - 1), kill]
        schedules.append(_patient("repeated-restarts", steps, _RATE))
    return schedules


def _quiet_time(subject: Subject) -> Schedule:
    """Leaves the system alone after a few faults, so that compactions, reapers and expiries act on what they left."""
    wanted_s = subject.waiting_s(subject.first_or_any(_QUIET_S))
    quiet_s = Allowance.of_waiting(subject.profile, subject.depth).idle_s(wanted_s)
    variant = f"followed by quiet {_scale(quiet_s)}"
    after_s = _WORKING_S + subject.restart_s
    crash = Step(within(subject.stores, "kill", targets=["one", "primaries"]), 1, variant, after_s)
    # A pass needs a request that succeeds during a partition, which is unlikely in one that cuts off the leader.
    partition = Step(fault("partition", targets="one"), 2 * subject.recovery_s, variant)
    steps = [crash, partition, partition]
    return _patient("quiet-time", steps, 2 * _RATE, quiet_s=quiet_s)
