# mypy: disallow-any-explicit
"""The items `overload` and `amplification` of a campaign's JSON document."""

from __future__ import annotations

from collections.abc import Iterable
from math import sqrt

from splitbrain.harness.batch._overload import TippingPoint
from splitbrain.harness.batch.campaign._recording.record import Record
from splitbrain.harness.batch.campaign._recording.run import Run
from splitbrain.harness.contracts._documents.campaign import Amplification, OverloadResult, OverloadSummary
from splitbrain.harness.judging._overload import AMPLIFIED, Ratio


def tipping_points(record: Record) -> list[OverloadSummary]:
    """Returns the latest result of the search for each claim."""
    results = (line["overload"] for line in record.profiles if "overload" in line)
    latest = {(result["target"], result["workload"], result["claim"]): result for result in results}
    return list(map(_summary, latest.values()))


def _summary(result: OverloadResult) -> OverloadSummary:
    point = TippingPoint.model_validate(result)
    return {
        **point.to_json(),
        "target": result["target"],
        "workload": result["workload"],
        "claim": result["claim"],
        "capacity": {role: float(capacity) for role, capacity in result["capacity"].items()},
        "text": point.sentence(),
    }


def amplification(runs: Iterable[Run]) -> list[Amplification]:
    """Returns the highest amplification on each dependency, the highest first.

    A run is compared only with itself, because the mix of operations differs between runs.
    """
    highest: dict[tuple[str, str, str], Amplification] = {}
    for run in runs:
        calm = {(ratio.caller, ratio.callee): ratio for ratio in run.ratios if not ratio.family and ratio.sent}
        for ratio in run.ratios:
            if ratio.family and (usual := calm.get((ratio.caller, ratio.callee))):
                item, key = _item(run, usual, ratio), (run.target, ratio.caller, ratio.callee)
                highest[key] = max(highest.get(key, item), item, key=_rank)
    return sorted(highest.values(), key=_rank, reverse=True)


def _rank(item: Amplification) -> tuple[bool, float]:
    return item["is_clear"], item["factor"]


def _item(run: Run, usual: Ratio, worst: Ratio) -> Amplification:
    before, during = usual.sent / usual.received, worst.sent / worst.received
    factor = during / before
    noise = 2 / sqrt(min(usual.received, usual.sent, worst.received))  # about two standard errors
    is_clear = factor >= max(AMPLIFIED, 1 + noise)
    text = f"{worst.caller} sent {worst.callee} {before:.1f} requests for each of its own, and "
    if is_clear:
        text += (
            f"{during:.1f} under {worst.family}: {worst.callee} is at risk above {100 / factor:.0f} % of its capacity"
        )
    else:
        text += f"at most {during:.1f} under faults"
    return {
        "target": run.target,
        "caller": worst.caller,
        "callee": worst.callee,
        "seed": run.seed,
        "factor": round(factor, 2),
        "is_clear": is_clear,
        "text": text,
    }
