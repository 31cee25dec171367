"""Finds the calls that mention an ID.

The number 17 may be an order, a customer and a quantity in one run. Each occurrence therefore gets a *meaning*, from
the name of its field or else from the subject of its call. The meaning that fits the failure best is kept.
"""

from __future__ import annotations

import re
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import NamedTuple

from splitbrain.harness._explaining.story.calls import Call, nested_in
from splitbrain.harness._explaining.story.clues import Clue, stem

_CONSTANT_SHARE, _CONSTANT_CALLS_MIN = 0.8, 5
"""A number that nearly all calls of a kind contain is a constant, as in `LIMIT 100`."""

_FIELD = re.compile(r"""([A-Za-z_]+)["'`]? ?[-=:/ ] ?["']?$""")
_COLUMNS = re.compile(r"\(([^()]*)\) VALUES \(([^()]*)$", re.IGNORECASE)
_STATUS = re.compile(r"\d{3} [A-Z][A-Za-z]+ ")
_FIRST_ROW = re.compile(r"(?:^|, )(\w+)=")


class Mentions(NamedTuple):
    """The calls that mention an ID, in order. The noun of `clue` is the meaning that was kept."""

    clue: Clue
    calls: list[Call]


def mentions(calls: Sequence[Call], clue: Clue) -> Mentions:
    pattern = clue.pattern
    found = [call for call in calls if _contains(call, clue.id, pattern)]
    if not (clue.is_serial and found):
        return Mentions(clue, found)
    found = _without_constants(found, calls)
    by_meaning: defaultdict[str, list[Call]] = defaultdict(list)
    for call in found:
        for meaning in dict.fromkeys(_meanings(call, pattern, call.text, call.reply)):
            by_meaning[meaning].append(call)
    best = clue.noun or max(by_meaning, key=lambda meaning: _fit(meaning, by_meaning[meaning], clue), default="")
    meant = set(by_meaning[best])
    for call in found:  # a callee may pass the ID on under another name
        if call in meant and pattern.search(call.text):
            meant.update(nested_in(call, found))
    kept = [call for call in found if call in meant or call.values & clue.values] if meant else []
    return Mentions(replace(clue, noun=best), kept)


def _contains(call: Call, id: str, pattern: re.Pattern[str]) -> bool:
    return (id in call.text or id in call.reply) and bool(pattern.search(f"{call.text} {call.reply}"))


def _without_constants(found: Sequence[Call], calls: Sequence[Call]) -> list[Call]:
    having, total = Counter(call.kind for call in found), Counter(call.kind for call in calls)
    return [call for call in found if having[call.kind] < max(_CONSTANT_CALLS_MIN, _CONSTANT_SHARE * total[call.kind])]


def _meanings(call: Call, pattern: re.Pattern[str], *texts: str) -> Iterator[str]:
    for text in texts:
        for occurrence in pattern.finditer(text):
            is_node = text.endswith((call.node, call.peer), 0, occurrence.end())
            if not is_node and (name := _field_after(text[: occurrence.start()])):
                yield stem(name) or call.subject


def _field_after(text: str) -> str:
    """Returns the name of the field whose value follows a text."""
    if listed := _COLUMNS.search(text):
        columns, position = listed[1].split(","), listed[2].count(",")
        return columns[position].strip(' "`') if position < len(columns) else ""
    if "; " in text and _FIRST_ROW.match(text):  # only the first row of a result names the columns
        first, *_, row = text.split("; ")
        columns, position = _FIRST_ROW.findall(first), row.count(", ")
        return columns[position] if position < len(columns) else ""
    if _STATUS.fullmatch(text):
        return ""
    field = _FIELD.search(text[-60:])
    return field[1] if field else ""


def _fit(meaning: str, calls: Sequence[Call], clue: Clue) -> tuple[int, ...]:
    """Rates a meaning by its signs, the strongest first. A disturbance is weak: any common value has one by chance."""
    is_named = meaning in clue.words
    shares_word = any(call.words & clue.words for call in calls)
    shares_value = any(call.values & clue.values for call in calls)
    is_issued_in_reply = meaning not in _meanings(calls[0], clue.pattern, calls[0].text)
    is_disturbed = any(call.is_disturbed for call in calls)
    return is_named, shares_word + shares_value, is_issued_in_reply, is_disturbed, len({call.kind for call in calls})
