# mypy: disallow-any-explicit
"""Tests the causes of stored failures with workers, and within a budget. `_explaining.cause` has the experiment."""

from __future__ import annotations

import logging
import math
import os
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path

from splitbrain.harness._explaining.cause import QUICK, CauseTest, Effort, is_settled
from splitbrain.harness._explaining.finding import Findings, update
from splitbrain.harness._explaining.trials import Lead
from splitbrain.harness.batch._known_failures.attempts import Attempt, attempts, jobs_for
from splitbrain.harness.batch._known_failures.known_failure import KnownFailure
from splitbrain.harness.batch._workers.budget import Budget
from splitbrain.harness.contracts._cost import Cost
from splitbrain.harness.contracts._documents import reading
from splitbrain.harness.contracts._documents.anomalies import is_about
from splitbrain.harness.contracts._documents.finding import Finding
from splitbrain.harness.contracts._documents.run import RunDocument
from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.contracts.explaining import explaining
from splitbrain.harness.contracts.history import History
from splitbrain.harness.contracts.units import duration_s
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.running._timeline.stored_violations import stored_violations
from splitbrain.harness.running.planning import plan_file
from splitbrain.harness.running.planning._script.single_hits import with_single_hits
from splitbrain.harness.running.planning.plan import Plan
from splitbrain.harness.running.run_directory import RunFolder

BUDGET_VARIABLE = "SPLITBRAIN_CAUSE_BUDGET"

_BUDGET = "30s"
"""The wall time for all causes of a command. On two cores, it has room for ten replays of a small real system."""

_REPORT = Cost(wall_s=1.5, cpu_s=1.5)
"""What it costs to stop the workers, and to write a finding and its report again."""

_log = logging.getLogger("splitbrain")


def lead_of(folder: RunFolder, failure: KnownFailure) -> Lead:
    """Returns the lead of a failure. Its suspects are the faults that the finding blames."""
    of_claim = (anomaly for claim, anomaly in stored_violations(folder) if claim == failure.claim)
    finding = Findings.read(folder).leading(failure.claim, failure.matches)
    suspects = finding["cause"]["faults"] if finding else ()
    return Lead.of(History.read(folder.history), list(filter(failure.matches, of_claim)), suspects)


def cause_test(folder: RunFolder, failure: KnownFailure, effort: Effort) -> CauseTest:
    lead = lead_of(folder, failure)
    plan = with_single_hits(failure.checked_by(plan_file.to_repeat(folder)), lead.faults)
    return CauseTest(plan, lead, effort)


def allowance_s() -> float:
    """Returns the wall time for the causes of one command."""
    try:
        return duration_s(os.environ.get(BUDGET_VARIABLE) or _BUDGET)
    except UsageError as problem:  # it must not hide a verdict
        _log.warning("warning: %s is ignored: %s", BUDGET_VARIABLE, problem)
        return duration_s(_BUDGET)


def tested_findings(
    findings: Mapping[Path, Finding], whole: Budget | None = None, jobs: int | None = None
) -> dict[Path, Finding]:
    """Tests the cause of one finding of each run directory, in order, and returns the findings that it has updated.

    It uses at most what is left of the command's `whole` budget. An error is only logged, since the verdicts stand.
    """
    untested = {path: finding for path, finding in findings.items() if not is_settled(finding["cause"])}
    if not untested:
        return {}
    left = whole.left - _REPORT if whole else Cost(math.inf, math.inf)
    limit = Cost(allowance_s(), math.inf).at_most(left)
    budget = Budget(limit.wall_s, limit.cpu_s, may_include_start=False)
    tested = {}
    for path, finding in untested.items():
        with explaining("the cause was not tested", lambda why: _log.warning("%s", why)):
            if finding["anomaly"] and budget.within() and (updated := _tested(RunFolder(path), finding, budget, jobs)):
                tested[path] = updated
    return tested


def _tested(folder: RunFolder, finding: Finding, budget: Budget, jobs: int | None) -> Finding | None:
    plan = plan_file.read(folder)
    if plan.cluster.name != "sim":
        return None
    failure = KnownFailure.of(folder, finding["claim"], "explain", finding=finding)
    test = cause_test(folder, failure, QUICK)
    wall_s = reading.read(RunDocument, folder.verdict)["stats"].get("wall_s", 0.0)
    budget.estimates.learn(plan, Cost(wall_s, cpu_s=wall_s))  # a simulation uses one core
    with attempts(jobs_for(plan, jobs), failure, lambda _plan: None) as pool:
        pool.budget = budget

        def replays(plans: Iterable[Plan]) -> Iterator[Attempt]:
            return (attempt for attempt in pool.of(plans) if attempt.verdict is not Verdict.ERROR)

        test.run(replays)
    budget.release()
    if not test.cause["trials"]:
        return None
    return update(folder, test.cause, finding["claim"], lambda anomaly: is_about(finding, anomaly))
