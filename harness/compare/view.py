# mypy: disallow-any-explicit
"""The outline of a comparison, from which the terminal, Markdown and the page are drawn.

Every figure is that of one run. `figures_of` words it once, and it links to the same words in that run's report.
"""

from collections.abc import Iterator, Mapping, Sequence
from math import isclose
from urllib.parse import quote

from splitbrain.harness.basics.outline import Block, Detail, Link, Outline, Row, Section, Span, Table, Text, Tone
from splitbrain.harness.compare import advice, rules
from splitbrain.harness.compare.evidence import is_write
from splitbrain.harness.compare.findings import conditions
from splitbrain.harness.compare.rules import SIDES_IN_WORDS, STALE_READS, STRICT_MODELS, Count, Figure, Finding
from splitbrain.harness.documents.comparison import (
    ComparisonDocument,
    Example,
    Percentiles,
    RunFigures,
    TargetFigures,
)
from splitbrain.harness.impact.figures import NOT_MEASURED, refusals_in_words, seconds_in_words
from splitbrain.harness.impact.isolation import Reading, level_in_words, model_after
from splitbrain.harness.search.overload import TippingPoint

_TIMES = {
    "staleness_ms": "stalest read",
    "outage_s": "longest outage of writes",
    "recovery_s": "time to recover after the heal",
    "convergence_s": "time to converge after the heal",
}

_SAME_LOAD = 0.05
"""The loads of real programs differ by a few requests. A run that waited for a failover has many more."""

_LATENCY = "median latency"

_BRIEF_TIMES = (_TIMES["staleness_ms"], _LATENCY)
"""The figures other than counts for which the screen has room if there is only one example."""

_MEANING = (
    "When a network splits, the servers on one side cannot hear of the changes on the other. A store can then let only "
    "the side with most of the servers go on, and turn the other side's customers away (CP, consistency first). Or "
    "each side answers from what it knows, and their changes are merged later (AP, availability first).",
    "Which is better depends on the rule. If it limits something that both sides share, such as money or stock, each "
    "side can spend it, and no merge can undo that. Other changes do not conflict: a timeline keeps the posts of both "
    "sides, and only its owner updates a DNS name, so the latest record wins. Answering then costs only some old data.",
    "Changes take time to travel even while the network works, so a store that answers at once does some of this "
    "damage without any split. A split gives it much more time to happen.",
    "Each store ran once without faults, and then again for each part of its servers, which was cut off. One of these "
    "cuts thus hit its primary, the server that takes the writes, if it has one. A store is recommended only if it "
    "kept the rule in all those runs. Its label is measured too: CP kept the rule but turned requests away, and AP "
    "served at least 90 % of each kind of request on both sides, and its copies agreed again.",
)

_OF_FINDINGS = (
    "A store's own claims are what it promises, which may be less than the example's rule. The strongest consistency "
    "model is blank if the example cannot tell the models apart."
)


def examples_in(document: ComparisonDocument) -> list[Example]:
    """Earlier releases stored no examples for a single workload."""
    return document.get("examples") or advice.by_workload(document["targets"])


def outline(document: ComparisonDocument) -> Outline:
    examples = examples_in(document)
    caption, is_alone = document.get("caption", ""), len(examples) == 1
    is_split = any(column["is_partitioned"] for example in examples for column in example["targets"].values())
    findings: list[Block] = [_finding_table(examples), Row("", Span(_OF_FINDINGS, "quiet"), detail=Detail.PAGE)]
    blocks: list[Block] = [
        Row("", Span(caption, "quiet"), detail=Detail.TEXT),
        Section("", [_cost_table(examples)], Detail.TEXT),
        Section("", [_isolation_table(examples), _load_table(examples)]),
        Section("", list(_advice(examples, Detail.TEXT))),
        Section("Why the answers differ", [Row("", text) for text in _MEANING if is_split], Detail.PAGE, id="meaning"),
        Section("Which to choose", list(_advice(examples, Detail.PAGE)), id="choice"),
        Section("The costs", [_cost_table(examples)], Detail.PAGE, id="table"),
        Section("Findings", findings, Detail.ALL if is_alone else Detail.MORE, id="kept"),
        Section("Every run", list(_run_tables(examples)), Detail.MORE, id="runs"),
        Section("Notes", [Row("", note) for note in dict.fromkeys(_notes(examples))], Detail.MORE),
        Section("", [Row("", note) for note in dict.fromkeys(_warnings(examples))]),
    ]
    if document["report"]:
        blocks.append(Row.labelled("page", document["report"], is_copied=True, detail=Detail.TEXT))
    subject = f"compare {' '.join(advice.labels_of(examples))}"
    headline = "; ".join(document.get("headline") or advice.headline(examples))
    return Outline(subject, "", headline, Span(caption, detail=Detail.PAGE), blocks)


