# mypy: disallow-any-explicit
"""Executes the runs of a comparison within its budgets, and shows their progress."""

from __future__ import annotations

from collections.abc import Callable, Generator, Iterable, Iterator, Mapping, Sequence
from contextlib import closing
from functools import partial
from pathlib import Path
from typing import TypeVar

from splitbrain.harness.batch._comparing import comparison, extra_runs, tipping
from splitbrain.harness.batch._comparing.all_runs import ExtraRuns
from splitbrain.harness.batch._overload.tipping_point import TippingPoint
from splitbrain.harness.batch._workers import parallel
from splitbrain.harness.batch._workers.spending import Spending
from splitbrain.harness.cli.live import Live, Overview
from splitbrain.harness.contracts._documents.comparison import RunFigures
from splitbrain.harness.running._launch.run import execute
from splitbrain.harness.running.planning.plan import Plan

Run = tuple[str, Plan]
"""A contender's label, and its plan with one seed."""

_Result = TypeVar("_Result")
_Tell = Callable[[tuple[str, float]], None]
"""Reports the progress of a task."""


class Runner:
    """Simulated runs execute in parallel, and real-time runs one at a time. `plans` has the plan of each label."""

    def __init__(
        self, plans: Mapping[str, Plan], runs_root: Path, jobs: int, budget_s: float, cpu_budget_s: float
    ) -> None:
        self._plans = plans
        self._runs_root = runs_root
        self._jobs = jobs
        self._is_simulated = all(plan.cluster.name == "sim" for plan in plans.values())
        self._spending = Spending(budget_s, cpu_budget_s)

    def measure(self, seeds: Sequence[int]) -> dict[str, list[RunFigures]]:
        """Measures each target with each seed.

        A budget ends the comparison only between seeds, and never before the first, so all targets have the same seeds.
        """
        runs = _runs(self._plans, seeds, self._spending)
        if self._is_simulated and (len(seeds) > 1 or (self._jobs > 1 and len(self._plans) > 1)):
            results = _in_workers(runs, list(self._plans), seeds, self._runs_root, self._jobs)
        else:
            results = ((label, _measured_here(plan, self._runs_root)) for label, plan in runs)
        found: dict[str, list[RunFigures]] = {label: [] for label in self._plans}
        with closing(results):
            for label, figures in results:
                found[label].append(figures)
        return {label: sorted(own, key=lambda run: seeds.index(run["seed"])) for label, own in found.items()}

    def add_extra_runs(self, runs: Mapping[str, Sequence[RunFigures]], *, omitted: str) -> dict[str, ExtraRuns]:
        """Returns the extra runs of each target, unless there is a reason why they are `omitted`.

        A budget omits them for all targets or for none.
        """
        needs = [label for label, plan in self._plans.items() if extra_runs.needed(plan, runs[label])]
        if omitted:
            return dict.fromkeys(needs, ExtraRuns(omitted=omitted))
        if not self._spending.within():
            return dict.fromkeys(needs, ExtraRuns(omitted="the budget ended before the extra runs"))
        return self._execute_extra_runs(runs)

    def _execute_extra_runs(self, runs: Mapping[str, Sequence[RunFigures]]) -> dict[str, ExtraRuns]:
        work = {
            label: partial(extra_runs.execute, self._plans[label], planned, self._runs_root)
            for label, planned in runs.items()
        }
        return self._perform("extra runs", work)

    def tipping_points(self, plans: Mapping[str, Plan], *, is_wanted: bool) -> dict[str, TippingPoint]:
        """Returns the highest loads of each target with a capacity. A budget omits them for all targets or for none."""
        limited = {label: plan for label, plan in plans.items() if tipping.subject_of(plan)}
        if not is_wanted:
            return dict.fromkeys(limited, TippingPoint(gap="--no-extra-runs omitted the search"))
        if not (limited and self._spending.within()):
            return dict.fromkeys(limited, TippingPoint(gap="the budget ended before the search"))
        return self._perform("loads", {label: partial(tipping.search, plan) for label, plan in limited.items()})

    def _perform(self, purpose: str, work: Mapping[str, Callable[[_Tell], _Result]]) -> dict[str, _Result]:
        tasks = {label: parallel.Task(f"{label}, {purpose}", function) for label, function in work.items()}
        with Overview([task.name for task in tasks.values()]) as overview:
            if self._is_simulated and self._jobs > 1 and len(tasks) > 1:
                by_name = parallel.spread(tasks.values(), self._jobs, overview.hear, overview.done)
                return {label: by_name[task.name] for label, task in tasks.items()}
            found = {}
            for label, task in tasks.items():
                found[label] = work[label](partial(overview.hear, task.name))
                overview.done(task.name)
            return found


def _runs(plans: Mapping[str, Plan], seeds: Sequence[int], spending: Spending) -> Iterator[Run]:
    for seed in seeds:
        yield from ((label, plan.model_copy(update={"seed": seed})) for label, plan in plans.items())
        if not spending.within():
            return


def _in_workers(
    runs: Iterable[Run], labels: Sequence[str], seeds: Sequence[int], runs_root: Path, jobs: int
) -> Generator[tuple[str, RunFigures], None, None]:
    """Yields the label and the figures of each run as it ends."""

    def name(label: str, seed: int) -> str:
        return label if len(seeds) == 1 else f"{label}, seed {seed}"

    def task(label: str, plan: Plan) -> parallel.Task:
        function = comparison.measured if plan.seed == seeds[0] else comparison.measured_again
        return parallel.Task(name(label, plan.seed), function, (plan, runs_root))

    label_of = {name(label, seed): label for seed in seeds for label in labels}
    with (
        Overview(list(label_of)) as overview,
        closing(parallel._spreading((task(*run) for run in runs), jobs, overview.hear)) as finished,
    ):
        for ended, figures in finished:
            overview.done(ended)
            yield label_of[ended], figures


def _measured_here(plan: Plan, runs_root: Path) -> RunFigures:
    with Live(plan) as live:
        return comparison.columns(execute(comparison.with_models(plan), runs_root, live))
