# mypy: disallow-any-explicit
"""The answer of `splitbrain compare` on one screen: the labels, the figures that differ, and the advice."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from functools import partial
from itertools import filterfalse
from textwrap import wrap

from splitbrain.harness.batch._comparing import availability, cells, prices, tipping
from splitbrain.harness.batch._comparing.figure import Figure
from splitbrain.harness.batch._comparing.isolation import isolation_rows
from splitbrain.harness.batch._comparing.regions import is_write
from splitbrain.harness.batch._comparing.wording import is_staleness
from splitbrain.harness.batch._overload import TippingPoint
from splitbrain.harness.contracts._documents.comparison import Advice, Served, Share, TargetFigures, Targets

_COUNTS_MAX, _REGIONS_MAX = 3, 3
"""The most rows for a workload's own counts, and for the latencies of regions, that still fit on the screen."""

_HEADING_COLUMNS = 33
"""The width of the longest name of a row. A longer heading would push the table off the screen."""

_CALM = "without faults"


@dataclass(frozen=True, slots=True)
class _Row:
    """`field` is the key of the row's conditions. `head` is its short name, if a table of many targets shows it.

    `gist` is the part of a cell in which the targets must differ for the row to be shown, if that is not all of it.
    """

    words: str
    field: str
    cell: Callable[[TargetFigures], str]
    head: str = ""
    gist: Callable[[TargetFigures], str] | None = None

    def conditions(self, targets: Targets) -> str:
        if self.field == _CALM:
            return _CALM
        columns = list(targets.values())
        if all(cells.is_from_extra_run(column, self.field) for column in columns):
            sources = {cells.conditions(column, self.field) for column in columns}
            return sources.pop() if len(sources) == 1 else "in extra runs"
        return cells.common_conditions(columns, self.field)

    def texts(self, targets: Targets, footnotes: cells.Footnotes) -> list[str]:
        """Returns the cells. One names its source, if that differs from the conditions of the row."""
        common = self.conditions(targets)

        def text(column: TargetFigures) -> str:
            cell, other = self.cell(column), cells.other_conditions(column, self.field, common)
            if cell == cells.NOT_MEASURED:
                return cell
            if cells.is_from_extra_run(column, self.field) and other:
                return footnotes.marked(cell, column, self.field)
            return cells.beside(cell, other)

        return list(map(text, targets.values()))


def across(targets: Targets, footnotes: cells.Footnotes | None = None) -> list[list[str]]:
    """Returns the headings and the rows of the table with a column for each target, grouped by conditions."""
    footnotes = footnotes or cells.Footnotes()
    table = [["", *targets]]
    if not cells.are_single_servers(targets.values()):
        table.append(["choice under partition", *(column["stance"] for column in targets.values())])
    table.append(["guarantee", *map(cells.consistency, targets.values())])
    models, workloads = list(map(cells.model, targets.values())), {column["workload"] for column in targets.values()}
    # The models of different data types are not comparable, and a lower bound would understate its target.
    if len(set(models)) > 1 and len(workloads) == 1 and not any(map(cells.may_keep_stronger_model, targets.values())):
        table.append(["strongest model", *models])
    table += isolation_rows(targets)
    shown = _separating(targets)
    if len(workloads) > 1:  # each adds its own advice, which leaves room only for the main costs of the faults
        shown = [row for row in shown if row.head and row.field != _CALM]
    for conditions, rows in _by_conditions(shown, targets).items():
        table += [[line, *("" for _ in targets)] for line in _heading(conditions)]
        table += [[f"  {row.words}", *row.texts(targets, footnotes)] for row in rows]
    return table


def down(targets: Targets) -> tuple[list[list[str]], str]:
    """Returns the headings and the rows of the table with a row for each target, and a line with the conditions."""
    rows = [row for row in _separating(targets) if row.head]
    columns = [["target", *targets]]
    if cells.are_single_servers(targets.values()):
        columns.append(["guarantee", *map(cells.consistency, targets.values())])
    else:
        columns.append(["choice", *(column["stance"] for column in targets.values())])
    columns += isolation_rows(targets)[1:]
    footnotes = cells.Footnotes()
    columns += [[row.head, *row.texts(targets, footnotes)] for row in rows]
    groups = _by_conditions(rows, targets).items()
    legend = [f"{how.capitalize()}: {'; '.join(row.words for row in alike)}." for how, alike in groups]
    return [list(row) for row in zip(*columns, strict=True)], " ".join([*legend, *footnotes.lines()])


