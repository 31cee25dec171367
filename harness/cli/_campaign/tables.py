# mypy: disallow-any-explicit
"""The tables of situations and of isolation levels in the terminal. Lines are Rich markup."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from pathlib import Path

from rich.markup import escape

from splitbrain.harness.batch.campaign._isolation import (
    ISOLATION_CAPTION,
    ISOLATION_HEADINGS,
    PHENOMENA_CAPTION,
    PHENOMENA_HEADINGS,
    phenomena_by_target,
    tables_by_target,
)
from splitbrain.harness.batch.campaign._results.cells import NOT_MEASURED, NOT_TESTED, Cell, Proof, Rows, proofs
from splitbrain.harness.batch.campaign._situations import text as situation_text
from splitbrain.harness.batch.campaign._situations.catalogue import FAILOVERS
from splitbrain.harness.cli import show
from splitbrain.harness.contracts._documents.campaign import CampaignDocument

_ISOLATION_ORDER = (0, 1, 2, 4, 3)
"""The anomalies come last, so that a long list of them does not move another column."""

_DAMAGE_MAX = 3
"""The sentences about damage that the summary has for a target. The table shows where there is more."""

_SENTENCE_CHARS_MAX = 200

_INDENT = "  "

_UNWRAPPED_COLUMNS = 1000
"""The width of a table in a file or a pipe, where each row should be one line."""


def table_lines(found: CampaignDocument, runs_root: Path) -> Iterator[str]:
    """Yields the tables of each target. An empty line follows each."""
    for target, rows in tables_by_target(found.get("isolation", ())).items():
        yield f"[bold]isolation of {show.plain(target)}[/]: {ISOLATION_CAPTION}"
        yield from _aligned(ISOLATION_HEADINGS, rows, _ISOLATION_ORDER)
        yield ""
    for target, rows in phenomena_by_target(found.get("isolation", ())).items():
        yield f"[bold]phenomena of {show.plain(target)}[/]: {PHENOMENA_CAPTION}"
        yield from _aligned(PHENOMENA_HEADINGS, rows, range(len(PHENOMENA_HEADINGS)))
        yield ""
    for target, table in situation_text.by_target(found.get("situations", ())).items():
        yield f"[bold]what each fault costs {show.plain(target)}[/]"
        yield from _situations(table, runs_root)
        yield ""


def known_failover_lines(found: CampaignDocument) -> Iterator[str]:
    """Yields only the rows about the primary that have had their own runs, so that a failure stays on the screen."""
    names = {situation.name for situation in FAILOVERS}
    known = [row for row in found.get("situations", ()) if row["situation"] in names and row["outage"]]
    for target, table in situation_text.by_target(known).items():
        yield f"[bold]what each fault costs {show.plain(target)}[/], as far as it was measured"
        yield from _aligned(situation_text.HEADINGS, table.rows, _measured_columns(table.rows))
        yield from (f"  {show.plain(note)}" for note in table.notes)


def proof_lines(found: CampaignDocument, runs_root: Path) -> Iterator[str]:
    """Yields the proofs of the cells."""
    for target, rows in tables_by_target(found.get("isolation", ())).items():
        for cell, proof in proofs(ISOLATION_HEADINGS, rows):
            yield show.plain(f"{target}: {cell}: {_with_report(proof, runs_root)}")
    for target, rows in phenomena_by_target(found.get("isolation", ())).items():
        for cell, proof in proofs(PHENOMENA_HEADINGS, rows):
            yield show.plain(f"{target}: {cell}: {_with_report(proof, runs_root)}")
    for target, table in situation_text.by_target(found.get("situations", ())).items():
        for row in table.rows:
            for proof in _by_run(row):
                yield show.plain(f"{target}: {row[0].text}: {_with_report(proof, runs_root)}")


def _by_run(row: Sequence[Cell]) -> list[Proof]:
    """Names the columns that each run of a row proves. One run often proves them all."""
    columns: dict[str, list[str]] = {}
    for heading, cell in zip(situation_text.HEADINGS, row, strict=True):
        for proof in cell.proofs:
            columns.setdefault(proof.run, []).append(heading)
    return [Proof(", ".join(names), run) for run, names in columns.items() if run]


def _situations(table: situation_text.Table, runs_root: Path) -> Iterator[str]:
    tested = [row for row in table.rows if NOT_TESTED not in row and situation_text.ONLY_COMBINED not in row]
    if tested:
        yield from _aligned(situation_text.HEADINGS, tested, _measured_columns(tested))
    for note in table.notes:
        yield f"  {show.plain(note)}"
    if combined := [row[0].text for row in table.rows if situation_text.ONLY_COMBINED in row]:
        yield f"  so far tested only together with other faults: {show.plain(', '.join(combined))}"
    if waiting := [row[0].text for row in table.rows if NOT_TESTED in row]:
        yield f"  not tested yet: {show.plain(', '.join(waiting))}"
    for sentence in table.impossible:
        yield f"  not tested: {show.plain(sentence)}"
    for proof in table.damage[:_DAMAGE_MAX]:
        yield f"  {show.plain(_with_report(proof._replace(text=proof.text[:_SENTENCE_CHARS_MAX]), runs_root))}"


def _measured_columns(rows: Rows) -> list[int]:
    """Leaves out what does not apply, such as the failovers of a store without a primary."""
    return [place for place, cells in enumerate(zip(*rows, strict=True)) if any(one != NOT_MEASURED for one in cells)]


def _aligned(headings: Sequence[str], rows: Rows, order: Sequence[int]) -> Iterator[str]:
    """Yields the indented lines of a table. On a terminal, each cell wraps within its own column."""
    table = show.table(*(show.plain(headings[column]) for column in order))
    for row in rows:
        table.add_row(*(show.plain(row[column].text) for column in order))
    out = show.console()
    width = out.width - len(_INDENT) if out.is_terminal else _UNWRAPPED_COLUMNS
    for line in out.render_lines(table, out.options.update_width(width), pad=False):
        yield _INDENT + escape("".join(segment.text for segment in line).rstrip())


def _with_report(proof: Proof, runs_root: Path) -> str:
    return f"{proof.text}: {runs_root / proof.run}/report.html" if proof.run else proof.text
