"""Puts quotations, lists and the names of files into a sentence."""

from __future__ import annotations

import json
import posixpath
import re
from collections.abc import Iterable

from splitbrain.harness.running._timeline.disk_calls import NAMELESS

_LONG_ID = re.compile(r"\b(?!\d+\b(?!-))([0-9a-f]{8})[0-9a-f-]{12,}\b")
_STATUS = re.compile(r"^200 OK (?=.)")


def quoted(text: str, chars_max: int, keep: str = "") -> str:
    """Quotes a message briefly: without the quotation marks of JSON, and without the status that precedes a result."""
    return f"`{shortened(_brief(_STATUS.sub('', text)), chars_max, _brief(keep))}`"


def _brief(text: str) -> str:
    return with_short_ids(text).replace('"', "").replace("`", "")


def with_short_ids(text: str) -> str:
    return _LONG_ID.sub(r"\1…", text)


def plain_value(value: object, chars_max: int) -> str:
    return shortened(json.dumps(value, default=str).replace('"', ""), chars_max)


def shortened(text: str, chars_max: int, keep: str = "") -> str:
    """Cuts off the end of a long text. If that would lose `keep`, also cuts out the middle."""
    if len(text) <= chars_max:
        return text
    at, head = text.find(keep), chars_max // 3
    if at + len(keep) < chars_max or at <= head:
        return f"{text[: chars_max - 1]}…"
    rest = chars_max - head - 1
    start = min(max(at + len(keep) + rest // 4 - rest, head + 1), at, len(text) - rest)
    return f"{text[:head]}…{shortened(text[start:], rest)}"


def joined(parts: Iterable[str], word: str = "and") -> str:
    """Returns `a`, `a and b`, or `a, b and c`."""
    *first, last = parts
    return f"{', '.join(first)} {word} {last}" if first else last


def capitalized(text: str) -> str:
    return text[:1].upper() + text[1:]


def named(file: str) -> str:
    if file.endswith("/"):
        return {"/": "the whole disk"}.get(file, "the directory")
    if file.endswith(NAMELESS):
        return f"the removed file {named(file.removesuffix(NAMELESS))}"
    return f"`{posixpath.basename(file)}`"
