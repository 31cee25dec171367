# mypy: disallow-any-explicit
"""Breaks long lines between words. A terminal would break them anywhere, even inside a number."""

from __future__ import annotations

import re
from collections.abc import Iterator

from rich.cells import cell_len
from rich.console import Console
from rich.text import Text

_WORD = re.compile(r"\S+(?:(?<=\d) (?:m?s|%)(?!\w)\S*)?")
"""Matches a word, or a number with its unit."""

_WIDTH_MIN = 30
"""A narrow terminal still gets this much text on each line."""


def print_row(out: Console, head: str, text: str, *, is_copied: bool = False) -> None:
    """Prints two pieces of Rich markup side by side. On a terminal, `text` continues below itself.

    A log or a pipe gets whole lines, which can be searched. So does a path or a command that `is_copied`.
    """
    start, body = Text.from_markup(head, emoji=False), Text.from_markup(text, emoji=False)
    width = max(out.width - start.cell_len, _WIDTH_MIN)
    breaks = list(_breaks(body.plain, width)) if out.is_terminal and not is_copied else []
    for line in body.divide(breaks):
        line.rstrip()
        out.print(start + line)
        start = Text(" " * start.cell_len)


def _breaks(text: str, width: int) -> Iterator[int]:
    """Yields the offset of each word that begins a new line. A word that is longer than a line stays whole."""
    start = 0
    for word in _WORD.finditer(text):
        if text[start : word.start()].strip() and cell_len(text[start : word.end()]) > width:
            start = word.start()
            yield start
