"""Finds a value in the messages between nodes, and in their files.

A value in a binary encoding is not found in messages, so the absence of a message proves nothing by itself.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from splitbrain.harness._explaining.story.calls import Call, between
from splitbrain.harness._explaining.story.records import Records
from splitbrain.harness._explaining.story.steps import shortened
from splitbrain.harness._explaining.story.value.storage import is_findable
from splitbrain.harness.running._timeline.accesses import Access
from splitbrain.harness.running._timeline.missed import MissedValue
from splitbrain.harness.running._timeline.packets import CLIENT
from splitbrain.harness.running._timeline.value_search import CONTEXT_BYTES, Form, Occurrence, ValueSearch

_CHARS_MAX = 90

_POLL_NS = 30_000_000_000
"""A replica may have asked for news this long before there were any."""

_READ = re.compile(r"(?<![a-z])(?:get|read|select)(?![a-z])", re.IGNORECASE)
_TIMESTAMP = re.compile(rb"(?<![\w.])1\d{9}(?:\d{3}){0,3}(?:\.\d+)?(?!\w)")
"""Matches a time since 1970 in seconds, or in a smaller unit."""


class Delivery(NamedTuple):
    """A message with a value. `arrived_ns` is None if it never arrived. `timestamp` is the nearest in the message."""

    sent_ns: int
    arrived_ns: int | None
    sender: str
    receiver: str
    text: str
    call: Call
    timestamp: str = ""

    def has_arrived(self, start_ns: int, end_ns: int) -> bool:
        return self.arrived_ns is not None and start_ns <= self.arrived_ns <= end_ns


class Journey:
    """The way of a value until the read that missed it."""

    def __init__(self, records: Records, value: MissedValue) -> None:
        write, read = value.write, value.read
        self.reached_ns = {write.node: write.start_ns}
        """The time from which each node had the value, if it had it before the read."""
        self.deliveries: dict[str, Delivery] = {}
        """For each other node, the message that brought the value, or else the first that should have."""
        writes = [*[write] * value.is_unique, *filter(None, [value.kept])]
        carrying = deliveries_of(records, writes, read.end_ns)
        self.of_value = carrying.get(write, [])
        self.of_kept = carrying.get(value.kept, []) if value.kept else []
        """The messages with the latest value that the read did return."""
        for delivery in self.of_value:
            if delivery.sender in self.reached_ns and delivery.receiver not in self.reached_ns:
                self._note(delivery, read)
        name = write.sought.name
        for call in records.disk.calls if is_findable(records, value) else ():
            if call.time_ns <= read.end_ns and any(mark.value == name for mark in call.values):
                self.reached_ns.setdefault(call.node, call.time_ns)
        self.asked = {read.node, *_asked_by(records, read)}
        """The node that answered the read, and those whose replies it had by then."""
        self.is_traceable = value.is_unique and bool(self.of_value or self.of_kept) and not records.has_gaps
        """Whether values are visible in the messages, so that a node to which none went did not get the value."""

    def holders_at(self, time_ns: int) -> list[str]:
        return [node for node, reached_ns in self.reached_ns.items() if reached_ns <= time_ns]

    def _note(self, delivery: Delivery, read: Access) -> None:
        self.deliveries.setdefault(delivery.receiver, delivery)
        if delivery.arrived_ns is not None and delivery.arrived_ns <= read.end_ns:
            self.deliveries[delivery.receiver] = delivery
            self.reached_ns[delivery.receiver] = delivery.arrived_ns


def deliveries_of(records: Records, writes: Sequence[Access], end_ns: int) -> dict[Access, list[Delivery]]:
    """Returns the messages between nodes that have the value of each write, in order."""
    if not writes:
        return {}
    by_name = {write.sought.name: write for write in writes}
    values = [str(write.value) for write in writes]
    search = ValueSearch((write.sought for write in writes), loosest=Form.NEAR_KEY)
    calls = between(records.calls, min(write.start_ns for write in writes) - _POLL_NS, end_ns)
    messages = (message for call in calls for message in _messages(call) if any(map(message.text.count, values)))
    found = [
        (message, occurrence)
        for message in sorted(messages, key=lambda message: message.sent_ns)
        # A stream's messages are joined, so that one may seem to have been sent before its value was written.
        for occurrence in search.find(message.text.encode(), max(message.sent_ns, message.call.end_ns))
    ]
    deliveries: dict[Access, dict[Delivery, Delivery]] = {write: {} for write in writes}
    for message, occurrence in found:
        if search.counts(occurrence):
            write = by_name[occurrence.value]
            deliveries[write].setdefault(message, _with_excerpt(message, occurrence, write))
    return {write: list(carrying.values()) for write, carrying in deliveries.items()}


def _messages(call: Call) -> Iterator[Delivery]:
    entry = call.entry
    if CLIENT not in (entry.node, entry.peer) and entry.node != entry.peer:
        yield Delivery(call.time_ns, entry.arrived_ns, entry.node, entry.peer, call.text, call)
        yield Delivery(call.end_ns, entry.answered_ns, entry.peer, entry.node, call.reply, call)


def _with_excerpt(message: Delivery, occurrence: Occurrence, write: Access) -> Delivery:
    data = message.text.encode()
    stamps = _TIMESTAMP.finditer(data, max(occurrence.start - CONTEXT_BYTES, 0), occurrence.end + CONTEXT_BYTES)
    stamp = min(stamps, key=lambda stamp: abs(stamp.start() - occurrence.start), default=None)
    context = data[max(occurrence.start - 8, 0) : occurrence.end].decode(errors="ignore")
    return message._replace(
        sent_ns=max(message.sent_ns, write.start_ns),
        text=shortened(message.text, _CHARS_MAX, context),
        timestamp=stamp[0].decode() if stamp else "",
    )


def _asked_by(records: Records, read: Access) -> Iterator[str]:
    key = re.compile(rf"(?<![\w.]){re.escape(str(read.key))}(?!\w|\.\d)")
    for call in between(records.calls, read.start_ns, read.end_ns):
        is_passed_on = call.entry.node == read.node and call.entry.peer != CLIENT and not call.entry.is_error
        is_answered = (call.entry.answered_ns or 0) <= read.end_ns
        if is_passed_on and is_answered and _READ.search(call.text) and (read.key is None or key.search(call.text)):
            yield call.entry.peer
