"""The exchanges of a run as events: a request, its reply, and what the recording says became of them."""

import re
from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from functools import cached_property

from splitbrain.harness.contracts.abilities import HELD_CALL
from splitbrain.harness.explaining.events import Event, Focus, shape_of
from splitbrain.harness.explaining.fault_words import nodes_of
from splitbrain.harness.explaining.words import ERROR_REPLY, capitalized, joined, quoted, quoted_output
from splitbrain.harness.history.faults import Effect, FaultSpan
from splitbrain.harness.timeline.entries import Entry, seconds
from splitbrain.harness.timeline.exchanges import CHARS_MAX, IDLE, words_of
from splitbrain.harness.timeline.packets import CLIENT

LATE_NS = 100_000_000
"""The delay from which the arrival of a message is an event of its own."""

TASK_NS = 50_000_000
"""The longest pause between two calls that a node makes for one piece of work."""

CUT = "…"
"""The end of a text of which only the beginning was recorded."""

_BROADCAST_NS = 5_000_000
"""Equal messages to several nodes within this time are one event."""

_CONNECT = "(connect)"
_REQUEST_CHARS_MAX, _REPLY_CHARS_MAX = 100, 70
"""A usual request and its reply fit two rows, and keep fields such as a term or a version."""

_EMPTY_REPLIES = ("", "200 OK", "204 No Content", "200 OK null", "ok")
_CLOSING = re.compile(r"(closed|reset|refused) by (.+?) after ([\d.]+ m?s)")
_FATES = {
    "dropped": ", which is lost",
    "lost": ", which is lost",
    "the node was down": ", but {peer} is down",
    "reached a closed socket": ", but the connection is closed",
    "the connection was closed": ", but the connection is closed",
    "never arrived": ", which does not arrive",
}
"""The words for the recorded outcomes of an undelivered request."""


@dataclass(eq=False, kw_only=True)
class Call(Event):
    """The request `words`. Its time is that of its effect: a late request's arrival, or a slow reply's.

    `peers` have all got it in the same way. `resumed_ns` is set if it waited at a paused node. `connection` is named
    only if the two nodes reuse several.
    """

    entry: Entry
    sent_ns: int
    reply: str
    peers: list[str] = field(default_factory=list)
    resumed_ns: int | None = None
    connection: str = ""
    follows_unanswered: bool = False
    """Whether the previous request on its connection got no reply, so that the reply may be that one's."""

    kind = "messages"

    @property
    def text(self) -> str:
        return f"{self.words} {self.reply}"

    @property
    def end_ns(self) -> int:
        return max(self.time_ns, self.entry.arrived_ns or self.time_ns, self.entry.answered_ns or self.time_ns)

    @property
    def is_internal(self) -> bool:
        return CLIENT not in (self.node, self.peer)

    @property
    def is_late(self) -> bool:
        return self.entry.arrived_ns is not None and self.entry.arrived_ns - self.sent_ns > LATE_NS

    @property
    def is_disturbed(self) -> bool:
        return bool(self.entry.is_error or self.is_late or self.resumed_ns or ERROR_REPLY.match(self.reply))

    @property
    def fate(self) -> tuple[bool, ...]:
        """A key that is equal for calls whose sentences have the same form."""
        entry = self.entry
        return entry.is_error, entry.arrived_ns is None, not self.resumed_ns, self.is_late, self.time_ns > self.sent_ns

    @cached_property
    def shape(self) -> object:
        if self.words == _CONNECT or self.entry.arrived_ns is None:  # all that tells only of a broken link
            return self.node, frozenset(self.peers)
        return self.node, frozenset(self.peers), shape_of(self.words), shape_of(self.reply), self.fate

    @property
    def exact(self) -> object:
        return self.words, self.reply, self.connection

    def sentence(self, focus: Focus) -> str:
        entry, sent = self.entry, seconds(self.sent_ns)
        node, *peers = (focus.client if name == CLIENT else name for name in (self.node, *sorted(self.peers)))
        opening, peer = capitalized(node) if self.node == CLIENT else node, joined(peers)
        if self.words == _CONNECT:
            return f"{opening} {'fails' if entry.is_error else 'is slow'} to connect to {peer}"
        request = quoted(self.words, _REQUEST_CHARS_MAX, focus.wanted)
        request += f" on connection {self.connection}" if self.connection else ""
        reply = quoted_output(self.reply, _REPLY_CHARS_MAX, focus.wanted)
        reply += " (which may also answer an earlier request on that connection)" * self.follows_unanswered
        sending = f"{opening} sends {peer} {request}"
        if entry.arrived_ns is None:
            fates = (words for outcome, words in _FATES.items() if entry.outcome.startswith(outcome))
            return sending + next(fates, "").format(peer=peer)
        if self.resumed_ns:
            return f"{sending}, which waits there until {peer} resumes at {seconds(self.resumed_ns)}"
        if self.is_late:
            answer = f", and replies {reply}" if self.reply else ""
            return f"{peer} only now gets {request}, sent by {node} at {sent}{answer}{self._closing()}"
        if entry.is_error and entry.answered_ns is None:
            outcome = f"; the reply {reply} does not get through" if self.reply else ", and gets no reply"
            return sending + outcome + self._closing()
        if self.time_ns > self.sent_ns:
            return f"{opening} gets {reply} from {peer}, in reply to {request}, sent at {sent}{self._closing()}"
        return sending if self.reply in _EMPTY_REPLIES else f"{sending}, and gets {reply}"

    def _closing(self) -> str:
        closing = _CLOSING.search(self.entry.outcome)
        return f"; {closing[2]} {closing[1]} the connection after {closing[3]}" if closing else ""


