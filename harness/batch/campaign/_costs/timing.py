"""Corrects counted costs by the CPU time that the measuring runs really took.

Counts miss whatever a program computes between its system calls, such as the hash of a password. CPU time differs from
run to run, so it replaces a count only if it is several times as high, and is rounded coarsely. The plans of any other
system depend on counts alone.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from math import log2

from splitbrain.harness.batch.campaign._costs.model import Costs
from splitbrain.harness.contracts.faults import phases, spans
from splitbrain.harness.contracts.history import History
from splitbrain.harness.judging.answers import client_answers

_FACTOR_MIN = 4
"""The factor by which CPU time must exceed a counted cost. An old or busy processor explains up to three."""

_CPU_S_MIN = 0.3
"""The least CPU time from which a cost is derived. The simulator reports it ten times a second."""

_WARM_UP_SHARE = 1 / 3
"""The share of a load's operations that is not timed. A JVM spends seconds on loading classes for the first ones."""

Samples = Sequence[tuple[int, float]]
"""Pairs of a time of the history, in nanoseconds, and the CPU seconds that the run had used by then."""


@dataclass(frozen=True, slots=True)
class Period:
    """The CPU time of a part of a run, its virtual duration, and the clients' operations in it."""

    cpu_s: float = 0
    virtual_s: float = 0
    operations: int = 0

    def __add__(self, other: Period) -> Period:
        return Period(self.cpu_s + other.cpu_s, self.virtual_s + other.virtual_s, self.operations + other.operations)


@dataclass(frozen=True, slots=True)
class Timing:
    """The load of a run from its warm-up to its first fault, and the idle time before its final reads."""

    loaded: Period = Period()
    idle: Period = Period()


def steady_load_ns(history: History) -> tuple[int, int]:
    """Returns the times at which a finished load has warmed up, and at which its first fault or its end comes."""
    marks, answers = phases(history), client_answers(history)
    until_ns = min([marks["heal"].time, *(fault.injected_at_ns for fault in spans(history))])
    rows = answers.between(marks["load"].time, until_ns)
    return answers.invoked_ns[rows[int(_WARM_UP_SHARE * len(rows))]] if rows else until_ns, until_ns


def timing_of(history: History, samples: Samples) -> Timing:
    """Returns the timing of a run. Each period reaches from its first sample to its last, so a cheap one is empty."""
    marks = {name: mark.time for name, mark in phases(history).items()}
    if not {"load", "heal", "settle", "final"} <= marks.keys():
        return Timing()
    answers = client_answers(history)

    def period(since_ns: int, until_ns: int) -> Period:
        within = [sample for sample in samples if since_ns < sample[0] < until_ns]
        if not within:
            return Period()
        (first_ns, first_s), (last_ns, last_s) = within[0], within[-1]
        return Period(last_s - first_s, (last_ns - first_ns) / 1e9, len(answers.between(first_ns, last_ns)))

    requests_ns = [answers.invoked_ns[row] for row in answers.between(marks["settle"], marks["final"])[:1]]
    idle_ns = min([marks["final"], *requests_ns])
    return Timing(period(*steady_load_ns(history)), period(marks["settle"], idle_ns))


def corrected(counted: Costs, timings: Sequence[Timing]) -> Costs:
    """Returns the costs with the timed ones of an operation and of an idle second, if those are far higher."""
    loaded = sum((timing.loaded for timing in timings), Period())
    idle = sum((timing.idle for timing in timings), Period())
    idle_cost = _far_higher(idle.cpu_s, idle.virtual_s, counted.idle)
    operation = _far_higher(loaded.cpu_s - idle_cost * loaded.virtual_s, loaded.operations, counted.operation)
    return counted.model_copy(update={"idle": idle_cost, "operation": operation})


def _far_higher(cpu_s: float, amount: float, counted: float) -> float:
    """Returns the CPU time per unit, rounded to a power of two, if it is far above `counted`, and else `counted`."""
    if not amount or cpu_s < max(_CPU_S_MIN, _FACTOR_MIN * counted * amount):
        return counted
    return float(f"{2.0 ** round(log2(cpu_s / amount)):.2g}")
