# mypy: disallow-any-explicit
"""The cells of the table of situations in words, and the sentences below it."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from splitbrain.harness.batch.campaign._results.cells import NOT_MEASURED, NOT_TESTED, Cell, Proof, Rows
from splitbrain.harness.batch.campaign._situations.catalogue import BY_NAME, NO_FAILOVER, OTHER
from splitbrain.harness.contracts._documents.isolation_table import ProvingRun
from splitbrain.harness.contracts._documents.situation_table import (
    AgreementCell,
    FailoverCell,
    LossCell,
    OutageCell,
    SituationRow,
    StrongestModelCell,
)
from splitbrain.harness.judging._impact.wording import affected, lasting, refusals, rivalry, seconds

HEADINGS = ("situation", "total failovers", "writes refused", "writes lost", "strongest model", "replicas agreed")

ONLY_COMBINED = Cell("only with other faults", is_known=False)


class Table(NamedTuple):
    """The table of one target.

    Attributes:
        rows: The situations that the campaign can bring about. Each has a cell for each of `HEADINGS`.
        damage: A sentence for each harm that no claim forbids. Losses come first.
        impossible: A sentence for each reason why situations have no row.
        notes: A sentence for each circumstance that the labels leave out.
    """

    workload: str
    rows: Rows
    damage: Sequence[Proof]
    impossible: Sequence[str]
    notes: Sequence[str]


def by_target(rows: Sequence[SituationRow]) -> dict[str, Table]:
    """Returns the table of each target, given the rows of the JSON document."""
    targets = dict.fromkeys(row["target"] for row in rows)
    return {target: _table([row for row in rows if row["target"] == target]) for target in targets}


def _table(rows: Sequence[SituationRow]) -> Table:
    labels = {row["situation"]: row.get("label") or BY_NAME[row["situation"]].label for row in rows}
    possible = [row for row in rows if not row["obstacle"] or row.get("combined_runs")]
    return Table(
        workload=rows[0]["workload"],
        rows=[[Cell(labels[row["situation"]]), *_cells(row)] for row in possible],
        damage=list(_damage(possible, labels)),
        impossible=_by_statement((labels[row["situation"]], row["obstacle"]) for row in rows if row not in possible),
        notes=_by_statement((labels[row["situation"]], note) for row in rows for note in row.get("notes", ())),
    )


def _by_statement(statements: Iterable[tuple[str, str]]) -> list[str]:
    """Makes each statement once, after the labels of all rows to which it applies."""
    labels: dict[str, list[str]] = {}
    for label, statement in statements:
        labels.setdefault(statement, []).append(label.removesuffix(NO_FAILOVER))
    return [f"{', '.join(situations)}: {statement}" for statement, situations in labels.items()]


def _cells(row: SituationRow) -> list[Cell]:
    if not row["runs"]:
        return [ONLY_COMBINED if row.get("combined_runs") else NOT_TESTED] * (len(HEADINGS) - 1)
    return [
        _failovers(row["failovers"], row),
        _refusals(row),
        _losses(row["lost_writes"]),
        _model(row["model"]),
        _agreement(row["replicas"]),
    ]


def _shown(text: str, cell: ProvingRun, detail: str = "report", *, is_damage: bool = False) -> Cell:
    return Cell(text, [Proof(detail, cell["run"])], is_damage=is_damage)


def _failovers(cell: FailoverCell | None, row: SituationRow) -> Cell:
    if cell is None:
        return NOT_MEASURED
    runs = "1 run" if row["runs"] == 1 else f"{row['runs']:,} runs"
    under = f" under {', '.join(row['faults'])}" if row["situation"] == OTHER.name else ""
    return _shown(f"{cell['count']:,}", cell, f"in {runs}{under}")


def _refusals(row: SituationRow) -> Cell:
    """Falls back on the outage for the runs of earlier releases, and adds that of a shard, which no side shows."""
    cell, outage = row.get("refused_clients"), row["outage"]
    if cell is None:
        return _outage(outage)
    sides = cell["sides"]
    is_damage = any(side["side"] == "connected" and side["lasts_until_heal"] for side in sides)
    if outage is None or "share" not in outage:
        return _shown(refusals(sides), cell, is_damage=is_damage)
    of_shard = _outage(outage)
    longer = [side for side in sides if side["seconds"] > outage["seconds"]]
    return of_shard._replace(text=f"{refusals(longer)}, {of_shard.text}") if longer else of_shard


def _outage(cell: OutageCell | None) -> Cell:
    if cell is None:
        return NOT_MEASURED
    duration, part = seconds(cell["seconds"]), affected(cell.get("share"))
    if cell["lasts_until_heal"]:
        return _shown(f"until the heal{part}", cell, f"for {duration}", is_damage=True)
    return _shown(f"at least {duration}{part}" if cell["is_lower_bound"] else duration + part, cell)


def _losses(cell: LossCell | None) -> Cell:
    if cell is None:
        return NOT_MEASURED
    if cell["is_lower_bound"] and not cell["count"]:
        return _shown("none seen", cell)
    return _shown(_share(cell) + lasting(cell.get("duration_s")), cell, is_damage=bool(cell["count"]))


def _share(cell: LossCell) -> str:
    return "at least " * cell["is_lower_bound"] + f"{cell['count']:,} of {cell['acknowledged']:,}"


def _model(cell: StrongestModelCell | None) -> Cell:
    if cell is None:
        return NOT_MEASURED
    detail = f"not {cell['refuted']}" if cell["refuted"] else "report"
    if cell["model"] is None and cell["is_undecided"]:
        return _shown("undecided" if cell["refuted"] else NOT_MEASURED.text, cell, detail)._replace(is_known=False)
    return _shown(cell["model"] or "none", cell, detail)


def _agreement(cell: AgreementCell | None) -> Cell:
    if cell is None:
        return NOT_MEASURED
    if rivals := cell.get("rival_primaries"):
        return _shown(f"no: {len(rivals)} primaries", cell, ", ".join(rivals), is_damage=True)
    return _shown("yes" if cell["agreed"] else "no", cell, is_damage=not cell["agreed"])


def unclaimed_loss(row: SituationRow) -> LossCell | None:
    """Returns the loss of a situation, if it has one that violated no claim."""
    loss = row["lost_writes"]
    return loss if loss and loss["count"] and not loss["is_violation"] else None


def _damage(rows: Sequence[SituationRow], labels: dict[str, str]) -> Iterator[Proof]:
    for row in rows:
        if loss := unclaimed_loss(row):
            sentence = f"{_share(loss)} acknowledged writes were lost, which no claim forbids"
            yield Proof(f"{labels[row['situation']]}: {sentence}", loss["run"])
    for row in rows:
        if (replicas := row["replicas"]) and not replicas["agreed"]:
            rivals = replicas.get("rival_primaries")
            sentence = rivalry(rivals) if rivals else "the replicas did not agree again"
            yield Proof(f"{labels[row['situation']]}: {sentence}", replicas["run"])
    for row in rows:
        yield from (Proof(f"{labels[row['situation']]}: {remark['text']}", remark["run"]) for remark in row["remarks"])
