# mypy: disallow-any-explicit
"""The sections that follow a campaign's summary: what the faults cost, and in detail what was tried."""

from collections import Counter
from collections.abc import Iterator, Sequence
from pathlib import Path

from splitbrain.harness.basics.outline import Block, Detail, Link, Row, Section, Span, Table, Text
from splitbrain.harness.basics.plugins import printed_checker_name
from splitbrain.harness.campaign import caveats, isolation, situations
from splitbrain.harness.campaign.account_document import points_in_words
from splitbrain.harness.campaign.coverage import NAMES_MAX
from splitbrain.harness.campaign.gaps import describe_gap
from splitbrain.harness.campaign.situations import NOT_MEASURED, NOT_TESTED, ONLY_COMBINED, Cell, Rows
from splitbrain.harness.documents.campaign import AccountDocument, CampaignDocument, GapDocument, IsolationRow, LogNote
from splitbrain.harness.search.profile import Profile
from splitbrain.harness.search.situations import FAILOVERS
from splitbrain.harness.terminal import run_screen

_ISOLATION_ORDER = (0, 1, 2, 4, 3)
"""The anomalies come last, so that a long list of them does not move another column."""

_IMPACT_ROWS = {
    "total failovers": "impact-failovers",
    "writes lost": "impact-acknowledged-writes-lost",
    "strongest model": "impact-strongest-model-not-refuted",
    "replicas agreed": "impact-replicas-agreed-again",
}
"""The row of a run's report that a column quotes. A single node has no sides, so refusals need the whole section."""

_GAPS_MAX, _MEASUREMENTS_MAX = 6, 12
"""These limits keep the details of a target within a screen. The page has all gaps and measurements."""

_PAGE_NAMES_MAX = 12
"""The names in the page's sentence about a gap. Its tables have them all."""

_ABOUT_COSTS = (
    "Each cell links to its run, and the total of failovers to the run with the most. Refusals and losses are the "
    "worst that one such fault has caused. A node stands for its clients, and its time is the longest in which none of "
    "their writes was acknowledged. These are measurements: they fail the campaign only where a claim forbids them. "
    "A model is the strongest that no run has refuted, which is evidence and not proof. The refusals and models are "
    "those of the workload `{}`."
)

_ABOUT_CONFIDENCE = (
    "A row counts only the runs that checked its claim since the system last changed, and a repeated first run only "
    "once. The bounds describe runs like those that the campaign made, and say nothing about untried experiments."
)

_ABOUT_RUNS = (
    "A run checks only the claims that cover all of its faults, so the numbers of runs do not say what each claim was "
    "tried with. They leave out the runs that measured the system."
)


def runs_in_words(number: int) -> str:
    return "1 run" if number == 1 else f"{number} runs"


def targets_of(found: CampaignDocument) -> list[str]:
    """Returns the names of the targets. A database at an isolation level is not a target of its own."""
    levels = {isolation.name_at_level(row["target"], row["requested"]) for row in found.get("isolation", ())}
    named = [item["target"] for items in (found["claims"], found["unchecked"], found["problems"]) for item in items]
    names = dict.fromkeys((*found["experiments"], *found.get("profiles", ()), *named))
    return [name for name in names if name not in levels]


def with_report(words: str, link: Link, runs_root: Path) -> Text:
    """The words are a link on the page, and are followed by the report's path in the terminal."""
    path = f": {runs_root / link.run}/report.html" if link.run else ""
    return [Span(words, link=link), Span(path, detail=Detail.TEXT)]


def costs(found: CampaignDocument, runs_root: Path, *, is_short: bool) -> Iterator[Section]:
    """Yields the tables of each target.

    If the brief view `is_short`, so that a failure stays on the screen, it has only the rows about the primary.
    """
    rows, level = found.get("situations", []), Detail.MORE if is_short else Detail.ALL
    yield from (section._replace(detail=level) for section in isolation_tables(found.get("isolation", ()), runs_root))
    for number, (target, table) in enumerate(situations.by_target(rows).items(), 1):
        blocks = list(_situations(table, runs_root))
        yield Section(f"what each fault costs {target}", blocks, level, id=f"costs-{number}")
    names = {situation.name for situation in FAILOVERS}
    known = [row for row in rows if is_short and row["situation"] in names and row["outage"]]
    for target, table in situations.by_target(known).items():
        title = f"what each fault costs {target}, as far as it was measured"
        yield Section(title, list(_situations(table, runs_root)), Detail.BRIEF)


