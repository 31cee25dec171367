"""Finds the highest load that a system serves without faults, and then the highest from which it recovers.

Each run depends on the one before. A system that recovers from a trigger is assumed to do so at any lower load, too.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Sequence
from contextlib import suppress
from itertools import cycle
from math import inf
from typing import NamedTuple

from splitbrain.harness.batch._overload.readings import Reading
from splitbrain.harness.batch._overload.subject import Subject, Trigger
from splitbrain.harness.batch._overload.tipping_point import TippingPoint
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.running.planning.plan import Plan

_CLAIMED_LEVELS = (0.75, 0.6, 0.45, 0.3, 0.15)
"""The shares of the highest served load at which a system must recover, in the order in which they are tried."""

_TOP_LEVEL = 0.9
"""The share that is tried only for the figure. With so little to spare, any queue takes long to drain."""

_FULL = 0.95
"""The utilization at which the runs without faults aim."""

_PRECISION = 1.08
"""A load is not worth a run unless it exceeds the highest served one by this factor."""

_GROWTH_MAX = 4
"""The most by which one load exceeds the last. A low utilization is measured imprecisely."""

_CALM_RUNS_MAX = 6

_RATE_MAX = 2000
"""The highest load. A run of real programs then takes minutes."""

_RATE_WITHOUT_CAPACITY = 20


class Step(NamedTuple):
    """A run of the search. `claimed` is its trigger if a failure violates the claim, and None if it measures."""

    plan: Plan
    claimed: Trigger | None = None


Execute = Callable[[Step], Reading | None]
"""Executes a run. Returns None if a budget does not allow it."""


class _Stopped(Exception):
    """The search cannot go on, for the given reason."""


class Search:
    def __init__(self, subject: Subject, execute: Execute) -> None:
        self._subject = subject
        self._execute = execute
        self._found = TippingPoint()
        self._start_s = 0.0
        self._slowest_s = 0.0

    def tipping_point(self) -> TippingPoint:
        """Executes the search."""
        try:
            self._find_served()
            if triggers := self._subject.triggers():
                self._find_recovered(triggers)
        except _Stopped as why:
            self._found.gap = str(why)
        return self._found

    def repeat(self) -> None:
        """Repeats the triggers at the highest claimed load, until a budget ends."""
        with suppress(_Stopped):
            for trigger in cycle(self._subject.triggers()):
                self._try(trigger, _CLAIMED_LEVELS[0])

    def _find_served(self) -> None:
        """Extrapolates from the utilization, and bisects once a load has been too high."""
        found, capacities = self._found, self._subject.capacities
        rate = min(min(capacities.values()) / 2, _RATE_MAX) if capacities else _RATE_WITHOUT_CAPACITY
        too_high = inf
        for _ in range(_CALM_RUNS_MAX):
            reading = self._run(Step(self._subject.calm(rate)))
            self._start_s = reading.start_s
            if reading.verdict is not Verdict.PASS:
                too_high = rate
            elif not reading.utilization:
                found.served = rate
                found.gap = "no node with a capacity answered a request" if capacities else ""
                return
            else:
                found.served = rate
                rate *= min(_FULL / reading.utilization, _GROWTH_MAX)
            served = found.served or 0
            found.is_saturated = too_high < inf or rate < _PRECISION * served
            rate = _rounded(min(rate, (served + too_high) / 2, _RATE_MAX))
            if rate < _PRECISION * served:
                return

    def _find_recovered(self, triggers: Sequence[Trigger]) -> None:
        """Lowers the load whenever a trigger tips the system, and goes on with that trigger."""
        found, levels, waiting = self._found, deque(_CLAIMED_LEVELS), deque(triggers)
        undecided = []
        while waiting and levels:
            verdict = self._try(waiting[0], levels[0])
            if verdict is Verdict.FAIL:
                levels.popleft()
                continue
            trigger = waiting.popleft()
            if verdict is not Verdict.PASS:
                undecided.append(trigger.words)
        if undecided:
            raise _Stopped(f"a run with {' or '.join(undecided)} was inconclusive")
        if levels:
            found.recovered = self._rate(levels[0])
        if not found.tipped and all(self._try(trigger, _TOP_LEVEL) is Verdict.PASS for trigger in triggers):
            found.recovered = self._rate(_TOP_LEVEL)

    def _try(self, trigger: Trigger, level: float) -> Verdict:
        rate = self._rate(level)
        plan = self._subject.triggered(rate, trigger, self._start_s)
        is_claimed = level in _CLAIMED_LEVELS
        reading = self._run(Step(plan, trigger if is_claimed else None))
        if reading.verdict is Verdict.PASS and is_claimed:
            self._note_delay(reading, trigger, rate)
        if reading.verdict is Verdict.FAIL and rate < (self._found.tipped or inf):
            self._found.tipped, self._found.trigger = rate, trigger.words
        return reading.verdict

    def _note_delay(self, reading: Reading, trigger: Trigger, rate: float) -> None:
        """Keeps the slowest recovery that took longer than its trigger, as behind a queue of expired requests."""
        if reading.recovery_s <= max(self._slowest_s, trigger.lasts_s):
            return
        self._slowest_s = reading.recovery_s
        delay = f"needed {reading.recovery_s:g} s to recover from {trigger.words} for {trigger.lasts_s:g} s"
        self._found.slowest = ": ".join(filter(None, (f"{delay} at {rate:g}/s", reading.cause)))

    def _rate(self, level: float) -> float:
        if self._found.served is None:
            raise _Stopped("it served none of the loads that were tried, even without faults")
        return _rounded(level * self._found.served)

    def _run(self, step: Step) -> Reading:
        reading = self._execute(step)
        if reading is None:
            raise _Stopped("a budget or a request to stop ended the search early")
        if reading.verdict is Verdict.ERROR:
            raise _Stopped("a run of the search ended in an error")
        return reading


def _rounded(rate: float) -> float:
    return float(f"{rate:.3g}")
