"""A comparison's data for other tools: the operations of a run as a pandas frame, and the figures as CSV."""

import csv
import io
import os
from bisect import bisect_left
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Final

from splitbrain.harness.basics.json_types import Json
from splitbrain.harness.compare import rules
from splitbrain.harness.compare.evidence import load_span_ns
from splitbrain.harness.compare.findings import NUMERIC
from splitbrain.harness.compare.measure import staleness_of_reads
from splitbrain.harness.compare.rules import Certainty, Figure, Finding
from splitbrain.harness.contracts.checker import Budget
from splitbrain.harness.documents.comparison import TargetFigures, Targets
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.history.answers import client_answers
from splitbrain.harness.history.faults import Effect, Status, fault_spans
from splitbrain.harness.history.history import History
from splitbrain.harness.history.operation import Type
from splitbrain.harness.plans import stored
from splitbrain.harness.plans.factories import make
from splitbrain.harness.verdicts.judge import Checks
from splitbrain.harness.verdicts.partition_sides import Side, regime_at, regimes

if TYPE_CHECKING:
    import pandas

_COLUMNS = {
    "f": "string",
    "key": "string",
    "node": "string",
    "value": "object",
    "result": "object",
    "sent_s": "Float64",
    "latency_ms": "Float64",
    "outcome": "string",
    "served": "boolean",
    "stale": "boolean",
    "in_load": "boolean",
    "side": "string",
}
"""The columns of the frame. Their types can hold a missing value."""


def operations(run: str | os.PathLike[str]) -> pandas.DataFrame:
    """Returns a frame with one row for each client operation of a stored run, indexed by its invocation's event.

    `value` is what was asked, and `result` what an `ok` operation returned. `outcome` is `ok`, `fail` or `info`.
    `served` also covers a refusal that reports the data, such as "sold out". `in_load` is false for probes and final
    reads. `side` is `majority` or `minority` if the operation was sent during a partition.

    What is unknown is missing: the latency of an operation without a definite outcome, the side outside partitions, and
    `stale` for anything but a successful read of the load that the workload can judge.

    Raises `UsageError` if the directory holds no run, and `HistoryError` if its history is damaged.
    """
    import pandas as pd

    folder = RunFolder.find(Path(run))
    plan, history = stored.read_plan(folder), History.read(folder.history)
    answers, indices = client_answers(history), history.column("index")
    workload = make("workloads", plan.workload, concurrency=plan.concurrency)
    stale = staleness_of_reads(Checks(history, workload, Budget())) or {}
    cuts = [fault for fault in fault_spans(history) if fault.has(Effect.CUTS) and fault.status is not Status.SKIPPED]
    timeline, load = regimes(cuts, plan.node_names), range(*load_span_ns(history))

    def row(place: int) -> tuple[object, ...]:
        invocation = bisect_left(indices, answers.index[place])
        completion = history.completion(invocation)
        sent, ended = history[invocation], None if completion is None else history[completion]
        is_ok = ended is not None and ended.type is Type.OK
        regime = regime_at(timeline, sent.time)
        side = regime.sides.get(sent.node or "") if regime.faults else None
        return (
            sent.f,
            None if sent.key is None else str(sent.key),
            sent.node,
            sent.value,
            ended.value if ended and is_ok else None,
            sent.time / 1e9,
            (ended.time - sent.time) / 1e6 if ended and ended.type is not Type.INFO else None,
            ended.type.label if ended else None,
            bool(answers.served[place]),
            stale.get(sent.index),
            sent.time in load,
            side.value if side in (Side.MAJORITY, Side.MINORITY) else None,
        )

    rows = list(map(row, range(len(answers))))
    return pd.DataFrame(rows, pd.Index(answers.index, name="event"), list(_COLUMNS), dtype=object).astype(_COLUMNS)


# The figures of a comparison as CSV, with one row for each figure of each target.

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
