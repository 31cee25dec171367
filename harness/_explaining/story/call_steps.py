"""Tells of one call in a sentence, with what the recording says became of it."""

from __future__ import annotations

import re

from splitbrain.harness._explaining.story.calls import CONNECT, TASK_NS, Call
from splitbrain.harness._explaining.story.case import Case
from splitbrain.harness._explaining.story.clues import token_pattern
from splitbrain.harness._explaining.story.quoting import quoted
from splitbrain.harness._explaining.story.steps import Step
from splitbrain.harness._explaining.story.words import capitalized
from splitbrain.harness.contracts.faults import Effect
from splitbrain.harness.running._timeline.entries import seconds
from splitbrain.harness.running._timeline.packets import CLIENT

_REQUEST_CHARS_MAX, _REPLY_CHARS_MAX = 72, 44
"""A request, its reply and what became of them fit two rows."""

_EMPTY_REPLIES = ("", "ok", "OK", "200 OK", "204 No Content", "one row", "200 OK true", "200 OK null")
_CLOSING = re.compile(r"(?:closed|reset) by (\S+) after ([\d.]+ m?s)")

_FATES = {
    "dropped": "which is lost",
    "lost": "which is lost",
    "the node was down": "but {peer} is down",
    "reached a closed socket": "but {peer} has closed the connection",
    "the connection was closed": "but the connection is closed",
    "never arrived": "which has not arrived by {end}",
}
"""The words for the recorded outcomes of an undelivered request. A recording ends soon after its violation."""


def call_step(case: Case, call: Call, *, is_at_reply: bool = False, remark: str = "") -> Step:
    """Tells of a call when it took effect: a late request when it arrives, and a slow reply when it returns."""
    time_ns, sentence = _told(case, call, is_at_reply=is_at_reply)
    is_own_step = call.hit is not None and not call.hit.has(Effect.RESTARTS)
    fault = call.hit.id if call.hit and is_own_step else ""
    is_trouble = call.is_disturbed and (is_own_step or call.hit is None or call.entry.is_error)
    return Step(time_ns, f"{sentence}{remark}.", call.node, call.peer, is_trouble, fault)


def _told(case: Case, call: Call, *, is_at_reply: bool) -> tuple[int, str]:
    entry, peer, end_ns = call.entry, call.peer, case.subject.end_ns
    node = ("the test" if case.subject.is_test else "a client") if call.node == CLIENT else call.node
    opening = capitalized(node) if call.node == CLIENT else node
    request = quoted(call.text, _REQUEST_CHARS_MAX, case.wanted)
    reply = quoted(call.reply, _REPLY_CHARS_MAX, case.wanted) + _sharing(call)
    sending, sent = f"{opening} sends {peer} {request}", seconds(call.time_ns)
    if call.text == CONNECT:
        return call.time_ns, f"{opening} {'fails' if entry.is_error else 'is slow'} to connect to {peer}"
    if entry.arrived_ns is None:
        return call.time_ns, sending + _fate(call, end_ns)
    if call.pause:
        return call.time_ns, f"{sending}, which waits there until {peer} resumes at {seconds(call.pause.end_ns)}"
    if call.is_late and entry.arrived_ns > end_ns:
        return call.time_ns, f"{sending}, which arrives only at {seconds(entry.arrived_ns)}"
    if call.is_late:
        answer = f", and replies {reply}" if _has_result(case, call) else ""
        return entry.arrived_ns, f"{peer} only now gets {request}, sent by {node} at {sent}{answer}{_closing(call)}"
    if entry.is_error and entry.answered_ns is None and call.reply:
        return call.time_ns, f"{sending}; {peer} replies {reply}, but {node} does not get that{_closing(call)}"
    if entry.is_error and entry.answered_ns is None:
        return call.time_ns, f"{sending}, and gets no reply{_closing(call)}"
    result = f", and gets {reply}" if _has_result(case, call) and entry.answered_ns else ""
    if call.is_stalled:
        stalling = f"{sending}, and its thread stalls until {seconds(call.hit.end_ns if call.hit else call.end_ns)}"
        return call.time_ns, f"{stalling}; the reply is {reply}" if result else stalling
    is_long_poll = _brings_subject(case, call) and call.end_ns - call.time_ns > TASK_NS
    if entry.answered_ns and (is_at_reply or is_long_poll or (call.is_delayed and (call.hit or not call.is_change))):
        return entry.answered_ns, f"{opening} gets {reply} from {peer}, in reply to {request} of {sent}"
    return call.time_ns, sending + result


def _sharing(call: Call) -> str:
    """Says that a reply cannot be attributed to its call alone."""
    if not (call.reply and call.unanswered):
        return ""
    requests = "an earlier request" if call.unanswered == 1 else f"{call.unanswered} earlier requests"
    return f" (which may also answer {requests} on that connection)"


def _fate(call: Call, end_ns: int) -> str:
    if call.hit and call.hit.resolved.get("behaviour") == "lose-request":
        return ", which is lost"
    fates = (words for outcome, words in _FATES.items() if call.entry.outcome.startswith(outcome))
    return "".join(f", {words.format(peer=call.peer, end=seconds(end_ns))}" for words in fates)


def _closing(call: Call) -> str:
    """Says that the caller did not wait for the end of a call."""
    closing = _CLOSING.search(call.entry.outcome)
    return f"; {call.node} closed the connection after {closing[2]}" if closing and closing[1] == call.node else ""


def _brings_subject(case: Case, call: Call) -> bool:
    """Returns whether only the reply of a call contains the subject."""
    if call not in case.trail.carriers:
        return False
    return case.wanted[0] in call.reply and not token_pattern(case.wanted[0]).search(call.text)


def _has_result(case: Case, call: Call) -> bool:
    """Returns whether a reply says more than that its request was handled."""
    if call.is_read or call.is_rejected or _brings_subject(case, call):
        return bool(call.reply)
    result = call.reply.removeprefix("200 OK ")
    is_echo = len(result) > 1 and result in quoted(call.text, _REQUEST_CHARS_MAX, case.wanted)
    return call.reply not in _EMPTY_REPLIES and not is_echo and (result[:1] in "[{" or len(result) <= _REPLY_CHARS_MAX)
