"""Withdraws the violations of a database's default claims that follow an eviction, or a promotion at a guess."""

from __future__ import annotations

from collections.abc import Sequence

from splitbrain.harness.contracts._permitted_losses import PERMITTED_LOSS
from splitbrain.harness.contracts.claims import Expectation
from splitbrain.harness.contracts.observations import DEFAULT_CLAIMS, markers
from splitbrain.harness.contracts.optional_attributes import OfTarget
from splitbrain.harness.judging.judge import ClaimVerdict
from splitbrain.harness.running._launch.recorded_run import RecordedRun, Verdicts, is_violated, withdrawn


def excused(claims: Sequence[ClaimVerdict], run: RecordedRun) -> Verdicts:
    """Keeps the violations that the events before the first permitted loss prove, and those of other claims."""
    permitted = next((marker.value for marker in markers(run.history, PERMITTED_LOSS)), None)
    if permitted is None:
        return Verdicts(claims)
    promised = _promised_by_vendor(run)
    violated = [claim for claim in claims if is_violated(claim) and Expectation.parse(claim.expect).name in promised]
    why = f"{permitted['why']}, so the default claims do not cover the data after that"
    standing = {claim.id: withdrawn(claim, why) for claim in violated}
    standing |= run.proven_before(permitted["since_ns"], violated)
    return Verdicts([standing.get(claim.id, claim) for claim in claims], [permitted["why"]] * (not violated))


def _promised_by_vendor(run: RecordedRun) -> set[str]:
    """Returns the checkers of the claims about data that follow from the servers' settings."""
    experiment = run.experiment
    if not OfTarget(experiment.target).claim_basis:
        return set()
    claims = experiment.offer.claims_for(experiment.plan.workload.name, experiment.plan.families)
    return {claim.expect.name for claim in claims}.difference(DEFAULT_CLAIMS)
