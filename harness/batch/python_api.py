"""The Python entry point `splitbrain.run`."""

import sys
from dataclasses import fields as fields_of
from pathlib import Path
from typing import Any

from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.batch.longer_runs import execute_with_enough_time
from splitbrain.harness.batch.pool import WorkerPool
from splitbrain.harness.clusters.sim.cluster import SimCluster
from splitbrain.harness.explaining.runs import explain
from splitbrain.harness.history.history import History
from splitbrain.harness.plans import syntax
from splitbrain.harness.plans.admission import refuse_unused_options
from splitbrain.harness.plans.experiment import Experiment, resolve
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.running.outcome import Outcome

_NOT_PICKLED = ("experiment", "history")


def run(target: str | dict[str, Any], *, runs: str | Path = "runs", **fields: Any) -> Outcome:
    """Executes and judges one run, as `splitbrain run` does.

    `fields` are plan fields: `run("raft", nemeses=["partition"], time="20s", seed=7)`. The run directory is created in
    `runs`. The returned outcome has the `verdict`, the `claims` and the `history`. Raises `UsageError` before anything
    starts if the plan is invalid.
    """
    experiment = resolve(Plan.build({"target": target, **fields}))
    if not syntax.is_complete_plan(fields):
        refuse_unused_options(experiment)
    depends_on_hashes = issubclass(experiment.cluster_class, SimCluster) and sys.flags.hash_randomization
    if depends_on_hashes and (outcome := _in_pinned_process(experiment, Path(runs))):
        return outcome
    return explain(execute_with_enough_time(experiment, Path(runs)))


def _in_pinned_process(experiment: Experiment, runs: Path) -> Outcome | None:
    """Executes a run without hash randomization, so that a store that iterates over a set of strings replays.

    Returns None if the plan names a plugin that only this process can load, such as a class in `__main__`.
    """
    with WorkerPool(1) as workers:
        workers.begin(None, _execute, experiment.plan, runs)
        [done] = workers.done()
    if done.failure is not None:
        raise done.failure
    if done.result is None:
        return None
    file, plan = done.result["folder"].history, done.result.pop("plan")
    experiment = experiment if plan == experiment.plan else resolve(plan)  # late writes have got more time
    return Outcome(experiment=experiment, history=History.read(file) if file.exists() else None, **done.result)


def _execute(plan: Plan, runs: Path) -> dict[str, Any] | None:
    try:
        experiment = resolve(plan)
    except UsageError:
        return None
    outcome = explain(execute_with_enough_time(experiment, runs))
    names = (field.name for field in fields_of(outcome) if field.name not in _NOT_PICKLED)
    return {"plan": outcome.experiment.plan} | {name: getattr(outcome, name) for name in names}
