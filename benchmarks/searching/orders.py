"""Evaluates orders of schedules offline, from runs of single schedules that never stop at a hit.

A bug is scored with an order that was fitted to the other bugs. The held-out mutants are never used for fitting.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from itertools import cycle
from random import Random
from statistics import fmean

from benchmarks.searching.intervals import resampled
from benchmarks.searching.rows import MEASURING, Row

_COST_MIN_S = 0.1
"""The resolution of a row's CPU time. A lower cost would let a schedule repeat without end."""


@dataclass(frozen=True, slots=True)
class Sample:
    """One run of a schedule, or all measuring runs of one seed."""

    is_hit: bool
    cpu_s: float


Cells = Mapping[str, Sequence[Sample]]
"""The samples of one bug by schedule, in the order of the search's priors."""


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


def with_other_seeds(cells: Cells, random: Random) -> Cells:
    """Returns a bootstrap resample of each cell."""
    return {schedule: resampled(samples, random) for schedule, samples in cells.items()}


def given_order(cells: Cells) -> list[str]:
    return [schedule for schedule in cells if schedule != MEASURING]


def fitted_order(cells: Cells, others: Iterable[Cells]) -> list[str]:
    """Orders a bug's schedules by the hits that each adds per CPU second on other bugs.

    A bug that the earlier schedules probably find counts less for the later ones. Ties keep the given order.
    """
    others = list(others)
    unfound = [1.0] * len(others)

    def gain_per_s(schedule: str) -> float:
        tried = [(weight, other[schedule]) for weight, other in zip(unfound, others, strict=True) if schedule in other]
        cost_s = sum(_cost_s(samples) for _, samples in tried)
        return sum(weight * _rate(samples) for weight, samples in tried) / cost_s if tried else 0.0

    remaining, order = given_order(cells), []
    while remaining:
        best = max(remaining, key=gain_per_s)
        remaining.remove(best)
        order.append(best)
        for place, other in enumerate(others):
            if best in other:
                unfound[place] *= 1 - _rate(other[best])
    return order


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
