"""Turns a runner's output for machines back into the lines that its tests printed."""

from __future__ import annotations

import json
import re

_GO_EVENT = re.compile(r'\{(?:"Time":"[^"]*",)?"Action":"(?:start|run|pause|cont|pass|fail|skip|bench|output)"')

_BOOKKEEPING = re.compile(
    r"\s*(?:duration_ms: |failureType: '|type: 'test'|code: 'ERR_ASSERTION'|name: 'AssertionError'|operator: ')"
    r"|.*\(node:internal/"
)
"""Matches the fields and stack frames that `node --test` adds to every failure."""


def as_printed(line: str) -> str:
    """Returns the output within an event of `go test -json`, which may be none. Other lines stay as they are."""
    if not _GO_EVENT.match(line):
        return line
    try:
        return str(json.loads(line).get("Output", "")).rstrip("\n")
    except ValueError, RecursionError:  # a long line is cut off
        return line.partition('"Output":"')[2]


def is_bookkeeping(line: str) -> bool:
    """Returns whether a line of a failed test says nothing about that test."""
    return bool(_BOOKKEEPING.match(line)) or bool(line and not as_printed(line))
