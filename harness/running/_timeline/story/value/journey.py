"""Finds a value in the messages between nodes.

Most values are small numbers, which also occur as terms, offsets and lengths. A message therefore carries a value only
if it has the value's payload, or the key and then the value, in fields that are not named like such counters. A value
in a binary encoding is not found, so the absence of a message proves nothing.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import NamedTuple

from splitbrain.harness.running._timeline.packets import CLIENT
from splitbrain.harness.running._timeline.story.calls import Call, between
from splitbrain.harness.running._timeline.story.records import Records
from splitbrain.harness.running._timeline.story.steps import shortened
from splitbrain.harness.running._timeline.story.value.missed import Access, MissedValue

_CHARS_MAX = 80

_POLL_NS = 30_000_000_000
"""A replica may have asked for news this long before there were any."""

_COUNTER = re.compile(r"(?:_id|reply_to|term|index|commit|seq|offset|length|epoch|version|view|slot|ballot)\W*$", re.I)
_READ = re.compile(r"(?<![a-z])(?:get|read|select)(?![a-z])", re.IGNORECASE)


class Delivery(NamedTuple):
    """A message with the value. `arrived_ns` is None if it never arrived."""

    sent_ns: int
    arrived_ns: int | None
    sender: str
    receiver: str
    text: str


class Journey:
    """The way of a value until the read that missed it."""

    def __init__(self, records: Records, value: MissedValue) -> None:
        write, read = value.write, value.read
        self.reached_ns = {write.node: write.start_ns}
        """The time from which each node had the value, if it had it before the read."""
        self.deliveries: dict[str, Delivery] = {}
        """For each other node, the message that brought the value, or else the first that should have."""
        calls = between(records.calls, write.start_ns - _POLL_NS, read.end_ns) if value.is_unique else ()
        pattern = _pattern(write)
        carrying = (delivery for call in calls for delivery in _deliveries(call, pattern, write))
        for delivery in sorted(carrying, key=lambda delivery: delivery.sent_ns):
            if delivery.sender in self.reached_ns and delivery.receiver not in self.reached_ns:
                self._note(delivery, read)
        self.asked = {read.node, *_asked_by(records, read)}
        """The node that answered the read, and those to which it passed the read on."""

    def holders_at(self, time_ns: int) -> list[str]:
        return [node for node, reached_ns in self.reached_ns.items() if reached_ns <= time_ns]

    def _note(self, delivery: Delivery, read: Access) -> None:
        self.deliveries.setdefault(delivery.receiver, delivery)
        if delivery.arrived_ns is not None and delivery.arrived_ns <= read.end_ns:
            self.deliveries[delivery.receiver] = delivery
            self.reached_ns[delivery.receiver] = delivery.arrived_ns


def _token(value: object) -> str:
    return rf"(?<![\w.]){re.escape(str(value))}(?!\w|\.\d)"


def _pattern(write: Access) -> re.Pattern[str]:
    expected = r"(?:\d+\D{1,20})?" if write.f == "cas" else ""
    other_fields = r"(?:(?!key).){1,80}?\Wvalue\W{1,4}"
    key = "" if write.key is None else rf"{_token(write.key)}(?:\D{{1,40}}{expected}|{other_fields})"
    return re.compile(rf"v{re.escape(str(write.value))}-[\w-]{{16}}|{key}(?P<number>{_token(write.value)})")


def _deliveries(call: Call, pattern: re.Pattern[str], write: Access) -> Iterator[Delivery]:
    entry = call.entry
    if CLIENT in (entry.node, entry.peer) or call.end_ns < write.start_ns:
        return
    if text := _excerpt(call.text, pattern):
        yield Delivery(max(call.time_ns, write.start_ns), entry.arrived_ns, entry.node, entry.peer, text)
    if text := _excerpt(call.reply, pattern):
        yield Delivery(call.end_ns, entry.answered_ns, entry.peer, entry.node, text)


def _excerpt(text: str, pattern: re.Pattern[str]) -> str:
    for match in pattern.finditer(text):
        starts = (match.start(), match.start("number")) if match["number"] else ()
        if not any(_COUNTER.search(text[max(start - 16, 0) : start]) for start in starts):
            return shortened(text, _CHARS_MAX, match[0])
    return ""


def _asked_by(records: Records, read: Access) -> Iterator[str]:
    for call in between(records.calls, read.start_ns, read.end_ns):
        is_passed_on = call.entry.node == read.node and call.entry.peer != CLIENT and not call.entry.is_error
        if is_passed_on and _READ.search(call.text) and (read.key is None or re.search(_token(read.key), call.text)):
            yield call.entry.peer
