"""The facts about what a subject never got. They count only if the same search finds it for similar subjects."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence

from splitbrain.harness._explaining.story.calls import Call, between, role_of
from splitbrain.harness._explaining.story.inquiry import Inquiry
from splitbrain.harness._explaining.story.steps import Fact, Step, Weight
from splitbrain.harness._explaining.story.trail import Mention, Trail
from splitbrain.harness._explaining.story.words import quoted
from splitbrain.harness.running._timeline.unframing.reader import CHARS_MAX

_CHARS_MAX = 100
_MISSING_MAX = 2

USUAL_SHARE = 0.5
"""A request is usual if more than this share of the similar subjects got it. Faults have cut some of them short too."""


def absence_facts(inquiry: Inquiry) -> Iterator[Fact]:
    """Yields the first requests between two kinds of nodes that similar subjects got, but this one did not."""
    subject, own = inquiry.subject, inquiry.trail
    if not own.mentions or (subject.write and not subject.is_unique):
        return
    sent, since_ns = {call.kind for call in own.calls}, own.calls[0].time_ns
    examples: dict[tuple[str, str], tuple[Mention, Trail]] = {}
    counts: Counter[tuple[str, str]] = Counter()
    for trail in sorted(inquiry.similar, key=lambda trail: not trail.mentions or trail.calls[0].time_ns < since_ns):
        stages = (stage for stage in reversed(trail.stages) if role_of(stage.sender) != role_of(stage.receiver))
        passed_on = {mention.call.kind: mention for mention in stages}
        counts.update(passed_on.keys())
        for kind, mention in sorted(passed_on.items(), key=lambda item: item[1].call.time_ns):
            examples.setdefault(kind, (mention, trail))
    usual = [kind for kind in examples if counts[kind] > max(1, USUAL_SHARE * len(inquiry.similar))]
    since = between(inquiry.records.calls, since_ns, subject.end_ns)
    for kind in [kind for kind in usual if kind not in sent][:_MISSING_MAX]:
        mention, trail = examples[kind]
        if _is_legible(inquiry, [call for call in since if call.kind == kind]):
            node, peer, call = mention.call.entry.node, mention.call.entry.peer, mention.call
            request = quoted(call.text, _CHARS_MAX, mention.excerpt if mention.is_in_request else "")
            time_ns = call.time_ns
            if not since_ns <= time_ns <= subject.end_ns:
                time_ns = subject.end_ns - 1
                sentence = f"{node} has sent {peer} no request for {own.name} like {request} for {trail.name}."
            elif mention.is_in_request:
                sentence = f"{node} sends {peer} {request} for {trail.name}, but no such request for {own.name}."
            else:
                sentence = f"{node} gets {trail.name} from {peer} with {request}, but never {own.name}."
            yield Fact(Weight.DIFFERENCE, Step(time_ns, sentence, node, peer, is_trouble=True))


def never_reached(inquiry: Inquiry, node: str) -> bool:
    """Returns whether no message brought a value to a node. The same search must find others on their way there."""
    if node in inquiry.reached_ns or not inquiry.subject.is_unique:
        return False
    receivers = {role_of(mention.receiver) for trail in inquiry.similar for mention in trail.mentions}
    since = between(inquiry.records.calls, inquiry.subject.start_ns, inquiry.subject.end_ns)
    arrived = [call for call in since if node in (call.entry.node, call.entry.peer) and call.entry.arrived_ns]
    return role_of(node) in receivers and _is_legible(inquiry, arrived)


def _is_legible(inquiry: Inquiry, calls: Sequence[Call]) -> bool:
    """Returns whether a search of some calls can show an absence."""
    is_cut = any(max(len(call.text), len(call.reply)) >= CHARS_MAX for call in calls)
    return not (inquiry.records.has_gaps or is_cut)
