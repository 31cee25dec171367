"""The figures of a comparison as CSV, with one row for each figure of each target."""

from __future__ import annotations

import csv
import io
from collections.abc import Iterator, Mapping
from typing import Any

from splitbrain.harness.batch._comparing import cells
from splitbrain.harness.batch._comparing.pooling import NUMERIC

_HEADER = ("target", "region", "figure", "value", "min", "max")
_WORDS = ("workload", "strongest_model", "undecided", "converged", "verdict", "problem")
_FORMULA_STARTS = tuple("=+-@\uff1d\uff0b\uff0d\uff20")


def text(targets: Mapping[str, Mapping[str, Any]]) -> str:
    """Returns the CSV. A figure is named by its path in the output of `--json`, and is empty if it was not measured."""
    written = io.StringIO()
    writer = csv.writer(written)
    writer.writerow(_HEADER)
    for label, figures in targets.items():
        writer.writerows([_field(value) for value in (label, *row)] for row in _rows(figures))
    return written.getvalue()


def _rows(figures: Mapping[str, Any]) -> Iterator[tuple[Any, ...]]:
    yield "", "seeds", len(figures["seeds"]), None, None
    yield "", "seeds_planned", figures.get("seeds_planned"), None, None
    for name in _WORDS:
        yield "", name, figures[name], None, None
    yield "", "violation.type", cells.at(figures, "violation", "type"), None, None
    for field in NUMERIC:
        for path in _paths(figures[field], (field,)):
            region, steps = (path[1], path[2:]) if field == "regions" else ("", path)
            extremes = cells.at(figures, "spread", *path) or {}
            yield region, ".".join(steps), cells.at(figures, *path), extremes.get("min"), extremes.get("max")


def _paths(value: Any, path: tuple[str, ...]) -> Iterator[tuple[str, ...]]:
    if not isinstance(value, Mapping):
        yield path
        return
    for key, inner in value.items():
        yield from _paths(inner, (*path, key))


def _field(value: Any) -> Any:
    """Prefixes an apostrophe to text that a spreadsheet would evaluate as a formula."""
    if isinstance(value, bool):
        return str(value).lower()
    if isinstance(value, list):
        value = " ".join(value)
    return f"'{value}" if isinstance(value, str) and value.lstrip().startswith(_FORMULA_STARTS) else value
