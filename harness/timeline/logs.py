# mypy: disallow-any-explicit
"""Reads what each node did, and when: the lines of its logs, and its calls on its files."""

import json
import os
import re
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Literal, NamedTuple

from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.clusters.linux import node_output
from splitbrain.harness.clusters.maelstrom import FOLDER
from splitbrain.harness.contracts.checker import Anomaly
from splitbrain.harness.documents import reading
from splitbrain.harness.documents.run_directory import Epoch, RunFolder
from splitbrain.harness.documents.run_files import DiskCallsHeader
from splitbrain.harness.history.history import History
from splitbrain.harness.test_output.failure_text import as_printed
from splitbrain.harness.test_output.logs import without_colours
from splitbrain.harness.test_output.results import SEPARATOR
from splitbrain.harness.timeline.entries import BEGAN, DISK, LOG, PROGRAM, Entry, beginning_ns, moment_ns, seconds
from splitbrain.harness.verdicts.judge import ClaimVerdict

# The log lines of a run, with their times.
#
# The simulator of real programs notes when each line is written, in `output.tsv`; `world/output_log.rs` specifies that
# file. The simulator of Python stores starts each line with its virtual time. For any other log, the time is read from
# the line's own timestamp, which comes from the node's clock. A line without a timestamp, such as part of a traceback,
# gets the time of the previous line.

_HEAD = 100
_VIRTUAL = re.compile(r"(\d{1,10})\.(\d{6}) ")
_ISO = re.compile(r"(\d{4}[-/]\d\d[-/]\d\d)[T ](\d\d:\d\d:\d\d)(?:[.,](\d{1,9}))?(Z|[+-]\d\d:?\d\d)?")
_REDIS = re.compile(r"(\d\d [A-Z][a-z]{2} \d{4} \d\d:\d\d:\d\d)\.(\d{3})")


