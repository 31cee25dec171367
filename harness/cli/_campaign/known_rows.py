# mypy: disallow-any-explicit
"""The rows of a campaign's tables as single lines, which are printed while the campaign is still running."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from dataclasses import replace

from splitbrain.harness.batch.campaign._isolation import (
    ISOLATION_HEADINGS,
    SURVEY_SCHEDULE,
    isolation_table,
    tables_by_target,
)
from splitbrain.harness.batch.campaign._recording.record import Record
from splitbrain.harness.batch.campaign._recording.run import Run
from splitbrain.harness.batch.campaign._results.cells import NOT_MEASURED, Cell
from splitbrain.harness.batch.campaign._situations import table as situation_table
from splitbrain.harness.batch.campaign._situations import text as situation_text

_FIGURE = re.compile(r"(?:0\.|[1-9])[\d,.]*(?: m?s\b)?")
"""A count other than 0, or a duration."""


class KnownRows:
    """Follows the tables of one invocation. `record` has that invocation's call, but none of its runs.

    A row is news when it becomes known, and again when it says something else, such as a loss or a weaker model.
    A figure that merely grows is left to the final table, because nearly every run changes one.
    """

    def __init__(self, record: Record) -> None:
        self._record = record
        self._runs_seen = 0
        self._gists = set(map(_gist, _lines(record)))

    def news(self, ended: Sequence[Run]) -> list[str]:
        """Returns a line for each row that is news, given all finished runs of the invocation.

        The tables are computed only after their own runs. The search has so many that it would slow down.
        """
        new_runs, self._runs_seen = ended[self._runs_seen :], len(ended)
        if not any(run.is_measuring or run.schedule == SURVEY_SCHEDULE for run in new_runs):
            return []
        lines = list(_lines(replace(self._record, runs=(*self._record.runs, *ended))))
        news = [line for line in lines if _gist(line) not in self._gists]
        self._gists = set(map(_gist, lines))
        return news


def _lines(record: Record) -> Iterator[str]:
    """A situation is known once it has had a run of its own, because the runs of the search measure no outage."""
    measured = {(run.target, run.situation) for run in record.runs if run.is_controlled}
    situations = [row for row in situation_table.table(record) if (row["target"], row["situation"]) in measured]
    for target, table in situation_text.by_target(situations).items():
        yield from (_line(f"{target}, {row[0].text}", situation_text.HEADINGS, row) for row in table.rows)
    levels = [row for row in isolation_table(record) if row["anomalies"] is not None]
    for target, rows in tables_by_target(levels).items():
        yield from (_line(f"{target} at {row[0].text}", ISOLATION_HEADINGS, row) for row in rows)


def _line(name: str, headings: Sequence[str], row: Sequence[Cell]) -> str:
    cells = zip(headings[1:], row[1:], strict=True)
    return " · ".join([name, *(f"{heading}: {cell.text}" for heading, cell in cells if cell != NOT_MEASURED)])


def _gist(line: str) -> str:
    name, _, cells = line.partition(" · ")
    return name + _FIGURE.sub("#", cells)
