"""Excerpts of node logs from around the time of a violation.

Lines are selected by their timestamps. In simulated runs, the timestamps are virtual time. In other runs, common date
formats are recognized, but a fault may have skewed the node's clock that produced the dates. A line without a
timestamp, such as part of a traceback, inherits the timestamp of the previous line. If a file has no timestamps, its
last lines are shown with a note.
"""

from __future__ import annotations

import os
import re
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path

from splitbrain.harness.clusters.maelstrom.exchange import FOLDER
from splitbrain.harness.running.run_directory import Epoch

LINES_MAX = 40
"""Maximum number of lines shown per file."""

LINE_CHARS_MAX = 400
FILES_MAX, NODES_MAX = 4, 20
READ_BYTES_MAX = 8 << 20
"""Maximum number of bytes read from the end of a log file."""

MARGIN_NS = 1_000_000_000
"""The margin of a log excerpt. An excerpt begins this long before a violation, and ends this long after it."""

_HEAD = 100
_VIRTUAL = re.compile(r"^(\d{1,10})\.(\d{6}) ")
_ISO = re.compile(r"(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d:\d\d)(?:[.,](\d{1,9}))?(Z|[+-]\d\d:?\d\d)?")
_REDIS = re.compile(r"(\d\d [A-Z][a-z]{2} \d{4} \d\d:\d\d:\d\d)\.(\d{3})")


@dataclass(frozen=True, slots=True)
class LogLine:
    """A log line and its time in ns since the run began, or None if the time is unknown."""

    time_ns: int | None
    text: str


@dataclass(frozen=True, slots=True)
class Excerpt:
    """Lines from one log file of a node.

    `left_out` counts the lines of the requested period that did not fit. If the file has no timestamps, `timed` is
    False and `lines` holds the last lines of the file.
    """

    node: str
    file: str
    lines: Sequence[LogLine]
    left_out: int
    timed: bool


class Logs:
    """The node logs in a run directory. The files are read once, on first use."""

    def __init__(self, folder: Path | None = None, epoch: Epoch | None = None) -> None:
        self._folder = folder
        self._epoch = epoch
        self._read: list[tuple[str, str, list[LogLine]]] | None = None

    def around(self, start_ns: int, end_ns: int) -> list[Excerpt]:
        """Returns the log lines of the given period, with a margin of one second. Each excerpt is from one file."""
        if self._read is None:
            self._read = list(self._files())
        excerpts = [_excerpt(node, file, lines, start_ns, end_ns) for node, file, lines in self._read]
        return [one for one in excerpts if one.lines]

    def _files(self) -> Iterator[tuple[str, str, list[LogLine]]]:
        nodes = _plain(self._folder, Path.is_dir) if self._folder else []
        for node in [one for one in nodes if one.name != FOLDER][:NODES_MAX]:
            for file in _plain(node, Path.is_file)[:FILES_MAX]:
                with suppress(OSError):
                    yield node.name, file.name, _lines(_end(file), self._epoch)


def _plain(folder: Path, kind: Callable[[Path], bool]) -> list[Path]:
    """Lists the entries of a directory that satisfy `kind`, skipping symlinks.

    An unreadable directory is treated as empty.
    """
    try:
        return sorted((one for one in folder.iterdir() if not one.is_symlink() and kind(one)), key=_natural)
    except OSError:
        return []


def _natural(path: Path) -> tuple[int, str]:
    return len(path.name), path.name


def _end(file: Path) -> str:
    with file.open("rb") as log:
        size = os.fstat(log.fileno()).st_size
        log.seek(max(0, size - READ_BYTES_MAX))
        content = log.read(READ_BYTES_MAX)
    if size > READ_BYTES_MAX:
        content = content.partition(b"\n")[2]
    return content.decode("utf-8", errors="replace")


def _lines(content: str, epoch: Epoch | None) -> list[LogLine]:
    lines, before = [], None
    for line in content.split("\n"):
        if line:
            found = None if epoch is None else _time(line[:_HEAD], epoch)
            before = before if found is None else found
            text = _VIRTUAL.sub("", line[:LINE_CHARS_MAX]) if found is not None else line[:LINE_CHARS_MAX]
            lines.append(LogLine(before, text + (" …" if len(line) > LINE_CHARS_MAX else "")))
    return lines


def _time(head: str, epoch: Epoch) -> int | None:
    """Returns the timestamp of a log line in ns since the run began, or None if no timestamp is recognized."""
    if found := _VIRTUAL.match(head):
        return int(found[1]) * 1_000_000_000 + int(found[2]) * 1_000 - epoch.cluster_ns
    try:
        if found := _ISO.search(head):
            zone = (found[4] or "Z").replace("Z", "+00:00")
            at = datetime.fromisoformat(f"{found[1]}T{found[2]}{zone}")
            return _ns(at, found[3] or "0") - epoch.utc_ns
        if found := _REDIS.search(head):
            at = datetime.strptime(found[1], "%d %b %Y %H:%M:%S").replace(tzinfo=UTC)
            return _ns(at, found[2]) - epoch.utc_ns
    except (ValueError, OverflowError):
        pass
    return None


def _ns(at: datetime, fraction: str) -> int:
    return int(at.timestamp()) * 1_000_000_000 + int(fraction.ljust(9, "0"))


def _excerpt(node: str, file: str, lines: Sequence[LogLine], start_ns: int, end_ns: int) -> Excerpt:
    if not any(line.time_ns is not None for line in lines):
        last = deque(lines, maxlen=LINES_MAX)
        return Excerpt(node, file, list(last), len(lines) - len(last), timed=False)
    inside = [
        line
        for line in lines
        if line.time_ns is not None and start_ns - MARGIN_NS <= line.time_ns <= end_ns + MARGIN_NS
    ]
    # Prefer the lines closest to the end of the violation, when it became visible.
    nearest = sorted(range(len(inside)), key=lambda place: abs((inside[place].time_ns or 0) - end_ns))[:LINES_MAX]
    return Excerpt(node, file, [inside[place] for place in sorted(nearest)], len(inside) - len(nearest), timed=True)