def isolation_tables(rows: Sequence[IsolationRow], runs_root: Path) -> Iterator[Section]:
    def proven(headings: Sequence[str], cells: Rows, columns: Sequence[int]) -> list[Block]:
        return [_table(headings, cells, columns, "isolation"), *_proofs(headings, cells, runs_root)]

    caution = ", which is evidence and not proof. An anomaly is a failure only if the level forbids it."
    caption = [Span(isolation.ISOLATION_CAPTION), Span(caution, detail=Detail.PAGE)]
    for number, (target, cells) in enumerate(isolation.tables_by_target(rows).items(), 1):
        blocks = proven(isolation.ISOLATION_HEADINGS, cells, _ISOLATION_ORDER)
        yield Section(f"isolation of {target}", blocks, caption=caption, id=f"isolation-{number}")
    for target, cells in isolation.phenomena_by_target(rows).items():
        blocks = proven(isolation.PHENOMENA_HEADINGS, cells, range(len(isolation.PHENOMENA_HEADINGS)))
        yield Section(f"phenomena of {target}", blocks, caption=isolation.PHENOMENA_CAPTION)


def _situations(table: situations.Table, runs_root: Path) -> Iterator[Block]:
    """Leaves out the columns that do not apply, such as the failovers of a store without a primary."""
    headings = situations.HEADINGS
    tested = [row for row in table.rows if NOT_TESTED not in row and ONLY_COMBINED not in row]
    columns = [column for column in range(len(headings)) if any(row[column] != NOT_MEASURED for row in tested)]
    yield _table(headings, tested, columns, "impact")
    yield from (Row("", note) for note in table.notes)
    gaps = {"so far tested only together with other faults": ONLY_COMBINED, "not tested yet": NOT_TESTED}
    for label, cell in gaps.items():
        if names := [row[0].text for row in table.rows if cell in row]:
            yield Row("", f"{label}: {', '.join(names)}")
    if tested and (unmeasured := [heading for column, heading in enumerate(headings) if column not in columns]):
        yield Row("", f"not measured: {', '.join(unmeasured)}", detail=Detail.MORE)
    yield from (Row("", f"not tested: {sentence}") for sentence in table.impossible)
    yield from _proofs(headings, tested, runs_root)
    yield Section("how to read this table", [Row("", _ABOUT_COSTS.format(table.workload))], Detail.PAGE, look="folded")


def _table(headings: Sequence[str], rows: Rows, columns: Sequence[int], place: str) -> Table:
    """`place` is the section of a run's report that the cells quote."""
    places = [_IMPACT_ROWS.get(heading, place) if place == "impact" else place for heading in headings]
    cells = [[_cell(row[column], places[column]) for column in columns] for row in rows]
    return Table([headings[column] for column in columns], cells)


def _cell(cell: Cell, place: str) -> Text:
    """A figure whose proof adds no words is itself the link."""
    figure = Span(cell.text, "bad" if cell.is_damage else "" if cell.is_known else "quiet")
    if [proof.text for proof in cell.proofs] == [situations.REPORT]:
        return figure._replace(link=Link(cell.proofs[0].run, place))
    return [figure, *(Span(proof.text, "note", Link(proof.run, place), Detail.PAGE) for proof in cell.proofs)]


def _proofs(headings: Sequence[str], rows: Rows, runs_root: Path) -> Iterator[Row]:
    """Stands in for the links of a table in the terminal. One run often proves a whole row."""
    for row in rows:
        proven: dict[str, list[str]] = {}
        for heading, cell in zip(headings, row, strict=True):
            for words, run in cell.proofs:
                proven.setdefault(run, []).append(heading if words == situations.REPORT else f"{heading} ({words})")
        for run, columns in proven.items():
            text = with_report(f"{row[0].text}: {', '.join(columns)}", Link(run), runs_root)
            yield Row("", text, detail=Detail.VERBOSE)


def details(found: CampaignDocument) -> Iterator[Section]:
    """Yields the sections that the brief view leaves out."""
    limits = [
        Row("", f"{limit['target']}: {printed_checker_name(limit['claim'])}: {_shown(limit['shown'], limit['runs'])}")
        for limit in found["limits"]
    ]
    requests = [Row("", f"{item['target']}: {item['text']}") for item in found.get("amplification", ())]
    notes = [Row("", _log_note(note)) for note in found["log_notes"]]
    sections = [
        Section("what was tried", list(_tried(found)), caption=Span(_ABOUT_RUNS, detail=Detail.PAGE), id="tried"),
        Section("confidence", [_claims(found)], caption=Span(_ABOUT_CONFIDENCE, detail=Detail.PAGE), id="confidence"),
        Section("known limits", limits),
        Section("amplification under faults", requests, verbose_max=NAMES_MAX),
        run_screen.never_hit(found["never_hit"]),
        Section("errors that were logged only under faults", notes, verbose_max=NAMES_MAX),
        *_measurements(found),
    ]
    return (section._replace(detail=Detail.MORE) for section in sections)


