"""Judges a run that was ended because it cost far more CPU time than its estimate."""

from __future__ import annotations

from dataclasses import replace

from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.judging.judge import ClaimVerdict
from splitbrain.harness.running.results.outcome import Outcome


def ended_early(outcome: Outcome, limit_s: float) -> Outcome:
    """Returns the outcome with the violations in what was recorded. Every other claim is inconclusive.

    A system that is stuck in a loop may be the cause, so the result is an outage, for which no other run can make up.
    """
    why = (
        f"the run was ended after {limit_s:.0f} CPU seconds, far more than its estimate, and "
        f"{outcome.stats['quota']['node']} used the most: look for a busy loop in the logs, or allow more with "
        f"--quota cpu={2 * limit_s:.0f}s"
    )
    if not outcome.claims:  # the system was still starting
        return replace(outcome, problem=why)
    return replace(outcome, claims=[_undecided(claim, why) for claim in outcome.claims], problem=None)


def _undecided(claim: ClaimVerdict, why: str) -> ClaimVerdict:
    if claim.verdict is Verdict.FAIL or claim.anomalies:
        return claim
    return replace(claim, verdict=Verdict.INCONCLUSIVE, why=why, is_outage=True)
