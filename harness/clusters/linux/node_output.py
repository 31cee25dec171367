"""Collects what a node's programs write: logs, test reports, and the messages of the Antithesis SDKs."""

from __future__ import annotations

import base64
import errno
import json
import os
import re
import stat
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, replace
from fnmatch import fnmatchcase
from pathlib import Path, PurePosixPath
from typing import IO, Any, BinaryIO, NamedTuple

from splitbrain.harness.contracts.system import REPORT_BYTES_MAX, TAIL_BYTES, Finished

# Reads the messages of the Antithesis SDKs. A node's programs write them to a directory as JSON lines.
#
# The directory is not part of the node's disk, so a power loss or a disk fault loses no message. Each start of a
# program gets a new file, because some SDKs truncate their file when they open it. Scripts append to the shared
# `sdk.jsonl`. If a simulated program tries to overwrite `NAME.jsonl`, the simulator gives it a new file, such as
# `NAME+1.jsonl`.
#
# The directory is untrusted: it may contain links, pipes, malformed lines and huge files. This module needs only the
# standard library, so that agents can use it.

SHARED_SDK_FILE = "sdk.jsonl"
STOP_FAULTS = "stop-faults"

LINE_BYTES_MAX = 16 << 20
READ_BYTES_MAX = 64 << 20
"""The maximum number of bytes that one poll reads from a file. The next poll continues from that offset."""

TEXT_CHARS_MAX = 1000
DETAILS_CHARS_MAX = 8000

RECENT_STARTS = 16
THOROUGH_EVERY = 50
"""Limits on the number of SDK output files to read in one poll. The limits are needed because each start of a program
creates a file, and a test command may start thousands of times.

Most polls read only the files of each program's last `RECENT_STARTS` starts. One poll in `THOROUGH_EVERY` reads all
files.
"""

_MARK_BYTES = 4096
_FILE = re.compile(r"(.+?)(?:\.([0-9]{1,9}))?(?:\+[0-9]+)?\.jsonl")
_MESSAGE = re.compile(r'\{\s*"(?:antithesis_[a-z]+|splitbrain_stop_faults)"\s*:')
_ASSERT = "antithesis_assert"

_STOP_FAULTS = """#!/bin/sh
case $1 in
'' | *[!0-9.]* | *.*.* | .) echo "usage: $0 SECONDS" >&2; exit 2 ;;
esac
echo "{\\"splitbrain_stop_faults\\": {\\"seconds\\": \\"$1\\"}}" >>"${0%/*}/sdk.jsonl"
"""


def prepare_sdk_output(directory: Path) -> None:
    """Creates the world-writable directory for SDK output. The script that suspends faults is also written there.
    Raises OSError."""
    directory.mkdir(parents=True, exist_ok=True)
    for name, text, mode in ((STOP_FAULTS, _STOP_FAULTS, 0o755), (SHARED_SDK_FILE, "", 0o666)):
        (directory / name).write_text(text, encoding="utf-8")
        (directory / name).chmod(mode)
    directory.chmod(0o777)


def sdk_variables(directory: str, program: str, start: int) -> dict[str, str]:
    """Returns the environment variables that send a program's SDK output to a new file in `directory`.

    `directory` is the path as the program sees it.
    """
    return {
        "ANTITHESIS_OUTPUT_DIR": directory,
        "ANTITHESIS_SDK_LOCAL_OUTPUT": f"{directory}/{program}.{start}.jsonl",
        "ANTITHESIS_STOP_FAULTS": f"{directory}/{STOP_FAULTS}",
    }


@dataclass(slots=True)
class _Position:
    """The read position in an SDK output file.

    `mark` holds the bytes before the offset, which change if the file is truncated and written again. `skipping` is
    true within a line that is too long.
    """

    offset: int = 0
    mark: bytes = b""
    skipping: bool = False


