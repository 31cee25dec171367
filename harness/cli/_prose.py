# mypy: disallow-any-explicit
"""Prints sentences within the width of the terminal."""

from __future__ import annotations

import os
import shutil
import sys
from contextlib import suppress
from typing import TextIO

from splitbrain.harness.contracts.foreign_text import printable

_USUAL_SIZE = os.terminal_size((80, 24))


def say(text: str, *, column: int | None = None) -> None:
    """Prints prose to standard output. On a terminal, lines break between words, and continue at `column`."""
    sys.stdout.write(fitted(printable(text, keep="\n\t"), sys.stdout, column) + "\n")
    sys.stdout.flush()


def fitted(text: str, stream: TextIO, column: int | None = None) -> str:
    """Breaks the lines of a text between words if the stream is a terminal."""
    if not stream.isatty():
        return text
    from splitbrain.harness.contracts._line_breaks import wrapped

    return wrapped(text, _columns(stream), column)


def _columns(terminal: TextIO) -> int:
    """Asks the stream itself, because `shutil` only asks standard output, which may be a pipe."""
    fallback = _USUAL_SIZE
    with suppress(OSError):
        fallback = os.get_terminal_size(terminal.fileno())
    return shutil.get_terminal_size((fallback[0], fallback[1])).columns or _USUAL_SIZE.columns