# The figures of one run.


def runs_of(column: TargetFigures) -> list[RunFigures]:
    """Returns all runs of a target. The earliest releases stored only its own figures."""
    planned = column["runs"] or [column]
    controls = [run for run in column.get("control_runs", ()) if run not in planned]
    return [*controls, *planned, *column["extra_runs"]]


def control_of(column: TargetFigures) -> RunFigures | None:
    """Returns the run without faults for the target's figures. Earlier releases made none."""
    return next((run for run in column.get("control_runs", ()) if run["seed"] == column["seed"]), None)


def figures_of(run: RunFigures) -> dict[str, str]:
    """Returns everything that was measured in a run, in words, by label."""
    found = {words: count.text for words, count in counts_of(run).items() if count.figure.value is not None}
    if violation := run.get("violation"):
        found["violation found"] = violation["type"]
    for side, place in SIDES_IN_WORDS.items():
        for kind, of in run["sides"][side].items():
            found[f"{kind} requests served {place}"] = Count(Figure(of["served"]), of["asked"]).text
    if run["refused_clients"] is not None:
        found["writes refused"] = refusals_in_words(run["refused_clients"])
    for field, words in _TIMES.items():
        if run.get(field) is not None:
            found[words] = _duration(run, field)
    if run["failovers"] is not None:
        found["failovers"] = Figure.of(run, "failovers").text()
    if run.get("converged") is not None:
        found["replicas agreed again"] = "yes" if run["converged"] else "no"
    for period, words in (("calm", "before any fault"), ("faults", "during faults")):
        p50, p99 = (rules.number_at(run, "latency_ms", period, name) for name in ("p50", "p99"))
        if p50 is not None and p99 is not None:
            found[f"latency {words}, median / p99"] = f"{seconds_in_words(p50 / 1e3)} / {seconds_in_words(p99 / 1e3)}"
    if not run["faults"]:
        places = {f" in {name}": region["latency_ms"] for name, region in run.get("regions", {}).items()}
        for place, by_f in (places or {"": run.get("latency_ms_by_f", {})}).items():
            found |= _medians(by_f, place)
    return found


def _duration(run: RunFigures, field: str) -> str:
    """The name of the field ends in its unit."""
    unit_s = 1e-3 if field.endswith("_ms") else 1
    return Figure.of(run, field).text(lambda number: seconds_in_words(number * unit_s), "none")


def counts_of(run: RunFigures) -> dict[str, Count]:
    return rules.turned_away(run) | rules.damage(run)


def _medians(by_f: Mapping[str, Percentiles], place: str) -> dict[str, str]:
    """Words the slowest kind of read, and the slowest kind of write."""
    groups = [[of["p50"] for f, of in by_f.items() if is_write(f) == writes] for writes in (False, True)]
    texts = [seconds_in_words(max(group) / 1e3) if group else "-" for group in groups]
    return {f"{_LATENCY}{place}, read / write": " / ".join(texts)} if by_f else {}


def place_of(label: str) -> str:
    """Returns the anchor of a figure in the report of its run."""
    return quote("-".join(["cited", *label.lower().split()]), safe="", errors="replace")


def _cell(run: RunFigures | None, label: str, tone: Tone = "") -> Span:
    text = figures_of(run).get(label) if run else None
    if run is None or text is None:
        return Span(NOT_MEASURED if run and not label.startswith(_LATENCY) else "", "quiet")
    return Span(text, tone, Link(run["run"], place_of(label)) if run.get("run") else None)


