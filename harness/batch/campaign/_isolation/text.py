# mypy: disallow-any-explicit
"""The cells of the isolation table in words."""

from __future__ import annotations

from collections.abc import Sequence

from splitbrain.harness.batch.campaign._results.cells import NOT_MEASURED, NOT_TESTED, Cell, Proof
from splitbrain.harness.contracts._documents.isolation_table import (
    AnomalyCount,
    IsolationRow,
    LostWrites,
    ModelCell,
    PhenomenonCell,
)
from splitbrain.harness.judging._isolation import PHENOMENA, level_in_words

HEADINGS = ("requested", "without faults", "with faults", "anomalies", "writes lost")
CAPTION = "the strongest model not refuted"

PHENOMENA_HEADINGS = ("requested", *PHENOMENA)
PHENOMENA_CAPTION = "whether each phenomenon of Hermitage occurred; `writers` means only in transactions that write"


def by_target(rows: Sequence[IsolationRow]) -> dict[str, list[list[Cell]]]:
    """Returns the table of each target, given the rows of the JSON document. It has a column for each of `HEADINGS`."""
    tables: dict[str, list[list[Cell]]] = {}
    for row in rows:
        models = [_model(row[column]) for column in ("without_faults", "with_faults")]
        cells = [
            Cell(level_in_words(row["requested"])),
            *models,
            _anomalies(row["anomalies"]),
            _lost(row["lost_writes"]),
        ]
        tables.setdefault(row["target"], []).append(cells)
    return tables


def phenomena_by_target(rows: Sequence[IsolationRow]) -> dict[str, list[list[Cell]]]:
    """Like `by_target`, for `PHENOMENA_HEADINGS`. A target has this table only if a run has tested a phenomenon."""
    tested = {row["target"] for row in rows if row.get("phenomena")}
    tables: dict[str, list[list[Cell]]] = {}
    for row in rows:
        if row["target"] in tested:
            cells = [_phenomenon(row.get("phenomena", {}).get(name)) for name in PHENOMENA]
            tables.setdefault(row["target"], []).append([Cell(level_in_words(row["requested"])), *cells])
    return tables


def _phenomenon(cell: PhenomenonCell | None) -> Cell:
    if cell is None:
        return NOT_TESTED
    runs = "1 run" if cell["runs"] == 1 else f"{cell['runs']:,} runs"
    return Cell(cell["seen"], [] if cell["seen"] == "no" else [Proof(f"in {runs}", cell["run"])])


def _model(cell: ModelCell) -> Cell:
    shown = []
    if refutation := cell["refutation"]:
        shown.append(Proof(f"{refutation['anomaly']} refutes {level_in_words(refutation['model'])}", refutation["run"]))
    if not cell["is_tested"]:
        return NOT_TESTED._replace(proofs=shown)
    if cell["model"] and cell["example"]:
        evidence = f"{cell['transactions']:,} transactions in {_runs(cell)}"
        shown.append(Proof(evidence, cell["example"]["run"]))
    return Cell(level_in_words(cell["model"] or "none"), shown)


def _anomalies(anomalies: Sequence[AnomalyCount] | None) -> Cell:
    if anomalies is None:
        return NOT_TESTED
    shown = [
        Proof(f"{one['type']}: {one['count']:,}" + ", only with faults" * one["needs_faults"], one["run"])
        for one in anomalies
    ]
    return Cell(", ".join(one["type"] for one in anomalies) or "none", shown)


def _lost(lost: LostWrites | None) -> Cell:
    if lost is None:
        return NOT_MEASURED
    conditions = "" if lost["faults"] else " without faults"
    return Cell(f"{lost['count']:,}{conditions}", [Proof(f"in {_runs(lost)}", lost["run"])])


def _runs(cell: ModelCell | LostWrites) -> str:
    runs = "1 run" if cell["runs"] == 1 else f"{cell['runs']:,} runs"
    return f"{runs}, under {', '.join(cell['faults'])}" if cell["faults"] else runs
