# mypy: disallow-any-explicit
"""Reduces the failures that a command has found, saves their smallest runs, and updates their findings."""

import logging
import math
import os
import shutil
from collections.abc import Callable, Sequence
from contextlib import suppress
from itertools import chain, count
from pathlib import Path

from splitbrain.harness.basics.errors import UsageError, explaining
from splitbrain.harness.basics.process import Cost
from splitbrain.harness.basics.units import duration_s
from splitbrain.harness.batch import builds
from splitbrain.harness.batch.attempts import Attempts, workers_for
from splitbrain.harness.batch.budget import Budget
from splitbrain.harness.batch.builds import change_in_words
from splitbrain.harness.batch.failure_identity import KnownFailure
from splitbrain.harness.documents.run import Cause, Finding
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.explaining import runs
from splitbrain.harness.explaining.cause import is_settled
from splitbrain.harness.explaining.finding import Findings, Reduced, stored_finding, update
from splitbrain.harness.explaining.runs import execute, explain
from splitbrain.harness.failures import record
from splitbrain.harness.failures.reduction import StoredReduction, wait_longer
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.plans.stored import plan_to_repeat, read_plan
from splitbrain.harness.running import own_files
from splitbrain.harness.running.outcome import Outcome
from splitbrain.harness.running.run import assess_again, execute_in
from splitbrain.harness.timeline.entries import stored_violations

# Saves the smallest failing run of a reduction, and gives its finding and that of the recorded run their cause.

_SMALLEST = "smallest"
"""The directory of the smallest failing run, inside that of the recorded run."""


def save_smallest(reduction: StoredReduction) -> None:
    """Executes the smallest failing plan again and records its messages, unless that run is saved already.

    If no smaller run has failed, the messages of the recorded run are recorded instead. Only a simulation repeats.
    """
    folder, failure, plan = reduction.folder, reduction.failure, reduction.smallest.plan
    if plan.cluster.name != "sim" or not reduction.is_same_build():
        return
    if not reduction.is_reduced:
        if not folder.exchanges.exists():
            record_messages(folder)
        return
    taken = {other.run for other in record.read_all(folder)}
    names = (_SMALLEST if number == 1 else f"{_SMALLEST}-{number}" for number in count(1))
    experiment, earlier = resolve(plan), record.read(folder, failure).run
    if earlier and _has_result_of(RunFolder(folder.path / earlier), experiment.plan):
        return
    free = chain([earlier] if earlier else [], (name for name in names if name not in taken))
    name = next(name for name in free if not own_files.of_user(folder, folder.path / name))
    smallest = RunFolder(folder.path / name)
    shutil.rmtree(smallest.path, ignore_errors=True)
    try:
        outcome = execute_in(experiment, smallest)
        if failure.occurs_in(outcome.claims):
            runs.record_messages(outcome)
            record.update(folder, failure, run=name)
            return
    except BaseException:
        shutil.rmtree(smallest.path, ignore_errors=True)
        raise
    shutil.rmtree(smallest.path)


def _has_result_of(run: RunFolder, plan: Plan) -> bool:
    return run.verdict.exists() and read_plan(run).to_yaml() == plan.to_yaml()


def record_messages(folder: RunFolder) -> None:
    """Replays a stored run for its messages, and writes its finding and its report again."""
    runs.record_messages(assess_again(resolve(plan_to_repeat(folder)), folder))
    update(folder)


def publish(reduction: StoredReduction) -> None:
    """Writes the findings and the reports of the recorded and of the smallest run again, with what is known."""
    folder, failure = reduction.folder, reduction.failure
    cause = known_cause(reduction)
    if not cause["trials"]:
        return
    smallest = _saved_smallest(folder, failure)
    finding = update(folder, Reduced(cause, smallest), failure.claim, failure.matches)
    if smallest and finding:
        update(smallest, Reduced(cause, next=finding["next"]), failure.in_run(smallest).claim, failure.matches)


def pass_on(reduction: StoredReduction, run: RunFolder) -> Finding | None:
    """Gives a separate run of the smallest plan the cause and the record of its failure, and returns its finding."""
    cause = known_cause(reduction)
    if not cause["trials"]:
        return None
    failure = reduction.failure.in_run(run)
    stored = record.read(reduction.folder, reduction.failure)
    rate = stored.rate and stored.rate.model_copy(update={"claim": failure.claim})
    record.update(run, failure, cause=cause, finished=stored.finished, rate=rate)
    return update(run, Reduced(cause), failure.claim, failure.matches)


def inherit(folder: RunFolder, earlier: Sequence[RunFolder]) -> None:
    """Copies the records of the latest earlier run that had the same plan and the same build, if there is one."""
    plan = folder.plan.read_text(encoding="utf-8")
    for run in () if record.read_all(folder) else reversed(earlier):
        has_records = (run.path / record.FILE).exists()
        if has_records and run.plan.read_text(encoding="utf-8") == plan and not builds.changed_since(run):
            if _violations(run) != _violations(folder):  # it has changed in a way that no file shows
                return
            for stored in record.read_all(run):
                if (name := stored.run) and (run.path / name).is_dir():
                    shutil.copytree(run.path / name, folder.path / name, symlinks=True)
                record.write(folder, stored)
            return


def _violations(run: RunFolder) -> list[str]:
    return [anomaly.message for _, anomaly in stored_violations(run)]


