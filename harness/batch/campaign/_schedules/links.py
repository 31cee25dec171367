"""Steps that disturb one dependency of an application, sized by the caller's timeout."""

from __future__ import annotations

from collections.abc import Sequence

from splitbrain.harness.batch.campaign._profiling.profile import RoleDependency
from splitbrain.harness.batch.campaign._schedules.scripts import Block, Step
from splitbrain.harness.batch.campaign._search.schedule import fault
from splitbrain.harness.contracts.system import System
from splitbrain.harness.contracts.units import format_duration

_BELOW, ABOVE = 0.9, 1.2
"""The shares of a timeout that lie just below and just above it."""

LONGEST_S = 10.0
"""The longest timeout or lease that a step outlasts. Longer ones are left to `outages`."""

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


def delay(caller: str, callees: str | list[str], round_trip_s: float, variant: str, trips: int = 5) -> Step:
    """Returns a delay that lasts for some round trips."""
    each_way = format_duration(round(round_trip_s / 2, 3))
    delayed = fault("dependency", callers=caller, callees=callees, behaviours="delay", delay=each_way)
    return Step(delayed, min(max(trips * round_trip_s, _DELAY_S_MIN), LONGEST_S), variant)


def late_replies(link: RoleDependency) -> Step:
    """Returns a delay in which the callee acts, but the caller has given up and tries again."""
    round_trip_s = ABOVE * (timeout_s(link) or _STALL_S)
    return delay(link.caller, link.callee, round_trip_s, "delay above the timeout", trips=2)


def stall_s(link: RoleDependency) -> float:
    """Returns the duration of a stall in which the caller gives up."""
    known_s = timeout_s(link) or 0
    return 1 + ABOVE * known_s if known_s > _POLL_S_MAX else _STALL_S


def stall(link: RoleDependency) -> Step:
    stalled = fault("dependency", callers=link.caller, callees=link.callee, behaviours="stall")
    return Step(stalled, stall_s(link), "stall")


def breakage(link: RoleDependency, behaviour: str) -> Step:
    """Returns a step that ends the open connections, which the caller must replace."""
    broken = fault("dependency", callers=link.caller, callees=link.callee, behaviours=behaviour)
    return Step(broken, 0.5, "broken connections")


def vanishing(system: System, callee: str) -> Block:
    """Returns a pause in which a callee vanishes. Its kernel has acknowledged the requests, so nobody retransmits."""
    vanish = fault("dependency", callees=callee, behaviours="vanish", callers=system.names)
    return [
        Step(fault("pause", targets=system.roles[callee]), 2.0, "pause before vanishing", after_s=2),
        Step(vanish, 1, "vanishing", after_s=-0.5),
    ]