def costs(choices: Sequence[Advice], targets: Targets) -> Iterator[list[str]]:
    """Yields the lines below each choice. A target's price is given where it first appears."""
    priced: set[str] = set()
    for choice in choices:
        lines = [prices.brief_price(label, targets[label]) for label in choice["priced"] if label not in priced]
        priced.update(choice["priced"])
        yield [*lines, *prices.ties({label: targets[label] for label in choice["targets"]})]


def _heading(conditions: str) -> list[str]:
    """Breaks the name of an extra run between its workload and its faults."""
    text = f"{conditions}:"
    if len(text) <= _HEADING_COLUMNS:
        return [text]
    return [line for part in text.replace(", ", ",\n", 1).splitlines() for line in wrap(part, _HEADING_COLUMNS)]


def _by_conditions(rows: Sequence[_Row], targets: Targets) -> dict[str, list[_Row]]:
    groups: dict[str, list[_Row]] = {}
    for row in rows:
        groups.setdefault(row.conditions(targets), []).append(row)
    return groups


def _separating(targets: Targets) -> list[_Row]:
    """Returns the rows in which the targets differ. Of a single target, it returns all that were measured."""

    def separates(row: _Row) -> bool:
        texts = set(map(row.gist or row.cell, targets.values()))
        return len(texts) > 1 or (len(targets) == 1 and texts != {cells.NOT_MEASURED})

    return list(filter(separates, _rows(list(targets.values()))))


def _rows(columns: Sequence[TargetFigures]) -> Iterator[_Row]:
    yield _Row("reads / writes served, cut off", "sides", partial(_served, side="minority"), "served cut off")
    yield _Row("reads / writes served, majority", "sides", partial(_served, side="majority"))
    if all(column.get("failovers") is not None for column in columns):
        yield _Row("failovers", "failovers", lambda column: Figure.of(column, "failovers").text())
    yield _Row("writes refused", "refused_clients", cells.refused_clients, "writes refused")
    yield _Row("acknowledged writes lost", "lost_writes", cells.timed_losses, "writes lost", gist=_lost)
    yield _Row(
        "stalest read", "staleness_ms", partial(cells.time, field="staleness_ms", nothing="never stale"), "stalest read"
    )
    yield _Row("replicas agreed again", "converged", cells.agreement)
    counted = dict.fromkeys(words for column in columns for words, count in column["figures"].items() if count)
    for words in list(filterfalse(is_staleness, counted))[:_COUNTS_MAX]:
        yield _Row(words, "figures", partial(_count, words=words))
    if any(family != "partition" for column in columns for family in column["faults"]):
        yield _Row("requests served", "served", lambda column: _share(column["served"].get("during_faults")))
    for region, path in list(cells.latency_paths(columns).items())[:_REGIONS_MAX]:
        words = f"read / write ms in {region}" if region else "read / write ms"
        yield _Row(words, _CALM, partial(_latency, path=path), "" if region else "latency ms")
    if any(tipping.FIELD in column for column in columns):
        yield _Row("highest load served", _CALM, _highest_load)


def _served(column: TargetFigures, side: str) -> str:
    kinds = availability.reads_and_writes(column["sides"][side])
    if not kinds:
        return cells.NOT_MEASURED
    return " / ".join(_share(kinds[name]) if name in kinds else cells.DASH for name in ("reads", "writes"))


def _share(counts: Share | Served | None) -> str:
    return cells.percent(counts["share"]) if counts and counts["share"] is not None else cells.NOT_MEASURED


def _lost(column: TargetFigures) -> str:
    return Figure.of(column, "lost_writes").text()


def _count(column: TargetFigures, words: str) -> str:
    return Figure.of(column, "figures", words).text()


def _latency(column: TargetFigures, path: Sequence[str]) -> str:
    """Formats the median latencies of the slowest kind of read and of the slowest kind of write."""
    medians = cells.medians(column, path)
    if not medians:
        return cells.NOT_MEASURED
    groups = [[ms for f, ms in medians.items() if is_write(f) == writes] for writes in (False, True)]
    return " / ".join(cells.digits(max(group)) if group else cells.DASH for group in groups)


def _highest_load(column: TargetFigures) -> str:
    if tipping.FIELD not in column:
        return cells.NOT_MEASURED
    return TippingPoint.model_validate(column[tipping.FIELD]).served_text
