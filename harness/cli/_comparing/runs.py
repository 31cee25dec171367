# mypy: disallow-any-explicit
"""Executes the runs of a comparison within its budgets, and shows their progress."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import closing
from functools import partial
from pathlib import Path
from typing import TypeVar, cast

from splitbrain.harness.batch._comparing import comparison, extra_runs, tipping
from splitbrain.harness.batch._comparing.all_runs import ExtraRuns
from splitbrain.harness.batch._overload.tipping_point import TippingPoint
from splitbrain.harness.batch._workers import parallel
from splitbrain.harness.batch._workers.budget import Budget
from splitbrain.harness.cli.live import Live, Overview
from splitbrain.harness.contracts._documents.comparison import RunFigures
from splitbrain.harness.running._launch.run import execute
from splitbrain.harness.running.planning.plan import Plan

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
        self._budget = Budget(budget_s, cpu_budget_s)

    def measure(self, seeds: Sequence[int]) -> dict[str, list[RunFigures]]:
        """Measures each target with each seed.

        A budget ends the comparison only between seeds, and never before the first, so all targets have the same seeds.
        """
        measured: dict[str, list[RunFigures]] = {label: [] for label in self._plans}
        if not self._is_simulated or (len(seeds) == 1 and not self._is_parallel(len(self._plans))):
            for label, plan in self._turns(seeds):
                with Live(plan) as live:
                    outcome = execute(comparison.with_models(plan), self._runs_root, live)
                    measured[label].append(comparison.columns(outcome))
            return measured

        def name(label: str, seed: int) -> str:
            return label if len(seeds) == 1 else f"{label}, seed {seed}"

        def task(label: str, plan: Plan) -> parallel.Task:
            function = comparison.measured if plan.seed == seeds[0] else comparison.measured_again
            return parallel.Task(name(label, plan.seed), function, (plan, self._runs_root))

        label_of = {name(label, seed): label for seed in seeds for label in self._plans}
        tasks = (task(label, plan) for label, plan in self._turns(seeds))
        for task_name, figures in self._perform(list(label_of), tasks, in_workers=True).items():
            measured[label_of[task_name]].append(cast("RunFigures", figures))
        return measured

    def add_extra_runs(self, runs: Mapping[str, Sequence[RunFigures]], *, omitted: str) -> dict[str, ExtraRuns]:
        """Returns the extra runs of each target, unless there is a reason why they are `omitted`.

        A budget omits them for all targets or for none.
        """
        needs = [label for label, plan in self._plans.items() if extra_runs.needed(plan, runs[label])]
        if omitted:
            return dict.fromkeys(needs, ExtraRuns(omitted=omitted))
        if not self._budget.within():
            return dict.fromkeys(needs, ExtraRuns(omitted="the budget ended before the extra runs"))
        work = {
            label: partial(extra_runs.execute, self._plans[label], planned, self._runs_root)
            for label, planned in runs.items()
        }
        return self._for_each("extra runs", work)

    def tipping_points(self, plans: Mapping[str, Plan], *, is_wanted: bool) -> dict[str, TippingPoint]:
        """Returns the highest loads of each target with a capacity. A budget omits them for all targets or for none."""
        limited = {label: plan for label, plan in plans.items() if tipping.subject_of(plan)}
        if not is_wanted:
            return dict.fromkeys(limited, TippingPoint(gap="--no-extra-runs omitted the search"))
        if not (limited and self._budget.within()):
            return dict.fromkeys(limited, TippingPoint(gap="the budget ended before the search"))
        return self._for_each("loads", {label: partial(tipping.search, plan) for label, plan in limited.items()})

    def _turns(self, seeds: Sequence[int]) -> Iterator[tuple[str, Plan]]:
        before = self._budget.used
        for begun, seed in enumerate(seeds, start=1):
            yield from ((label, plan.model_copy(update={"seed": seed})) for label, plan in self._plans.items())
            if not self._budget.affords((self._budget.used - before) * (1 / begun)):
                return

    def _is_parallel(self, tasks: int) -> bool:
        return self._is_simulated and self._jobs > 1 and tasks > 1

    def _for_each(self, purpose: str, work: Mapping[str, Callable[[_Tell], _Result]]) -> dict[str, _Result]:
        tasks = [parallel.Task(f"{label}, {purpose}", function) for label, function in work.items()]
        results = self._perform([task.name for task in tasks], tasks, in_workers=self._is_parallel(len(tasks)))
        return {label: cast("_Result", result) for label, result in zip(work, results.values(), strict=True)}

    def _perform(self, names: Sequence[str], tasks: Iterable[parallel.Task], *, in_workers: bool) -> dict[str, object]:
        """Returns the results in the order of the `names`. The tasks may end before all names have had their turn."""
        results = {}
        with Overview(list(names)) as overview:
            if in_workers:
                finished = parallel._spreading(tasks, self._jobs, overview.hear)
            else:
                finished = ((task.name, task.function(*task.args, partial(overview.hear, task.name))) for task in tasks)
            with closing(finished):
                for name, result in finished:
                    results[name] = result
                    overview.done(name)
        return {name: results[name] for name in names if name in results}
