"""The facts about the operations of a proof, and about the requests that were made to answer them."""

from __future__ import annotations

from collections.abc import Iterator

from splitbrain.harness._explaining.story.absence_facts import never_reached
from splitbrain.harness._explaining.story.call_facts import call_fact
from splitbrain.harness._explaining.story.calls import LATE_NS, between
from splitbrain.harness._explaining.story.inquiry import Inquiry
from splitbrain.harness._explaining.story.steps import Fact, Step, Weight
from splitbrain.harness._explaining.story.subject import Cited, change_of
from splitbrain.harness._explaining.story.trail import Mention
from splitbrain.harness._explaining.story.words import capitalized, joined
from splitbrain.harness.running._timeline.accesses import Access
from splitbrain.harness.running._timeline.packets import CLIENT

_CALLS_MAX = 2

_ANSWER_NS = 2_000_000
"""An answer takes up to this long to reach its client."""

_PROMPT_NS = 10_000_000
"""A node reacts to a message within this time."""


def operation_facts(inquiry: Inquiry) -> Iterator[Fact]:
    subject = inquiry.subject
    if write := subject.write:
        yield from _of_write(inquiry, write)
    for cited in subject.cited:
        sentence = cited.sentence + _source(inquiry, cited) * cited.is_needed
        step = Step(cited.end_ns, f"{sentence}.", cited.node, CLIENT, cited.is_wrong)
        yield Fact(Weight.PROOF if cited.is_needed else Weight.CONTEXT, step)
        if cited.is_needed:
            yield from _made_for(inquiry, cited)
    if older := subject.older:
        step = Step(older.end_ns, f"{older.node} acknowledges {change_of(older)}.", older.node, CLIENT)
        yield Fact(Weight.ROUTINE, step if older.is_ok else None)


def _of_write(inquiry: Inquiry, write: Access) -> Iterator[Fact]:
    """A quick write needs no step for its request."""
    change, node = change_of(write), write.node
    is_slow = write.end_ns - write.start_ns > LATE_NS
    if write.has_failed:
        yield Fact(Weight.PROOF, Step(write.end_ns, f"{node} reports that {change} has failed.", node, CLIENT))
    elif not write.is_ok:
        sentence = f"{capitalized(change)} begins on {node}, and is not acknowledged in time."
        yield Fact(Weight.PROOF, Step(write.start_ns, sentence, CLIENT, node))
    else:
        step = Step(write.end_ns, f"{node} acknowledges {change}{_spread(inquiry, write)}.", node, CLIENT)
        yield Fact(Weight.PROOF, step)
    if is_slow and (write.is_ok or write.has_failed):
        yield Fact(Weight.DIFFERENCE, Step(write.start_ns, f"{capitalized(change)} begins on {node}.", CLIENT, node))
        yield from _end_of_wait(inquiry, write)


def _spread(inquiry: Inquiry, write: Access) -> str:
    """Names the nodes that had a value at its acknowledgement, if similar values reached more of them."""
    holders = sorted(node for node, time_ns in inquiry.reached_ns.items() if time_ns <= write.end_ns)
    usual = max((len(trail.destinations) for trail in inquiry.similar), default=0)
    if not inquiry.subject.is_unique or inquiry.records.has_gaps or usual <= len(holders):
        return ""
    return f", which has reached only {joined(holders)}" if len(holders) > 1 else ", which no other node has"


def _end_of_wait(inquiry: Inquiry, write: Access) -> Iterator[Fact]:
    """Yields the message after which a node ended a slow write, unless that write's own messages explain the wait."""
    if any(write.end_ns - _PROMPT_NS <= call.end_ns <= write.end_ns for call in inquiry.trail.calls):
        return
    recent = between(inquiry.records.calls, write.end_ns - _PROMPT_NS, write.end_ns)
    received = [call for call in recent if call.entry.peer == write.node and call.entry.node != CLIENT]
    for call in received[:1]:
        yield call_fact(inquiry, Mention(call), Weight.CONTEXT)


def _source(inquiry: Inquiry, cited: Cited) -> str:
    """Says that a node answered a read from its own state, or that the value never came to the node that answered."""
    lacking = [node for node in inquiry.answering[:1] if cited.is_wrong and never_reached(inquiry, node)]
    absence = f"; no message had brought {inquiry.name} to {lacking[0]}" if lacking else ""
    calls = inquiry.records.calls
    during = between(calls, cited.start_ns, cited.end_ns)
    if not (cited.is_read and during and any(call.entry.node == cited.node for call in calls)):
        return absence
    own = [call.entry for call in during if CLIENT not in (call.entry.node, call.entry.peer)]
    if not any(entry.node == cited.node for entry in own):
        return f", without asking another node{absence}"
    arrivals_ns = [entry.answered_ns for entry in own if entry.node == cited.node]
    arrivals_ns += [entry.arrived_ns for entry in own if entry.peer == cited.node]
    has_heard = any(time_ns and time_ns <= cited.end_ns for time_ns in arrivals_ns)
    return absence if has_heard else f", without a reply from another node{absence}"


def _made_for(inquiry: Inquiry, cited: Cited) -> Iterator[Fact]:
    """Yields the last calls that were answered in time, one of each kind to each node."""
    calls = [call for call in inquiry.made_for(cited) if call.end_ns <= cited.end_ns]
    if cited.is_wrong and len(calls) > 1:  # a last reply with the subject may have come after the node's answer
        having = inquiry.trail.calls if inquiry.name else []
        calls = [call for call in calls if call not in having or call.end_ns < cited.end_ns - _ANSWER_NS]
    answered = {(call.entry.peer, call.kind): call for call in reversed(calls)}
    for place, call in enumerate(sorted(answered.values(), key=lambda call: call.time_ns)[-_CALLS_MAX:][::-1]):
        weight = Weight.DIFFERENCE if cited.is_wrong and place == 0 else Weight.CONTEXT
        yield call_fact(inquiry, Mention(call, is_in_request=not (cited.is_read and call.reply)), weight)