class SdkReader:
    """Reads new SDK messages from the files in `directory`, which is a path on this machine."""

    def __init__(self, directory: Path) -> None:
        self._directory = directory
        self._positions: dict[str, _Position] = {}
        self._calls = 0

    def read(self, last: bool = False, written: Collection[str] = ()) -> list[dict[str, Any]]:
        """Returns the new SDK messages. If `last` is true, every file is read to its end, even if the file does not end
        in a newline. `written` names files that are known to have changed.

        Each message has a `type`, and names its `program` if that is known. The types are:

        - `assert`, with the fields of `_assertion`.
        - `sdk`, with `language` and `version`.
        - `setup`, once the system reports that its setup is complete.
        - `stop-faults`, with `seconds`.
        - `unreadable`, with the `text` of a line that may have held an assertion.
        - `truncated`, if a file was overwritten, so that messages may have been lost.
        """
        self._calls += 1
        found: list[dict[str, Any]] = []
        for program, name in self._files(last or self._calls % THOROUGH_EVERY == 0, written):
            position = self._positions.setdefault(name, _Position())
            with suppress(OSError), open_log(self._directory / name) as file:
                found += ({**one, "program": program} for one in _new_messages(file, position, last))
        return found

    def _files(self, everything: bool, written: Collection[str]) -> list[tuple[str, str]]:
        """Returns (program, file name) for each file to read, in a deterministic order."""
        starts: dict[str, list[tuple[int, str]]] = {}
        with suppress(OSError):
            for name in os.listdir(self._directory):  # noqa: PTH208 - this runs many times a second
                if match := _FILE.fullmatch(name):
                    starts.setdefault(
                        "" if f"{match[1]}.jsonl" == SHARED_SDK_FILE and not match[2] else match[1], []
                    ).append((int(match[2] or 0), name))
        return [
            (program, name)
            for program, files in sorted(starts.items())
            for age, (_, name) in enumerate(sorted(files), 1 - len(files))
            if everything or age > -RECENT_STARTS or name not in self._positions or name in written
        ]


def _new_messages(file: BinaryIO, position: _Position, last: bool) -> Iterator[dict[str, Any]]:
    file.seek(position.offset - len(position.mark))
    if file.read(len(position.mark)) != position.mark:
        position.offset, position.mark, position.skipping = file.seek(0), b"", False
        yield {"type": "truncated"}
    limit = position.offset + READ_BYTES_MAX
    while position.offset < limit and (line := file.readline(LINE_BYTES_MAX)):
        is_complete, is_huge = line.endswith(b"\n"), len(line) == LINE_BYTES_MAX
        if not (is_complete or is_huge or last):
            return
        if not position.skipping:
            yield from _messages(line.decode("utf-8", "replace"))
        position.offset += len(line)
        position.mark = (position.mark + line[-_MARK_BYTES:])[-_MARK_BYTES:]
        position.skipping = is_huge and not is_complete
    if last and file.read(1):
        yield {"type": "unreadable", "text": f"more than {READ_BYTES_MAX >> 20} MiB were still unread"}


def _messages(line: str) -> Iterator[dict[str, Any]]:
    """Parses the SDK messages in one line.

    There can be several if a writer was killed or omitted a newline. Irrelevant messages, such as guidance and the
    user's own events, are skipped.
    """
    decoder, at = json.JSONDecoder(strict=False), 0
    for _ in range(100):
        if (match := _MESSAGE.search(line, at)) is None:
            break
        try:
            parsed, at = decoder.raw_decode(line, match.start())
            yield from _message(*next(iter(parsed.items())))
        except (ValueError, TypeError, KeyError, AttributeError, RecursionError):
            at = max(at, match.end())
            if _ASSERT in match[0]:
                yield {"type": "unreadable", "text": _text(line[match.start() : match.start() + 200])}
    if _ASSERT in line[at:]:
        yield {"type": "unreadable", "text": _text(line[at : at + 200])}


def _message(name: str, body: Any) -> Iterator[dict[str, Any]]:
    if name == _ASSERT:
        yield _assertion(body)
    elif name == "antithesis_sdk":
        yield {"type": "sdk", "language": _text(body["language"]["name"]), "version": _text(body["sdk_version"])}
    elif name == "antithesis_setup" and body["status"] == "complete":
        yield {"type": "setup"}
    elif name == "splitbrain_stop_faults" and 0 <= (seconds := float(body["seconds"])) < 1e9:
        yield {"type": "stop-faults", "seconds": seconds}


