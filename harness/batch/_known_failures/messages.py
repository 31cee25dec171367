# mypy: disallow-any-explicit
"""Compares the messages of a failed test, apart from what differs from run to run."""

from __future__ import annotations

import re

from splitbrain.harness.judging._failures.log_excerpt import LINE_CHARS
from splitbrain.harness.judging._failures.log_text import generalized, without_colours

_ANY_END = "..."
_NO_MESSAGE = "(no message)"

_PLACE = re.compile(r"(?<![\w./-])[\w./-]+\.[a-z]{1,5}(?::\d+)+:?")
"""Matches a position in a source file, which an edit or another checkout moves."""

_UUID = re.compile(r"\b[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}\b", re.IGNORECASE)
_WORD = re.compile(r"\w+|#")

_POSSIBLE_ID = re.compile(r"[a-z]{6,}|[a-f]{4,}", re.IGNORECASE)
"""Matches a word that may be a random ID. One in five IDs of eight characters in base 32 has no digit."""

_UNPRONOUNCEABLE = re.compile(r"[b-df-hj-np-tv-xz]{4}", re.IGNORECASE)


def pattern_of(message: str) -> str:
    """Returns a message with `#` in place of its numbers and IDs. One that was recorded only in part ends in `...`."""
    if len(message) >= LINE_CHARS:
        message = f"{message[:LINE_CHARS].rsplit(' ', 1)[0]} {_ANY_END}"
    return generalized(_UUID.sub("#", _PLACE.sub("", without_colours(message)))) or _NO_MESSAGE


def are_alike(first: str, second: str) -> bool:
    """Returns whether two patterns have the same words."""
    shorter, longer = sorted((first, second), key=lambda pattern: len(_WORD.findall(pattern)))
    fewer_words, more_words = _WORD.findall(shorter), _WORD.findall(longer)
    if len(fewer_words) < len(more_words) and not shorter.endswith(_ANY_END):
        return False
    return all(map(_is_same_word, fewer_words, more_words))


def _is_same_word(first: str, second: str) -> bool:
    if first.removesuffix("s") == second.removesuffix("s"):  # a plural follows from a number
        return True
    if "#" in (first, second):
        return bool(_POSSIBLE_ID.fullmatch(first) or _POSSIBLE_ID.fullmatch(second))
    may_be_ids = len(first) == len(second) and _POSSIBLE_ID.fullmatch(first)
    return bool(may_be_ids and _UNPRONOUNCEABLE.search(f"{first} {second}"))
