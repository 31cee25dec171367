"""Finds the claims that no run of a campaign has checked. A campaign does not pass while such a claim remains."""

from __future__ import annotations

from collections.abc import Iterable

from splitbrain.harness.batch.campaign._recording.call import ClaimKey
from splitbrain.harness.batch.campaign._recording.run import Run
from splitbrain.harness.batch.campaign._search.account import has_held
from splitbrain.harness.contracts.verdict import Verdict


def unchecked(required: Iterable[ClaimKey], runs: Iterable[Run], call: int) -> list[ClaimKey]:
    """Returns the claims that no run of invocation number `call` has judged, and that no earlier run has passed."""
    checked = {
        (run.target, run.workload, claim)
        for run in runs
        for claim, verdict in run.verdicts.items()
        if (run.call == call or (run.call < call and verdict is Verdict.PASS))
        and (verdict is Verdict.FAIL or _can_check(run))
    }
    return [key for key in required if key not in checked]


def _can_check(run: Run) -> bool:
    """A first run without faults does not, or a campaign could pass before a claim has met any."""
    if run.is_measuring:
        return bool(run.applied) and ((run.is_evidence and run.searches) or has_held(run))
    return not run.is_in_vain