def calls_of(entries: Iterable[Entry], faults: Iterable[FaultSpan]) -> list[Call]:
    """Returns the calls in the order of their sending, without the clients' probes of readiness."""
    pauses = [fault for fault in faults if fault.has(Effect.PAUSES) and not {HELD_CALL, "request"} & {*fault.resolved}]
    calls = [_call(entry, entry.time_ns, pauses) for entry in entries if entry.time_ns is not None]
    calls = [call for call in calls if call.node != CLIENT or (call.sent_ns >= 0 and call.words != _CONNECT)]
    calls = sorted((call for call in calls if call.words != IDLE), key=lambda call: call.sent_ns)
    _name_connections(calls)
    return _with_broadcasts_joined(calls)


def _call(entry: Entry, sent_ns: int, pauses: Sequence[FaultSpan]) -> Call:
    request, reply = _text(entry.plain_text, entry.text), _text(entry.plain_reply, entry.reply)
    call = Call(sent_ns, request, entry.node, entry.peer, entry=entry, sent_ns=sent_ns, reply=reply, peers=[entry.peer])
    if (arrived_ns := entry.arrived_ns) is None or request == _CONNECT:
        return call
    during = (pause for pause in pauses if pause.start_ns <= arrived_ns < pause.end_ns)
    if pause := next((pause for pause in during if entry.peer in nodes_of(pause)), None):
        call.resumed_ns = pause.end_ns
    elif call.is_late:
        call.time_ns = arrived_ns
    elif entry.answered_ns and entry.answered_ns - sent_ns > TASK_NS:
        call.time_ns = entry.answered_ns
    return call


def _text(plain: str, raw: str) -> str:
    return f"{plain} {CUT}" if len(plain) >= CHARS_MAX else plain or words_of(raw)


def _name_connections(calls: Sequence[Call]) -> None:
    """Names the connections of a pool, because a request may meet what an earlier one has left on its connection.

    In HTTP, that can only be a reply for which the caller did not wait.
    """
    uses = Counter((call.node, call.peer, call.entry.source) for call in calls if "#" in call.entry.source)
    pools = Counter((node, peer) for (node, peer, _), number in uses.items() if number > 1)
    slow = {call.entry.source for call in calls if call.time_ns - call.sent_ns > LATE_NS}
    is_waiting: dict[str, bool] = {}
    for call in (call for call in calls if "#" in call.entry.source and call.words != _CONNECT):
        call.follows_unanswered = is_waiting.get(call.entry.source, False)
        is_waiting[call.entry.source] = not call.entry.reply
        has_state = " HTTP/1." not in call.entry.text or call.entry.source in slow
        if pools[call.node, call.peer] > 1 and has_state and call.node != CLIENT:
            call.connection = call.entry.source.rpartition("#")[2]


def _with_broadcasts_joined(calls: Iterable[Call]) -> list[Call]:
    kept: list[Call] = []
    latest: dict[object, Call] = {}
    for call in calls:
        content = call.node, call.words, call.reply, call.fate
        first = latest.get(content)
        is_at_once = first and call.time_ns - first.sent_ns <= _BROADCAST_NS and not call.resumed_ns
        if first and is_at_once and {call.node, call.peer}.isdisjoint(first.peers):
            first.peers.append(call.peer)
            first.connection = ""
        else:
            latest[content] = call
            kept.append(call)
    return kept
