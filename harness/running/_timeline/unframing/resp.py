"""Reads messages of RESP, the protocol of Redis and its relatives."""

from __future__ import annotations

import re

from splitbrain.harness.running._timeline.entries import printable_text

_COMMAND = re.compile(rb"\*\d+\r\n\$\d+\r\n")
_LINE = re.compile(rb"([-+:$*%~>_,#=!(])([^\r]*)\r\n")
_STRINGS, _AGGREGATES = b"$=!", b"*%~>"


def is_command(data: bytes) -> bool:
    return bool(_COMMAND.match(data))


def read(data: bytes) -> str:
    """Returns the strings and numbers of a message, without their nesting. Raises `ValueError`."""
    words, at = [], 0
    while at < len(data) and (line := _LINE.match(data, at)):
        kind, rest, at = line[1], line[2], line.end()
        if kind == b"_" or (kind in _STRINGS + _AGGREGATES and int(rest) < 0):
            words.append(b"nil")
        elif kind in _STRINGS:
            words.append(data[at : at + int(rest)])
            at += int(rest) + len(b"\r\n")
        elif kind not in _AGGREGATES:
            words.append(rest)
    return printable_text(b" ".join(words))
