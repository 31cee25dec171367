"""Reads the messages of the Antithesis SDKs. A node's programs write them to a directory as JSON lines.

The directory is not part of the node's disk, so a power loss or a disk fault loses no message. Each start of a program
gets a new file, because some SDKs truncate their file when they open it. Scripts append to the shared `sdk.jsonl`.
If a simulated program tries to overwrite `NAME.jsonl`, the simulator gives it a new file, such as `NAME+1.jsonl`.

The directory is untrusted: it may contain links, pipes, malformed lines and huge files. This module needs only the
standard library, so that agents can use it.
"""

from __future__ import annotations

import json
import os
import re
from collections.abc import Collection, Iterator
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any, BinaryIO

from splitbrain.harness.clusters.linux import logs

SHARED = "sdk.jsonl"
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


def prepare(directory: Path) -> None:
    """Creates the world-writable directory for SDK output. The script that suspends faults is also written there.
    Raises OSError."""
    directory.mkdir(parents=True, exist_ok=True)
    for name, text, mode in ((STOP_FAULTS, _STOP_FAULTS, 0o755), (SHARED, "", 0o666)):
        (directory / name).write_text(text, encoding="utf-8")
        (directory / name).chmod(mode)
    directory.chmod(0o777)


def variables(directory: str, program: str, start: int) -> dict[str, str]:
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


class Reader:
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
            with suppress(OSError), logs.opened(self._directory / name) as file:
                found += ({**one, "program": program} for one in _new_messages(file, position, last))
        return found

    def _files(self, everything: bool, written: Collection[str]) -> list[tuple[str, str]]:
        """Returns (program, file name) for each file to read, in a deterministic order."""
        starts: dict[str, list[tuple[int, str]]] = {}
        with suppress(OSError):
            for name in os.listdir(self._directory):  # noqa: PTH208 - this runs many times a second
                if match := _FILE.fullmatch(name):
                    starts.setdefault("" if f"{match[1]}.jsonl" == SHARED and not match[2] else match[1], []).append(
                        (int(match[2] or 0), name)
                    )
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
