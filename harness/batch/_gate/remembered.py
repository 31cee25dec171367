# mypy: disallow-any-explicit
"""A failure that a gate has found, in the form in which it is stored for later gates."""

from __future__ import annotations

import hashlib
import json
from datetime import date

from splitbrain.harness.batch._gate.claims_file import Case
from splitbrain.harness.batch._known_failures.confidence import CONFIDENCE, runs_for
from splitbrain.harness.batch._known_failures.failed_tests import Tests
from splitbrain.harness.batch._known_failures.run_results import Violation
from splitbrain.harness.contracts._documents.fields import Json
from splitbrain.harness.contracts._documents.gate import (
    CaseDocument,
    RememberedFailure,
    SearchChoice,
    ViolationDocument,
)
from splitbrain.harness.judging._test_results.names import spellings

VARIATIONS = runs_for(CONFIDENCE)
"""The number of variations that must pass before a failure is gone, unless it is known to be rare."""

_FIRST_VARIATION = 1000
"""A regression test has already run the variations with smaller numbers."""


def failure_of(case: Case, seed: int, today: date, choice: SearchChoice | None = None) -> RememberedFailure:
    """Returns the failure of a run, still without its violation."""
    failure = _failure(case.name, seed, today, choice)
    failure |= {"target": case.plan.target.name, "cluster": case.plan.cluster.name}
    _note_claim(failure, case)
    if case.is_regression:  # `verify` has measured that one's rate
        failure["needed"] = case.wanted
    return failure


def recorded_failure(case: CaseDocument, shown: ViolationDocument, written: date) -> RememberedFailure:
    """Returns a failure from the result of a gate."""
    return _failure(case["name"], shown["seed"], written, shown.get("choice")) | {
        "target": case["target"],
        "workload": case["workload"],
        "cluster": case["cluster"],
        "nemeses": case["nemeses"],
        "expect": case["expect"],
        "anomaly": shown["anomaly"],
        "subject": shown.get("subject", ""),
        "causes": shown.get("causes", []),
    }


def _failure(case_name: str, seed: int, day: date, choice: SearchChoice | None) -> RememberedFailure:
    return {
        "format": 1,
        "file": "",
        "case": case_name,
        "target": "",
        "workload": "",
        "cluster": "",
        "nemeses": [],
        "expect": None,
        "found": day.isoformat(),
        "seed": seed,
        "choice": choice,
        "digest": "",
        "anomaly": "",
        "subject": "",
        "causes": [],
        "violation_s": None,
        "variation": _FIRST_VARIATION,
        "passed": 0,
        "needed": VARIATIONS,
    }


def identity(failure: RememberedFailure) -> str:
    """Returns a hash that is the same whenever the same run of the same case fails."""
    run = [failure["file"], failure["case"], failure["cluster"], failure["seed"], failure["choice"]]
    return hashlib.sha256(json.dumps(run, sort_keys=True).encode()).hexdigest()[:16]


def violation(failure: RememberedFailure) -> Violation:
    """Returns what a baseline must accept."""
    return Violation(failure["anomaly"], "", (), failure["subject"], tuple(failure["causes"]))


def is_of_another_test(failure: RememberedFailure, shown: Violation) -> bool:
    """Returns whether a violation names a failed test, but not the remembered one."""
    if not (failure["causes"] and shown.causes and shown.identification and shown.identification.names):
        return False
    names = (name for cause in failure["causes"] for name in spellings(cause))
    return shown.subject != failure["subject"] or set(shown.causes).isdisjoint(names)


def skipped_test(failure: RememberedFailure, tests: Tests) -> str:
    """Returns the test that had failed, if a run lists it without a pass. Such a run says nothing about a fix."""
    reported = tests.get(failure["subject"], {})
    for cause in failure["causes"]:
        listed = [name for name in spellings(cause) if name in reported]
        if listed and not reported[listed[0]].get("passed"):
            return listed[0]
    return ""


def note_violation(failure: RememberedFailure, shown: Violation) -> None:
    failure |= {"anomaly": shown.anomaly, "subject": shown.subject, "causes": list(shown.causes)}


def note_recurrence(failure: RememberedFailure, case: Case, shown: Violation) -> None:
    """Records that the run has refuted the claim as it is today, which may have been edited."""
    note_violation(failure, shown)
    _note_claim(failure, case)
    failure["passed"] = 0


def _note_claim(failure: RememberedFailure, case: Case) -> None:
    failure |= {"workload": case.plan.workload.name, "nemeses": case.plan.families, "expect": case.expect.to_json()}


def violates(failure: RememberedFailure, case: Case) -> bool:
    """Returns whether a case still claims what the failure has refuted."""
    has_same_load = failure["workload"] == case.plan.workload.name
    has_all_faults = set(failure["nemeses"]) <= set(case.plan.families)
    return has_same_load and has_all_faults and _spelled(failure["expect"]) == _spelled(case.expect.to_json())


def _spelled(expect: Json) -> str:
    return json.dumps(expect, sort_keys=True, default=str).replace("_", "-")
