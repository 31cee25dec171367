"""Tells of one call in a sentence, with what went wrong and the fault behind that."""

from __future__ import annotations

from splitbrain.harness._explaining.story.calls import Call
from splitbrain.harness._explaining.story.inquiry import Inquiry
from splitbrain.harness._explaining.story.steps import Fact, Harm, Hit, Step, Weight
from splitbrain.harness._explaining.story.trail import Mention
from splitbrain.harness._explaining.story.words import quoted
from splitbrain.harness.running._timeline.entries import seconds
from splitbrain.harness.running._timeline.packets import CLIENT

_REQUEST_CHARS_MAX, _REPLY_CHARS_MAX = 60, 46
SHORT_CHARS_MAX = 28
"""The room for a quotation that need not show the subject."""

_EMPTY_REPLIES = ("", "ok", "OK", "200 OK", "204 No Content", "one row", "200 OK true", "200 OK null")


def call_fact(inquiry: Inquiry, mention: Mention, weight: Weight, *, is_same: bool = False) -> Fact:
    """Tells of a call, and of what went wrong with it. A late request is told when it arrives."""
    call, end_ns = mention.call, inquiry.subject.end_ns
    node, peer, fault = call.entry.node, call.entry.peer, inquiry.records.disturber(call)
    request, reply = _quotations(mention)
    sender = "A client" if node == CLIENT else node
    time_ns, sentence = call.time_ns, f"{sender} sends {peer} {'the same request' if is_same else request}"
    arrived_ns, answered_ns = call.entry.arrived_ns, call.entry.answered_ns
    if arrived_ns is None and call.entry.is_error:
        sentence += ", which never arrives"
    elif call.is_late and arrived_ns and arrived_ns > end_ns:
        sentence += f", which arrives only at {seconds(arrived_ns)}"
    elif call.is_late and arrived_ns:
        time_ns, sentence = arrived_ns, f"{peer} only now gets {request}, which {node} sent at {seconds(call.time_ns)}"
    elif call.entry.is_error and answered_ns is None:
        sentence += f"; {peer} handles it, but the reply is lost" if call.reply else ", and gets no reply"
    elif call.hit and call.is_stalled:
        sentence += f", and stalls until {seconds(call.end_ns)}"
    elif fault and inquiry.records.pause_before(call):
        sentence += ", just after its pause"
    elif fault and call.is_delayed:
        sentence += f"; the reply {reply} comes only at {seconds(call.end_ns)}"
    elif not mention.is_in_request:  # a poll takes effect when it returns
        time_ns, sentence = call.end_ns, f"{sentence}, and gets {reply}"
    elif has_result(call):
        sentence += f", and gets {reply}"
    step = Step(time_ns, f"{sentence}.", node, peer, bool(fault or call.is_disturbed), call.hit.id if call.hit else "")
    if fault is None:
        return Fact(weight, step)
    verb = "delayed" if answered_ns or call.is_late else "interrupted" if arrived_ns else "blocked"
    is_carrying = inquiry.subject.is_unique and mention.is_in_request and mention in inquiry.trail.mentions
    message = f"the message with {inquiry.name}" if is_carrying else quoted(call.text, SHORT_CHARS_MAX)
    deed = f"{verb} {message} from {node} to {peer}"
    return Fact(weight, step, Hit(fault, Harm.AIMED if call.hit else Harm.DISTURBED, deed))


def has_result(call: Call) -> bool:
    """Returns whether a reply says more than that its request was handled."""
    result = call.reply.removeprefix("200 OK ")
    is_echo = not call.is_read and len(result) > 1 and result in call.text
    return call.reply not in _EMPTY_REPLIES and not is_echo


def _quotations(mention: Mention) -> tuple[str, str]:
    """Quotes a request and its reply. If the reply has the subject, the request gets what is left of a row."""
    call = mention.call
    if mention.is_in_request:
        request = quoted(call.text, _REQUEST_CHARS_MAX, mention.excerpt)
        return request, quoted(call.reply, _REPLY_CHARS_MAX, mention.excerpt)
    reply = quoted(call.reply, _REPLY_CHARS_MAX, mention.excerpt)
    return quoted(call.text, max(SHORT_CHARS_MAX, _REQUEST_CHARS_MAX - len(reply))), reply
