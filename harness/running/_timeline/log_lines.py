"""The log lines of a run, with their times.

The simulator of real programs notes when each line is written, in `output.tsv`; `world/output_log.rs` specifies that
file. The simulator of Python stores starts each line with its virtual time. For any other log, the time is read from
the line's own timestamp, which comes from the node's clock. A line without a timestamp, such as part of a traceback,
gets the time of the previous line.
"""

from __future__ import annotations

import os
import re
from collections.abc import Callable, Iterator
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path

from splitbrain.harness.clusters.linux import logs
from splitbrain.harness.clusters.maelstrom.exchange import FOLDER
from splitbrain.harness.judging._failures.log_text import without_colours
from splitbrain.harness.judging._test_results.printed import as_printed
from splitbrain.harness.running._timeline.entries import LOG, PROGRAM, Entry, seconds
from splitbrain.harness.running.run_directory import Epoch, RunFolder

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
        with logs.opened(file) as log:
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
