"""Executes shrinking attempts. An attempt is a complete run that is checked against the violated claim."""

from __future__ import annotations

import json
import tempfile
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from itertools import islice
from pathlib import Path
from typing import Any

from splitbrain.harness.batch.shrink.reductions import Failing
from splitbrain.harness.batch.worker_processes import WorkerPool
from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.contracts.faults import Status
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.running.planning import plan_file
from splitbrain.harness.running.planning.experiment import check_nodes, resolve
from splitbrain.harness.running.planning.plan import Plan
from splitbrain.harness.running.run import attempt
from splitbrain.harness.running.run_directory import RunFolder


def aim(folder: RunFolder, claim: str | None) -> Plan:
    """Returns the plan of a failed run, changed to check only `claim`.

    `claim` defaults to the first claim that the run violated. Raises `UsageError` if the run did not violate the claim.
    """
    plan = plan_file.to_repeat(folder)
    violated = _violated(folder)
    if not violated:
        raise UsageError(f"{folder.path} violated no claim: there is nothing to shrink")
    if claim is not None and claim not in violated:
        raise UsageError(f"{folder.path} did not violate {claim!r}: it violated {', '.join(violated)}")
    expect = violated[claim or next(iter(violated))]
    plan = plan.model_copy(update={"expect": [expect], "stop_on_violation": False})
    keys = getattr(resolve(plan).workload, "keys", None)
    if isinstance(keys, int):
        options = {**plan.workload.options, "keys": keys}
        plan = plan.model_copy(update={"workload": plan.workload.model_copy(update={"options": options})})
    return plan


def _violated(folder: RunFolder) -> Mapping[str, Any]:
    """Returns the expectations of the violated claims, by claim id."""
    try:
        claims = json.loads(folder.verdict.read_text(encoding="utf-8"))["claims"]
        return {claim["id"]: claim["expect"] for claim in claims if claim["verdict"] == Verdict.FAIL}
    except FileNotFoundError:
        raise UsageError(f"{folder.path} has no verdict yet: run splitbrain check {folder.path}") from None
    except (OSError, ValueError, KeyError, TypeError) as problem:
        raise UsageError(f"{folder.verdict} cannot be read: {type(problem).__name__}: {problem}") from problem


@contextmanager
def tries(tell: Callable[[Plan], object], jobs: int, errors: list[str] | None = None) -> Iterator[Failing]:
    """Yields a function that runs candidate plans in `jobs` worker processes. A worker always cleans up after a run.

    `tell` receives each plan before the plan runs. An attempt's exception, such as `WorkerDied`, is re-raised. The
    reason for each run that ends with an error is appended to `errors`: such a run does not show that its plan passes.
    """
    with WorkerPool(jobs) as workers:

        def failing(plans: Iterable[Plan]) -> tuple[Plan, Sequence[str]] | None:
            waiting = iter(plans)
            while batch := list(islice(waiting, jobs)):
                for place, plan in enumerate(batch):
                    tell(plan)
                    workers.begin(place, _attempt, plan)
                injected: dict[int, Sequence[str] | None] = {}
                while len(injected) < len(batch):
                    for done in workers.done():
                        if done.failure is not None:
                            raise done.failure
                        injected[done.tag], problem = done.result
                        if problem and errors is not None:
                            errors.append(problem)
                for place, plan in enumerate(batch):
                    if (faults := injected[place]) is not None:
                        return plan, faults
            return None

        yield failing


def failed(plan: Plan) -> Sequence[str] | None:
    """Runs a plan in a temporary directory.

    Returns the ids of the injected faults if the run violates a claim. Returns None otherwise.
    """
    return _attempt(plan)[0]


def _attempt(plan: Plan) -> tuple[Sequence[str] | None, str]:
    """Returns the result of `failed`, and the reason if the run ended with an error."""
    with tempfile.TemporaryDirectory(prefix="splitbrain-shrink-") as place:
        try:
            experiment = resolve(plan)
            check_nodes(experiment)
            outcome = attempt(experiment, RunFolder.create(Path(place), plan.target.name, plan.seed))
        except UsageError:  # the plan became too small: more replicas than nodes, or no node to isolate
            return None, ""
    if outcome.problem or outcome.verdict is not Verdict.FAIL:
        return None, outcome.problem or next((one.why for one in outcome.claims if one.verdict is Verdict.ERROR), "")
    return [span["id"] for span in outcome.faults if span["status"] != Status.SKIPPED], ""
