"""Reduces log lines and errors to patterns, so that the lines of different runs can be compared."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from functools import partial
from itertools import chain

from splitbrain.harness.contracts.history import History
from splitbrain.harness.contracts.operation import Type
from splitbrain.harness.judging._failures.log_text import generalized, without_colours
from splitbrain.harness.running.run_directory import RunFolder

_PATTERNS_MAX = 50_000
_LINE_BYTES_MAX = 4096
_PATTERN_CHARS_MAX = 240
_CLIENTS = "clients"


@dataclass(frozen=True, slots=True)
class Line:
    """A line of a log, or the error of an operation. `source` is a node's name, or `clients`."""

    source: str
    text: str


def pattern(line: Line) -> str:
    """Returns a line without its numbers, identifiers and times. Replicas, whose names differ in a number, share it."""
    return f"{line.source.rstrip('0123456789')}: {generalized(line.text)[:_PATTERN_CHARS_MAX]}"


def of_run(folder: RunFolder, history: History | None) -> dict[str, Line]:
    """Returns the first line of each pattern in a run's logs and in the errors of its operations."""
    found: dict[str, Line] = {}
    for line in chain(_errors(history), _logged(folder)):
        found.setdefault(pattern(line), line)
        if len(found) >= _PATTERNS_MAX:
            break
    return found


def _logged(folder: RunFolder) -> Iterator[Line]:
    for file in sorted(path for path in folder.logs.glob("*/*") if path.is_file()):
        with file.open("rb") as log:
            for raw in iter(partial(log.readline, _LINE_BYTES_MAX), b""):
                if text := without_colours(raw.decode(errors="replace")).strip():
                    yield Line(file.parent.name, text)


def _errors(history: History | None) -> Iterator[Line]:
    for row, kind in enumerate(history.types() if history else ()):
        if history and kind in (Type.FAIL, Type.INFO) and (op := history[row]).error and (op.process or 0) >= 0:
            yield Line(_CLIENTS, f"{op.f}: {op.error}"[:_LINE_BYTES_MAX])
