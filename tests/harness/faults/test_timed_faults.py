"""Faults at the times that a plan names."""

import random
from collections.abc import Collection, Mapping
from typing import Any

import pytest

from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.basics.randomness import Streams
from splitbrain.harness.contracts.nemesis import Nemesis
from splitbrain.harness.faults.schedules import schedule
from splitbrain.harness.faults.timing import timed_faults
from splitbrain.harness.generators import simulate, time_limit
from splitbrain.harness.history.operation import Operation, Type
from splitbrain.harness.plans.plan import FaultTime, Plan

SECOND = 1_000_000_000
TIMES = {
    "fake-3": FaultTime(at=4, lasts=1),
    "fake-1": FaultTime(at=8, lasts=2),
    "fake-7": FaultTime(at=9, lasts=1),
    "other-1": FaultTime(at=1, lasts=1),
}


class Fake(Nemesis):
    """As much of a nemesis as a schedule needs."""

    family = "fake"
    interval_s = 10.0

    def draw(self, random: random.Random) -> Mapping[str, Any]:
        return {"number": random.getrandbits(32)}


def played(times: Mapping[str, FaultTime], only: Collection[str] = ()) -> list[Operation]:
    faults: Any = timed_faults(Fake(), Streams(1), only, times)
    events = simulate(time_limit(60, faults), nemeses=["fake"], concurrency=1)
    return [event for event in events if event.type is Type.INVOKE]


def steps(events: list[Operation]) -> list[tuple[int, str, str]]:
    return [(round(event.time / SECOND), event.f, event.value["fault"]) for event in events]


def test_faults_come_when_the_plan_says_and_one_after_another() -> None:
    assert steps(played(TIMES)) == [
        (4, "start-fake", "fake-3"),
        (5, "stop-fake", "fake-3"),
        (8, "start-fake", "fake-1"),
        (10, "stop-fake", "fake-1"),
        (10, "start-fake", "fake-7"),
        (11, "stop-fake", "fake-7"),
    ]


def test_a_fault_is_what_its_number_means_whenever_it_comes() -> None:
    usual: Any = schedule(Fake(), Streams(1))
    events = simulate(time_limit(100, usual), nemeses=["fake"], concurrency=1)
    draws = {event.value["fault"]: event.value["draw"] for event in events if event.f == "start-fake"}
    moved = {event.value["fault"]: event.value["draw"] for event in played(TIMES) if event.f == "start-fake"}
    assert moved["fake-3"] == draws["fake-3"]
    assert moved["fake-1"] == draws["fake-1"]


def test_other_families_have_their_own_faults_and_a_filter_counts_here_too() -> None:
    assert steps(played({"other-1": TIMES["other-1"]})) != []
    assert {fault for _, _, fault in steps(played(TIMES, ["fake-3"]))} == {"fake-3"}


def test_a_plan_keeps_them_and_refuses_an_invalid_id() -> None:
    fields = {"target": "raft", "nemeses": ["kill"], "seed": 1}
    plan = Plan.build({**fields, "fault_times": {"kill-2": {"at": "3.2s", "lasts": "500ms"}}})
    assert plan.timed_faults["kill-2"] == FaultTime(at=3.2, lasts=0.5)
    assert "- {at: 3.2s, lasts: 500ms, kill: {}, id: kill-2}" in plan.to_yaml()
    with pytest.raises(UsageError, match="such as partition-2"):
        Plan.build({**fields, "fault_times": {"pause": {"at": 1, "lasts": 1}}})
