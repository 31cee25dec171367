"""Withdraws the violations that a real cluster may have caused, where it could not imitate a wrong clock."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from itertools import takewhile

from splitbrain.harness.contracts.claims import Expectation
from splitbrain.harness.contracts.history import History
from splitbrain.harness.contracts.observations import HEALTHY, WORKS_AGAIN
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.judging.judge import ClaimVerdict
from splitbrain.harness.running._launch import default_claims
from splitbrain.harness.running.planning._resolving.experiment import Experiment
from splitbrain.harness.running.run_directory import RunFolder


def doubted(
    claims: Sequence[ClaimVerdict], experiment: Experiment, history: History, folder: RunFolder
) -> list[ClaimVerdict]:
    """Keeps only the violations that the events before the run's first flaw prove by themselves."""
    flaws = folder.clock_flaws()
    if not flaws or not any(map(_is_violated, claims)):
        return list(claims)
    since_ns = min(flaws.values())
    times = history.column("time")
    before = history.select(takewhile(lambda row: times[row] < since_ns, range(len(history))))
    judged = default_claims.judge(experiment, before, folder.logs)[0] if len(before) else []
    early = {claim.id: claim for claim in judged}
    return [_doubted(claim, early.get(claim.id)) if _is_violated(claim) else claim for claim in claims]


def _doubted(claim: ClaimVerdict, early: ClaimVerdict | None) -> ClaimVerdict:
    # A part of a run refutes no claim about time, because its last requests had no chance to be answered.
    if early is not None and not _is_about_time(Expectation.parse(claim.expect)):
        found = {anomaly.type for anomaly in claim.anomalies}
        # An anomaly without events may come from the logs, which cover the whole run.
        if proven := [anomaly for anomaly in early.anomalies if anomaly.ops and anomaly.type in found]:
            return replace(claim, why=early.why, anomalies=proven)
    why = f"the cluster's imitation of a wrong clock may have caused this: {claim.why}"
    return replace(claim, verdict=Verdict.INCONCLUSIVE, why=why, anomalies=())


def _is_about_time(expect: Expectation) -> bool:
    return expect.measures_time or expect.name in (HEALTHY, WORKS_AGAIN)


def _is_violated(claim: ClaimVerdict) -> bool:
    return claim.verdict is Verdict.FAIL or bool(claim.anomalies)