def _assertion(body: Any) -> dict[str, Any]:
    """Validates an assertion message and truncates its fields. `details` is JSON text, which may be cut off."""
    hit, must_hit, condition = body.get("hit", True), body.get("must_hit", True), body["condition"]
    if not all(isinstance(flag, bool) for flag in (hit, must_hit, condition)):
        raise TypeError("hit, must_hit and condition must be Booleans")
    kinds = {
        "always": "always" if must_hit else "always-or-unreachable",
        "sometimes": "sometimes",
        "reachability": "reachable" if must_hit else "unreachable",
    }
    where, details = body.get("location") or {}, body.get("details")
    file, line = where.get("file"), where.get("begin_line")
    return {
        "type": "assert",
        "kind": kinds[body["assert_type"]],
        "message": _text(body.get("message") or body.get("id") or ""),
        "hit": hit,
        "condition": condition,
        "location": _text(f"{file}:{line}" if file and line else file or ""),
        "function": _text(where.get("function") or ""),
        "details": _text(json.dumps(details, ensure_ascii=False), DETAILS_CHARS_MAX) if details else "",
    }


def _text(value: object, limit: int = TEXT_CHARS_MAX) -> str:
    """Returns a value as text of bounded length, without lone surrogates."""
    text = str(value)
    return (text if len(text) <= limit else f"{text[:limit]}...").encode("utf-8", "replace").decode()


# Collects the report that one execution of a test command writes, and no other execution's.
#
# The node's files are untrusted, so no symbolic link is followed and everything is bounded. No program runs on the
# node, so this also works in a container without a shell.

_ENTRIES_MAX = 100_000
_DEPTH_MAX = 40

_INTO = os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC
_SAFELY = os.O_NOFOLLOW | os.O_NONBLOCK | os.O_CLOEXEC

_IN_DIRECTORY = ("*.xml", "*.tap", "*.json", "*.jsonl")
"""The files of a directory that are reports. Maven keeps others beside them."""

_NO_REPORTS = ("failsafe-summary.xml", "testng-results.xml")

_REPORT_START = re.compile(rb'<testsuite|^TAP version|^1\.\.\d|^(?:not )?ok\b|"Action":', re.MULTILINE)
_START_BYTES = 4096


class _File(NamedTuple):
    """A file that matches. `folder` is the descriptor of its directory, which is open until the next match."""

    path: str
    folder: int
    name: str
    status: os.stat_result

    @property
    def identity(self) -> tuple[int, int]:
        return self.status.st_dev, self.status.st_ino

    @property
    def version(self) -> tuple[int, int, int]:
        return self.status.st_size, self.status.st_mtime_ns, self.status.st_ctime_ns

    def open(self, flags: int, mode: str) -> IO[bytes]:
        return os.fdopen(os.open(self.name, flags | _SAFELY, dir_fd=self.folder), mode)


class ReportFiles:
    """The files that match `pattern` below the directory `top` on this machine."""

    def __init__(self, top: Path, pattern: PurePosixPath) -> None:
        self._top = top
        self._parts = pattern.parts
        self._before: dict[str, tuple[int, int, int]] = {}
        self._entries_left = 0
        self.rivals: list[ReportFiles] = []
        """The reports of the executions that ran at the same time."""

    def note_earlier(self, *, empties: bool) -> None:
        """Remembers the files that exist already. `empties` also empties those that are reports."""
        with suppress(OSError):
            for file in self._matches() if empties else ():
                with suppress(OSError), file.open(os.O_RDWR, "r+b") as old:
                    if _REPORT_START.search(old.read(_START_BYTES).replace(b"\0", b"")):
                        old.truncate(0)
        with suppress(OSError):
            for file in self._matches():
                self._before[file.path] = file.version

    def added_to(self, finished: Finished) -> Finished:
        """Returns `finished` with the files that have been written since `note_earlier`."""
        try:
            return replace(finished, report=self._written())
        except OSError as problem:
            return replace(finished, report_problem=problem.strerror or str(problem))

    def _written(self) -> dict[str, str]:
        shared = {file.identity for rival in self.rivals for file in rival._matches()}
        files, bytes_left = {}, REPORT_BYTES_MAX
        for file in self._matches():
            if self._before.get(file.path) == file.version or file.path in files:
                continue
            if file.identity in shared:
                raise OSError(f"{file.path} is also the report of a command that ran at the same time")
            with file.open(os.O_RDONLY, "rb") as report:
                content = report.read(bytes_left + 1)
            if (bytes_left := bytes_left - len(content)) < 0:
                raise OSError(f"it is larger than {REPORT_BYTES_MAX >> 20} MiB")
            files[file.path] = base64.b64encode(content).decode()
        return files

    def _matches(self) -> Iterator[_File]:
        self._entries_left = _ENTRIES_MAX
        with suppress(FileNotFoundError), _opened(self._top) as top:
            yield from self._below(top, PurePosixPath(), self._parts)

    def _below(self, folder: int, path: PurePosixPath, parts: Sequence[str]) -> Iterator[_File]:
        if len(path.parts) > _DEPTH_MAX:
            return
        if parts and parts[0] == "**":
            yield from self._below(folder, path, parts[1:])
        for name in self._names(folder, parts):
            with suppress(FileNotFoundError):
                status = os.stat(name, dir_fd=folder, follow_symlinks=False)
                is_recursive = bool(parts) and parts[0] == "**"
                if stat.S_ISREG(status.st_mode) and len(parts) <= 1 and not is_recursive:
                    yield _File(str(path / name), folder, name, status)
                elif stat.S_ISDIR(status.st_mode) and parts:
                    with _opened(name, folder) as inner:
                        yield from self._below(inner, path / name, parts if is_recursive else parts[1:])

    def _names(self, folder: int, parts: Sequence[str]) -> list[str]:
        if parts and not re.search(r"[*?[]", parts[0]):
            return [parts[0]]
        names = sorted(os.listdir(folder))
        self._entries_left -= len(names)
        if self._entries_left < 0:
            raise OSError(f"more than {_ENTRIES_MAX:,} files would have to be searched")
        patterns = parts[:1] or _IN_DIRECTORY
        return [name for name in names if name not in _NO_REPORTS and any(fnmatchcase(name, p) for p in patterns)]


