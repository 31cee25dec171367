"""The facts about the faults that stopped the nodes of a subject, or that affected them meanwhile."""

from __future__ import annotations

import re
from collections.abc import Iterator

from splitbrain.harness._explaining.story.call_facts import call_fact
from splitbrain.harness._explaining.story.calls import TASK_NS, between, role_of
from splitbrain.harness._explaining.story.inquiry import Inquiry
from splitbrain.harness._explaining.story.records import nodes_of
from splitbrain.harness._explaining.story.steps import Fact, Harm, Hit, Step, Weight
from splitbrain.harness._explaining.story.trail import Mention
from splitbrain.harness._explaining.story.words import joined, shortened
from splitbrain.harness.contracts.faults import Effect, FaultSpan
from splitbrain.harness.running._timeline.entries import seconds
from splitbrain.harness.running._timeline.history_entries import fault_words
from splitbrain.harness.running._timeline.packets import CLIENT

_CHARS_MAX = 120
_LAST_CHANGES_MAX = 2
_VERB = re.compile(r"^\w+|(?<= and )[a-z]+(?= (?:the|it) )")
_PARAMETERS = re.compile(r" \((?:\w+ [^()]*)\)$")


def fault_facts(inquiry: Inquiry) -> Iterator[Fact]:
    """Yields the reasons to suspect faults, the strongest first."""
    subject, name = inquiry.subject, inquiry.name
    for node in inquiry.nodes:
        if name and node not in inquiry.reached_ns:
            continue
        stops = inquiry.stops(node)
        has_answered = node in inquiry.answering or any(cited.node == node for cited in subject.cited)
        harm = Harm.STOPPED if has_answered or (name and not subject.write) else Harm.STOPPED_OTHER
        for stop in stops[:2] if name else stops[::-1][:2]:
            deed = f"stopped {node} after it had got {name}" if name else f"stopped {node}"
            yield Fact(Weight.HIT, None, Hit(stop, harm, deed))
    begun = [fault for fault in inquiry.records.faults if fault.injected_at_ns <= subject.end_ns]
    related = [fault for fault in begun if _is_related(inquiry, fault)]
    since_ns = max(inquiry.since_ns, inquiry.begun_ns)
    present = [fault for fault in related if _overlaps(inquiry, fault) or fault.end_ns >= since_ns]
    for fault in sorted(present, key=lambda fault: (not _overlaps(inquiry, fault), -fault.start_ns)):
        yield Fact(Weight.HIT, None, _separation(inquiry, fault) or _presence(inquiry, fault))
    stopped = [node for node in inquiry.nodes if inquiry.stops(node)]
    if stopped and not name:
        yield from _last_changes(inquiry, stopped[0])
    elif name and not stopped:
        since_ns = subject.start_ns if subject.is_test else 0
        earlier = [fault for fault in related if since_ns <= fault.end_ns < inquiry.begun_ns and fault not in present]
        lasting = [fault for fault in earlier if not present or fault.has(Effect.RESTARTS, Effect.OPERATES)]
        yield from (Fact(Weight.HIT, None, _presence(inquiry, fault)) for fault in lasting[-1:])


def _last_changes(inquiry: Inquiry, node: str) -> Iterator[Fact]:
    """Yields the last requests of a node before its stop. They may be the first half of some work."""
    stop_ns = inquiry.stops(node)[-1].start_ns
    recent = between(inquiry.records.calls, stop_ns - TASK_NS, stop_ns)
    sent = [call for call in recent if call.entry.node == node and call.entry.peer != CLIENT and call.is_change]
    for call in sent[-_LAST_CHANGES_MAX:]:
        yield Fact(Weight.CONTEXT, call_fact(inquiry, Mention(call), Weight.CONTEXT).step)


def _is_related(inquiry: Inquiry, fault: FaultSpan) -> bool:
    """Returns whether a fault affected a node of the subject, or a replica of one."""
    roles = set(map(role_of, inquiry.nodes))
    is_general = not inquiry.name or fault.has(Effect.SURGES)
    return is_general or not roles.isdisjoint(map(role_of, nodes_of(fault)))


def _separation(inquiry: Inquiry, fault: FaultSpan) -> Hit | None:
    """Returns the hit of a partition between the node of the subject's first operation and one that answered."""
    subject = inquiry.subject
    first = subject.write or next(iter(subject.cited), None)
    for node in inquiry.answering if first and _overlaps(inquiry, fault) else ():
        if first and first.node in fault.resolved.get("drops", {}).get(node, ()):
            return Hit(fault, Harm.DISTURBED, f"separated {first.node} from {node}")
    return None


def _presence(inquiry: Inquiry, fault: FaultSpan) -> Hit:
    begun_ns = inquiry.begun_ns if inquiry.name else inquiry.subject.good_ns
    when = "meanwhile" if fault.end_ns >= begun_ns else "earlier"
    if aimed := fault_fact(inquiry, fault, Weight.HIT).hit:
        return aimed._replace(harm=Harm.PRESENT if inquiry.name else Harm.DISTURBED)
    where = "" if fault.has(Effect.CUTS) or not nodes_of(fault) else f" on {joined(nodes_of(fault))}"
    return Hit(fault, Harm.PRESENT, f"was active{where} {when}, but no record shows how it did harm")


def fault_fact(inquiry: Inquiry, fault: FaultSpan, weight: Weight) -> Fact:
    """Tells of a fault. One that was aimed at a message, and did nothing else, is told by that message."""
    aimed = (call for call in inquiry.records.calls if call.hit is fault and not fault.has(Effect.RESTARTS))
    if call := next(aimed, None):
        return call_fact(inquiry, Mention(call), weight)
    words = fault_words(fault.resolved, fault.nodes, fault.family, fault.description.action)
    if fault.description.action.count("{") > 1:  # it has said what the parameters would
        words = _PARAMETERS.sub("", words)
    action = _VERB.sub(lambda verb: _third_person(verb[0].lower()), shortened(words, _CHARS_MAX))
    sentence = f"splitbrain {action}{_ending(fault)} ({fault.id})."
    time_ns = fault.start_ns if fault.has(Effect.RESTARTS) and not fault.has(Effect.IMPAIRS) else fault.injected_at_ns
    return Fact(weight, Step(time_ns, sentence, is_trouble=True, fault=fault.id))


def _ending(fault: FaultSpan) -> str:
    """Says when a fault ends. One that both impairs and restarts a node stops it only then."""
    if fault.has(Effect.IMPAIRS) and fault.has(Effect.RESTARTS):
        return f", and cuts the power at {seconds(fault.end_ns)}"
    return f", until {seconds(fault.end_ns)}" if fault.description.undo else ""


def _overlaps(inquiry: Inquiry, fault: FaultSpan) -> bool:
    """Returns whether a fault was active during one of the subject's operations."""
    subject = inquiry.subject
    writes = [write for write in (subject.write, subject.older if fault.has(Effect.SKEWS) else None) if write]
    periods = [(write.start_ns, write.end_ns) for write in writes]
    periods += [(cited.start_ns, cited.end_ns) for cited in subject.cited]
    return any(fault.injected_at_ns <= end_ns and start_ns <= fault.end_ns for start_ns, end_ns in periods)


def _third_person(verb: str) -> str:
    if verb.endswith("y") and verb[-2:-1] not in "aeiou":
        return f"{verb[:-1]}ies"
    return f"{verb}es" if verb.endswith(("s", "sh", "ch", "x")) else f"{verb}s"
