"""The HTML report for a history file: `splitbrain check FILE --model MODEL --report out.html`.

The page shows the verdict, a counterexample for each violation, and the operations. Unlike a run's report, the page
shows no plan and no faults.
"""

from collections.abc import Iterator
from pathlib import Path
from typing import TYPE_CHECKING

from splitbrain.harness.basics.files import write
from splitbrain.harness.basics.outline import Block, Chart, Outline, Row, Section, Table
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.checker import anomaly_of
from splitbrain.harness.documents.commands import CheckDocument
from splitbrain.harness.explaining.subject import subject_of
from splitbrain.reports import figures
from splitbrain.reports.backdrop import OUTCOME_LOOKS, Backdrop
from splitbrain.reports.counterexample import counterexample
from splitbrain.reports.data import ClaimRecord
from splitbrain.reports.html import ANOMALIES_DRAWN_MAX
from splitbrain.reports.outline import chart, macro_chart, page
from splitbrain.reports.series import series
from splitbrain.reports.text import count, flatten
from splitbrain.reports.workspace import wrong_answers

if TYPE_CHECKING:
    from splitbrain.harness.history.history import History


def write_check(path: Path, outline: Outline, document: CheckDocument, history: History) -> Path:
    """Writes the report to `path`. `document` is the output of `check --json`. Raises `RecordingError`."""
    return write(path, page(outline._replace(blocks=[*outline.blocks, *_pictures(document, history)])))


def _pictures(document: CheckDocument, history: History) -> Iterator[Block]:
    counted = series(history, [])
    back = Backdrop.of(counted, [])
    yield Chart(back.definitions())
    yield Section("violations", list(_violations(document, history)), id="violations", look="bare")
    if history.has_times:
        plots = figures.throughput(counted, back), figures.latency(counted, back)
        blocks = [macro_chart("macros.html.j2", "figure", plot) for plot in plots]
        yield Section("over time", blocks, caption="Times are seconds since the history began.", id="time")
    yield chart("operations.html.j2", series=counted, outcomes=OUTCOME_LOOKS)
    order = "" if history.has_times else " The history has no times, so the order of its events is used."
    statistics = Table(("name", "value"), flatten(document.get("stats") or {}))
    facts: list[Block] = [
        Row("", f"{count(len(history), 'event')}.{order}"),
        Section("all statistics", [statistics], look="folded"),
    ]
    yield Section("input", facts, id="judged")


def _violations(document: CheckDocument, history: History) -> Iterator[Block]:
    model = document["model"]
    anomalies = tuple(map(anomaly_of, document["anomalies"]))
    claim = ClaimRecord(model, model, Verdict(document["verdict"]), document["why"], anomalies=anomalies)
    is_linearizable = model.startswith("linearizable")
    for place, anomaly in enumerate(anomalies[:ANOMALIES_DRAWN_MAX], 1):
        wrong = []
        if history.has_times:
            wrong = wrong_answers(history, anomaly, subject_of(history, anomaly), is_linearizable=is_linearizable)
        example = counterexample(history, anomaly, None, f"violation-{place}", wrong)
        yield chart("counterexample.html.j2", claim=claim, example=example, first=place == 1, flatten=flatten)
    if undrawn := anomalies[ANOMALIES_DRAWN_MAX:]:
        yield Row("", f"and {len(undrawn):,} more, which --json lists")
