# mypy: disallow-any-explicit
"""Executes the runs of a comparison within its budgets, and shows their progress."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import closing
from functools import partial
from itertools import takewhile
from pathlib import Path
from typing import TypeVar, cast

from splitbrain.harness._explaining.runs import execute
from splitbrain.harness.batch._comparing import comparison, extra_runs, tipping
from splitbrain.harness.batch._comparing.all_runs import ExtraRuns
from splitbrain.harness.batch._overload import TippingPoint
from splitbrain.harness.batch._workers import parallel, worker_processes
from splitbrain.harness.batch._workers.budget import Budget
from splitbrain.harness.cli.live import Live, Overview
from splitbrain.harness.contracts._documents.comparison import RunFigures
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

        All targets have the same seeds: one that the budget cuts short counts for none. If that is the first seed, only
        the targets that have finished it are returned.
        """
        is_one_by_one = not self._is_simulated or (len(seeds) == 1 and not self._is_parallel(len(self._plans)))
        if is_one_by_one and not self._budget.is_limited:
            measured: dict[str, list[RunFigures]] = {label: [] for label in self._plans}
            for label, plan in self._turns(seeds):
                with Live(plan) as live:
                    outcome = execute(comparison.with_models(plan), self._runs_root, live)
                    measured[label].append(comparison.columns(outcome))
            return measured

        def name(label: str, seed: int) -> str:
            return label if len(seeds) == 1 else f"{label}, seed {seed}"

        def task(label: str, plan: Plan) -> parallel.Task:
            has_report = plan.seed == seeds[0] or not self._is_simulated
            function = comparison.measured if has_report else comparison.measured_again
            return parallel.Task(name(label, plan.seed), function, (plan, self._runs_root))

        tasks = (task(label, plan) for label, plan in self._turns(seeds))
        results = self._perform([name(label, seed) for seed in seeds for label in self._plans], tasks, in_workers=True)
        finished = [label for label in self._plans if name(label, seeds[0]) in results]
        common = list(takewhile(lambda seed: all(name(label, seed) in results for label in finished), seeds))
        return {label: [cast("RunFigures", results[name(label, seed)]) for seed in common] for label in finished}

    def add_extra_runs(self, runs: Mapping[str, Sequence[RunFigures]], *, omitted: str) -> dict[str, ExtraRuns]:
        """Returns the extra runs of each target, unless there is a reason why they are `omitted`.

        A budget omits them for all targets or for none.
        """
        needs = [label for label, planned in runs.items() if extra_runs.needed(self._plans[label], planned)]
        if omitted:
            return dict.fromkeys(needs, ExtraRuns(omitted=omitted))
        work = {
            label: partial(extra_runs.execute, self._plans[label], planned, self._runs_root)
            for label, planned in runs.items()
        }
        lacking = ExtraRuns(omitted="the budget ended before the extra runs")
        return self._for_each("extra runs", work) or dict.fromkeys(needs, lacking)

    def tipping_points(self, plans: Mapping[str, Plan], *, is_wanted: bool) -> dict[str, TippingPoint]:
        """Returns the highest loads of each target with a capacity. A budget omits them for all targets or for none."""
        limited = {label: plan for label, plan in plans.items() if tipping.subject_of(plan)}
        if not is_wanted:
            return dict.fromkeys(limited, TippingPoint(gap="--no-extra-runs omitted the search"))
        work = {label: partial(tipping.search, plan) for label, plan in limited.items()}
        lacking = TippingPoint(gap="the budget ended before the search")
        return self._for_each("loads", work) or dict.fromkeys(limited, lacking)

    def _turns(self, seeds: Sequence[int]) -> Iterator[tuple[str, Plan]]:
        before = self._budget.used
        for begun, seed in enumerate(seeds, start=1):
            for label, plan in self._plans.items():
                if not self._budget.fits(plan):
                    return
                yield label, plan.model_copy(update={"seed": seed})
            if not self._budget.affords((self._budget.used - before) * (1 / begun)):
                return

    def _is_parallel(self, tasks: int) -> bool:
        return self._is_simulated and self._jobs > 1 and tasks > 1

    def _for_each(self, purpose: str, work: Mapping[str, Callable[[_Tell], _Result]]) -> dict[str, _Result]:
        """Returns the result for each label, or none at all if the budget ends before the last."""
        if not (work and self._budget.within()):
            return {}
        tasks = [parallel.Task(f"{label}, {purpose}", function) for label, function in work.items()]
        in_workers = self._is_parallel(len(tasks)) or self._budget.is_limited  # only a worker can be stopped
        affordable = takewhile(lambda _: self._budget.within(), tasks)
        results = self._perform([task.name for task in tasks], affordable, in_workers=in_workers)
        if len(results) < len(tasks):
            return {}
        return {label: cast("_Result", result) for label, result in zip(work, results.values(), strict=True)}

    def _perform(self, names: Sequence[str], tasks: Iterable[parallel.Task], *, in_workers: bool) -> dict[str, object]:
        """Returns the results in the order of the `names`. The tasks may end before all names have had their turn."""
        results = {}
        with Overview(list(names)) as overview:
            if in_workers:
                workers = self._jobs if self._is_simulated else 1
                cleanup_s = parallel.CLEANUP_S if self._is_simulated else worker_processes.CLEANUP_S
                finished = parallel._spreading(tasks, workers, overview.hear, self._budget.results, cleanup_s)
            else:
                finished = ((task.name, task.function(*task.args, partial(overview.hear, task.name))) for task in tasks)
            with closing(finished):
                for name, result in finished:
                    results[name] = result
                    overview.done(name)
        return {name: results[name] for name in names if name in results}
