"""Human-readable output of verdicts, claims, faults and report paths.

Colour is used only on a terminal, and Rich honours NO_COLOR.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from typing import TYPE_CHECKING, Any

from rich.cells import cell_len
from rich.console import Console, ConsoleOptions, RenderResult
from rich.markup import escape
from rich.table import Table
from rich.text import Text

from splitbrain.harness.basics import outline
from splitbrain.harness.basics.outline import Block, Detail, Outline, Row, Section, Span, spans
from splitbrain.harness.basics.plugins import printed_checker_name
from splitbrain.harness.basics.text import printable
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.basics.wrapping import layout
from splitbrain.harness.contracts import aimed_faults, nemesis
from splitbrain.harness.contracts.target import WORKLOAD
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.history.events import COMMAND, NO_CRASH, Property, command_requests
from splitbrain.harness.impact import figures
from splitbrain.harness.plans import migrations
from splitbrain.harness.terminal.output import echo, saving
from splitbrain.harness.verdicts.crashes import crashes
from splitbrain.harness.verdicts.witness import quoted_log

if TYPE_CHECKING:
    from splitbrain.harness.documents.campaign import NeverHit
    from splitbrain.harness.documents.run import OperationCounts
    from splitbrain.harness.history.faults import FaultDocument
    from splitbrain.harness.plans.plan import Plan
    from splitbrain.harness.replay.snapshots import Moment
    from splitbrain.harness.running.outcome import Outcome


_STYLES = {"pass": "bold green", "fail": "bold red", "inconclusive": "bold yellow", "error": "bold magenta"}
SHOWN_MAX = 1_500
"""The length limit for printed text, such as a violation that quotes a large response.