# The table of what happens anyway, and what the faults add.


def _cost_table(examples: Sequence[Example]) -> Table:
    columns = [column for example in examples for column in example["targets"].values()]
    is_cut = all(column.get("experiment") for column in columns)
    common = max(map(conditions, columns), key=list(map(conditions, columns)).count, default="")
    rows: list[list[Text]] = []
    for example in examples:
        workload = example["workload"]
        for label, column in example["targets"].items():
            store = f"{label} ({column['stance']})" if column["is_partitioned"] or column["outage"] else label
            for cells in _cost_rows(column, common, has_room=len(examples) == 1):
                rows.append([Span(workload, "strong"), store, *cells])
                workload = store = ""
    with_faults, adds = ("one cut", "it adds") if is_cut else ("with faults", "they add")
    return Table(["example", "store", "what happened", "no fault", with_faults, adds], rows)


def _cost_rows(column: TargetFigures, common: str, *, has_room: bool) -> Iterator[list[Text]]:
    """Yields a row for each count that is not zero. It names its run if the other targets' runs had other faults."""
    if column["models"] is None:
        yield [NOT_MEASURED, "", "", ""]
        return
    control = control_of(column)
    shown = next((run for run in column["runs"] if control and run["run"] == column["run"]), column)
    faulty = None if shown == control else shown
    before, after = counts_of(control) if control else {}, counts_of(shown)
    counted = [words for words in after if any(of[words].figure.value for of in (before, after) if words in of)]
    if not counted:
        yield [advice.NO_COST, "", "", ""]
    for words in counted:
        is_harm = words in rules.damage(shown) and words != STALE_READS
        tones: list[Tone] = [
            "bad" if is_harm and words in of and of[words].figure.value else "" for of in (before, after)
        ]
        is_alike = control and faulty and isclose(control["requests"], faulty["requests"], rel_tol=_SAME_LOAD)
        added = _difference(before.get(words), after[words]) if is_alike else ""
        yield [words, _cell(control, words, tones[0]), _cell(faulty, words, tones[1]), added]
    for words, text in (figures_of(shown) | figures_of(control) if control and has_room else {}).items():
        if words.startswith(_BRIEF_TIMES) and {text, figures_of(shown).get(words, text)} != {"none"}:
            yield [words, _cell(control, words), _cell(faulty, words), ""]
    if conditions(column) != common:
        yield [Span(f"({conditions(column)})", "quiet"), "", "", ""]


def _difference(before: Count | None, after: Count) -> str:
    if before is None or before.figure.value is None or after.figure.value is None:
        return ""
    return f"{after.figure.value - before.figure.value:+,}"


# The advice, and the findings behind it.


def _advice(examples: Sequence[Example], detail: Detail) -> Iterator[Row]:
    for example in examples:
        answer = [Span(f"{example['workload']}: {example['answer']}", "strong"), Span(f" {example['reason']}".rstrip())]
        yield Row("", answer, detail=detail)
        yield Row("  " if detail is Detail.TEXT else "", Span(f"Rule: {example['rule']}.", "quiet"), detail=detail)


def _finding_table(examples: Sequence[Example]) -> Table:
    def finding(found: Finding) -> Text:
        tone: Tone = "good" if found.holds else "bad" if found.is_refuted else "quiet"
        return [Span(found.word, tone), Span(found.why, "note", detail=Detail.MORE)]

    rows: list[list[Text]] = [
        [
            Span(example["workload"], detail=Detail.MORE),
            label,
            "" if column["is_single_server"] else column["stance"],
            finding(Finding.of(example["kept"][label])),
            "" if column["is_single_server"] else finding(Finding.of(column["available"])),
            _model(column),
            Span(column["verdict"] if column["has_claims"] or column["problem"] else "no claims", detail=Detail.MORE),
        ]
        for example in examples
        for label, column in example["targets"].items()
    ]
    return Table(["example", "store", "label", "rule", "availability", "strongest model", "its own claims"], rows)


