"""Schedules whose clock steps are never undone, for timers and IDs that follow the wall clock."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from splitbrain.harness.batch.campaign._schedules.scripts import Step, in_turn, within
from splitbrain.harness.batch.campaign._schedules.subject import Subject
from splitbrain.harness.batch.campaign._search.schedule import Conditions, Load, Schedule, ScriptedSchedule, fault
from splitbrain.harness.contracts.units import duration_s

_BACKWARD, _FORWARD = ("1h", "5m", "2d"), ("1h", "5m")
"""The sizes of the usual steps. Days forward would rightly delete data that has a retention period."""

_WEEKS = "35d"
"""The size of a step of weeks. It always changes the month, by which many systems divide their files."""

_SKEW_S_MAX = 3600
"""The largest step of a single clock. To the other nodes, the writes of a node that is days behind are days old."""

_STEP_S = 2.0
"""The time for which a step counts as active. Its effect lasts."""


def schedules(subject: Subject) -> list[Schedule]:
    found = [
        _steps(subject, subject.first_or_any(_BACKWARD), "step back"),
        _steps(subject, _WEEKS, "step back by weeks"),
    ]
    # Only the simulator can change the clocks before the first request arrives.
    return [*found, _weeks_ahead(subject)] if subject.space.bounds.cluster == "sim" else found


def _step(subject: Subject, direction: str, offset: str, variant: str, **victims: Any) -> Step:
    step = fault("clock", kinds="step", offset=offset, direction=direction, **victims)
    return Step(step, _STEP_S, variant, after_s=1 + min(subject.restart_s, 1))


def _steps(subject: Subject, offset: str, variant: str) -> Schedule:
    """Steps the clocks forward and then back, and restarts a node, which reads the old times from its files.

    In a store or a single server, a step also comes last, because the restart revives a node that waits for the old
    time. An application has other nodes that keep running.
    """
    victims: dict[str, Any] = subject.first_or_any([{"together": True}, {"targets": ["one", "primaries"]}])
    if duration_s(offset) > _SKEW_S_MAX:
        victims = {"together": True}
    forward = _step(subject, "forward", subject.first_or_any(_FORWARD), "step forward", **victims)
    back = _step(subject, "backward", offset, variant, **victims)
    restarted = f"restart after a clock {variant}"
    if subject.has_roles and subject.space.exposed("kill") != 1:
        steps = [forward, back, Step(within(subject.stores, "kill", targets="one"), 1, restarted, after_s=3)]
    else:
        crash = Step(fault("kill", targets="one"), 0.5, restarted)
        steps = [forward, replace(crash, prepares=True), back, crash, back]
    load = Load(rates=(20,))
    mild = Conditions(is_harsh=False)
    return ScriptedSchedule("clock-steps", in_turn(steps), about="clock", load=load, conditions=mild)


def _weeks_ahead(subject: Subject) -> Schedule:
    """Steps all clocks forward by weeks before the first write, and later corrects them.

    No write is ever older than the clocks, so no retention period can rightly delete it. Credentials may expire, but
    are valid again in the end; the claims about time are therefore not checked.
    """
    variant = "weeks ahead, then corrected"
    ahead = _step(subject, "forward", _WEEKS, variant, together=True)
    correction = _step(subject, "backward", _WEEKS, variant, together=True)
    crash = Step(within(subject.stores, "kill", targets="one"), 0.5, f"restart with clocks {variant}", after_s=2)
    steps = [replace(ahead, after_s=0, prepares=True), replace(crash, prepares=True), correction, crash]
    load = Load(rates=(20,), crowds=0)
    return ScriptedSchedule("clock-steps", in_turn(steps), about="clock", load=load, is_indivisible=True)
