"""The exchanges of a run as a story needs them: without framing, and with the faults that hit them."""

from __future__ import annotations

import re
from bisect import bisect_left, bisect_right
from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from functools import cached_property
from operator import attrgetter

from splitbrain.harness._explaining.story.clues import token_pattern, values_in, words_in
from splitbrain.harness._explaining.story.fault_names import nodes_of
from splitbrain.harness.contracts.dependencies import CLIENTS
from splitbrain.harness.contracts.faults import Effect, FaultSpan
from splitbrain.harness.judging._failures.log_text import outline
from splitbrain.harness.running._timeline.entries import Entry
from splitbrain.harness.running._timeline.exchanges import IDLE
from splitbrain.harness.running._timeline.packets import CLIENT
from splitbrain.harness.running._timeline.unframing.reader import CHARS_MAX, words_of
from splitbrain.harness.running._timeline.value_search import is_counter

LATE_NS = 100_000_000
"""The delay from which the arrival of a message is an event of its own."""

TASK_NS = 50_000_000
"""The longest pause between two calls that a node makes for one piece of work."""

_HIT_NS = 1_000_000_000
"""The longest time from the start of a request to the record of the fault that hit it."""

CUT = "…"
"""The end of a text of which only the beginning was recorded."""

CONNECT = "(connect)"
"""The text of an attempt to connect that failed or was slow."""

RECORDING_NS = 1_000_000
"""A stalled thread resumes up to this long before the end of its fault is recorded."""

_READ = re.compile(r"(?i)(?:[HM]?GET|HGETALL|SMEMBERS|[LZ]RANGE|EXISTS|HEAD|SELECT|XREAD\w*) |\W+type\W+(?:read|get)")
_WORD = re.compile(r"\W*\w*\W*")
_ERROR = re.compile(r"5\d\d [A-Z]|ERR")
_REFUSAL = re.compile(r"4\d\d [A-Z]")
_ATTEMPT = re.compile(r"""((?:idempotency[\w-]*|request[-_]?id|nonce|attempt)["']?[:=] ?["']?)[\w.:-]+""", re.I)
"""Matches a field that may differ between two attempts at one request."""

_BODY = re.compile(r" [\[{]")
_KIND_CHARS = 80

_TIME = attrgetter("time_ns")


@dataclass(eq=False)
class Call:
    """An exchange. `hit` is the fault that was aimed at it, and `pause` one that kept its receiver from handling it.

    `unanswered` counts the requests just before it on its connection that got no reply. Its reply may be theirs too.
    """

    time_ns: int
    entry: Entry
    text: str
    reply: str
    hit: FaultSpan | None = None
    pause: FaultSpan | None = None
    unanswered: int = 0

    @property
    def node(self) -> str:
        return self.entry.node

    @property
    def peer(self) -> str:
        return self.entry.peer

    @cached_property
    def values(self) -> frozenset[str]:
        return values_in(f"{self.text} {self.reply}") - {self.node, self.peer}

    @cached_property
    def words(self) -> frozenset[str]:
        return words_in(f"{self.text} {self.reply}")

    @cached_property
    def request(self) -> tuple[str, str]:
        """A key that is equal for a request and its repeats, even those to another replica."""
        return role_of(self.peer), _ATTEMPT.sub(r"\1", self.text)

    @property
    def attempt(self) -> set[tuple[str, str]]:
        """The names and values of the fields that may differ between two attempts at one request."""
        return {(field[1].rstrip("\"':= "), field[0]) for field in _ATTEMPT.finditer(self.text)}

    @cached_property
    def kind(self) -> tuple[str, str]:
        """A key that is equal for requests that differ only in their values and bodies."""
        return self.request[0], outline(_BODY.split(self.request[1][:_KIND_CHARS], maxsplit=1)[0] or self.text)

    @property
    def target(self) -> tuple[str, ...]:
        """The receiver's role, and the path or key that follows the request's command."""
        return role_of(self.peer), *self.text.split(" ", 2)[1:2]

    @property
    def connection(self) -> tuple[str, str, str]:
        return self.node, self.peer, self.entry.source

    @property
    def is_internal(self) -> bool:
        """Whether the call goes from one node to another."""
        return CLIENT not in (self.node, self.peer) and self.node != self.peer

    @property
    def is_among_replicas(self) -> bool:
        return role_of(self.node) == role_of(self.peer)

    @property
    def is_read(self) -> bool:
        return bool(_READ.match(self.text))

    @property
    def is_change(self) -> bool:
        """Whether the request may change data. A single word, such as COMMIT, names none."""
        return not (self.is_read or _WORD.fullmatch(self.text))

    @property
    def is_delayed(self) -> bool:
        return self.end_ns - self.time_ns > LATE_NS

    @property
    def is_late(self) -> bool:
        return (self.entry.arrived_ns or 0) - self.time_ns > LATE_NS

    @property
    def is_stalled(self) -> bool:
        return self.hit is not None and self.hit.has(Effect.PAUSES)

    @property
    def is_rejected(self) -> bool:
        """Whether the callee itself answered with an error."""
        return not self.hit and bool(_ERROR.match(self.reply))

    @property
    def is_handled(self) -> bool:
        """Whether the request arrived and was not rejected, even if the caller never learned that."""
        return self.entry.arrived_ns is not None and not (_ERROR.match(self.reply) or _REFUSAL.match(self.reply))

    @property
    def is_disturbed(self) -> bool:
        return bool(self.hit or self.pause or self.entry.is_error or self.is_late or self.is_rejected)

    @property
    def effect_ns(self) -> int:
        """The time at which the receiver could handle the request, or else that at which it was sent."""
        return self.pause.end_ns if self.pause else self.entry.arrived_ns or self.time_ns

    @property
    def end_ns(self) -> int:
        """The time of the call's last effect."""
        resumed_ns = self.hit.end_ns - RECORDING_NS if self.hit and self.is_stalled else 0
        return max(self.effect_ns, self.entry.answered_ns or 0, resumed_ns)


