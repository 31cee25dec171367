"""Executes the runs of a comparison within its budgets, and shows their progress."""

from __future__ import annotations

from collections.abc import Generator, Iterable, Iterator, Mapping, Sequence
from contextlib import closing
from pathlib import Path
from typing import Any

from splitbrain.harness.batch._comparing import comparison
from splitbrain.harness.batch._workers import parallel
from splitbrain.harness.batch._workers.spending import Spending, _with_cpu_time
from splitbrain.harness.cli.live import Live, Overview
from splitbrain.harness.running._launch.run import execute
from splitbrain.harness.running.planning._resolving.experiment import resolve
from splitbrain.harness.running.planning.plan import Plan

Figures = dict[str, Any]
Run = tuple[str, Plan]
"""A contender's label, and its plan with one seed."""


def measure(
    plans: Mapping[str, Plan], seeds: Sequence[int], runs_root: Path, jobs: int, budget_s: float, cpu_budget_s: float
) -> dict[str, list[Figures]]:
    """Measures each target with each seed. Simulated runs execute in parallel, and real-time runs one at a time.

    A budget ends the comparison only between seeds, and never before the first, so all targets have the same seeds.
    """
    cpu_s = 0.0
    spending = Spending(budget_s, cpu_budget_s, lambda: cpu_s)
    runs = _runs(plans, seeds, spending)
    is_simulated = all(plan.cluster.name == "sim" for plan in plans.values())
    if is_simulated and (len(seeds) > 1 or (jobs > 1 and len(plans) > 1)):
        results = _in_workers(runs, list(plans), seeds, runs_root, jobs)
    else:
        results = ((label, *_with_cpu_time(_measured_here, plan, runs_root)) for label, plan in runs)
    found: dict[str, list[Figures]] = {label: [] for label in plans}
    with closing(results):
        for label, figures, used_s in results:
            cpu_s += used_s
            found[label].append(figures)
    return {label: sorted(of_target, key=lambda run: seeds.index(run["seed"])) for label, of_target in found.items()}


def _runs(plans: Mapping[str, Plan], seeds: Sequence[int], spending: Spending) -> Iterator[Run]:
    for seed in seeds:
        yield from ((label, plan.model_copy(update={"seed": seed})) for label, plan in plans.items())
        if not spending.within():
            return


def _in_workers(
    runs: Iterable[Run], labels: Sequence[str], seeds: Sequence[int], runs_root: Path, jobs: int
) -> Generator[tuple[str, Figures, float], None, None]:
    """Yields the label, the figures and the CPU time of each run as it ends."""

    def name(label: str, seed: int) -> str:
        return label if len(seeds) == 1 else f"{label}, seed {seed}"

    def task(label: str, plan: Plan) -> parallel.Task:
        function = comparison.measured if plan.seed == seeds[0] else comparison._measured_again
        return parallel.Task(name(label, plan.seed), _with_cpu_time, (function, plan, runs_root))

    label_of = {name(label, seed): label for seed in seeds for label in labels}
    with (
        Overview(list(label_of)) as overview,
        closing(parallel._spreading((task(*run) for run in runs), jobs, overview.hear)) as finished,
    ):
        for ended, (figures, used_s) in finished:
            overview.done(ended)
            yield label_of[ended], figures, used_s


def _measured_here(plan: Plan, runs_root: Path) -> Figures:
    with Live(plan) as live:
        return comparison.columns(execute(resolve(plan), runs_root, live))
