"""Saves a plan that a search has found as a run, and holds back the part of a budget that this takes."""

from __future__ import annotations

from pathlib import Path

from splitbrain.harness._explaining.runs import execute, explain
from splitbrain.harness.batch._workers.budget import Budget
from splitbrain.harness.contracts._cost import Cost
from splitbrain.harness.running._launch.run import Outcome
from splitbrain.harness.running.planning._resolving.experiment import resolve
from splitbrain.harness.running.planning.plan import Plan

_REPORT = Cost(wall_s=0.5, cpu_s=0.5)
"""What the report of a short run costs."""

_REPLAY_RUNS = 1.5
"""The cost of a replay, in runs. Recording the messages makes it slower."""

_RESERVED_SHARE = 1 / 3
"""The most that is held back. The time for a dearer plan is better spent on making that plan smaller."""


def of_saved_run(plan: Plan, budget: Budget) -> Cost:
    return budget.estimates.of(plan) + _REPORT


def of_replay(plan: Plan, budget: Budget) -> Cost:
    return budget.estimates.of(plan) * _REPLAY_RUNS + _REPORT if plan.cluster.name == "sim" else Cost()


def reserve(plan: Plan, budget: Budget, repeats: int = 1) -> None:
    """Holds back the time for `repeats` saved runs of a plan, and for the replay of one, unless that is too much."""
    cost = of_saved_run(plan, budget) * repeats + of_replay(plan, budget)
    budget.reserved = cost if cost.is_below(budget.limit * _RESERVED_SHARE) else Cost()


def saved(plan: Plan, budget: Budget, runs_root: Path) -> Outcome | None:
    """Executes a plan and then replays it, as far as the budget allows. The report says if it lacks the messages."""
    if not budget.affords(of_saved_run(plan, budget)):
        return None
    outcome = execute(resolve(plan), runs_root, with_replay=False)
    if budget.affords(of_replay(plan, budget)):
        explain(outcome)
    return outcome
