"""The verdict on a failure that a fault outside the claim may have caused."""

from __future__ import annotations

from collections.abc import Sequence

from splitbrain.harness.contracts.faults import Effect, FaultSpan
from splitbrain.harness.contracts.verdict import Verdict


def excused(why: str, faults: Sequence[FaultSpan], covered: Sequence[str] | None) -> tuple[Verdict, str]:
    """Returns a pass for the reason `why`, unless a fault that the claim covers may have been the cause as well.

    Otherwise, adding a harmless fault to a failing run would make it pass.
    """
    applied = [fault for fault in faults if fault.applied]
    suspect = next((fault for fault in applied if covered is not None and fault.family in covered), None)
    if suspect is None or any(fault.has(Effect.DAMAGES) for fault in applied):
        return Verdict.PASS, why
    advice = "run it with only the faults that the claim covers"
    return Verdict.INCONCLUSIVE, f"{why}; but {suspect.id} may be the cause: {advice}"
