# mypy: disallow-any-explicit
"""The definition of "the same failure", which campaigns, gates, `shrink`, `explain` and `verify` share.

Two violations of one claim are the same failure if they have the same subject and the same cause. The anomaly type is
only a symptom: one defect often shows as a stale read in one run, and as a lost update in the next. Duplicates are the
exception, because a missing effect and a repeated effect call for opposite repairs.

The commands differ only in what they compare. `verify` and a gate keep the workload and the faults fixed. A campaign
varies both, and so it has further rules (`harness.batch.campaign._results.findings`).
"""

from __future__ import annotations

import hashlib
import json
from collections.abc import Iterable
from dataclasses import dataclass, replace

from splitbrain.harness.contracts._documents.fields import JsonObject
from splitbrain.harness.contracts._load.traits import FORMER_NAMES
from splitbrain.harness.contracts.checker import Anomaly
from splitbrain.harness.judging._failures.causes import causes_of
from splitbrain.harness.judging._test_results.names import spellings

_DUPLICATES = frozenset({"doubled", "doubled-order", "duplicate", "duplicate-elements", "repeated"})
"""The anomaly types that say that something took effect twice."""

OUTAGES = ("no-service", "no-answer", "reduced-service")
"""The anomaly types whose cause is a kind of operation."""


@dataclass(frozen=True, slots=True)
class Identity:
    """What tells one failure of a claim from another.

    Attributes:
        subject: The part of the claim that was violated, such as one assertion.
        cause: What the evidence names as the reason, such as a fatal error (`harness.judging._failures.causes`).
        is_duplicate: Whether something took effect twice.
    """

    subject: str = ""
    cause: str = ""
    is_duplicate: bool = False

    @classmethod
    def of(cls, anomaly_type: str, subject: str, cause: str) -> Identity:
        return cls(subject, cause, anomaly_type in _DUPLICATES)

    @property
    def is_named(self) -> bool:
        """Whether the evidence says more than that the claim was violated."""
        return bool(self.subject or self.cause)

    def matches(self, anomaly: Anomaly) -> bool:
        """Returns whether an anomaly shows this failure. An unknown cause cannot rule out any cause."""
        shown = identities(anomaly.type, subject_in(anomaly.details), ("", *causes_of(anomaly.details)))
        return any(replace(self, cause=cause) in shown for cause in spellings(self.cause))


def identities(anomaly_type: str, subject: str, causes: Iterable[str]) -> list[Identity]:
    """Returns the failures that one anomaly shows. A test command, for example, may name several failed checks."""
    return [Identity.of(anomaly_type, subject, cause) for cause in tuple(causes) or ("",)]


def is_general_outage(anomalies: Iterable[tuple[str, tuple[str, ...]]]) -> bool:
    """Returns whether several kinds of operation stopped working, given the type and the causes of each anomaly.

    That is one failure, without a cause. A single broken kind, such as writes after a full disk, is another.
    """
    return len({causes for anomaly_type, causes in anomalies if anomaly_type in OUTAGES}) > 1


def subject_in(details: JsonObject) -> str:
    """Returns the subject that an anomaly's details name, or else the text of its assertion or its test command."""
    return str(details.get("subject") or details.get("message") or details.get("command") or "")


def fingerprint(target: str, claim: str, anomaly: str, workload: str, families: Iterable[str]) -> str:
    """Returns a hash that identifies an anomaly across runs. The hash does not depend on the seed or the time."""
    words = [target, claim, anomaly, FORMER_NAMES.get(workload, workload), sorted(families)]
    return hashlib.sha256(json.dumps(words).encode()).hexdigest()[:32]