class Reports:
    """The reports of a cluster's running commands.

    The times of a simulated file do not show every write. If `is_simulated`, earlier reports are therefore emptied.
    """

    def __init__(self, *, is_simulated: bool) -> None:
        self._is_simulated = is_simulated
        self._running: list[ReportFiles] = []

    @contextmanager
    def watching(self, files: ReportFiles | None) -> Iterator[None]:
        """Surrounds an execution, which has no report if `files` is None."""
        if files is None:
            yield
            return
        files.note_earlier(empties=self._is_simulated)
        for other in self._running:
            other.rivals.append(files)
            files.rivals.append(other)
        self._running.append(files)
        try:
            yield
        finally:
            self._running.remove(files)
            files.rivals.clear()


def locate_reports(pattern: PurePosixPath, mounts: Mapping[str, Path]) -> ReportFiles | None:
    """Finds an absolute pattern on this machine. `mounts` maps directories of the node to those of this machine."""
    containing = [at for at in mounts if pattern.is_relative_to(at)]
    if not containing:
        return None
    innermost = max(containing, key=len)
    return ReportFiles(mounts[innermost], pattern.relative_to(innermost))


@contextmanager
def _opened(directory: Path | str, parent: int | None = None) -> Iterator[int]:
    descriptor = os.open(directory, _INTO if parent is None else _INTO | os.O_NOFOLLOW, dir_fd=parent)
    try:
        yield descriptor
    finally:
        os.close(descriptor)


# Collection of a node's logs. The log directory is untrusted: it may contain symbolic links, pipes, names with terminal
# escapes, or files large enough to fill the controller's disk.

FILE_BYTES_MAX = 64 << 20
"""The maximum size of a collected log. Only the end of a longer log is saved, since the end usually shows what went
wrong."""

FILES_MAX = 200
NAME_CHARS_MAX = 100

SDK_FOLDER = "sdk"
"""The subdirectory of a node's log directory to which programs write assertion results (see `SdkReader`)."""


def is_harmless_name(name: str) -> bool:
    """Returns whether a name is safe to use for a file on the controller."""
    plain = name == PurePosixPath(name).name and name not in ("", ".", "..") and not name.startswith("-")
    return plain and len(name) <= NAME_CHARS_MAX and name.isprintable()


def log_names(source: Path) -> list[str]:
    """Returns the names of the regular files to collect from a log directory. Raises OSError if the directory does not
    exist."""
    harmless = sorted(filter(is_harmless_name, (entry.name for entry in source.iterdir())))
    return [name for name in harmless[:FILES_MAX] if _is_regular(source / name)]


