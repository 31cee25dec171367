"""Finds the claims that no run of a campaign has checked. A campaign does not pass while such a claim remains."""

from __future__ import annotations

from collections.abc import Iterable

from splitbrain.harness.batch.campaign._recording.record import ClaimKey, Run
from splitbrain.harness.contracts.verdict import Verdict


def unchecked(required: Iterable[ClaimKey], runs: Iterable[Run], call: int) -> list[ClaimKey]:
    """Returns the claims that no run of invocation number `call` has judged, and that no earlier run has passed."""
    checked = {
        (run.target, run.workload, claim)
        for run in runs
        for claim, verdict in run.verdicts.items()
        if (run.call == call or (run.call < call and verdict is Verdict.PASS))
        and (verdict is Verdict.FAIL or not run.is_measuring)
    }
    return [key for key in required if key not in checked]