The report has the full text.
"""

LINE_MAX = 160
"""The length limit for a printed network message. The message file contains a longer excerpt."""

TAIL = 300
"""The number of characters kept from the end of a shortened text. `SHOWN_MAX` includes these characters."""

NEVER_HIT_MAX = 30

_ANOMALIES_MAX = 3

_MARKS = {"pass": "✓", "fail": "✗", "inconclusive": "?", "error": "!"}


def console() -> Console:
    return ProseConsole()


def verdict(name: str) -> str:
    """Returns a verdict with its symbol, as Rich markup."""
    return f"[{_STYLES[name]}]{_MARKS[name]} {name}[/]"


def plain(text: object, *, has_lines: bool = False) -> str:
    """Escapes Rich markup and control characters in untrusted text, and truncates the text to `SHOWN_MAX`.

    Text that `has_lines`, such as a quoted log, keeps them. They are indented, so that none passes for other output.
    """
    if has_lines:
        return escape(printable(_truncated(str(text)), keep="\n").replace("\n", "\n    "))
    return escape(bare(text))


def bare(text: object) -> str:
    """Escapes control characters, but not Rich markup, in untrusted text, and truncates the text to `SHOWN_MAX`."""
    return printable(_truncated(str(text)))


def _truncated(whole: str) -> str:
    if len(whole) > SHOWN_MAX:
        left_out = len(whole) - SHOWN_MAX
        whole = f"{whole[: SHOWN_MAX - TAIL]} ... {left_out:,} characters left out ... {whole[-TAIL:]}"
    return whole


# Draws an outline.

_TONES = {"strong": "bold", "quiet": "dim", "note": "dim", "good": "green", "bad": "red"}

_INDENT = "  "

_UNWRAPPED_COLUMNS = 100_000
"""The width of a table in a file or a pipe, where each row should be one line."""


def draw(whole: Outline, *, verbose: bool = False) -> None:
    """Prints an outline: its verdict and its headline on the first line, and then its blocks."""
    out, shown = console(), whole.at(Detail.VERBOSE if verbose else Detail.BRIEF)
    totals = f" ({_markup(shown.lead)})" if shown.lead else ""
    if shown.headline:
        print_row(out, shown.verdict and f"{verdict(shown.verdict)}  ", f"[bold]{_markup(shown.headline)}[/]{totals}")
    for place, block in enumerate(shown.blocks):
        is_apart = isinstance(block, Section) and (place or block.is_apart)
        if is_apart or _borders_on_title(shown.blocks, place):
            out.print()
        _draw(out, block)


def _borders_on_title(blocks: Sequence[Block], place: int) -> bool:
    """Returns whether a block is a section with a title, or follows one."""
    return any(isinstance(block, Section) and block.title for block in blocks[max(place - 1, 0) : place + 1])


def _draw(out: Console, block: Block) -> None:
    match block:
        case Row():
            print_row(out, _INDENT + plain(block.head), _markup(block.text), is_copied=block.is_copied)
        case outline.Table(is_list=True):
            _draw_list(out, block)
        case outline.Table():
            _draw_table(out, block)
        case Section():
            if block.title:
                out.print(f"[bold]{_markup(block.title)}[/]" + (f": {_markup(block.caption)}" if block.caption else ""))
            for place, inner in enumerate(block.blocks):
                if place and _borders_on_title(block.blocks, place):
                    out.print()
                _draw(out, inner)


def _draw_table(out: Console, drawn: outline.Table) -> None:
    made = table(*map(plain, drawn.headings))
    for row in drawn.rows:
        made.add_row(*map(_markup, row))
    width = out.width - len(_INDENT) if out.is_terminal else _UNWRAPPED_COLUMNS
    for segments in out.render_lines(made, out.options.update_width(width), pad=False):
        line = Text.assemble(_INDENT, *((segment.text, segment.style or "") for segment in segments))
        line.rstrip()
        out.print(line)


def _draw_list(out: Console, drawn: outline.Table) -> None:
    """Aligns the cells, but wraps each row as one line, because a table of sentences is unreadable at 80 columns."""
    rows = [[_markup(cell) for cell in row] for row in drawn.rows]
    widths = [max(map(_width, column)) for column in zip(*rows, strict=True)]
    for *cells, last in rows:
        padded = [cell + " " * (width + _GAP - _width(cell)) for cell, width in zip(cells, widths, strict=False)]
        print_row(out, _INDENT + "".join(padded[:1]), "".join(padded[1:]) + last)


def _width(markup: str) -> int:
    return Text.from_markup(markup, emoji=False).cell_len


def _markup(text: outline.Text) -> str:
    return "".join(map(_span_markup, spans(text)))


def _span_markup(span: Span) -> str:
    if span.tone == "verdict":
        return verdict(span.text)
    escaped = plain(outline.words(span), has_lines=span.tone == "log")
    return f"[{_TONES.get(span.tone, 'none')}]{escaped}[/]"  # the tags keep two spans from forming markup together


# The result of a single run.


def outcome(result: Outcome, *, without_faults: str = "", verbose: bool = False) -> None:
    """Prints a run's result: the verdict, each claim with its reason, the faults and the report path.

    A warning about unconnected nodes and the note `without_faults` come first: they change what the verdict means.
    `verbose` adds the full IDs of the claims that passed, and why lost writes could not be counted.
    """
    with saving():
        out = console()
        if result.unconnected:
            out.print(f"[bold yellow]warning:[/] {plain(result.unconnected.message)}.")
            out.print(f"  {plain(result.unconnected.remedy)}")
        if without_faults:
            print_row(out, "[bold yellow]note:[/] ", plain(without_faults))
        _outcome(out, result, has_note=bool(without_faults), is_brief=result.verdict is Verdict.PASS and not verbose)


def _outcome(out: Console, result: Outcome, *, has_note: bool, is_brief: bool) -> None:
    plan = result.experiment.plan
    out.print(f"{verdict(result.verdict.value)}  {plain(_setting(plan))}")
    if result.problem:
        # The problem may span several lines, because it can quote the end of a log.
        out.print("  [bold magenta]harness:[/] " + "\n    ".join(map(plain, result.problem.splitlines())))
    facts = _facts(result)
    for claim in result.claims:
        name = claim.id.removeprefix(f"{plan.target.name}-{plan.workload.name}-") if is_brief else claim.id
        print_row(
            out, f"  {verdict(claim.verdict.value)}  ", f"{plain(printed_checker_name(name))}: {plain(claim.why)}"
        )
        shown = claim.anomalies if claim.verdict is Verdict.FAIL else ()
        for anomaly in shown[:_ANOMALIES_MAX]:
            has_key = anomaly.key is not None and "test" not in anomaly.details  # the message names a test
            where = f" (key {plain(anomaly.key)})" if has_key else ""
            print_row(out, "      ", f"{plain(anomaly.type)}{where}: {plain(anomaly.message)}")
            quoted = quoted_log(anomaly) if anomaly is shown[0] or "requests" in anomaly.details else []
            for line in quoted:
                out.print(f"        | {plain(line)}", style="dim")
        if len(shown) > _ANOMALIES_MAX:
            out.print(f"      and {len(shown) - _ANOMALIES_MAX} more in the report")
        for fact in facts.get(claim.id, ()):
            print_row(out, "      ", plain(fact))
    if result.isolation and (sentence := result.isolation.reading.sentence):
        print_row(out, "  isolation: ", plain(sentence))
    if result.faults:
        out.print(f"  faults: {faults(result.faults)}")
    elif not (plan.families or has_note) and result.verdict is not Verdict.FAIL:
        out.print("  faults: none injected")
    if (impact := result.impact) and (
        line := figures.summary_line(
            impact.figures, impact.doubts, has_one_node=plan.nodes == 1, with_uncounted=not is_brief
        )
    ):
        print_row(out, "  impact: ", plain(line))
    has_only_test_faults = result.faults and not nemesis.planned_faults(result.faults)
    if (kinds := result.stats.get("request_kinds")) and not has_only_test_faults:
        out.print(f"  requests: {aimed_faults.extent_of_requests(kinds)}")
    if passed := result.stats.get("crash_points"):
        out.print(f"  files: {aimed_faults.extent_of_points(passed)}")
    is_judged = any(claim.id == NO_CRASH for claim in result.claims)
    for crash in crashes(result.history) if result.history and not is_judged else ():
        out.print(f"  [bold yellow]crash:[/] {plain(crash)}")
    stats = result.stats
    if "ops" in stats:
        out.print(f"  load: {_load(result)}" + _duration(stats.get("wall_s", 0)))
    for note in result.notes:
        print_row(out, "  [bold yellow]note:[/] ", plain(note))
    saved = f"report: {result.folder.report}" if result.folder.report.exists() else f"saved: {result.folder.path}"
    out.print(f"  {plain(saved)}", style="dim", soft_wrap=True)


def _setting(plan: Plan) -> str:
    nodes = nodes_in_words([plan.nodes], plan.cluster.name)
    return f"{tested(plan)}: {workload_in_words([plan.workload.name])}, {nodes}, seed {plan.seed}"


def _load(result: Outcome) -> str:
    """Counts the requests of the test commands if they are the load, and otherwise the operations."""
    if result.history and not result.experiment.load.has_clients and (periods := command_requests(result.history)):
        sent, served = (sum(period[column] for period in periods) for column in (1, 2))
        return f"{served} of {sent} requests served"
    return f"{result.stats['ops']} operations: {counts(result.stats)}"


def _duration(wall_s: float) -> str:
    """A stored run that is only checked again has no duration."""
    return f"; the run took {wall_s:.1f} s of real time" if wall_s else ""


def _facts(result: Outcome) -> dict[str, list[str]]:
    """Returns the sentences about waits, by the claim under which to print them. None is repeated."""
    from splitbrain.harness.explaining.diagnosis import PRINTED_MAX, Diagnosis

    if result.history is None or result.verdict is Verdict.PASS:
        return {}
    diagnosis = Diagnosis(result.folder, result.history)
    if result.verdict is not Verdict.FAIL:
        undecided = [claim.id for claim in result.claims if claim.verdict is not Verdict.PASS]
        return {undecided[0]: diagnosis.of_undecided_run(PRINTED_MAX)} if undecided else {}
    facts: dict[str, list[str]] = {}
    told: set[str] = set()
    for claim in result.claims:
        if claim.verdict is Verdict.FAIL and claim.anomalies:
            sentences = diagnosis.of_violation(claim.anomalies[0], PRINTED_MAX)
            facts[claim.id] = [sentence for sentence in sentences if sentence not in told]
            told.update(sentences)
    return facts


def never_hit(missed: Sequence[NeverHit]) -> Section:
    """Lists the assertions and test commands that did not succeed in any run."""
    properties = (Property(entry["kind"], entry["message"], entry["location"]) for entry in missed)
    rows = [Row("", f"{'never succeeded' if one.kind == COMMAND else 'never hit'}: {one}") for one in properties]
    title = "assertions and test commands that no run has hit"
    return Section(title, rows, brief_max=NEVER_HIT_MAX, verbose_max=NEVER_HIT_MAX)


def moment(kept: Moment) -> None:
    """Prints the result of `replay --until`: the last messages, then the saved files."""
    from splitbrain.harness.traffic.recording import transcript_line

    out = console()
    for message in kept.last:
        out.print(plain(_shortened(transcript_line(message))))
    at = f"{kept.at_ns / 1e9:g} s"
    out.print(f"the run ended at {at}; its final state:" if kept.is_end else f"state of the run at {at}:")
    rows = [(f"{node}/", "data directory") for node in kept.nodes]
    rows += [("logs/", "node logs")] if kept.nodes else []
    rows += [("history.jsonl", f"{kept.events:,} events"), ("messages.txt", f"{kept.messages:,} messages")]
    for name, what in rows:
        out.print(f"  {plain(kept.folder / name)}  [dim]{what}[/]", soft_wrap=True)
    if not kept.nodes:
        out.print("  no data or logs: the nodes are Python objects; set `programs: true` to run them as processes")


def _shortened(line: str) -> str:
    return line if len(line) <= LINE_MAX else f"{line[: LINE_MAX - 3]}..."


def tested(plan: Plan) -> str:
    """Returns the target's name for display, with the name of the planted bug, if any.

    Without the bug's name, readers would blame the real target for the failure.
    """
    bug = plan.target.options.get("bug")
    return f"{plan.target.name} with the planted bug {bug}" if bug else plan.target.name


def faults(spans: Iterable[FaultDocument]) -> str:
    """Formats fault counts, such as `partition 4 times, kill once (1 skipped)`."""
    tally: dict[str, Counter[str]] = {}
    for span in spans:
        tally.setdefault(nemesis.kind_of(span), Counter())[span["status"]] += 1
    return ", ".join(f"{plain(family)} {_applications(statuses)}" for family, statuses in tally.items())


def _applications(statuses: Counter[str]) -> str:
    words = {"skipped": "skipped", "indeterminate": "with an unknown effect"}
    others = ", ".join(f"{statuses[status]} {text}" for status, text in words.items() if statuses[status])
    applied = {0: "never", 1: "once"}.get(statuses["applied"], f"{statuses['applied']} times")
    return f"{applied} ({others})" if others else applied


def counts(stats: OperationCounts) -> str:
    """Formats operation counts, such as `4000 ok, 3 failed, 12 with an unknown outcome`."""
    unknown = f", {stats['info']} with an unknown outcome" if stats.get("info") else ""
    return f"{stats.get('ok', 0)} ok, {stats.get('fail', 0)} failed{unknown}"


def table(*columns: str) -> Table:
    """Returns an empty borderless table with the given column headings."""
    made = ProseTable(box=None, pad_edge=False, header_style="bold")
    for column in columns:
        made.add_column(column, overflow="fold")
    return made


# Prints prose and tables so that a terminal breaks no word. A log or a pipe gets whole lines.

_GAP = 2
"""The space between two columns of a table."""


class ProseConsole(Console):
    """A console that breaks each printed string between words. `soft_wrap=True` keeps a path or a command whole."""

    def __init__(self, **options: Any) -> None:
        super().__init__(highlight=False, soft_wrap=True, emoji=False, **options)

    def print(self, *objects: Any, **options: Any) -> None:
        if self.is_terminal and not options.get("soft_wrap"):
            objects = tuple(
                _wrapped(self.render_str(one, markup=options.get("markup")), self.width)
                if isinstance(one, str)
                else one
                for one in objects
            )
        super().print(*objects, **options)


def print_row(out: Console, head: str, text: str, *, is_copied: bool = False) -> None:
    """Prints two pieces of Rich markup side by side. `text` continues below itself, unless it `is_copied`."""
    start = Text.from_markup(head, emoji=False)
    row = start + Text.from_markup(text, emoji=False)
    out.print(_wrapped(row, out.width, start.cell_len) if out.is_terminal and not is_copied else row)


def _wrapped(text: Text, width: int, column: int | None = None) -> Text:
    lines = []
    for line in text.split(allow_blank=True):
        breaks, indentation = layout(line.plain, width, column)
        pieces = line.divide(breaks)
        for piece in pieces:
            piece.rstrip()
        lines.append(Text(f"\n{indentation}").join(pieces))
        column = None
    return Text("\n").join(lines)


class ProseTable(Table):
    """A table of Rich markup whose columns are never narrower than their words.

    If a terminal is too narrow for that, each row becomes a list of its cells.
    """

    def __rich_console__(self, console: Console, options: ConsoleOptions) -> RenderResult:
        if not console.is_terminal or self._fit(console, options.max_width):
            yield from super().__rich_console__(console, options)
        else:
            yield from (_wrapped(line, options.max_width) for line in self._as_lists(console))

    def _texts(self, console: Console) -> list[list[Text]]:
        """Returns the heading and the cells of each column."""
        return [[console.render_str(str(cell)) for cell in (column.header, *column.cells)] for column in self.columns]

    def _fit(self, console: Console, width: int) -> bool:
        """Narrows the widest columns until the table fits, and returns whether it does."""
        widths, least = [], []
        for column, texts in zip(self.columns, self._texts(console), strict=True):
            lines = [line for text in texts for line in text.plain.split("\n")]
            words = lines if column.no_wrap else [word for line in lines for word in line.split()]
            widths.append(max(map(cell_len, lines)))
            least.append(max(map(cell_len, words), default=0))
        for _ in range(sum(widths) + _GAP * (len(widths) - 1) - width):
            if not (spare := [place for place, own in enumerate(widths) if own > least[place]]):
                return False
            widths[max(spare, key=widths.__getitem__)] -= 1
        for column, own in zip(self.columns, widths, strict=True):
            column.max_width = own or None
        return True

    def _as_lists(self, console: Console) -> Iterator[Text]:
        (_, *headings), *rows = zip(*self._texts(console), strict=True)
        for name, *cells in rows:
            yield name
            for heading, cell in zip(headings, cells, strict=True):
                if cell.plain:
                    yield Text.assemble("  ", heading, ": " if heading.plain else "", cell)


# Says the settings and the phases of a run in words that need no manual.

_PHASES = {
    "creating": "starting the nodes",
    "load": "under load",
    "heal": "ending the faults",
    "settle": "waiting for recovery",
    "final": "reading the final state",
    "end": "stopping the nodes",
    "removing": "stopping the nodes",
}


def phase_in_words(phase: str) -> str:
    return _PHASES.get(phase, phase)


def workload_in_words(names: Iterable[str]) -> str:
    """Returns a text such as `workload register`. The workload that runs a target's own tests is `test commands`."""
    distinct = list(dict.fromkeys(names))
    if distinct == [WORKLOAD]:
        return "test commands"
    return f"workload{'s' * (len(distinct) > 1)} {', '.join(distinct)}"


def nodes_in_words(sizes: Iterable[int], cluster: str) -> str:
    """Returns a text such as `5 simulated nodes` or `3 or 5 nodes with --cluster docker`."""
    distinct = sorted(set(sizes))
    count, noun = " or ".join(map(str, distinct)), "node" if distinct == [1] else "nodes"
    return f"{count} simulated {noun}" if cluster == "sim" else f"{count} {noun} with --cluster {cluster}"


# Tells the user that a command repeats a run which another version of splitbrain recorded.


def note_other_version(folder: RunFolder) -> None:
    """Prints a note if the run's plan may give another history today. Raises `UsageError`."""
    if recorder := migrations.other_version(folder):
        echo(printable(f"note: {recorder} recorded this run, so the history may differ"), err=True)
