# mypy: disallow-any-explicit
"""Compares the messages of a failed test, apart from what differs from run to run."""

from __future__ import annotations

import re
from collections.abc import Callable
from functools import lru_cache

from splitbrain.harness.judging._failures.log_excerpt import LINE_CHARS
from splitbrain.harness.judging._failures.log_text import generalized, without_colours

_ANY_END = "..."
_NO_MESSAGE = "(no message)"

_PLACE = re.compile(r"(?<![\w./-])[\w./-]+\.[a-z]{1,5}(?::\d+)+:?")
"""Matches a position in a source file, which an edit or another checkout moves."""

_UUID = re.compile(r"\b[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}\b", re.IGNORECASE)
_WORD = re.compile(r"\w+|#")

_NO_VALUE = r"undefined|infinity|nothing|missing|unknown|timeout|\w*(?:error|exception)"
"""Matches what programs print in place of a number or an ID that they lack."""

_POSSIBLE_ID = re.compile(rf"(?!{_NO_VALUE})(?:[a-z]{{6,}}|[a-f]{{4,}})", re.IGNORECASE)
"""Matches a word that may be a random ID. One in five IDs of eight characters in base 32 has no digit."""

_UNPRONOUNCEABLE = re.compile(r"[b-df-hj-np-tv-xz]{4}", re.IGNORECASE)

_EXTRA_ITEMS = re.compile(r"contains (?:one more item|# more items(?:, first extra item)?):")
"""Matches the sentence of pytest whose wording depends on the length of a collection."""

_FLAT_LIST = re.compile(r"\[[\w#\s,'\"]+\]")

_ITEM_WORDS_MAX = 24
"""The words of a record with a dozen fields. A longer item hardly fits into a message twice."""


def pattern_of(message: str) -> str:
    """Returns a message with `#` in place of its numbers and IDs. One that was recorded only in part ends in `...`."""
    if len(message) >= LINE_CHARS:
        message = f"{message[:LINE_CHARS].rsplit(' ', 1)[0]} {_ANY_END}"
    return generalized(_UUID.sub("#", _PLACE.sub("", without_colours(message)))) or _NO_MESSAGE


@lru_cache(maxsize=4096)
def are_alike(first: str, second: str) -> bool:
    """Returns whether two patterns have the same words, apart from the lengths of their lists."""
    return any(_agree(first, second, words_of) for words_of in (_words, _words_without_repeats))


def _agree(first: str, second: str, words_of: Callable[[str], list[str]]) -> bool:
    shorter, longer = sorted((first, second), key=lambda pattern: len(words_of(pattern)))
    fewer_words, more_words = words_of(shorter), words_of(longer)
    if len(fewer_words) < len(more_words) and not shorter.endswith(_ANY_END):
        return False
    return all(map(_is_same_word, fewer_words, more_words))


def _words(pattern: str) -> list[str]:
    return _WORD.findall(_EXTRA_ITEMS.sub("contains more items", pattern))


def _words_without_repeats(pattern: str) -> list[str]:
    """Returns the words with only the first item of each list. An item has a number or an ID."""
    kept: list[str] = []
    for word in _words(_FLAT_LIST.sub(_without_ids, pattern)):
        kept.append(word)
        for length in range(1, _ITEM_WORDS_MAX + 1):
            item = kept[-length:]
            if "#" in item and item == kept[-2 * length : -length]:
                del kept[-length:]
                break
    return kept


def _without_ids(flat_list: re.Match[str]) -> str:
    """Shortens a list of IDs, of which some have no digit, to one."""
    items = _WORD.findall(flat_list[0])
    has_only_ids = "#" in items and all(_is_same_word("#", item) for item in items)
    return "[#]" if has_only_ids else flat_list[0]


def _is_same_word(first: str, second: str) -> bool:
    if first.removesuffix("s") == second.removesuffix("s"):  # a plural follows from a number
        return True
    if "#" in (first, second):
        return bool(_POSSIBLE_ID.fullmatch(first) or _POSSIBLE_ID.fullmatch(second))
    may_be_ids = len(first) == len(second) and _POSSIBLE_ID.fullmatch(first)
    return bool(may_be_ids and _UNPRONOUNCEABLE.search(f"{first} {second}"))
