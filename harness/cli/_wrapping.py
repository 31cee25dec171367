"""Prints prose and tables so that a terminal breaks no word. A log or a pipe gets whole lines."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from rich.cells import cell_len
from rich.console import Console, ConsoleOptions, RenderResult
from rich.table import Table
from rich.text import Text

from splitbrain.harness.contracts._line_breaks import layout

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
