"""Draws outlines, tables and verdicts on the terminal.

Colour is used only on a terminal, and Rich honours NO_COLOR.
"""

from collections.abc import Iterator, Sequence
from typing import Any

from rich.cells import cell_len
from rich.console import Console, ConsoleOptions, RenderResult
from rich.markup import escape
from rich.table import Table
from rich.text import Text

from splitbrain.harness.basics import outline
from splitbrain.harness.basics.outline import Block, Detail, Outline, Row, Section, Span, spans
from splitbrain.harness.basics.text import printable
from splitbrain.harness.basics.wrapping import layout

_STYLES = {"pass": "bold green", "fail": "bold red", "inconclusive": "bold yellow", "error": "bold magenta"}
SHOWN_MAX = 1_500
"""The length limit for printed text, such as a violation that quotes a large response.

The report has the full text.
"""

TAIL = 300
"""The number of characters kept from the end of a shortened text. `SHOWN_MAX` includes these characters."""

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