def open_log(path: Path) -> BinaryIO:
    """Opens a log file for reading. Raises OSError on failure, for example if the file has been replaced by a symbolic
    link or a pipe."""
    return open(path, "rb", opener=_open_regular)


def copy_logs(source: Path, directory: Path) -> None:
    """Copies the regular files of a log directory. If a file cannot be read, its copy contains an error message
    instead. Raises OSError if the copies cannot be written or `source` does not exist.

    The output of commands that are still running is appended to the copies of their logs.
    """
    directory.mkdir(parents=True, exist_ok=True)
    unfinished: list[tuple[UnfinishedOutput, str]] = []
    written: set[str] = set()
    for name in log_names(source):
        if output := UnfinishedOutput.of(name):
            unfinished.append((output, name))
        else:
            (directory / name).write_bytes(_collected(source / name))
            written.add(name)
    for output, name in sorted(unfinished):
        if is_harmless_name(output.log):
            log = f"{output.log}.log"
            with (directory / log).open("ab" if log in written else "wb") as file:
                file.write(_collected(source / name))
            written.add(log)


def log_tail(path: Path, lines: int = TAIL_BYTES) -> str:
    """Returns the last lines of a log, within `TAIL_BYTES`, or an empty string if the log cannot be read."""
    try:
        return "\n".join(_end(path, TAIL_BYTES).decode("utf-8", "replace").splitlines()[-lines:])
    except OSError:
        return ""


def with_log(sentence: str, tail: str) -> str:
    """Returns the message followed by the last log lines of a node."""
    # Logs are untrusted, so terminal control characters are replaced.
    tail = "".join(char if char.isprintable() or char in "\n\t" else "?" for char in tail)
    return f"{sentence}; the last lines of its log:\n{tail}" if tail else f"{sentence}; its log is empty"


def take_output(path: Path, log: str | None, size: int = TAIL_BYTES) -> str:
    """Returns the last `size` bytes of a command's output file, and deletes the file.

    If `log` is set, first appends the output to `<log>.log` in the same directory.
    """
    try:
        output = _end(path, FILE_BYTES_MAX if log else size)
        path.unlink()
        if log and is_harmless_name(log):
            with path.with_name(f"{log}.log").open("ab") as file:
                file.write(output)
    except OSError:  # the command never started
        return ""
    return output[-size:].decode("utf-8", "replace")


def note_missing_logs(directory: Path, problem: Exception) -> None:
    """Writes a `node.log` that explains why a node's logs could not be collected. Raises OSError."""
    directory.mkdir(parents=True, exist_ok=True)
    (directory / "node.log").write_text(f"splitbrain: cannot collect the logs: {problem}\n", encoding="utf-8")


def _collected(path: Path) -> bytes:
    try:
        return _end(path)
    except OSError as problem:
        return f"splitbrain: cannot collect this log: {problem}\n".encode()


def _is_regular(path: Path) -> bool:
    try:
        return stat.S_ISREG(path.lstat().st_mode)
    except OSError:
        return False


def _end(path: Path, size: int | None = None) -> bytes:
    size = size or FILE_BYTES_MAX
    with open_log(path) as log:
        log.seek(max(0, os.fstat(log.fileno()).st_size - size))
        return log.read(size)  # bounded even if the log is still growing


def _open_regular(path: str, flags: int) -> int:
    file = os.open(path, flags | os.O_NOFOLLOW | os.O_NONBLOCK)
    if not stat.S_ISREG(os.fstat(file).st_mode):
        os.close(file)
        raise OSError(errno.EINVAL, "not a regular file")
    return file


# Names the hidden file that receives the output of a running command.
#
# When the command ends, its output is appended to its log. If the run is interrupted first, the name tells the
# collector of the logs where the output belongs.

_NAME = re.compile(r"\.([0-9]+)\.(.*)")


class UnfinishedOutput(NamedTuple):
    """The output of a node's command. `log` is the name of its log without `.log`, and is empty if it has none."""

    number: int
    log: str

    @property
    def file_name(self) -> str:
        return f".{self.number}.{self.log}"

    @classmethod
    def of(cls, file_name: str) -> UnfinishedOutput | None:
        """Parses a `file_name`. Returns None for any other name."""
        found = _NAME.fullmatch(file_name)
        return cls(int(found[1]), found[2]) if found else None
