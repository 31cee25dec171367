"""Finds the messages that mention a subject, and by the same search those of similar subjects that went well."""

from __future__ import annotations

import sys
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from itertools import islice
from typing import NamedTuple

from splitbrain.harness._explaining.story.calls import Call, between, nested_in
from splitbrain.harness._explaining.story.clues import Clue, token_pattern, tokens_in
from splitbrain.harness._explaining.story.mentions import mentions
from splitbrain.harness._explaining.story.records import Records
from splitbrain.harness._explaining.story.subject import Subject
from splitbrain.harness.contracts._load.own_faults import is_interception
from splitbrain.harness.contracts.faults import phases
from splitbrain.harness.contracts.history import History
from splitbrain.harness.running._timeline.accesses import Access, writes_from
from splitbrain.harness.running._timeline.packets import CLIENT
from splitbrain.harness.running._timeline.value_search import Form, Sought, ValueSearch, is_counter

_SIMILAR_IDS_MAX = 6
_SIMILAR_WRITES = 4

_POLL_NS = 30_000_000_000
"""A replica may have asked for news this long before there were any."""

_PATH_NS = 3_000_000_000
"""The time for which a similar ID is followed."""

_EXCERPT_CHARS = 16
"""A quotation keeps this much of what precedes a value, which is usually its key."""


class Mention(NamedTuple):
    """A call that has a subject in its request, or else in its reply. A quotation must keep the `excerpt`."""

    call: Call
    is_in_request: bool = True
    excerpt: str = ""

    @property
    def receiver(self) -> str:
        return self.call.entry.peer if self.is_in_request else self.call.entry.node

    @property
    def sender(self) -> str:
        return self.call.entry.node if self.is_in_request else self.call.entry.peer

    @property
    def arrived_ns(self) -> int | None:
        return self.call.entry.arrived_ns if self.is_in_request else self.call.entry.answered_ns


@dataclass(frozen=True)
class Trail:
    """The mentions of what a sentence calls `name`, in order. `write` has brought it, and `sought` finds it."""

    name: str
    mentions: Sequence[Mention] = ()
    sought: Sought | None = None
    write: Access | None = None

    @cached_property
    def calls(self) -> list[Call]:
        return [mention.call for mention in self.mentions]

    @cached_property
    def delayed(self) -> list[Call]:
        return [call for call in self.calls if call.is_delayed]

    @cached_property
    def stages(self) -> list[Mention]:
        """The mentions that carry the subject on its way: all but the reads of its key, and the clients' requests."""
        key = self.sought.key if self.sought else None
        between_nodes = (mention for mention in self.mentions if mention.call.entry.node != CLIENT)
        return [
            mention
            for mention in between_nodes
            if (mention.call.is_change if mention.is_in_request else not with_key([mention.call], key))
        ]

    @property
    def destinations(self) -> set[str]:
        return {node for mention in self.stages for node in (mention.sender, mention.receiver)}

    def reached_ns(self, until_ns: int) -> dict[str, int]:
        """Returns the time from which each node has had the subject."""
        reached = {self.write.node: self.write.start_ns} if self.write else {}
        since_ns = self.write.start_ns if self.write else 0
        for mention in self.mentions:
            sent_ns = mention.call.time_ns if mention.is_in_request else mention.call.end_ns
            for node, time_ns in ((mention.sender, sent_ns), (mention.receiver, mention.arrived_ns)):
                if time_ns is not None and time_ns <= until_ns and node != CLIENT:
                    reached[node] = min(max(time_ns, since_ns), reached.get(node, sys.maxsize))
        return reached


@dataclass(frozen=True, slots=True)
class Trails:
    """The trail of a subject, those of `similar` ones, and that of the `older` value which has taken its place."""

    own: Trail
    similar: Sequence[Trail] = ()
    older: Trail = field(default_factory=lambda: Trail(""))


def trails_of(records: Records, subject: Subject) -> Trails:
    if subject.write:
        return _of_value(records, subject, subject.write)
    traffic = _before_final_check(records, subject)
    for clue in subject.clues:
        meant, found = mentions(traffic, clue)
        if found and meant.id not in {call.entry.peer for call in traffic}:
            return Trails(_of_id(meant, found), list(islice(_similar_ids(traffic, found, meant), _SIMILAR_IDS_MAX)))
    if subject.is_test:
        return Trails(Trail("", [Mention(call) for call in _of_test(traffic, subject)]))
    during = between(traffic, subject.start_ns, subject.end_ns)
    return Trails(Trail("", [Mention(call) for call in with_key(during, subject.key)]))


def similar_writes(history: History, subject: Subject) -> list[Access]:
    """Returns acknowledged writes like that of a subject: the first ones of the run, and the next ones after it."""
    if (write := subject.write) is None:
        return []
    similar: list[Access] = []
    for since_ns in (0, write.start_ns + 1):
        others = (other for other in writes_from(history, since_ns) if other.start_ns != write.start_ns)
        similar += islice(
            (other for other in others if other.f == write.f and other.value != write.value), _SIMILAR_WRITES
        )
    return list(dict.fromkeys(reversed(similar)))[::-1]


