# mypy: disallow-any-explicit
"""The calls that the nodes made on their files during a replay, as stored in disk-calls.jsonl."""

from __future__ import annotations

import json
from collections.abc import Iterable
from typing import NamedTuple

from splitbrain.harness.contracts._documents import reading
from splitbrain.harness.contracts._documents.run_files import DiskAction, DiskCallLine
from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.running.run_directory import RunFolder

FILE = "disk-calls.jsonl"


class DiskCall(NamedTuple):
    """A call on a file. `DiskCallLine` describes the fields."""

    time_ns: int
    node: str
    action: DiskAction
    file: str = ""
    size: int | None = None
    error: str = ""


def is_same_file(path: str, other: str) -> bool:
    """Returns whether one path ends with the other. Programs and faults count paths from different directories."""
    return bool(path and other) and (f"/{path}".endswith(f"/{other}") or other.endswith(f"/{path}"))


def write(run: RunFolder, calls: Iterable[DiskCall]) -> None:
    """Raises `RecordingError`."""
    run.write(run.path / FILE, "".join(f"{json.dumps(call._asdict())}\n" for call in calls))


def read(run: RunFolder) -> list[DiskCall]:
    """Returns the calls in order, or none if the file is missing or damaged."""
    try:
        with (run.path / FILE).open("rb") as lines:
            stored = [reading.parse(DiskCallLine, line, FILE) for line in lines]
    except (OSError, UsageError):
        return []
    return [DiskCall._make(map(call.get, DiskCall._fields)) for call in stored]