def _shown(shown: int, runs: int) -> str:
    return f"shown in {shown} of {runs_in_words(runs)}"


def _labelled(label: str, text: Text, detail: Detail = Detail.ALL) -> Row:
    return Row(f"{label:12} ", text, detail=detail)


def _tried(found: CampaignDocument) -> Iterator[Block]:
    """A fault that took effect in every run may still have untried experiments, which follow its runs."""
    accounts, runs = found["experiments"], found["coverage"]
    experiments = (experiment for account in accounts.values() for experiment in account["each"])
    untried = Counter(experiment["family"] for experiment in experiments if experiment["state"] == "untried")
    faults = ", ".join(
        f"{family} {counts['applied']}/{counts['runs']}" + f" ({untried[family]:,} untried)" * bool(untried[family])
        for family, counts in runs["faults"].items()
    )
    workloads = ", ".join(f"{name} {count}" for name, count in runs["workloads"].items())
    nodes = ", ".join(f"{size} in {count}" for size, count in runs["nodes"].items())
    yield _labelled("workloads", f"{workloads};  nodes: {nodes}" if workloads else "none")
    yield _labelled("faults", f"{faults};  runs in which it took effect / runs that had it" if faults else "none")
    for target, account in accounts.items():
        yield from _account(target, account)
    for target, sentences in caveats.impossible(found).items():
        yield from (_labelled("impossible", f"{target}: {sentence}") for sentence in sentences)


def _account(target: str, account: AccountDocument) -> Iterator[Block]:
    totals = f"{target}: {account['tried']:,} of {account['total']:,} tried"
    if account["failed"]:
        totals += f", {account['failed']:,} of them in failing runs"
    if account["unaccounted_runs"]:
        totals += f"; runs of an earlier version that are not counted: {account['unaccounted_runs']:,}"
    yield _labelled("experiments", totals)
    if points := account.get("crash_points"):
        seen = Span(". Only those that a sweep has seen are counted.", detail=Detail.PAGE)
        yield _labelled("", [points_in_words(points), seen])
        untried = [Row("", point["text"]) for point in points["untried"]]
        yield Section(f"{len(untried):,} untried outcomes at crash points", untried, Detail.PAGE, look="folded")
    yield Section("", [_labelled("not tried", _gap(gap)) for gap in account["gaps"]], verbose_max=_GAPS_MAX)
    yield from (_labelled("", sentence) for sentence in caveats.advice(account))


def _gap(gap: GapDocument) -> Text:
    on_page = f"{describe_gap(gap, _PAGE_NAMES_MAX)} ({gap['experiments']:,} of the experiments)"
    return [Span(describe_gap(gap, NAMES_MAX), detail=Detail.TEXT), Span(on_page, detail=Detail.PAGE)]


def _claims(found: CampaignDocument) -> Table:
    each = [(target, one) for target, account in found["experiments"].items() for one in account["each"]]
    total = Counter((target, one["claim"]) for target, one in each)
    tried = Counter((target, one["claim"]) for target, one in each if one["state"] != "untried")
    rows: list[list[Text]] = []
    for claim in found["claims"]:
        which, inconclusive = (claim["target"], claim["claim"]), claim["unanswered"] - claim["errors"]
        rows.append(
            [
                Span(claim["verdict"], "verdict") if claim["verdict"] else "-",
                claim["target"],
                printed_checker_name(claim["claim"]),
                f"{tried[which]}/{total[which]}" if total[which] else "-",
                *map(str, (claim["runs"], claim["clean"], claim["violated"], inconclusive, claim["errors"])),
                claim["sure"],
            ]
        )
    counts = ("tried", "runs", "passed", "violated", "inconclusive", "errors")
    return Table(("verdict", "target", "claim", *counts, "confidence"), rows)


def _log_note(note: LogNote) -> Text:
    failed = f", {note['failed']} failed" if note["failed"] else ""
    under = f", all with {' and '.join(note['nemeses'])}" if note["nemeses"] else ""
    where = f"{note['target']}: {runs_in_words(note['runs'])}{failed}{under}, first seed {note['first_seed']}: "
    return [where, Span(note["line"], "code")]


def _measurements(found: CampaignDocument) -> Iterator[Section]:
    when = "" if found["measuring"]["runs"] else " earlier"
    for target, measured in found.get("profiles", {}).items():
        profile = Profile.from_json(measured) or Profile()
        rows = [Row("", line) for line in (*(f"note: {note}" for note in profile.notes()), *profile.lines())]
        yield Section(f"what was measured{when} of {target}", rows, verbose_max=_MEASUREMENTS_MAX)
