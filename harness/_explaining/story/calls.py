"""The exchanges of a run as a story needs them: without framing, and with the faults that hit them."""

from __future__ import annotations

import re
from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from functools import cached_property
from operator import attrgetter

from splitbrain.harness._explaining.story.clues import stem, values_in, words_in
from splitbrain.harness.contracts.dependencies import CLIENTS
from splitbrain.harness.contracts.faults import Effect, FaultSpan
from splitbrain.harness.judging._failures.log_text import outline
from splitbrain.harness.running._timeline.entries import Entry
from splitbrain.harness.running._timeline.exchanges import IDLE
from splitbrain.harness.running._timeline.packets import CLIENT
from splitbrain.harness.running._timeline.unframing.reader import words_of

LATE_NS = 100_000_000
"""The delay from which the arrival of a message is an event of its own."""

TASK_NS = 50_000_000
"""The longest pause between two calls that a node makes for one piece of work."""

_HIT_NS = 1_000_000_000
"""The longest time from the start of a request to the record of the fault that hit it."""

RECORDING_NS = 1_000_000
"""A stalled thread resumes up to this long before the end of its fault is recorded."""

_TABLE = re.compile(r'\b(?:FROM|INTO|UPDATE) ["`]?(\w+)', re.IGNORECASE)
_RESOURCE = re.compile(r"^\w+ (?:/api)?(?:/v\d+)?\W*([A-Za-z_]+)")
_READ = re.compile(r"(?:[HM]?GET|HGETALL|EXISTS|HEAD|SELECT|XREAD\w*) |\W+type\W+(?:read|get)", re.IGNORECASE)
_WORD = re.compile(r"\W*\w*\W*")
_ERROR = re.compile(r"5\d\d [A-Z]|ERR")
_REFUSAL = re.compile(r"4\d\d [A-Z]")
_ATTEMPT = re.compile(r"""((?:idempotency[\w-]*|request[-_]?id|nonce|attempt)["']?[:=] ?["']?)([\w.:-]+)""", re.I)
"""Matches a field that may differ between two attempts at one request."""

_BODY = re.compile(r" [\[{]")
_KIND_CHARS = 80

_TIME = attrgetter("time_ns")


@dataclass(eq=False)
class Call:
    """An exchange. `hit` is the fault that was aimed at it."""

    time_ns: int
    entry: Entry
    text: str
    reply: str
    hit: FaultSpan | None = None

    @cached_property
    def values(self) -> frozenset[str]:
        return values_in(f"{self.text} {self.reply}") - {self.entry.node, self.entry.peer}

    @cached_property
    def words(self) -> frozenset[str]:
        return words_in(f"{self.text} {self.reply}")

    @cached_property
    def request(self) -> tuple[str, str]:
        """A key that is equal for a request and its repeats, even those to another replica."""
        return role_of(self.entry.peer), _ATTEMPT.sub(r"\1", self.text)

    def difference_from(self, repeated: Call) -> str:
        """Describes what differs from the call that this one repeats, if anything."""
        fields = zip(_ATTEMPT.findall(self.text), _ATTEMPT.findall(repeated.text), strict=False)
        changed = [(name.strip("\"':= "), new, old) for (name, new), (_, old) in fields if new != old]
        return ", ".join(f"{name} {new} instead of {old}" for name, new, old in changed)

    @cached_property
    def kind(self) -> tuple[str, str]:
        """A key that is equal for requests that differ only in their values and bodies."""
        return self.request[0], outline(_BODY.split(self.request[1][:_KIND_CHARS], maxsplit=1)[0] or self.text)

    @cached_property
    def subject(self) -> str:
        """The table, resource or kind of key that the request addresses."""
        found = _TABLE.search(self.text) or _RESOURCE.match(self.text)
        return stem(found[1]) if found else ""

    @property
    def place(self) -> tuple[str, str]:
        return self.entry.peer, self.subject

    @property
    def connection(self) -> tuple[str, str, str]:
        return self.entry.node, self.entry.peer, self.entry.source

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

    @cached_property
    def is_disturbed(self) -> bool:
        return bool(self.hit or self.entry.is_error or self.is_late or self.is_rejected)

    @property
    def end_ns(self) -> int:
        """The time of the call's last effect."""
        resumed_ns = self.hit.end_ns - RECORDING_NS if self.hit and self.is_stalled else 0
        return max(self.time_ns, self.entry.arrived_ns or 0, self.entry.answered_ns or 0, resumed_ns)


def calls_of(entries: Iterable[Entry], faults: Iterable[FaultSpan], load_start_ns: int) -> list[Call]:
    """Returns the calls since the start of the run, in order. Older runs have no plain texts."""
    calls = [
        Call(one.time_ns, one, one.plain_text or words_of(one.text), one.plain_reply or words_of(one.reply))
        for one in entries
        if one.time_ns is not None and one.time_ns >= 0 and one.text != IDLE
    ]
    calls.sort(key=_TIME)
    for fault in faults:
        if call := _hit_by(fault, calls, load_start_ns):
            call.hit = fault
    return calls


def role_of(node: str) -> str:
    """Returns a name that the replicas of a node share."""
    return node.rstrip("0123456789")


def between(calls: Sequence[Call], start_ns: int, end_ns: int) -> Sequence[Call]:
    return calls[bisect_left(calls, start_ns, key=_TIME) : bisect_right(calls, end_ns, key=_TIME)]


def nested_in(outer: Call, calls: Sequence[Call]) -> list[Call]:
    """Returns the calls that the callee of `outer` made before its reply arrived."""
    during = between(calls, outer.time_ns + 1, outer.entry.answered_ns or outer.time_ns)
    return [call for call in during if call.entry.node == outer.entry.peer]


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

    return max((call for call in near if (call.entry.node, call.entry.peer) == link), key=fit, default=None)
