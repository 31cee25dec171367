"""Evaluates orders of schedules offline, from runs of single schedules that never stop at a hit.

A bug is scored with an order that was fitted to the other bugs. The held-out mutants are never used for fitting.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from itertools import cycle
from statistics import fmean

from benchmarks.searching.fitting import Tallies
from benchmarks.searching.rows import MEASURING, Row
from splitbrain.harness.batch.campaign._search.priors import Kind, prior

_COST_MIN_S = 0.1
"""The resolution of a row's CPU time. A lower cost would let a schedule repeat without end."""


@dataclass(frozen=True, slots=True)
class Sample:
    """One run of a schedule, or all measuring runs of one seed."""

    is_hit: bool
    cpu_s: float


Cells = Mapping[str, Sequence[Sample]]
"""The samples of one bug by schedule."""


@dataclass(frozen=True, slots=True)
class Estimate:
    """The probability of a hit within a budget, and the expected CPU time until the hit or the end of the budget."""

    probability: float
    cpu_s: float


def cells_of(rows: Iterable[Row]) -> Cells:
    """Groups the rows of one bug. A schedule that was run again with the same first seed replaces its earlier rows."""
    by_seed: dict[tuple[str, int], list[Row]] = {}
    for row in rows:
        earlier = by_seed.get((row.schedule, row.first_seed), [])
        by_seed[row.schedule, row.first_seed] = [*(run for run in earlier if run.key == row.key), row]
    cells = defaultdict(list)
    for (schedule, _), runs in by_seed.items():
        cells[schedule].append(Sample(any(run.hit for run in runs), sum(run.cpu_s for run in runs)))
    return dict(cells)


def by_promise(cells: Cells, kind: Kind, tallies: Tallies) -> list[str]:
    """Orders a bug's schedules as the search does: by their priors per unit of cost, here the measured one."""
    schedules = [schedule for schedule in cells if schedule != MEASURING]
    return sorted(schedules, key=lambda schedule: -prior(schedule, kind, tallies) / (1 + _cost_s(cells[schedule])))


def estimate(cells: Cells, order: Sequence[str], budget_s: float) -> Estimate:
    """Evaluates the measuring runs, followed by `order` in rounds. Each run costs only if all earlier runs missed."""
    rounds = cycle(order)
    schedule = MEASURING if MEASURING in cells else next(rounds, None)
    all_missed, spent_s, expected_s = 1.0, 0.0, 0.0
    while schedule is not None and spent_s + (cost_s := _cost_s(cells[schedule])) <= budget_s:
        expected_s += all_missed * cost_s
        spent_s += cost_s
        all_missed *= 1 - _rate(cells[schedule])
        schedule = next(rounds, None)
    return Estimate(1 - all_missed, expected_s + all_missed * (budget_s - spent_s))


def _rate(samples: Sequence[Sample]) -> float:
    return fmean(sample.is_hit for sample in samples)


def _cost_s(samples: Sequence[Sample]) -> float:
    return max(_COST_MIN_S, fmean(sample.cpu_s for sample in samples))