class LogLines:
    """Reads the log lines of a run. With `bytes_max`, reads only about that much, from the ends of the logs.

    `notes` lists what is missing or inexact.
    """

    def __init__(self, run: RunFolder, bytes_max: int | None = None) -> None:
        self.entries: list[Entry] = []
        self.notes: list[str] = []
        self.has_exits = False
        self._epoch = run.epoch()
        self._unread = 0
        with suppress(OSError):
            self._read_output(run.output, bytes_max)
        timed = {(one.node, one.source) for one in self.entries}
        files = [file for file in log_files(run.logs) if (file.parent.name, file.name) not in timed]
        if self._unread:  # the unread part of output.tsv may cover these files
            files = []
        dated, undated = list[str](), list[str]()
        for file in files:
            with suppress(OSError):
                text = list(self._lines(file, bytes_max and bytes_max // len(files)))
                lines = list(with_times(text, self._epoch))
                self.entries += (Entry(time_ns, LOG, file.parent.name, file.name, text) for time_ns, text in lines)
                if lines and not _VIRTUAL.match(text[0]):
                    (undated if lines[-1][0] is None else dated).append(f"{file.parent.name}/{file.name}")
        if dated:
            self.notes.append(
                f"The times of the lines in {_some(dated)} are read from their own timestamps, "
                "which are wrong if the node's clock is."
            )
        if undated:
            self.notes.append(f"The lines in {_some(undated)} have no known time, and are listed last.")
        if self._unread:
            self.notes.append(f"The first {self._unread:,} bytes of the logs are omitted; `splitbrain logs` has them.")

    def _read_output(self, file: Path, bytes_max: int | None) -> None:
        start_ns = self._epoch.utc_ns if self._epoch else None
        names: dict[str, str] = {}
        for line in self._lines(file, bytes_max):
            try:
                time, node, source, text = line.split("\t", 3)
                start_ns = int(time) if start_ns is None else start_ns
                time_ns = int(time) - start_ns
            except ValueError:
                continue
            node = names.setdefault(node, node)
            if source:
                if text := as_printed(text):
                    self.entries.append(Entry(time_ns, LOG, node, names.setdefault(source, source), text))
            elif node:
                is_error = not text.endswith((" started", " status 0"))
                self.entries.append(Entry(time_ns, PROGRAM, node, "", text, is_error=is_error))
            else:
                self.notes.append(
                    f"The log lines after {seconds(time_ns)} exceed the size limit, and are only in logs/."
                )
        self.has_exits = True

    def _lines(self, file: Path, bytes_max: int | None) -> Iterator[str]:
        with node_output.open_log(file) as log:
            if bytes_max and (size := os.fstat(log.fileno()).st_size) > bytes_max:
                log.seek(size - bytes_max)
                log.readline()
                self._unread += log.tell()
            for line in log:
                if text := as_printed(line.decode("utf-8", "replace").rstrip("\r\n")):
                    yield without_colours(text)


def log_files(folder: Path) -> list[Path]:
    """Lists the nodes' log files, without following symbolic links."""
    nodes = (node for node in _listed(folder, Path.is_dir) if node.name != FOLDER)
    return [file for node in nodes for file in _listed(node, Path.is_file) if not file.name.startswith(".")]


def _listed(folder: Path, kind: Callable[[Path], bool]) -> list[Path]:
    try:
        found = (one for one in folder.iterdir() if not one.is_symlink() and kind(one))
        return sorted(found, key=lambda path: (len(path.name), path.name))
    except OSError:
        return []


def _some(names: list[str]) -> str:
    return ", ".join(names[:3]) + (f" and {len(names) - 3} more" if len(names) > 3 else "")


def with_times(lines: list[str], epoch: Epoch | None) -> Iterator[tuple[int | None, str]]:
    """Yields each line with the time of its timestamp, or of the latest timestamp before it."""
    time_ns = None
    for line in lines:
        if epoch and (found := _VIRTUAL.match(line)):
            time_ns = int(found[1]) * 1_000_000_000 + int(found[2]) * 1_000 - epoch.cluster_ns
            yield time_ns, line[found.end() :]
            continue
        if epoch and (utc_ns := _timestamp(line[:_HEAD])) is not None:
            time_ns = utc_ns - epoch.utc_ns
        yield time_ns, line


def _timestamp(head: str) -> int | None:
    with suppress(ValueError, OverflowError):
        if found := _ISO.search(head):
            at = datetime.fromisoformat(f"{found[1].replace('/', '-')}T{found[2]}{found[4] or 'Z'}")
            return _ns(at, found[3] or "0")
        if found := _REDIS.search(head):
            return _ns(datetime.strptime(found[1], "%d %b %Y %H:%M:%S").replace(tzinfo=UTC), found[2])
    return None


def _ns(at: datetime, fraction: str) -> int:
    return int(at.timestamp()) * 1_000_000_000 + int(fraction.ljust(9, "0"))


# The calls that the nodes made on their files during a replay, as stored in disk-calls.jsonl.

DISK_CALLS_FILE = "disk-calls.jsonl"

NAMELESS = " (deleted)"
"""The ending of the name of an open file that has been removed or replaced."""


DiskAction = Literal[
    "open", "create", "link", "write", "begin-sync", "sync", "truncate", "rename", "exchange", "remove", "loss"
]


@dataclass(frozen=True, slots=True)
class Mark:
    """The bytes of a file in which a value of a violation was found."""

    value: str
    """The key and the value, as in `4=57`, or an ID."""
    offset: int
    size: int


@dataclass(frozen=True, slots=True)
class DiskCall:
    """A call that a node made on a file, or what a power loss left of a file. Its line omits the default values."""

    time_ns: int
    node: str
    action: DiskAction
    """`begin-sync` is a sync that never ended."""
    file: str
    """The name that the file had at that time. The name of a directory ends with `/`, and `/` is the whole disk."""
    offset: int = 0
    """The start of a write, or of a sync that covers only a part of its file."""
    size: int | None = None
    """The length of a write or of such a sync, or the size after a truncation or a loss. A loss without it has removed
    the name."""
    error: str = ""
    """The error of a failed call, such as `EIO`. The rest of a short write is a failed write of its own."""
    new_name: str = ""
    began_ns: int | None = None
    """The time at which a sync began. It covers the writes until then."""
    is_mapped: bool = False
    """Whether a write consists of stores to mapped memory, which are noticed up to five seconds late."""
    lost: tuple[tuple[int, int], ...] = ()
    """The start and the end of each range within the file that a loss has changed."""
    values: tuple[Mark, ...] = ()
    """The values in a write, or in the file after a loss."""

    @property
    def end(self) -> int:
        return self.offset + (self.size or 0)

    @property
    def is_on_directory(self) -> bool:
        return self.file.endswith("/")


class DiskCalls(NamedTuple):
    """All calls from `start_ns` until `end_ns`, in order, and the `values` that were looked for in their bytes."""

    calls: Sequence[DiskCall] = ()
    start_ns: int = 0
    end_ns: int = -1
    values: Sequence[str] = ()


def is_same_file(path: str, other: str) -> bool:
    """Returns whether one path ends with the other. Programs and faults count paths from different directories."""
    return bool(path and other) and (f"/{path}".endswith(f"/{other}") or other.endswith(f"/{path}"))


def write_disk_calls(run: RunFolder, recorded: DiskCalls) -> None:
    """Raises `RecordingError`."""
    header = DiskCallsHeader(start_ns=recorded.start_ns, end_ns=recorded.end_ns, values=list(recorded.values))
    lines = [header, *(reading.fields_of(call, exclude_defaults=True) for call in recorded.calls)]
    run.write(run.path / DISK_CALLS_FILE, "".join(f"{json.dumps(line)}\n" for line in lines))


def read_disk_calls(run: RunFolder) -> DiskCalls:
    """Returns no calls if the file is missing or damaged."""
    try:
        with (run.path / DISK_CALLS_FILE).open("rb") as lines:
            header = reading.parse(DiskCallsHeader, lines.readline(), DISK_CALLS_FILE)
            calls = [reading.parse(DiskCall, line, DISK_CALLS_FILE) for line in lines]
    except OSError, UsageError, ValueError:
        return DiskCalls()
    return DiskCalls(calls, header["start_ns"], header["end_ns"], header["values"])


# Gives each failed test its own time, in place of the time at which its command exited.
#
# Reports do not say when a test ran. However, the simulator notes when each line of a command's output is written, and
# most runners print a result as soon as they have it.

_LOG_BYTES_MAX = 8 << 20
_TESTS_MAX = 100

_BURST_NS = 50_000_000
"""A runner that prints all its results within this time may have held them back, so they date no beginning."""

_START = "=== RUN "
_FAILURE = re.compile(r"^\s*not ok\b|\bFAIL(?:ED)?\b|[✕✖]")
_PROGRESS = re.compile(rf"{_FAILURE.pattern}|{_START}|^\s*ok\b|\.\.\. ok$|\bPASS(?:ED)?\b|[✓✔]")


def with_test_times(claim: ClaimVerdict, run: RunFolder, history: History) -> ClaimVerdict:
    """Returns a claim whose failed tests have their own times, as far as their command's output shows them."""
    if not run.output.exists():
        return claim
    printed = (line for line in LogLines(run, _LOG_BYTES_MAX).entries if line.source.startswith("command-"))
    progress = [line for line in printed if _PROGRESS.search(line.text)]
    timed = [_timed(anomaly, history, progress) for anomaly in claim.anomalies[:_TESTS_MAX]]
    return replace(claim, anomalies=(*timed, *claim.anomalies[_TESTS_MAX:]))


def _timed(anomaly: Anomaly, history: History, progress: Sequence[Entry]) -> Anomaly:
    if "test" not in anomaly.details:
        return anomaly
    began_ns, exit_ns = beginning_ns(history, anomaly), moment_ns(history, anomaly)
    title = re.escape(str(anomaly.details["test"]).rpartition(SEPARATOR)[2])
    names_test = re.compile(rf"(?<![\w/]){title}(?![\w/]| [a-z0-9])").search
    lines = [line for line in progress if line.node == anomaly.details.get("node")]
    lines = [line for line in lines if began_ns <= (line.time_ns or 0) <= exit_ns]
    failure = next((line for line in lines if names_test(line.text) and _FAILURE.search(line.text)), None)
    if failure is None:
        return anomaly
    failed_ns = failure.time_ns or 0
    earlier = [line for line in lines[: lines.index(failure)] if line.source == failure.source]
    if earlier and failed_ns - (earlier[0].time_ns or 0) > _BURST_NS:
        starts = [line for line in earlier if _START in line.text and names_test(line.text)]
        began_ns = (starts or earlier)[-1].time_ns or 0
    message = anomaly.message.replace(f" at {seconds(exit_ns)}", f" at {seconds(failed_ns)}", 1)
    times = {BEGAN: began_ns / 1e9, "time_s": failed_ns / 1e9}
    return replace(anomaly, message=message, details={**anomaly.details, **times})


_VERBS = {"begin-sync": "begin to sync", "loss": "lose unsynced data of"}


def disk_entries(run: RunFolder) -> list[Entry]:
    return list(map(_entry, read_disk_calls(run).calls))


def _entry(call: DiskCall) -> Entry:
    """Sizes and offsets are a part of the outcome, so that a search for a number finds only keys and values."""
    text = f"{_VERBS.get(call.action, call.action)} {call.file}"
    if call.new_name:
        text += f" → {call.new_name}"
    if call.values:
        relation = "which keeps" if call.action == "loss" else "with"
        text += f", {relation} {', '.join(dict.fromkeys(map(_value, call.values)))}"
    outcome = "; ".join(filter(None, (_extent(call), call.error)))
    is_error = bool(call.error) or call.action == "loss"
    return Entry(call.time_ns, DISK, call.node, "", text, outcome=outcome, is_error=is_error)


def _value(mark: Mark) -> str:
    key, _, value = mark.value.rpartition("=")
    return f"{value} of key {key}" if key else value


def _extent(call: DiskCall) -> str:
    if call.size is None:
        return "the file is gone" if call.action == "loss" else ""
    if call.action in ("truncate", "loss"):
        return f"{call.size:,} bytes remain"
    return f"{call.size:,} bytes at offset {call.offset:,}"
