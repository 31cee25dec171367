"""Finds the errors in the logs of a run: lines at the level `error` or above, and the exceptions of stack traces."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from pathlib import Path

from splitbrain.harness.batch._known_failures.log_patterns import Line, pattern
from splitbrain.harness.judging._failures.log_text import is_error, without_colours

_BYTES_MAX = 1 << 21
"""The number of bytes that are read from each end of a log file."""

_LINE_CHARS_MAX = 1000


def of_logs(logs: Path, limit: int) -> dict[str, Line]:
    """Returns the first error line of each pattern in the logs of a run, for at most `limit` patterns."""
    found: dict[str, Line] = {}
    for file in sorted(path for path in logs.glob("*/*") if path.is_file()):
        for text in _errors(without_colours(_ends(file)).splitlines()):
            line = Line(file.parent.name, text)
            found.setdefault(pattern(line), line)
            if len(found) >= limit:
                return found
    return found


def _ends(file: Path) -> str:
    with file.open("rb") as log:
        start = log.read(_BYTES_MAX) + log.readline(_BYTES_MAX)
        if (end := file.stat().st_size - _BYTES_MAX) > log.tell():
            log.seek(end)
            log.readline(_BYTES_MAX)
        return (start + log.read(_BYTES_MAX)).decode(errors="replace")


def _errors(lines: Iterable[str]) -> Iterator[str]:
    """Yields the error lines. The frames of a stack trace are indented, and its exception stands for all of them."""
    in_traceback = False
    for whole in lines:
        line = whole[:_LINE_CHARS_MAX]
        if line.endswith("Traceback (most recent call last):"):
            in_traceback = True
        elif line and not line[0].isspace():
            if in_traceback or is_error(line):
                yield line
            in_traceback = False