def with_key(calls: Sequence[Call], key: str | None) -> list[Call]:
    """Returns the calls between nodes whose requests mention a key."""
    if key is None:
        return []
    pattern = token_pattern(key)

    def has_key(text: str) -> bool:
        return any(not is_counter(text.encode(), found.start()) for found in pattern.finditer(text))

    return [call for call in calls if call.entry.node != CLIENT and key in call.text and has_key(call.text)]


def _of_value(records: Records, subject: Subject, write: Access) -> Trails:
    writes = [write, *filter(None, [subject.older]), *similar_writes(records.history, subject)]
    searched = writes if subject.is_unique else writes[1:]
    calls = between(records.calls, min(other.start_ns for other in writes) - _POLL_NS, sys.maxsize)
    found = _search([call for call in calls if call.entry.node != CLIENT], searched)
    if subject.is_unique and not found[write]:  # the nodes may pass a value on without its key
        keyless = _search(between(calls, write.start_ns, write.end_ns), [write._replace(key=None)])
        found[write] = [mention for same in keyless.values() for mention in same if mention.sender == write.node]
    if not subject.is_unique:
        during = with_key(between(calls, write.start_ns, write.end_ns), subject.key)
        found[write] = [Mention(call) for call in during if call.is_change]
    own, *others = (Trail(str(other.value), found[other], other.sought, other) for other in writes)
    if not subject.is_unique:
        own = replace(own, name="the deletion" if write.value is None else own.name, sought=None)
    own = replace(own, mentions=[mention for mention in own.mentions if mention.call.time_ns <= subject.end_ns])
    return Trails(own, others[1:], others[0]) if subject.older else Trails(own, others)


def _search(calls: Sequence[Call], writes: Sequence[Access]) -> dict[Access, list[Mention]]:
    search = ValueSearch((write.sought for write in writes), loosest=Form.NEAR_KEY)
    values = {str(write.value) for write in writes}
    between_nodes = (call for call in calls if call.entry.peer not in (CLIENT, call.entry.node))
    texts = ((call, f"{call.text} {call.reply}".encode()) for call in between_nodes)
    candidates = [(call, data) for call, data in texts if any(value.encode() in data for value in values)]
    # A stream's messages are joined, so that one may seem to have been sent before its value was written.
    places = [(call, data, place) for call, data in candidates for place in search.find(data, call.end_ns)]
    found: dict[str, dict[Call, Mention]] = {write.sought.name: {} for write in writes}
    for call, data, place in places:
        if search.counts(place):
            is_in_request = place.start < len(call.text.encode())
            start = max(place.start - _EXCERPT_CHARS, 0 if is_in_request else len(data) - len(call.reply.encode()))
            excerpt = data[start : place.end].decode(errors="ignore")
            found[place.value].setdefault(call, Mention(call, is_in_request, excerpt))
    return {write: list(found[write.sought.name].values()) for write in writes}


def _of_id(clue: Clue, calls: Sequence[Call]) -> Trail:
    own = [Mention(call, bool(clue.pattern.search(call.text)), clue.id) for call in calls]
    return Trail(clue.label, own, None if clue.is_serial else Sought(None, clue.id, 0))


def _similar_ids(traffic: Sequence[Call], own: Sequence[Call], clue: Clue) -> Iterator[Trail]:
    """Yields the trails of the IDs that undisturbed calls have in the place where the last change has this one."""
    model = next((call for call in reversed(own) if call.is_change), own[-1])
    tokens = tokens_in(f"{model.text} {model.reply}")
    place = max((place for place, token in enumerate(tokens) if clue.pattern.search(token)), default=None)
    if place is None:
        return
    prefix, suffix = clue.pattern.split(tokens[place], maxsplit=1)  # as in `order-17`
    seen = {clue.id, ""}
    for call in traffic:
        if call.kind == model.kind and not call.is_disturbed:
            token = "".join(tokens_in(f"{call.text} {call.reply}")[place : place + 1])
            if (id := token.removeprefix(prefix).removesuffix(suffix)) not in seen:
                seen.add(id)
                other = replace(clue, id=id, values=frozenset())
                yield _of_id(*mentions(between(traffic, call.time_ns - _PATH_NS, call.time_ns + _PATH_NS), other))


def _of_test(traffic: Sequence[Call], subject: Subject) -> list[Call]:
    """Returns the requests that a test has intercepted with their repeats, and its last one if that went wrong."""
    during = between(traffic, subject.start_ns, subject.end_ns)
    intercepted = {call.request for call in during if call.hit and is_interception(call.hit)}
    calls = [call for call in during if call.request in intercepted]
    last = next((call for call in reversed(during) if call.entry.node == (subject.node or CLIENT)), None)
    if last and (intercepted or last.is_disturbed or last.entry.answered_ns is None):
        calls += [last, *nested_in(last, during)]
    return sorted(dict.fromkeys(calls), key=lambda call: call.time_ns)


def _before_final_check(records: Records, subject: Subject) -> Sequence[Call]:
    """Leaves out the calls of a final check, which only observes the damage."""
    calls, final = between(records.calls, 0, subject.end_ns), phases(records.history).get("final")
    if final is None or not subject.is_test:
        return calls
    return [call for call in calls if call.time_ns < final.time or call.entry.node != subject.node]
