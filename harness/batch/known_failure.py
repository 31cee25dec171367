"""The failure of a stored run, and how to recognize it in other runs."""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace
from typing import Any

from splitbrain.harness.batch.causes import causes_of
from splitbrain.harness.contracts.checker import Anomaly
from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.judging.judge import ClaimVerdict
from splitbrain.harness.running.planning.plan import Plan
from splitbrain.harness.running.run_directory import RunFolder


@dataclass(frozen=True, slots=True)
class KnownFailure:
    """A violated claim.

    One claim may cover many assertions or test commands, which fail for different reasons. `subject` then names the one
    that failed. The type of the anomaly is ignored, because one defect often shows as several types. `events` are those
    of the stored run that prove the violation. `cause` narrows the failure to one of `harness.batch.causes`.
    `must_be_reached` is true if the subject is an `always` assertion.
    """

    claim: str
    expect: Any
    subject: str = ""
    events: tuple[int, ...] = ()
    cause: str = ""
    must_be_reached: bool = False

    @classmethod
    def of(cls, folder: RunFolder, claim: str | None, verb: str, subject: str = "") -> KnownFailure:
        """Returns the failure of a stored run. `claim` and `subject` default to the first that were violated.

        Raises `UsageError` if the run did not violate the claim. `verb` is what the caller wants to do with it.
        """
        try:
            claims = json.loads(folder.verdict.read_text(encoding="utf-8"))["claims"]
            violated = {one["id"]: cls._of_claim(one, subject) for one in claims if one["verdict"] == Verdict.FAIL}
        except FileNotFoundError:
            raise UsageError(f"{folder.path} has no verdict yet: run splitbrain check {folder.path}") from None
        except (OSError, ValueError, KeyError, TypeError, AttributeError) as problem:
            raise UsageError(f"{folder.verdict} cannot be read: {type(problem).__name__}: {problem}") from problem
        if not violated:
            raise UsageError(f"{folder.path} violated no claim: there is nothing to {verb}")
        if claim is not None and claim not in violated:
            raise UsageError(f"{folder.path} did not violate {claim!r}: it violated {', '.join(violated)}")
        return violated[claim or next(iter(violated))]

    @classmethod
    def _of_claim(cls, claim: Mapping[str, Any], subject: str) -> KnownFailure:
        found = [(subject_of(one.get("details") or {}), one.get("ops") or ()) for one in claim.get("anomalies") or ()]
        subject, events = next((one for one in found if one[0] == subject), found[0] if found else ("", ()))
        known = (claim.get("stats") or {}).get("assertions") or ()
        is_required = any((one["kind"], one["message"]) == ("always", subject) for one in known)
        return cls(claim["id"], claim["expect"], subject, tuple(map(int, events)), must_be_reached=is_required)

    def in_run(self, folder: RunFolder) -> KnownFailure:
        """Returns this failure as a shrunk run shows it. Such a run names its only claim after the checker."""
        try:
            found = self.of(folder, self.claim, "explain", self.subject)
        except UsageError:
            found = self.of(folder, None, "explain", self.subject)
        return replace(found, cause=self.cause)

    def occurs_in(self, claims: Iterable[ClaimVerdict]) -> bool:
        return any(
            not (self.subject or self.cause) or any(map(self.matches, claim.anomalies))
            for claim in claims
            if claim.verdict is Verdict.FAIL and (claim.id == self.claim or claim.expect == self.expect)
        )

    def matches(self, anomaly: Anomaly) -> bool:
        return subject_of(anomaly.details) == self.subject and self.cause in ("", *causes_of(anomaly.details))

    def checked_by(self, plan: Plan) -> Plan:
        """Returns a copy of a plan that checks this claim, whichever faults it injects."""
        return plan.model_copy(update={"expect": [self.expect], "stop_on_violation": False})


def subject_of(details: Mapping[str, Any]) -> str:
    """Returns the text of the assertion or the name of the test command that an anomaly is about, if any."""
    return str(details.get("message") or details.get("command") or "")
