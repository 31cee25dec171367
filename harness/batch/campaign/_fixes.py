# mypy: disallow-any-explicit
"""Begins `splitbrain test` with its earlier failures, for the system as it is now.

The search goes on with new seeds. Without these runs, repeating the command could pass an unrepaired system.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from splitbrain.harness._explaining.finding import Findings
from splitbrain.harness.batch._known_failures.attempts import attempts, jobs_for
from splitbrain.harness.batch._known_failures.known_failure import KnownFailure
from splitbrain.harness.batch._reducing.failure_rate import FailureRate
from splitbrain.harness.batch._verify.verification import Verification
from splitbrain.harness.batch._workers.budget import Budget
from splitbrain.harness.batch.campaign._recording.record import Record, Run
from splitbrain.harness.batch.campaign._search import last_failures
from splitbrain.harness.batch.campaign._search.search_space import SearchSpace
from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.running.planning.plan import Plan
from splitbrain.harness.running.run_directory import RunFolder

CONFIDENCE = 0.95


@dataclass(slots=True)
class EarlierFailures:
    """The tests of the fixes, and the plans that the campaign is to repeat before its search.

    The campaign passes only once it has repeated the recorded plan of each failure. That plan is therefore withheld
    while the failure is not shown to be gone.
    """

    verifications: list[Verification] = field(default_factory=list)
    plans: list[Plan] = field(default_factory=list)


def retest(
    spaces: Sequence[SearchSpace],
    record: Record,
    runs_root: Path,
    jobs: int | None,
    cpu_budget_s: float,
    follow: Callable[[Verification], object],
) -> EarlierFailures:
    """Tests whether each unresolved failure is gone. One whose rate was never measured is only repeated once."""
    earlier = EarlierFailures()
    for run, plan in last_failures.plans(spaces, record, runs_root):
        verifications = _verifications(run, RunFolder(runs_root / run.folder), plan)
        for verification in verifications:
            follow(verification)
            failure = verification.failure
            with attempts(jobs_for(plan, jobs), failure, others=failure.others_in(plan)) as pool:
                pool.budget = Budget(cpu_s=cpu_budget_s, may_include_start=False)
                verification.test_new_build(pool)
            earlier.verifications.append(verification)
            if verification.failing:
                failing = verification.failing if verification.has_changed else plan
                earlier.plans.insert(0, failing.model_copy(update={"expect": plan.expect}))
                return earlier
        if all(verification.verdict is Verdict.PASS for verification in verifications):
            earlier.plans.append(plan)
    return earlier


def _verifications(run: Run, folder: RunFolder, build: Plan) -> list[Verification]:
    """Returns one verification for each failure of a run whose rate is known."""
    verifications: dict[object, Verification] = {}
    try:
        findings = Findings.read(folder)
        for named in (KnownFailure.named(one.claim, one.anomaly, one.subject, one.cause) for one in run.failures):
            finding = findings.leading(named.claim, named.matches)
            failure = KnownFailure.of(folder, named.claim, "verify", finding=finding)
            if rate := FailureRate.read(folder, failure):
                verification = Verification(folder, failure, build, CONFIDENCE, old=rate)
                verifications[failure.claim, failure.identity] = verification
    except UsageError:  # the plan of a damaged run can still be repeated
        return []
    return list(verifications.values())
