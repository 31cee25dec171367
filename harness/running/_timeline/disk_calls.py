# mypy: disallow-any-explicit
"""The calls that the nodes made on their files during a replay, as stored in disk-calls.jsonl."""

from __future__ import annotations

import json
from collections.abc import Sequence
from typing import NamedTuple

from splitbrain.harness.contracts._documents import reading
from splitbrain.harness.contracts._documents.run_files import DiskAction, DiskCallLine, DiskCallsHeader
from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.running.run_directory import RunFolder

FILE = "disk-calls.jsonl"

NAMELESS = " (deleted)"
"""The ending of the name of an open file that has been removed or replaced."""


class Mark(NamedTuple):
    """The place of a value in a file."""

    value: str
    offset: int
    size: int


class DiskCall(NamedTuple):
    """A call on a file, or what a power loss left of one. `DiskCallLine` describes the fields."""

    time_ns: int
    node: str
    action: DiskAction
    file: str
    offset: int = 0
    size: int | None = None
    error: str = ""
    new_name: str = ""
    began_ns: int | None = None
    is_mapped: bool = False
    lost: tuple[tuple[int, int], ...] = ()
    values: tuple[Mark, ...] = ()

    @property
    def end(self) -> int:
        return self.offset + (self.size or 0)

    @property
    def is_on_directory(self) -> bool:
        return self.file.endswith("/")

    def concerns(self, file: str) -> bool:
        """Returns whether the call is on a file, or on a directory that contains it."""
        return file == self.file or (self.is_on_directory and file.startswith(self.file))


class DiskCalls(NamedTuple):
    """All calls from `start_ns` until `end_ns`, in order, and the `values` that were looked for in their bytes."""

    calls: Sequence[DiskCall] = ()
    start_ns: int = 0
    end_ns: int = -1
    values: Sequence[str] = ()


def is_same_file(path: str, other: str) -> bool:
    """Returns whether one path ends with the other. Programs and faults count paths from different directories."""
    return bool(path and other) and (f"/{path}".endswith(f"/{other}") or other.endswith(f"/{path}"))


def write(run: RunFolder, recorded: DiskCalls) -> None:
    """Raises `RecordingError`."""
    header = DiskCallsHeader(start_ns=recorded.start_ns, end_ns=recorded.end_ns, values=list(recorded.values))
    lines = [header, *map(_without_defaults, recorded.calls)]
    run.write(run.path / FILE, "".join(f"{json.dumps(line)}\n" for line in lines))


def _without_defaults(call: DiskCall) -> dict[str, object]:
    defaults = DiskCall._field_defaults
    fields = {name: value for name, value in call._asdict().items() if name not in defaults or value != defaults[name]}
    return fields | ({"values": [mark._asdict() for mark in call.values]} if call.values else {})


def read(run: RunFolder) -> DiskCalls:
    """Returns no calls if the file is missing or damaged."""
    try:
        with (run.path / FILE).open("rb") as lines:
            header = reading.parse(DiskCallsHeader, lines.readline(), FILE)
            calls = [_call(reading.parse(DiskCallLine, line, FILE)) for line in lines]
    except OSError, UsageError, ValueError:
        return DiskCalls()
    return DiskCalls(calls, header["start_ns"], header["end_ns"], header["values"])


def _call(line: DiskCallLine) -> DiskCall:
    plain = DiskCall._make(map((DiskCall._field_defaults | line).get, DiskCall._fields))
    if not (plain.lost or plain.values):
        return plain
    return plain._replace(
        lost=tuple((start, end) for start, end in line.get("lost", ())),
        values=tuple(Mark(mark["value"], mark["offset"], mark["size"]) for mark in line.get("values", ())),
    )
