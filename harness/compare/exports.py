"""The figures of a comparison as CSV, with one row for each figure of each target."""

import csv
import io
from collections.abc import Iterator, Mapping
from typing import Final

from splitbrain.harness.basics.json_types import Json
from splitbrain.harness.compare import rules
from splitbrain.harness.compare.findings import NUMERIC
from splitbrain.harness.compare.rules import Certainty, Figure, Finding
from splitbrain.harness.documents.comparison import TargetFigures, Targets

_HEADER = ("target", "region", "figure", "value", "min", "max", "status", "reason")
_WORDS: Final = ("workload", "undecided", "converged", "verdict", "problem", "stance", "outage")
_FORMULA_STARTS = tuple("=+-@\uff1d\uff0b\uff0d\uff20")


def as_csv(targets: Targets) -> str:
    """Returns the CSV. A figure is named by its path in the output of `--json`, and is empty if it was not measured."""
    written = io.StringIO()
    writer = csv.DictWriter(written, _HEADER)
    writer.writeheader()
    for label, figures in targets.items():
        for row in _csv_rows(figures):
            writer.writerow(dict(zip(_HEADER, map(_field, (label, *row)), strict=False)))
    return written.getvalue()


def _csv_rows(figures: TargetFigures) -> Iterator[tuple[Json, ...]]:
    yield "", "seeds", len(figures["seeds"])
    yield "", "seeds_planned", figures.get("seeds_planned")
    for name in _WORDS:
        yield "", name, figures[name]
    yield "", "violation.type", rules.value_at(figures, "violation", "type")
    strongest = figures["strongest_model"]
    if strongest:
        yield _finding("strongest_model", strongest, Finding.of(figures["model_results"][strongest]))
    else:
        yield _figure("", "strongest_model", Figure.of(figures, "strongest_model"))
    yield _finding("consistent", figures["rule"]["words"], Finding.of(figures["consistent"]))
    if in_plan := figures.get("consistent_in_plan"):
        yield _finding("consistent_in_plan", figures["rule"]["words"], Finding.of(in_plan))
    yield _finding("available", None, Finding.of(figures["available"]))
    for model in figures["model_results"]:
        yield _finding(f"model_results.{model}", None, Finding.of(figures["model_results"][model]))
    for number, run in enumerate(figures["extra_runs"]):
        for name in ("workload", "experiment", "violation.type", "gap", "outage", "problem"):
            yield "", f"extra_runs.{number}.{name}", rules.value_at(run, *name.split("."))
        for name in ("outage_s", "lost_writes", "acknowledged_writes"):
            yield _figure("", f"extra_runs.{number}.{name}", Figure.of(run, name))
    for refused in figures.get("refused_clients") or ():
        name, bound = f"refused_clients.{refused['side']}", "it lasted until the end of the load" * refused["is_open"]
        yield "", f"{name}.nodes", " ".join(refused["nodes"])
        yield _figure("", f"{name}.seconds", Figure(refused["seconds"], bound))
    for field, conditions in figures.get("conditions", {}).items():
        yield "", f"conditions.{field}", conditions
    for name, value in figures.get("overload", {}).items():
        yield "", f"overload.{name}", value
    for field in NUMERIC:
        for path in _paths(figures.get(field), (field,)):
            region, steps = (path[1], path[2:]) if field == "regions" else ("", path)
            if steps == ("loss_duration_s",) and figures.get(field) is None:
                continue
            if steps == ("nodes",):
                yield region, "nodes", " ".join(figures["regions"][region]["nodes"]), None, None, Certainty.MEASURED
            else:
                lowest, highest = (rules.number_at(figures, "spread", *path, end) for end in ("min", "max"))
                yield _figure(region, ".".join(steps), Figure.of(figures, *path), lowest, highest)
    for number, control in enumerate(figures.get("control_runs", ())):
        for field in ("refusals", "figures", "totals", "stale_reads", "lost_writes", "acknowledged_writes"):
            for path in _paths(control.get(field), (field,)):
                yield _figure("", ".".join((f"control_runs.{number}", *path)), Figure.of(control, *path))


def _figure(region: str, name: str, figure: Figure, lowest: Json = None, highest: Json = None) -> tuple[Json, ...]:
    return region, name, figure.value, lowest, highest, figure.certainty, figure.why


def _finding(name: str, value: str | None, finding: Finding) -> tuple[Json, ...]:
    return "", name, value, None, None, finding.status, finding.why


def _paths(value: Json, path: tuple[str, ...]) -> Iterator[tuple[str, ...]]:
    if not isinstance(value, Mapping):
        yield path
        return
    for key, inner in value.items():
        yield from _paths(inner, (*path, key))


def _field(value: Json) -> Json:
    """Prefixes an apostrophe to text that a spreadsheet would evaluate as a formula."""
    if isinstance(value, bool):
        return str(value).lower()
    return f"'{value}" if isinstance(value, str) and value.lstrip().startswith(_FORMULA_STARTS) else value
