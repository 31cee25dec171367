"""A failure that a gate has found, in the form in which it is stored for later gates."""

from __future__ import annotations

import hashlib
import json
from datetime import date
from typing import Any, Literal

from pydantic import BaseModel, Field

from splitbrain.harness.batch._gate.claims_file import Case
from splitbrain.harness.batch._gate.confidence import CONFIDENCE, runs_for
from splitbrain.harness.batch._gate.judged_run import Violation

VARIATIONS = runs_for(CONFIDENCE)
"""The number of variations that must pass before a failure is gone, unless it is known to be rare."""

_FIRST_VARIATION = 1000
"""A regression test has already run the variations with smaller numbers."""

_NUMBER_MAX = 1 << 62


class Failure(BaseModel):
    """The run in which a case failed, and what later gates have learned about it.

    It does not hold the plan, because a claim's settings may be secret. `seed` and `choice` select the plan again.

    Attributes:
        file: The claims file, relative to the directory of the stored failures.
        choice: See `PlannedRun.choice`.
        digest: That of the run, if it is known. It tells whether an edit of the claim has altered the plan.
        violation_s: The time in the run at which the violation was complete, if it is known.
        variation: The number of the next variation to run. After a variation has failed, it is that one.
        passed: The number of variations that have passed since the case last failed.
        needed: The number of variations that must pass.
    """

    format: Literal[1] = 1
    file: str = ""
    case: str
    target: str
    workload: str
    cluster: str
    nemeses: list[str]
    expect: Any
    found: date
    seed: int = Field(ge=0, lt=1 << 63)
    choice: dict[str, Any] | None = None
    digest: str = ""
    anomaly: str = ""
    subject: str = ""
    causes: list[str] = []
    violation_s: float | None = Field(default=None, ge=0, allow_inf_nan=False)
    variation: int = Field(default=_FIRST_VARIATION, ge=0, lt=_NUMBER_MAX)
    passed: int = Field(default=0, ge=0, lt=_NUMBER_MAX)
    needed: int = Field(default=VARIATIONS, ge=1, lt=_NUMBER_MAX)

    @classmethod
    def of(cls, case: Case, seed: int, today: date, choice: Any = None) -> Failure:
        return cls(
            case=case.name,
            target=case.plan.target.name,
            workload=case.plan.workload.name,
            cluster=case.plan.cluster.name,
            nemeses=case.plan.families,
            expect=case.expect.to_json(),
            found=today,
            seed=seed,
            choice=choice,
            needed=case.wanted if case.is_regression else VARIATIONS,  # `verify` has measured that one's rate
        )

    @property
    def identity(self) -> str:
        """A hash that is the same whenever the same run of the same case fails."""
        run = [self.file, self.case, self.cluster, self.seed, self.choice]
        return hashlib.sha256(json.dumps(run, sort_keys=True).encode()).hexdigest()[:16]

    @property
    def violation(self) -> Violation:
        """What a baseline must accept."""
        return Violation(self.anomaly, "", (), self.subject, tuple(self.causes))

    def note_violation(self, violation: Violation) -> None:
        self.anomaly = violation.anomaly
        self.subject = violation.subject
        self.causes = list(violation.causes)

    def note_recurrence(self, case: Case, violation: Violation) -> None:
        """Records that the run has refuted the claim as it is today, which may have been edited."""
        self.note_violation(violation)
        self.workload = case.plan.workload.name
        self.nemeses = case.plan.families
        self.expect = case.expect.to_json()
        self.passed = 0

    def violates(self, case: Case) -> bool:
        """Returns whether a case still claims what this failure has refuted."""
        has_same_load = self.workload == case.plan.workload.name
        has_all_faults = set(self.nemeses) <= set(case.plan.families)
        return has_same_load and has_all_faults and _spelled(self.expect) == _spelled(case.expect.to_json())


def _spelled(expect: Any) -> str:
    return json.dumps(expect, sort_keys=True, default=str).replace("_", "-")
