"""Extracts the relevant lines from the output of a failed program, to record them as evidence."""

from __future__ import annotations

import re

LINES = 20
LINE_CHARS = 400

_CAUSE = re.compile(
    r'^panic: |^fatal error: |panicked at |^Exception in thread |^[\w.]+(?:Error|Exception)\b|\bFATAL\b|"level":"(?:fa'
    r'tal|panic)"|\b[Aa]ssertion\b.{0,200}\bfail|^Caused by: '
)
"""Matches a fatal error line, such as a panic or an uncaught exception, from a common runtime or logger."""

_COLOUR = re.compile(r"\x1b\[[0-9;]*m")


def excerpt(output: str) -> tuple[list[str], str]:
    """Returns the last lines of the output, and the line that most likely states the cause of the failure.

    A stack dump can push the cause out of the last lines. The lines then begin with the cause.
    """
    text = _COLOUR.sub("", output.encode("utf-8", "replace").decode())
    lines = [line[:LINE_CHARS].rstrip() for line in text.splitlines() if line.strip()]
    if not lines:
        return [], ""
    at = next((at for at in reversed(range(len(lines))) if _CAUSE.search(lines[at])), len(lines) - 1)
    half = LINES // 2
    shown = lines[-LINES:] if len(lines) - at <= LINES else [*lines[at : at + half], "...", *lines[-half:]]
    return shown, lines[at].strip()
