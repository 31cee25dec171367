"""The facts about a subject's messages: those that were disturbed or repeated, and those that show its usual path."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence

from splitbrain.harness._explaining.story.absence_facts import USUAL_SHARE
from splitbrain.harness._explaining.story.call_facts import SHORT_CHARS_MAX, call_fact, has_result
from splitbrain.harness._explaining.story.calls import Call, between, role_of
from splitbrain.harness._explaining.story.inquiry import Inquiry
from splitbrain.harness._explaining.story.steps import Fact, Step, Weight
from splitbrain.harness._explaining.story.trail import Mention, Trail
from splitbrain.harness._explaining.story.words import quoted, with_short_ids
from splitbrain.harness.contracts.faults import Effect
from splitbrain.harness.running._timeline.accesses import Access
from splitbrain.harness.running._timeline.entries import seconds

_LATEST_MAX = 50

_SENDS_MAX = 3
"""A change that is sent more often without a failure is a habit, such as a heartbeat."""

_BROADCAST_NS = 10_000_000
"""Equal messages within this time go to several replicas, and are no retries."""


def disturbance_facts(inquiry: Inquiry) -> Iterator[Fact]:
    for mention, previous in zip(inquiry.disturbed, [None, *inquiry.disturbed], strict=False):
        is_same = previous is not None and _is_told_just_before(inquiry, previous.call, mention.call)
        yield call_fact(inquiry, mention, Weight.HIT, is_same=is_same)
    yield from _repeats(inquiry)


def _is_told_just_before(inquiry: Inquiry, previous: Call, call: Call) -> bool:
    """Returns whether two calls are one broadcast, whose first step has the time at which it was sent."""
    is_broadcast = previous.text == call.text and 0 <= call.time_ns - previous.time_ns <= _BROADCAST_NS
    return is_broadcast and not (previous.is_late and (previous.entry.arrived_ns or 0) <= inquiry.subject.end_ns)


def _repeats(inquiry: Inquiry) -> Iterator[Fact]:
    """Yields the first change that was handled twice, preferably after a disturbance."""
    changes = [mention for mention in inquiry.trail.mentions if mention.call.is_change and mention.call.is_handled]
    counts = Counter(mention.call.request for mention in changes)
    latest: dict[tuple[str, str], Mention] = {}
    unanswered: dict[tuple[str, str], Mention] = {}
    pairs = []
    for mention in changes:
        call, earlier = mention.call, latest.get(mention.call.request)
        latest[call.request] = mention
        if (batch := unanswered.get(call.kind)) and _has_grown(batch.call, call):
            earlier = batch
        if call.entry.is_error:
            unanswered[call.kind] = mention
        if earlier is None or earlier.call.entry.peer == call.entry.node:
            continue
        is_retry = earlier.call.is_disturbed and call.time_ns - earlier.call.time_ns > _BROADCAST_NS
        is_rare = inquiry.name and counts[call.request] <= _SENDS_MAX and earlier.call.entry.peer == call.entry.peer
        if is_retry or (is_rare and not _is_usually_repeated(inquiry.similar, call)):
            pairs.append((earlier, mention))
    pairs.sort(key=lambda pair: (not pair[0].is_in_request, not pair[0].call.is_disturbed))
    for earlier, later in pairs[:1]:
        first, call = earlier.call, later.call
        sentence = f"{call.entry.node} sends {call.entry.peer} the same request as at {seconds(first.time_ns)}"
        if call.text != first.text:
            sentence += f", but with {with_short_ids(call.difference_from(first)) or 'more data'}"
        if has_result(call):
            sentence += f", and gets {quoted(call.reply, SHORT_CHARS_MAX)}"
        yield call_fact(inquiry, earlier, Weight.DIFFERENCE)
        time_ns = max(call.time_ns, first.time_ns + 1)  # the network duplicates a message at once
        step = Step(time_ns, f"{sentence}.", call.entry.node, call.entry.peer, is_trouble=first.is_disturbed)
        yield Fact(Weight.HIT if first.is_disturbed else Weight.DIFFERENCE, step)


def _has_grown(batch: Call, call: Call) -> bool:
    """Returns whether a call sends a list again, with more items."""
    items = batch.text.rstrip("]}")
    return items != batch.text and call.entry.node == batch.entry.node and call.text.startswith(items)


def _is_usually_repeated(similar: Sequence[Trail], call: Call) -> bool:
    repeating = 0
    for trail in similar:
        counts = Counter((other.entry.peer, other.request) for other in trail.calls if other.kind == call.kind)
        repeating += max(counts.values(), default=0) > 1
    return repeating > USUAL_SHARE * len(similar)


def path_facts(inquiry: Inquiry) -> Iterator[Fact]:
    """Yields one call of each kind: the first, or the nearest to a disturbance. Changes matter more than reads."""
    if not (inquiry.name or inquiry.subject.is_test):
        return
    own, write, disturbed = list(inquiry.trail.mentions), inquiry.subject.write, inquiry.disturbed
    own += (Mention(call) for call in inquiry.followers if call.values)
    if write:
        own += map(Mention, _beside_write(inquiry, write))
    elif disturbed:
        own.sort(key=lambda other: abs(other.call.time_ns - disturbed[0].call.time_ns))
    kinds: dict[object, Mention] = {}
    for mention in own:
        if mention.sender != mention.receiver:
            kinds.setdefault(mention.call.kind, mention)
    for mention in kinds.values():
        is_among_replicas = role_of(mention.sender) == role_of(mention.receiver)
        if not mention.call.is_read:
            yield call_fact(inquiry, mention, Weight.ROUTINE if is_among_replicas else Weight.CONTEXT)
        elif not write:
            yield call_fact(inquiry, mention, Weight.ROUTINE)
    if not inquiry.subject.cited:
        latest = inquiry.trail.mentions[::-1][:_LATEST_MAX]
        yield from (call_fact(inquiry, last, Weight.CONTEXT) for last in latest[:1])
        yield from (call_fact(inquiry, mention, Weight.ROUTINE) for mention in latest if mention.call.is_change)
    if any(fault.has(Effect.SKEWS) for fault in inquiry.records.faults):  # the two may carry timestamps
        yield from (call_fact(inquiry, mention, Weight.ROUTINE) for mention in inquiry.older.stages[:1])


def _beside_write(inquiry: Inquiry, write: Access) -> list[Call]:
    """Returns the changes to other services that a write made before its commit, with that commit."""
    own = [call for call in inquiry.trail.calls if call.entry.node == write.node and call.time_ns <= write.end_ns]
    during = between(inquiry.records.calls, own[0].time_ns + 1, write.end_ns) if own else []
    commit = next((call for call in during if call.connection == own[0].connection and not call.values), None)
    if commit is None:
        return []
    others = (call for call in inquiry.made_for(write) if call.entry.peer != commit.entry.peer and call.is_change)
    first = next((call for call in others if own[0].time_ns < call.time_ns < commit.time_ns), None)
    return [first, commit] if first else []
