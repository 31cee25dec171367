"""Puts values, lists and the names of files into a sentence."""

from __future__ import annotations

import json
import posixpath
from collections.abc import Iterable

from splitbrain.harness.running._timeline.disk_calls import NAMELESS


def plain_value(value: object, chars_max: int) -> str:
    text = json.dumps(value, default=str).replace('"', "")
    return text if len(text) <= chars_max else f"{text[: chars_max - 1]}…"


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
