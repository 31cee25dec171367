"""Finds the violations that the beginning of a history proves, for a run whose remainder cannot be trusted."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from itertools import takewhile
from pathlib import Path

from splitbrain.harness.contracts.history import History
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.judging.judge import ClaimVerdict
from splitbrain.harness.running._launch import default_claims
from splitbrain.harness.running.planning._resolving.experiment import Experiment


def proven_before(
    end_ns: int, claims: Sequence[ClaimVerdict], experiment: Experiment, history: History, logs: Path
) -> dict[str, ClaimVerdict]:
    """Returns, by ID, the violated claims that the events before `end_ns` refute, with only those violations.

    Those events are judged like a run that was cut off there.
    """
    violated = {claim.id: claim for claim in claims if is_violated(claim)}
    if not violated:
        return {}
    times = history.column("time")
    before = history.select(takewhile(lambda row: times[row] < end_ns, range(len(history))))
    judged = default_claims.judge(experiment, before, logs)[0] if len(before) else []
    proven = {}
    for early in judged:
        if claim := violated.get(early.id):
            types = {anomaly.type for anomaly in claim.anomalies}
            # An anomaly without events may come from the logs, which cover the whole run.
            if anomalies := [anomaly for anomaly in early.anomalies if anomaly.ops and anomaly.type in types]:
                proven[claim.id] = replace(claim, why=early.why, anomalies=anomalies)
    return proven


def is_violated(claim: ClaimVerdict) -> bool:
    return claim.verdict is Verdict.FAIL or bool(claim.anomalies)