def _model(column: TargetFigures) -> str:
    """Names the strongest model only if the workload could tell it from a stronger one."""
    name, checked = column["strongest_model"], list(column["models"] or ())
    if name is None or (name not in STRICT_MODELS and name in checked[:1]):
        return ""
    finding = column["model_results"].get(name)
    return f"{name} (not tested)" if finding and not Finding.of(finding).holds else name


def _isolation_table(examples: Sequence[Example]) -> Table:
    """It has rows only if a run has checked transactions."""
    rows = []
    for example in examples:
        for label, column in example["targets"].items():
            reading = Reading.from_json(column.get("isolation"))
            if reading and (reading.is_tested or reading.anomalies):
                kept = level_in_words(model_after(reading.refuted) or "none") if reading.is_tested else "not tested"
                rows.append([label, level_in_words(reading.requested), kept, ", ".join(reading.anomalies) or "none"])
    return Table(["store", "isolation requested", "isolation not refuted", "anomalies"], rows)


def _load_table(examples: Sequence[Example]) -> Table:
    """It has rows only for the targets that have a capacity."""
    rows: list[list[Text]] = []
    for example in examples:
        for label, column in example["targets"].items():
            if "overload" in column:
                found = TippingPoint.model_validate(column["overload"])
                tipped = f"{found.trigger} at {found.tipped:g}/s" if found.tipped else ""
                remark = "; ".join(filter(None, (tipped, found.gap))) or "none seen"
                texts = {"served": found.served_text, "recovered": found.recovered_text, "tipped": remark}
                links = {load: Link(run) for load, run in column.get("overload_runs", {}).items()}
                rows.append([label, *(Span(text, "", links.get(load)) for load, text in texts.items())])
    return Table(["store", "highest load served", "highest load recovered from", "lasting overload after"], rows)


# The details.


def _run_tables(examples: Sequence[Example]) -> Iterator[Section]:
    """Yields a table for each target and seed, with a column for each run."""
    for example in examples:
        for label, column in example["targets"].items():
            for seed in dict.fromkeys(run.get("seed") for run in runs_of(column)):
                runs = [run for run in runs_of(column) if run.get("seed") == seed]
                labels = dict.fromkeys(words for run in runs for words in figures_of(run))
                rows: list[list[Text]] = [
                    [words, *(_cell(run, words) if words in figures_of(run) else "" for run in runs)]
                    for words in labels
                ]
                table = Table(["figure", *(_name(run, column) for run in runs)], rows)
                yield Section(
                    f"{example['workload']} on {label}" + f", seed {seed}" * (seed is not None), [table], look="folded"
                )


def _name(run: RunFigures, column: TargetFigures) -> str:
    if run in column["extra_runs"]:
        return f"extra run of {run['workload']}, {run['experiment']}"
    has_primary = not set(run.get("primaries") or ()).isdisjoint(run.get("cut_off", ()))
    return conditions(run).removeprefix("with ") + " (primary)" * has_primary


def _notes(examples: Sequence[Example]) -> Iterator[str]:
    """Yields what a reader must know about the figures."""
    for example in examples:
        for label, column in example["targets"].items():
            yield from column["limits"]
            for field, why in column["lower_bounds"].items():
                words = _TIMES.get(field, field.removeprefix("figures.").replace("_", " "))
                yield f"{label}, {example['workload']}: the figure for {words} may be too low, because {why}."
            if column["undecided"]:
                yield f"{label}, {example['workload']}: a model is undecided, because {column['undecided']}."
            if unconfirmed := column["unconfirmed_faults"]:
                yield f"{label}: the effect of {unconfirmed} of the faults is indeterminate; they are left out."


def _warnings(examples: Sequence[Example]) -> Iterator[str]:
    """Yields what even the briefest view must say."""
    for example in examples:
        for label, column in example["targets"].items():
            seeds, planned = len(column["seeds"]), column.get("seeds_planned", 0)
            if seeds < planned:
                yield f"The budget ended after {seeds} of {planned} seeds. Every target ran with the same seeds."
            if column["problem"] and column["problem"] not in example["reason"]:
                yield f"{label}: {column['problem']}"
