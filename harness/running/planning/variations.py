"""Variations of a failing plan: the same faults, with another load and slightly different times.

A change to the system under test changes every later event of a run, so one seed says nothing about a fix. The share
of the variations that fail does.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from splitbrain.harness.contracts.faults import Status, family_of
from splitbrain.harness.contracts.randomness import Streams
from splitbrain.harness.running.planning.plan import FaultTime, Plan

_STRETCH_MAX = 1.25
"""Schedules are only stretched, because a fault often has to outlast a timeout."""

_DELAY_S_MAX = 1.0
"""Schedules are delayed by up to this time, so that they meet the system's periodic work in another phase."""


def with_faults(plan: Plan, ids: Sequence[str]) -> Plan:
    """Returns a copy of a plan that injects only the given faults."""
    families = {family_of(id) for id in ids}
    nemeses = [part for part in plan.nemeses if part.name in families]
    times = {id: time for id, time in plan.fault_times.items() if id in ids}
    return plan.model_copy(update={"nemeses": nemeses, "faults": list(ids), "fault_times": times})


def timed(plan: Plan, spans: Sequence[Mapping[str, Any]]) -> Plan:
    """Returns a plan that lists the times at which a run of it injected its faults. `spans` is that run's faults.jsonl.

    Faults that wait for an event of the system, such as an election, keep their schedule.
    """
    injected = [span for span in spans if span["status"] != Status.SKIPPED]
    waiting = {span["family"] for span in spans if "when" in (span.get("draw") or {})}
    end_s = max([plan.time, *((span["end_ns"] or span["start_ns"]) / 1e9 for span in injected if plan.extend)])
    times = {
        span["id"]: _time(span["start_ns"] / 1e9, (span["end_ns"] or end_s * 1e9) / 1e9 - span["start_ns"] / 1e9)
        for span in injected
        if span["family"] not in waiting
    }
    listed = with_faults(plan, [span["id"] for span in injected])
    return listed.model_copy(update={"fault_times": times | listed.fault_times, "time": round(end_s, 3)})


def variation(plan: Plan, number: int) -> Plan:
    """Returns the variation of a plan with the given number, which is also its load seed."""
    random = Streams(number).stream("variation")
    stretch, delay_s = random.uniform(1, _STRETCH_MAX), random.uniform(0, _DELAY_S_MAX)
    times = {id: _time(one.at * stretch + delay_s, one.lasts * stretch) for id, one in plan.fault_times.items()}
    time_s = round(plan.time * stretch + delay_s, 3)
    return plan.model_copy(update={"load_seed": number, "fault_times": times, "time": time_s, "branch": None})


def _time(at_s: float, lasts_s: float) -> FaultTime:
    return FaultTime.model_construct(at=round(at_s, 3), lasts=round(max(lasts_s, 0), 3))
