"""Puts values, lists, the names of files and quotations into a sentence."""

import json
import re
import sys
from collections.abc import Iterable, Sequence

from splitbrain.harness.test_output.logs import Severity, severity
from splitbrain.harness.timeline.logs import NAMELESS


def plain_value(value: object, chars_max: int = sys.maxsize) -> str:
    text = json.dumps(value, default=str, ensure_ascii=False).replace('"', "")
    return text if len(text) <= chars_max else f"{text[: chars_max - 1]}…"


def joined(parts: Iterable[str], word: str = "and") -> str:
    """Returns `a`, `a and b`, or `a, b and c`."""
    *first, last = parts
    return f"{', '.join(first)} {word} {last}" if first else last


def capitalized(text: str) -> str:
    return text[:1].upper() + text[1:]


def file_in_words(file: str) -> str:
    if file.endswith("/"):
        return {"/": "the whole disk", "./": "the directory"}.get(file, f"the directory `{file}`")
    if file.endswith(NAMELESS):
        return f"the removed file `{file.removesuffix(NAMELESS)}`"
    return f"`{file}`"


# Quotes a message or a log line. `…` stands for the fields that do not fit.
#
# The text need not be valid JSON: a recorded message may be cut off, or consist of several.

ERROR_REPLY = re.compile(r"5\d\d [A-Z]|ERR")
_REFUSAL = re.compile(r"4\d\d [A-Z]")
_LONG_ID = re.compile(r"\b(?!\d+\b(?!-))([0-9a-f]{8})[0-9a-f-]{12,}\b")
_PADDED_VALUE = re.compile(r"\b(v\d+-)[\w-]{16,}")
_SUCCESS = re.compile(r"^200 OK (?=.)")
_GROUP = re.compile(r"((?:[\w-]+[:=] ?)?[\[{])(.*?)([\]}]?)")
"""Matches a list or an object, with the name of its field."""

_PART_CHARS_MIN = 32
"""A shorter excerpt of a field says nothing."""

_RECORD_CHARS = 70
"""The record of a wanted value is whole up to this length, because a field such as `removed` may be the clue."""

_DEPTH_MAX = 5


def quoted(text: str, chars_max: int, wanted: Sequence[str] = ()) -> str:
    """Quotes a text in about `chars_max` characters, and keeps the `wanted` values."""
    text = _LONG_ID.sub(r"\1…", _PADDED_VALUE.sub(r"\1…", _SUCCESS.sub("", text)))
    text = re.sub(r'":(?=\S)', '": ', text)
    text = re.sub(r",(?=\S)", ", ", text) if re.search(r"[\[{]", text) else text
    text = re.sub('["`]', "", text.replace(': ""', ": ''"))
    patterns = [re.compile(rf"(?<![^\W_])(?<!\d\.)v?{re.escape(value)}(?![^\W_]|\.\d)") for value in wanted]
    return f"`{_abridged(text, chars_max, patterns)}`"


def quoted_output(text: str, chars_max: int, wanted: Sequence[str] = ()) -> str:
    """Quotes a reply or a log line. An error is never shortened."""
    if ERROR_REPLY.match(text) or _REFUSAL.match(text) or severity(text) >= Severity.WARNING:
        return verbatim(text)
    return quoted(text, chars_max, wanted)


def verbatim(text: str) -> str:
    return "`{}`".format(" ".join(text.replace("`", "'").split()))


def _abridged(text: str, room: int, wanted: Sequence[re.Pattern[str]], depth: int = 0) -> str:
    if len(text) <= room:
        return text
    if depth > _DEPTH_MAX:
        return "…"
    group = _GROUP.fullmatch(text)
    if group and len(_split(text[len(group[1]) - 1 :], " ")) == 1:
        opening, inner, closing = group.groups()
        return opening + _excerpt(_split(inner, ","), ", ", room - len(opening) - 1, wanted, depth) + closing
    if len(words := _split(text, " ")) > 1:
        return _excerpt(words, " ", room, wanted, depth)
    return f"{text[: room // 2]}…{text[-(room // 2 - 1) :]}"


def _excerpt(parts: Sequence[str], separator: str, room: int, wanted: Sequence[re.Pattern[str]], depth: int) -> str:
    """Joins the first parts that fit, and the last with a wanted value. The other items of its list are left out."""
    having = (place for value in wanted for place in reversed(range(len(parts))) if value.search(parts[place]))
    kept = next(having, None)
    chosen = {} if kept is None else {kept: _abridged(parts[kept], max(room, _RECORD_CHARS), wanted, depth + 1)}
    if kept is None or separator == " " or not parts[kept].startswith(("{", "[")):
        is_from_end = all(map(str.isdecimal, parts))  # the versions of a list differ at its end
        for place, part in list(enumerate(parts))[:: -1 if is_from_end else 1]:
            if room <= 0:
                break
            if place != kept:
                chosen[place] = _abridged(part, max(room, _PART_CHARS_MIN), wanted, depth + 1)
                room -= len(chosen[place]) + len(separator)
    shown = [chosen.get(place, "…") for place in range(len(parts)) if place in chosen or place - 1 in (*chosen, -1)]
    return separator.join(shown)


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
