"""Extracts the relevant lines from the output of a failed program, to record them as evidence."""

from __future__ import annotations

from splitbrain.harness.judging._failures.log_text import Severity, severity, without_colours

LINES = 20
LINE_CHARS = 400


def excerpt(output: str) -> tuple[list[str], str]:
    """Returns the last lines of the output, and the line that most likely states the cause of the failure.

    A stack dump can push the cause out of the last lines. The lines then begin with the cause.
    """
    text = without_colours(output.encode("utf-8", "replace").decode())
    lines = [line[:LINE_CHARS].rstrip() for line in text.splitlines() if line.strip()]
    if not lines:
        return [], ""
    at = next((at for at in reversed(range(len(lines))) if severity(lines[at]) is Severity.FATAL), len(lines) - 1)
    half = LINES // 2
    shown = lines[-LINES:] if len(lines) - at <= LINES else [*lines[at : at + half], "...", *lines[-half:]]
    return shown, lines[at].strip()
