"""Finds the messages that carry a subject, and those among them in which it changes on some node.

A search can miss a value, as in a binary or compressed message. A trail therefore shows only what did happen.
"""

import re
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from itertools import islice
from typing import NamedTuple

from splitbrain.harness.explaining.calls import CUT, Call
from splitbrain.harness.explaining.clues import Clue, token_pattern, words_in
from splitbrain.harness.explaining.events import Event, shape_of
from splitbrain.harness.explaining.subject import Subject
from splitbrain.harness.history.history import History
from splitbrain.harness.timeline.values import Access, Sought, is_counter, writes_from

_SIMILAR_WRITES = 4
_STATUS = re.compile(r"^\d{3} (?=[A-Z])")
_HEAD = re.compile(r"[^\[{]*")

_RECORD_CHARS_MAX = 120
"""A longer record around a value has other data too, whose changes are not those of the value."""


class Trail(NamedTuple):
    """The calls that carry the `token`, whose `name` is for sentences. `sought` finds it in files."""

    name: str = ""
    token: str = ""
    carriers: Sequence[Call] = ()
    sought: Sought | None = None


def trail_of(calls: Sequence[Call], subject: Subject) -> Trail:
    if (write := subject.write) and write.value is not None:
        value = str(write.value)
        return Trail(value, value, carriers_of(calls, write), write.sought if subject.is_unique else None)
    nodes = {call.peer for call in calls} if subject.clues else set()
    for clue in subject.clues:
        if clue.id not in nodes and (found := _mentions(calls, clue)):
            return Trail(clue.label, clue.id, found, None if clue.is_serial else Sought(None, clue.id, 0))
    return Trail()


def carriers_of(calls: Sequence[Call], write: Access) -> list[Call]:
    """Returns the calls with a written value. One that occurred before its write counts only beside its key."""
    found = having(calls, str(write.value))
    is_ambiguous = any(call.end_ns < write.start_ns for call in found)
    later = [call for call in found if call.end_ns >= write.start_ns]
    return having(later, str(write.key)) if is_ambiguous and write.key is not None else later


def having(calls: Iterable[Call], token: str | None) -> list[Call]:
    """Returns the calls that contain a key or a value."""
    if token is None:
        return []
    containing = (call for call in calls if token in call.words or token in call.reply)
    return [call for call in containing if _place(call.words, token) >= 0 or _place(call.reply, token) >= 0]


def _place(text: str, token: str) -> int:
    """Returns where a token occurs, or -1. A number may follow a letter, as in `v57`, but not a name such as `term`."""
    pattern = rf"(?<![\d.])(?<![\da-f]{{2}})(?<!\bn){token}(?!\w|\.\d)" if token.isdecimal() else token_pattern(token)
    status = _STATUS.match(text)
    starts = (found.start() for found in re.compile(pattern).finditer(text, status.end() if status else 0))
    return next((start for start in starts if not is_counter(text[:start].encode(), len(text[:start].encode()))), -1)


def _mentions(calls: Sequence[Call], clue: Clue) -> list[Call]:
    """Returns the calls with an ID. A small number must also come with a word of the failure, if any call has both."""
    found = having(calls, clue.id)
    words = {clue.noun} if clue.noun else clue.words
    meant = [call for call in found if words & words_in(call.text)] if clue.is_serial else found
    return meant if meant or clue.noun else found


def changes(calls: Iterable[Call], trail: Trail, key: str | None) -> dict[Event, str]:
    """Returns the calls in which a node first gets some form of the subject, or sends another form than before.

    Each has a remark, if the subject has vanished from a node's messages or has returned to them. That shows only in
    a kind of message that names the key, or that has had the subject again and again.
    """
    carriers, found = set(trail.carriers), dict[Event, str]()
    said: dict[object, str] = {}
    repeats = Counter[object]()
    heard: defaultdict[str, set[object]] = defaultdict(set)
    for call in calls:
        for speaker, listeners, text, topic in _utterances(call) if said or call in carriers else ():
            channel = speaker, topic
            form = _form(text, trail.token) if call in carriers else ""
            before = said.get(channel)
            if form:
                said[channel] = form
                repeats[channel] += 1
                is_news = any((form, call.fate) not in heard[node] for node in listeners)
                if (form != before and before is not None) or is_news:
                    found[call] = f"; {speaker} has {trail.name} again" if before == "" else found.get(call, "")
                for node in listeners:
                    heard[node].add((form, call.fate))
            elif before and _lacks(text, trail.token) and (repeats[channel] > 2 or _names(str(topic), key)):
                said[channel], found[call] = "", f"; what {speaker} sends no longer has {trail.name}"
                heard[speaker].clear()
    return found


def _lacks(text: str, token: str) -> bool:
    return not text.endswith(CUT) and _place(text, token) < 0


def _names(text: str, key: str | None) -> bool:
    return key is not None and _place(text, key) >= 0


def _utterances(call: Call) -> Iterator[tuple[str, Sequence[str], str, object]]:
    """Yields the speaker, the listeners and the text of a request and of its reply, each with what it is about."""
    head = "".join(_HEAD.findall(call.words)[:1])
    yield call.node, call.peers, call.words, (head or shape_of(call.words[:20]), call.entry.is_error)
    if call.reply and not call.is_disturbed:
        yield from ((peer, [call.node], call.reply, call.words) for peer in call.peers)


def _form(text: str, token: str) -> str:
    """Returns the innermost record around a token, or else the token. Returns nothing if the text lacks it."""
    if (place := _place(text, token)) < 0:
        return ""
    start, end = text.rfind("{", 0, place), text.find("}", place)
    is_inner = 0 <= text.find("{") < start or "[" in text[: max(start, 0)]
    is_record = is_inner and "}" not in text[start:place] and 0 < end - start <= _RECORD_CHARS_MAX
    return text[start:end] if is_record else token


def similar_writes(history: History, subject: Subject) -> list[Access]:
    """Returns acknowledged writes like that of a subject. A search learns from them how the system stores values."""
    if (write := subject.write) is None:
        return []
    similar: list[Access] = []
    for since_ns in (0, write.start_ns + 1):
        others = (other for other in writes_from(history, since_ns) if other.start_ns != write.start_ns)
        alike = (other for other in others if other.f == write.f and other.value != write.value)
        similar += islice(alike, _SIMILAR_WRITES)
    return list(dict.fromkeys(similar))
