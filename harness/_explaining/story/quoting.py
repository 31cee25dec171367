"""Quotes a message by the words and fields that matter. `…` stands for the others.

The text need not be valid JSON: a recorded message may be cut off, or consist of several.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from enum import IntEnum, auto

_LONG_ID = re.compile(r"\b(?!\d+\b(?!-))([0-9a-f]{8})[0-9a-f-]{12,}\b")
_PADDED_VALUE = re.compile(r"\b(v\d+-)\w{16,}")
_LONG_WORD = re.compile(r"(?<![^ ])([^\s\[{(]{20})[^\s\[{(]{6,}([^\s\[{(]{8})(?![^ ])")
_SUCCESS = re.compile(r"^200 OK (?=.)")
_GROUP = re.compile(r"((?:[\w-]+[:=] ?)?[\[{])(.*?)([\]}]?)")
"""Matches a list or an object, with the name of its field."""

_NAMING_FIELD = re.compile(r"(?i)(?:type|op|kind|cmd|command|method|action|status|state|error|ok)\W")
_ORDERING_FIELD = re.compile(r"(?i)\W?[\w-]*(?:term|epoch|version|token|stamp|seq|idempotency|request.?id)[\w-]*[:=]")

_COUNTER_FIELD = re.compile(r"(?i)(?:term|index|commit|seq|offset|length|version): \d+")
"""Matches a number that only happens to equal a value."""

_LEADING_WORDS = 2
"""A command is named by this many words, as in `PUT /orders/17`."""

_CONDITION_WORDS = 4
"""The first comparison of an SQL condition has about this many words."""

_PART_CHARS_MIN = 24
"""A shorter excerpt of a field says nothing."""

_DEPTH_MAX = 5

_Patterns = Sequence[re.Pattern[str]]


class _Rank(IntEnum):
    """What a word or a field shows, the most important first."""

    NAME = auto()
    SUBJECT = auto()
    RELATED = auto()
    OTHER = auto()


def quoted(text: str, chars_max: int, wanted: Sequence[str] = ()) -> str:
    """Quotes a text in about `chars_max` characters. It keeps the `wanted` values, the most important first."""
    text = _SUCCESS.sub("", text)
    text = _LONG_ID.sub(r"\1…", _PADDED_VALUE.sub(r"\1…", text))
    text = re.sub(r'":(?=\S)', '": ', text)
    text = re.sub(r",(?=\S)", ", ", text) if re.search(r"[\[{]", text) else text
    text = re.sub('["`]', "", text.replace(': ""', ": ''"))
    patterns = [re.compile(rf"(?<![^\W_])(?<!\d\.)(?<!\w\[)v?{re.escape(value)}(?![^\W_]|\.\d)") for value in wanted]
    if len(text) > chars_max:
        text = _LONG_WORD.sub(r"\1…\2", text)
    return f"`{_abridged(text, chars_max, patterns)}`"


def _abridged(text: str, room: int, wanted: _Patterns, depth: int = 0) -> str:
    if len(text) <= room:
        return text
    if depth > _DEPTH_MAX:
        return "…"
    group = _GROUP.fullmatch(text)
    if group and len(_split(text[len(group[1]) - 1 :], " ")) == 1:
        opening, inner, closing = group.groups()
        return opening + _selected(_split(inner, ","), ", ", room - len(opening) - 1, wanted, depth) + closing
    if len(words := _split(text, " ")) > 1:
        return _selected(words, " ", room, wanted, depth)
    return f"{text[: room // 2]}…{text[-(room // 2 - 1) :]}"


def _selected(parts: Sequence[str], separator: str, room: int, wanted: _Patterns, depth: int) -> str:
    """Joins the most important parts that fit the room, in their original order."""
    chosen: dict[int, str] = {}
    ranks = [_rank(parts, place, separator, wanted) for place in range(len(parts))]
    is_from_end = all(map(str.isdecimal, parts))  # the versions of a list differ at its end
    for place in sorted(range(len(parts)), key=lambda place: (ranks[place], -place if is_from_end else place)):
        rank = ranks[place]
        part = parts[place]
        if len(part) > room:
            is_required = rank <= _Rank.SUBJECT or not chosen
            if rank is _Rank.OTHER and not is_required:
                break
            if room < _PART_CHARS_MIN and not is_required:
                continue
            part = _abridged(part, max(room, _PART_CHARS_MIN), wanted, depth + 1)
        chosen[place] = part
        room -= len(part) + len(separator)
    shown = [chosen.get(place, "…") for place in range(len(parts)) if place in chosen or place - 1 in (*chosen, -1)]
    return separator.join(shown)


def _rank(parts: Sequence[str], place: int, separator: str, wanted: _Patterns) -> _Rank:
    part = parts[place]
    is_word = separator == " " and not part.startswith(("[", "{"))
    if (is_word and place < _LEADING_WORDS) or _NAMING_FIELD.match(part):
        return _Rank.NAME
    values = [_COUNTER_FIELD.sub("", one) for one in parts[: place + 1]] if wanted and wanted[0].search(part) else []
    if values and wanted[0].search(values[-1]) and not any(map(wanted[0].search, values[:-1])):
        return _Rank.SUBJECT
    is_related = _ORDERING_FIELD.match(part) or any(pattern.search(_COUNTER_FIELD.sub("", part)) for pattern in wanted)
    is_condition = "WHERE" in parts[max(place - _CONDITION_WORDS, 0) : place + 1]
    is_last_word = separator == " " and place == len(parts) - 1 and not parts[0].startswith("{")
    return _Rank.RELATED if is_related or is_condition or is_last_word else _Rank.OTHER


def _split(text: str, separator: str) -> list[str]:
    """Splits a text at the separators that are outside of brackets."""
    parts, depth, start = [], 0, 0
    for at, char in enumerate(text):
        if char in "[{":
            depth += 1
        elif char in "]}":
            depth = max(depth - 1, 0)
        elif char == separator and depth == 0:
            parts.append(text[start:at].strip())
            start = at + 1
    return [part for part in (*parts, text[start:].strip()) if part]
