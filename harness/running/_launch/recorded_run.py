# mypy: disallow-any-explicit
"""What the `corrections` read: a finished run, and its verdicts so far."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from itertools import takewhile
from typing import NamedTuple

from splitbrain.harness.contracts._documents.run import RunStats
from splitbrain.harness.contracts.claims import Claim
from splitbrain.harness.contracts.history import History
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.judging._replies import with_replies
from splitbrain.harness.judging.judge import ClaimVerdict
from splitbrain.harness.running.planning._resolving.experiment import Experiment
from splitbrain.harness.running.results.outcome import Outcome
from splitbrain.harness.running.run_directory import RunFolder


class Verdicts(NamedTuple):
    """The verdicts on some claims, and the notes that go with them."""

    claims: Sequence[ClaimVerdict]
    notes: Sequence[str] = ()


@dataclass(frozen=True, slots=True)
class RecordedRun:
    """A run with a history. Its `stats` say whether a quota or a suspected violation has shortened it."""

    experiment: Experiment
    history: History
    folder: RunFolder
    stats: RunStats

    @classmethod
    def of(cls, outcome: Outcome) -> RecordedRun:
        assert outcome.history is not None, "only a run with a history has verdicts"
        return cls(outcome.experiment, outcome.history, outcome.folder, outcome.stats)

    def judged_again(self, verdicts: Sequence[ClaimVerdict], history: History) -> list[ClaimVerdict]:
        """Judges the claims of `verdicts` on another history, such as the part of this one that can be trusted."""
        workload = self.experiment.plan.workload.name
        claims = [Claim.of(verdict.id, verdict.expect, workload=workload) for verdict in verdicts]
        return replace(self.experiment, claims=claims).judge(history, self.folder.logs)

    def proven_before(self, end_ns: int, verdicts: Sequence[ClaimVerdict]) -> dict[str, ClaimVerdict]:
        """Returns, by ID, the violated claims that the events before `end_ns` refute, with only those violations.

        Those events are judged like a run that was cut off there.
        """
        violated = list(filter(is_violated, verdicts))
        if not violated:
            return {}
        times = self.history.column("time")
        before = self.history.select(takewhile(lambda row: times[row] < end_ns, range(len(self.history))))
        if not len(before):
            return {}
        proven = {}
        for claim, ruled in zip(violated, self.judged_again(violated, before), strict=True):
            early, types = with_replies(ruled, before), {anomaly.type for anomaly in claim.anomalies}
            # An anomaly without events may come from the logs, which cover the whole run.
            if anomalies := [anomaly for anomaly in early.anomalies if anomaly.ops and anomaly.type in types]:
                proven[claim.id] = replace(claim, why=early.why, anomalies=anomalies)
        return proven


def is_violated(claim: ClaimVerdict) -> bool:
    return claim.verdict is Verdict.FAIL or bool(claim.anomalies)


def withdrawn(claim: ClaimVerdict, why: str) -> ClaimVerdict:
    return replace(claim, verdict=Verdict.INCONCLUSIVE, why=why, anomalies=())