def calls_of(entries: Iterable[Entry], faults: Iterable[FaultSpan], load_start_ns: int) -> list[Call]:
    """Returns the calls since the start of the run, in order. Older runs have no plain texts."""
    calls = [
        Call(one.time_ns, one, _text(one.plain_text, one.text), _text(one.plain_reply, one.reply))
        for one in entries
        if one.time_ns is not None and one.time_ns >= 0 and one.text != IDLE
    ]
    calls = [call for call in calls if (call.node, call.text) != (CLIENT, CONNECT)]  # mostly probes of readiness
    calls.sort(key=_TIME)
    _count_unanswered(calls)
    for fault in faults:
        if call := _hit_by(fault, calls, load_start_ns):
            call.hit = fault
        elif fault.has(Effect.PAUSES) and "request" not in fault.resolved:
            _hold(between(calls, fault.start_ns - LATE_NS, fault.end_ns), fault)
    return calls


def _count_unanswered(calls: Iterable[Call]) -> None:
    waiting = Counter[tuple[str, str, str]]()
    for call in calls:
        if call.entry.source and call.text != CONNECT:
            call.unanswered = waiting[call.connection]
            waiting[call.connection] = 0 if call.entry.reply else call.unanswered + 1


def _text(plain: str, raw: str) -> str:
    return f"{plain} {CUT}" if len(plain) >= CHARS_MAX else plain or words_of(raw)


def role_of(node: str) -> str:
    """Returns a name that the replicas of a node share."""
    return node.rstrip("0123456789")


def with_key(calls: Iterable[Call], key: str | None) -> list[Call]:
    """Returns the calls between nodes whose requests mention a key."""
    if key is None:
        return []
    pattern = token_pattern(key)

    def has_key(text: str) -> bool:
        return any(not is_counter(text.encode(), found.start()) for found in pattern.finditer(text))

    return [call for call in calls if key in call.text and call.is_internal and has_key(call.text)]


def between(calls: Sequence[Call], start_ns: int, end_ns: int) -> Sequence[Call]:
    return calls[bisect_left(calls, start_ns, key=_TIME) : bisect_right(calls, end_ns, key=_TIME)]


def nested_in(outer: Call, calls: Sequence[Call]) -> list[Call]:
    """Returns the calls that the callee of `outer` made before its reply arrived."""
    during = between(calls, outer.time_ns + 1, outer.entry.answered_ns or outer.time_ns)
    return [call for call in during if call.node == outer.peer]


def _hold(calls: Sequence[Call], pause: FaultSpan) -> None:
    paused = nodes_of(pause)
    for call in calls:
        if call.peer in paused and pause.start_ns <= (call.entry.arrived_ns or -1) < pause.end_ns - RECORDING_NS:
            call.pause = pause


def _hit_by(fault: FaultSpan, calls: Sequence[Call], load_start_ns: int) -> Call | None:
    """Returns the call that a fault was aimed at. Only a sweep records the request's time, from the load's start."""
    if "request" not in fault.resolved:
        return None
    at_ns = load_start_ns + round(fault.draw["at_s"] * 1e9) if "at_s" in fault.draw else fault.injected_at_ns
    caller, callee = fault.resolved.get("caller"), fault.resolved.get("callee")
    link = CLIENT if caller == CLIENTS else caller, callee
    near = between(calls, at_ns - _HIT_NS, at_ns + 1)
    words = words_in(str(fault.resolved["request"]))

    def fit(call: Call) -> tuple[int, bool, int]:  # several threads may send at one instant
        return call.time_ns, call.entry.is_error or call.is_delayed, len(words & call.words)

    return max((call for call in near if (call.node, call.peer) == link), key=fit, default=None)
