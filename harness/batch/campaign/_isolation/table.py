# mypy: disallow-any-explicit
"""The isolation table, computed from all runs in a campaign's record."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from splitbrain.harness.batch.campaign._recording.record import Record, Run
from splitbrain.harness.contracts._documents.isolation_table import (
    AnomalyCount,
    IsolationRow,
    LostWrites,
    ModelCell,
    PhenomenonCell,
    ProvingRun,
    Refutation,
)
from splitbrain.harness.judging._isolation import (
    ISOLATION_MODELS,
    PHENOMENA,
    Reading,
    model_after,
    most_seen,
    notable_anomalies,
)

SCHEDULE = "isolation"
"""What the record calls the schedule of the survey's runs."""

_SEEDS_LISTED = 100


class _Seen(NamedTuple):
    run: Run
    reading: Reading


def name_at(target: str, level: str) -> str:
    """Returns the name under which the record has the runs of a target at another level than its own."""
    return f"{target}:isolation={level}"


def system_of(run: Run) -> str:
    """Reverses `name_at`."""
    return run.target.partition(name_at("", ""))[0]


def table(record: Record) -> list[IsolationRow]:
    """Returns a row for each level that an invocation was to cover."""
    planned = (call.levels.items() for call in reversed(record.calls))
    rows: dict[tuple[str, str], list[_Seen]] = {
        (target, level): [] for targets in planned for target, levels in targets for level in levels
    }
    for run in record.runs:
        if run.isolation and (row := (system_of(run), run.isolation.requested)) in rows:
            rows[row].append(_Seen(run, run.isolation))
    return [_row(target, level, seen) for (target, level), seen in rows.items()]


def _row(target: str, level: str, seen: Sequence[_Seen]) -> IsolationRow:
    calm = [one for one in seen if not one.run.nemeses]
    faulty = [one for one in seen if one.run.nemeses]
    return {
        "target": target,
        "requested": level,
        "without_faults": _model(calm, refuting=calm),
        # A model that holds under faults must also hold between them.
        "with_faults": _model(faulty, refuting=[*calm, *faulty]),
        "anomalies": _anomalies(seen),
        "lost_writes": _lost_writes(seen),
        "phenomena": _phenomena(seen),
    }


def _model(seen: Sequence[_Seen], refuting: Sequence[_Seen]) -> ModelCell:
    refuted = max((one.reading.refuted for one in refuting), default=0)
    tested = [one for one in seen if one.reading.is_tested]
    refutation: Refutation | None = None
    if refuted:
        proof = _best([one for one in refuting if one.reading.refuted == refuted])
        refutation = {"model": ISOLATION_MODELS[refuted - 1], "anomaly": proof.reading.refuted_by, **_address(proof)}
    return {
        "is_tested": bool(tested),
        "model": model_after(refuted) if tested else None,
        "refutation": refutation,
        "runs": len(tested),
        "transactions": sum(one.reading.transactions for one in tested),
        "faults": sorted({family for one in tested for family in one.run.applied}),
        "seeds": [one.run.seed for one in tested if not one.run.is_measuring][:_SEEDS_LISTED],
        "example": _address(_best(tested)) if tested else None,
    }


def _anomalies(seen: Sequence[_Seen]) -> list[AnomalyCount] | None:
    """Returns None if no run could have shown any."""
    if not any(one.reading.is_tested or one.reading.anomalies for one in seen):
        return None
    refuted = max(one.reading.refuted for one in seen)
    listed: list[AnomalyCount] = []
    for name in notable_anomalies((name for one in seen for name in one.reading.anomalies), refuted):
        showing = [one for one in seen if name in one.reading.anomalies]
        calm = [one for one in showing if not one.run.nemeses]
        count = sum(one.reading.anomalies[name] for one in showing)
        proof = _best([one for one in calm if one.run.folder] or showing)
        listed.append({"type": name, "count": count, "runs": len(showing), "needs_faults": not calm, **_address(proof)})
    return listed


def _phenomena(seen: Sequence[_Seen]) -> dict[str, PhenomenonCell]:
    cells: dict[str, PhenomenonCell] = {}
    for name in PHENOMENA:
        if most := most_seen((one.reading for one in seen), name):
            showing = [one for one in seen if one.reading.phenomena.get(name) == most]
            cells[name] = {"seen": most, "runs": len(showing), **_address(_best(showing))}
    return cells


def _lost_writes(seen: Sequence[_Seen]) -> LostWrites | None:
    """Returns None if no run has measured them."""
    measured = [one for one in seen if one.reading.lost_writes is not None]
    if not measured:
        return None
    return {
        "count": sum(one.reading.lost_writes or 0 for one in measured),
        "runs": len(measured),
        "faults": sorted({family for one in measured for family in one.run.applied}),
        **_address(_best([one for one in measured if one.reading.lost_writes] or measured)),
    }


def _best(seen: Sequence[_Seen]) -> _Seen:
    """Returns the last run that was saved, which is the least likely to have been deleted since."""
    return next((one for one in reversed(seen) if one.run.folder), seen[0])


def _address(seen: _Seen) -> ProvingRun:
    return {"seed": seen.run.seed, "run": seen.run.folder}
