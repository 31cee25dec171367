"""Finds the calls that concern a subject.

A search can miss a value, as in a binary or compressed message. A trail therefore shows only what did happen.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property
from itertools import islice

from splitbrain.harness._explaining.story.calls import TASK_NS, Call, between, nested_in, with_key
from splitbrain.harness._explaining.story.clues import Clue, values_in
from splitbrain.harness._explaining.story.records import Records
from splitbrain.harness._explaining.story.subject import Subject
from splitbrain.harness.contracts.faults import phases
from splitbrain.harness.contracts.history import History
from splitbrain.harness.running._timeline.accesses import Access, writes_from
from splitbrain.harness.running._timeline.packets import CLIENT
from splitbrain.harness.running._timeline.value_search import Form, Sought, ValueSearch

POLL_NS = 30_000_000_000
"""A request that concerns a value, such as a long poll, may have been sent this long before the value was written."""

_STATUS = re.compile(r"^\d{3} (?=[A-Z])")
_BETWEEN_ITEMS = re.compile(r"\},? ?\{")
_SIMILAR_WRITES = 4

_FOLLOWED_MAX = 200
"""A list that contains a value may be sent thousands of times. Only the first calls are followed further."""

_HANDLE_CHARS_MIN = 8
"""A token of this length, such as the receipt of a job, does not occur in another call by chance."""


@dataclass(frozen=True)
class Trail:
    """The calls that concern a subject, in order. `name` is empty unless the subject is one value or ID.

    The `carriers` contain the subject, and the other `calls` belong to the same work. `sought` finds the subject in
    files. `older` are the calls with the value that a register has returned in its place.
    """

    calls: Sequence[Call]
    name: str = ""
    carriers: Sequence[Call] = ()
    sought: Sought | None = None
    older: Sequence[Call] = ()

    def __contains__(self, call: Call) -> bool:
        return call in self._all

    @cached_property
    def _all(self) -> set[Call]:
        return set(self.calls)


def trail_of(records: Records, subject: Subject) -> Trail:
    if subject.write:
        return _of_value(records, subject, subject.write)
    traffic = between(records.calls, 0, subject.end_ns)
    before_check = _before_final_check(records, subject, traffic)
    last_requests = _of_last_request(between(traffic, subject.start_ns, subject.end_ns), subject)
    for clue in subject.clues:
        found = _mentions(before_check, clue)
        is_node = any(call.peer == clue.id for call in traffic)
        if found and not is_node:
            check = [] if set(last_requests).isdisjoint(found) else [call for call in last_requests if call.is_read]
            calls = _in_order([*found, *_followers(traffic, found, clue.id), *check])
            return Trail(calls, clue.label, found, None if clue.is_serial else Sought(None, clue.id, 0))
    if subject.is_test:
        return Trail(last_requests)
    return Trail(with_key(between(traffic, subject.good_ns, subject.bad_ns), subject.key))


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


def _mentions(calls: Sequence[Call], clue: Clue) -> list[Call]:
    """Returns the calls with an ID. A small number must also come with a word of the failure, if any call has both."""
    pattern = clue.pattern
    containing = (call for call in calls if clue.id in call.text or clue.id in call.reply)
    found = [call for call in containing if pattern.search(f"{call.text} {_STATUS.sub('', call.reply)}")]
    if not clue.is_serial:
        return found
    words = {clue.noun} if clue.noun else clue.words
    meant = [call for call in found if words & call.words]
    if not (meant or clue.noun):
        return found
    # A callee may pass the ID on under another name.
    passed_on = (inner for call in meant if pattern.search(call.text) for inner in nested_in(call, found))
    return _in_order([*meant, *passed_on])


def _of_value(records: Records, subject: Subject, write: Access) -> Trail:
    writes = [write, *filter(None, [subject.older]), *similar_writes(records.history, subject)]
    since_ns = min(other.start_ns for other in writes) - POLL_NS
    traffic = [call for call in between(records.calls, since_ns, subject.end_ns) if call.is_internal]
    found = _search(traffic, writes if subject.is_unique else writes[1:])
    handling = between(traffic, write.start_ns, write.end_ns + TASK_NS)
    carriers = found.get(write, [])
    if subject.is_unique and not carriers:  # the nodes may pass a value on without its key
        [keyless] = _search(handling, [write._replace(key=None)]).values()
        carriers = [call for call in keyless if call.node == write.node]
    kinds = {call.kind for call in carriers}
    on_key = (call for call in with_key(handling, subject.key) if call.node == write.node and call.is_change)
    beside = [call for call in on_key if call.kind not in kinds and not (carriers and call.is_among_replicas)]
    name = "the deletion" if write.value is None else str(write.value)
    calls = _in_order([*carriers, *beside, *_followers(traffic, carriers or beside, name)])
    older = found[subject.older] if subject.older else []
    return Trail(calls, name, carriers, write.sought if subject.is_unique else None, older)


def _search(calls: Sequence[Call], writes: Sequence[Access]) -> dict[Access, list[Call]]:
    """Returns the calls whose request or reply contains the value of each write."""
    search = ValueSearch((write.sought for write in writes), loosest=Form.NEAR_KEY)
    # A stream's messages are joined, so that one may seem to have been sent before its value was written.
    places = [
        (call, place) for call in calls for place in search.find(f"{call.text} {call.reply}".encode(), call.end_ns)
    ]
    found: dict[str, dict[Call, None]] = {write.sought.name: {} for write in writes}
    for call, place in places:
        if search.counts(place):
            found[place.value][call] = None
    return {write: list(found[write.sought.name]) for write in writes}


def _followers(traffic: Sequence[Call], carriers: Sequence[Call], name: str) -> Iterator[Call]:
    """Yields the calls that continue the work on a subject without naming it, such as a commit or an acknowledgement.

    Such a call is the next on a connection, quotes a long token from a reply, or went wrong just afterwards.
    A request that had got the same error before the subject appeared does not count.
    """
    kinds = {call.kind for call in carriers}
    earlier = between(traffic, 0, carriers[0].time_ns - 1) if carriers else ()
    usual_errors = {(call.text, call.reply) for call in earlier if call.is_rejected}
    for call in carriers[:_FOLLOWED_MAX]:
        soon = [other for other in between(traffic, call.time_ns + 1, call.end_ns + TASK_NS) if other.kind not in kinds]
        on_connection = [other for other in soon if other.connection == call.connection and other.entry.source]
        yield from (other for other in on_connection[:1] if not other.values)
        by_either_end = (other for other in soon if other.node in (call.node, call.peer) and other.is_internal)
        failed = (other for other in by_either_end if other.is_disturbed and not other.is_read)
        failed = (other for other in failed if (other.text, other.reply) not in usual_errors)
        yield from islice((other for other in failed if not other.is_among_replicas), 1)
        handles = _handles(call, name)
        later = between(traffic, call.time_ns + 1, call.end_ns + POLL_NS) if handles else ()
        quoting = (other for other in later if other.node == call.node and any(one in other.text for one in handles))
        yield from islice(quoting, 1)


def _handles(call: Call, name: str) -> list[str]:
    """Returns the long tokens that a reply hands out. In a batch, only the items with the subject's `name` count."""
    items = [item for item in _BETWEEN_ITEMS.split(call.reply) if name in values_in(item)]
    tokens = values_in(" ".join(items) or call.reply) - values_in(call.text)
    return [token for token in tokens if len(token) >= _HANDLE_CHARS_MIN]


def _of_last_request(traffic: Sequence[Call], subject: Subject) -> list[Call]:
    """Returns a test's last request with the calls behind it, and the test's earlier changes of the same path."""
    own = [call for call in traffic if call.node == (subject.node or CLIENT)]
    if not (own and subject.is_test):
        return []
    *earlier, last = own
    changes = [call for call in earlier if call.is_change and call.target == last.target]
    return _in_order([*changes, last, *nested_in(last, traffic)])


def _before_final_check(records: Records, subject: Subject, calls: Sequence[Call]) -> Sequence[Call]:
    """Leaves out the calls of a final check, which only observes the damage."""
    final = phases(records.history).get("final")
    if final is None or not subject.is_test:
        return calls
    return [call for call in calls if call.time_ns < final.time or call.node != subject.node]


def _in_order(calls: Sequence[Call]) -> list[Call]:
    return sorted(dict.fromkeys(calls), key=lambda call: call.time_ns)