def known_cause(reduction: StoredReduction) -> Cause:
    """Returns what the replays have shown, unless the stored finding knows more.

    The record may lack the finding's replays. Or the rate was measured further since, and the comparison has yet to
    catch up with it.
    """
    cause = reduction.cause
    finding = Findings.read(reduction.folder).leading(reduction.failure.claim, reduction.failure.matches)
    is_refuted = any(share["failed"] for share in cause.get("without", {}).values())
    if finding is None or is_refuted or (cause["trials"] and is_settled(cause)):
        return cause
    return finding["cause"] if is_settled(finding["cause"]) or not cause["trials"] else cause


def presented(folder: RunFolder, finding: Finding) -> Finding:
    """Returns the finding to show for a violation: that of its smallest failing run, if one is saved.

    The result keeps the name of the claim, and has the directory of that run in `smallest`.
    """
    with suppress(UsageError):  # a claim that expects a violation has no record, and a damaged one hides no finding
        failure = KnownFailure.of(folder, finding["claim"], "explain", finding=finding)
        smallest = _saved_smallest(folder, failure)
        if smallest and (told := stored_finding(smallest)):
            return {**told, "claim": finding["claim"], "smallest": smallest.path.name}
        if cause := record.read(folder, failure).cause:
            return Findings.read(folder).revised(Reduced(cause), failure.claim, failure.matches) or finding
    return finding


def _saved_smallest(folder: RunFolder, failure: KnownFailure) -> RunFolder | None:
    name = record.read(folder, failure).run
    smallest = RunFolder(folder.path / name) if name else None
    return smallest if smallest and smallest.verdict.exists() else None


# Reduces the failures that a command has found. Each has a budget of its own, in CPU time.
#
# The search cannot use that budget up, and a busy machine takes longer but learns as much.

BUDGET_VARIABLE = "SPLITBRAIN_CAUSE_BUDGET"

_BUDGET = "240s"
"""A reduction takes 20 to 30 replays. One of a few servers costs 2 CPU seconds, or 9 if it must wait for lost data."""

_log = logging.getLogger("splitbrain")

Follow = Callable[[Finding, StoredReduction], object]
"""A callback that is told of each reduction when it begins."""


def budget_cpu_s() -> float:
    """Returns the CPU time for the replays of one failure."""
    try:
        return duration_s(os.environ.get(BUDGET_VARIABLE) or _BUDGET)
    except UsageError as problem:  # it must not hide a verdict
        _log.warning("warning: %s is ignored: %s", BUDGET_VARIABLE, problem)
        return duration_s(_BUDGET)


def is_reduction_enabled(plan: Plan) -> bool:
    return plan.cluster.name == "sim" and budget_cpu_s() > 0


def reduce_finding(
    folder: RunFolder, finding: Finding, jobs: int | None = None, follow: Follow | None = None
) -> Finding:
    """Reduces the failure of a finding, and returns the finding to show for it.

    An error is only logged, since the verdict stands. An interrupt is re-raised once the findings have what is known.
    """
    with explaining("the failure was not reduced", lambda why: _log.warning("%s", why)):
        if finding["anomaly"] and is_reduction_enabled(read_plan(folder)):  # without a violation, nothing can recur
            reduction = StoredReduction(folder, KnownFailure.of(folder, finding["claim"], "explain", finding=finding))
            if follow:
                follow(finding, reduction)
            try:
                continue_reduction(reduction, jobs)
                save_smallest(reduction)
                wait_longer(reduction)
                if reduction.changed and not reduction.is_finished:
                    _log.warning("note: the replays have ended, because %s", change_in_words(reduction.changed))
            finally:
                publish(reduction)
            return presented(folder, finding)
    return finding


def continue_reduction(reduction: StoredReduction, jobs: int | None, whole: Budget | None = None) -> None:
    """Conducts the unfinished stages of a reduction within its budget, and within what is left of a `whole` one."""
    if reduction.is_finished:
        return
    plan, limit = reduction.recorded.plan, Cost(math.inf, budget_cpu_s())
    limit = limit.at_most(whole.left) if whole else limit
    with Attempts(workers_for(plan, jobs), reduction.failure, others=reduction.failure.others_in(plan)) as pool:
        pool.budget = Budget(limit.wall_s, limit.cpu_s, may_include_start=False)
        reduction.run(pool, pool.budget.within)


# Saves a plan that a search has found as a run, and holds back the part of a budget that this takes.

_REPORT = Cost(wall_s=0.5, cpu_s=0.5)
"""What the report of a short run costs."""

_REPLAY_RUNS = 1.5
"""The cost of a replay, in runs. Recording the messages makes it slower."""

_RESERVED_SHARE = 1 / 3
"""The most that is held back. The time for a dearer plan is better spent on making that plan smaller."""


def cost_of_saved_run(plan: Plan, budget: Budget) -> Cost:
    return budget.estimates.of(plan) + _REPORT


def cost_of_replay(plan: Plan, budget: Budget) -> Cost:
    return budget.estimates.of(plan) * _REPLAY_RUNS + _REPORT if plan.cluster.name == "sim" else Cost()


def reserve_final_runs(plan: Plan, budget: Budget, repeats: int = 1) -> None:
    """Holds back the time for `repeats` saved runs of a plan, and for the replay of one, unless that is too much."""
    cost = cost_of_saved_run(plan, budget) * repeats + cost_of_replay(plan, budget)
    budget.reserved = cost if cost.is_below(budget.limit * _RESERVED_SHARE) else Cost()


def save_final_run(plan: Plan, budget: Budget, runs_root: Path) -> Outcome | None:
    """Executes a plan and then replays it, as far as the budget allows. The report says if it lacks the messages."""
    if not budget.affords(cost_of_saved_run(plan, budget)):
        return None
    outcome = execute(resolve(plan), runs_root, with_replay=False)
    if budget.affords(cost_of_replay(plan, budget)):
        explain(outcome)
    return outcome
