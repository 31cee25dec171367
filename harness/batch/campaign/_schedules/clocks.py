"""Schedules for leases, timers and IDs that follow the wall clock: steps during other faults, and steps for good."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import Any

from splitbrain.harness.batch.campaign._schedules.scripts import Block, Step, duration_s, in_turn, within
from splitbrain.harness.batch.campaign._schedules.subject import USUAL_NODES, Subject
from splitbrain.harness.batch.campaign._search.schedule import (
    Conditions,
    Load,
    RandomSchedule,
    Schedule,
    ScriptedSchedule,
    fault,
)
from splitbrain.harness.contracts import units
from splitbrain.harness.contracts.workload import STALE_READS
from splitbrain.harness.running.planning.plan import PluginSpec

WRONG_CLOCK = "wrong-clock"

_BACKWARD, _FORWARD = ("1h", "5m", "2d"), ("1h", "5m")
"""The sizes of the usual steps. Days forward would rightly delete data that has a retention period."""

_WEEKS = "35d"
"""The size of a step of weeks. It always changes the month, by which many systems divide their files."""

_SKEW_S_MAX = 3600
"""The largest step of a single clock. To the other nodes, the writes of a node that is days behind are days old."""

_STEP_S = 2.0
"""The time for which a step counts as active. Its effect lasts."""

_ERRORS = ("5m", "10s", "1h", "500ms")
"""The errors of a clock during another fault. The first outlasts common leases, but few certificates and sessions."""

_DELAY_S = 0.05
"""The time from a leader's isolation to the step of a clock. It is too short for an election, or a lease to end."""

_SERVICE_S = 2.0
"""The time for which the system serves with a wrong clock, before or after another fault."""

_RATE, _SCRIPT_S_MAX = 50, 30.0


def added_to(schedule: Schedule, subject: Subject) -> Schedule:
    """Gives half of the later runs of random faults a wrong clock too, if the system reads the wall clock."""
    is_open = isinstance(schedule, RandomSchedule) and schedule.parts and not schedule.about
    if not (is_open and subject.depth and subject.profile.reads_wall_clock):
        return schedule
    assert isinstance(schedule, RandomSchedule)
    return replace(schedule, likely={*schedule.likely, "clock"})


def schedules(subject: Subject) -> list[Schedule]:
    found = [
        *([wrong_clock(subject)] if subject.profile.reads_wall_clock else []),
        _steps(subject, subject.first_or_any(_BACKWARD), "step back"),
        _steps(subject, _WEEKS, "step back by weeks"),
    ]
    # Only the simulator can change the clocks before the first request arrives.
    return [*found, _weeks_ahead(subject)] if subject.space.bounds.cluster == "sim" else found


def wrong_clock(subject: Subject) -> Schedule:
    """Steps the clocks of some nodes during another fault, which makes the system compare times of different moments.

    A run has as many combinations as it can afford. Later runs begin with those that it had to leave out.
    """
    error = subject.first_or_any(_ERRORS)
    elected = subject.groups if subject.profile.has_elections else []
    blocks = [block for group in elected for block in _in_failovers(subject, group, error)]
    others = [role for role in reversed(subject.crashing_roles) if not any(role in group for group in elected)]
    blocks += [_in_restart(subject, role, error) for role in others]
    first = subject.depth % max(len(blocks), 1)
    blocks = [*blocks[first:], *blocks[:first]]
    while len(blocks) > 1 and duration_s(blocks) > subject.script_s(_RATE, _SCRIPT_S_MAX):
        blocks.pop()
    return ScriptedSchedule(
        WRONG_CLOCK,
        in_turn(step for block in blocks for step in block),
        about="clock",
        load=Load(
            rates=(_RATE,),
            # A lone node leaves no client waiting, and a crowd would overwrite its few keys before it saw them lost.
            crowds=int(len(subject.system.nodes) > 1),
            crowded_rates=(_RATE,),
            operations=round(_RATE * _SCRIPT_S_MAX / 2),
            is_impatient=True,
            symptom=STALE_READS,
        ),
        conditions=Conditions(nodes=(USUAL_NODES,), variants=0, is_harsh=True),
    )


def _in_failovers(subject: Subject, group: Sequence[str], error: str) -> list[Block]:
    """Returns three failovers: the old leader's lease lasts too long, the others' wait for it ends too early, and the
    new leader's timestamps are lower than the old one's."""
    absent_s = (subject.profile.failover_s or subject.recovery_s) + _SERVICE_S

    def bump(targets: str, direction: str) -> PluginSpec:
        return within(group, "clock", kinds="bump", offset=error, direction=direction, targets=targets)

    cut = Step(within(group, "partition", targets="primaries"), absent_s, "with a wrong clock", after_s=_SERVICE_S)
    behind = Step(bump("primaries", "backward"), absent_s, "isolated leader behind", after_s=_DELAY_S - absent_s)
    ahead = Step(bump("followers", "forward"), absent_s, "followers ahead", after_s=_DELAY_S - absent_s)
    lagging = Step(bump("followers", "backward"), absent_s + _SERVICE_S, "successor behind", after_s=_SERVICE_S)
    kill = Step(within(group, "kill", targets="primaries"), absent_s, "with a wrong clock", after_s=-absent_s)
    return [[cut, behind], [lagging, kill], [cut, ahead]]


def _in_restart(subject: Subject, role: str, error: str) -> Block:
    """Returns a restart of a node whose clock is behind. The correction is a step forward, by which leases end."""
    node = [subject.random.choice(subject.system.roles[role])]
    after_kill_s = subject.restart_s + _SERVICE_S
    bump = fault("clock", kinds="bump", offset=error, direction="backward", targets=node)
    behind = Step(bump, _SERVICE_S + after_kill_s, "one node behind", after_s=_SERVICE_S)
    return [behind, Step(fault("kill", targets=node), after_kill_s / 10, "with a wrong clock", after_s=-after_kill_s)]


def _step(subject: Subject, direction: str, offset: str, variant: str, **victims: Any) -> Step:
    step = fault("clock", kinds="step", offset=offset, direction=direction, **victims)
    return Step(step, _STEP_S, variant, after_s=1 + min(subject.restart_s, 1))


def _steps(subject: Subject, offset: str, variant: str) -> Schedule:
    """Steps the clocks forward and then back, and restarts a node, which reads the old times from its files.

    In a store or a single server, a step also comes last, because the restart revives a node that waits for the old
    time. An application has other nodes that keep running.
    """
    victims: dict[str, Any] = subject.first_or_any([{"together": True}, {"targets": ["one", "primaries"]}])
    if units.duration_s(offset) > _SKEW_S_MAX:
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
