"""Chooses the calls that a story shows: those that went wrong, those behind the wrong answer, and the usual path."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from itertools import islice

from splitbrain.harness._explaining.story.call_steps import call_step
from splitbrain.harness._explaining.story.calls import CONNECT, CUT, LATE_NS, TASK_NS, Call, between, with_key
from splitbrain.harness._explaining.story.case import Case
from splitbrain.harness._explaining.story.clues import values_in
from splitbrain.harness._explaining.story.comparison import comparison_steps
from splitbrain.harness._explaining.story.fault_names import nodes_of
from splitbrain.harness._explaining.story.steps import Step
from splitbrain.harness._explaining.story.trail import POLL_NS
from splitbrain.harness._explaining.story.words import joined
from splitbrain.harness.contracts.faults import Effect, FaultSpan
from splitbrain.harness.running._timeline.entries import seconds
from splitbrain.harness.running._timeline.packets import CLIENT

_DISTURBED_MAX = 2

_PROMPT_NS = 10_000_000
"""A node reacts to a message within this time. Equal messages within it are a broadcast, and no retries."""


def troubled_steps(case: Case) -> Iterator[Step]:
    """Yields the late messages on which operations ended, and the calls that met a fault, each with its repeat."""
    yield from (call_step(case, call) for call in _last_inputs(case))
    for call in _troubled(case):
        yield call_step(case, call)
        if repeat := _repeat_of(case, call):
            yield call_step(case, repeat, remark=_likeness(call, repeat))
        if reuse := _reuse_of(case, call):
            yield call_step(case, reuse, remark=f", on the same connection as at {seconds(call.time_ns)}")


def answer_steps(case: Case) -> Iterator[Step]:
    """Yields the last call behind each answer of the proof, or a failed test's last request about the subject."""
    subject = case.subject
    for cited in reversed(subject.cited):
        is_miss = cited.is_wrong and subject.is_missed  # a reply with the value may have come after the answer
        calls = [call for call in case.made_for(cited) if not (is_miss and call in case.trail.carriers)]
        if cited.is_needed and calls:
            yield call_step(case, calls[-1])
    if subject.is_test:
        during = between(case.records.calls, subject.start_ns, subject.end_ns)
        own = [call for call in during if call.node == (subject.node or CLIENT)]
        about = [call for call in own if not case.name or case.wanted[0] in call.values or call in case.trail]
        yield from (call_step(case, call) for call in about[-1:])


def path_steps(case: Case) -> Iterator[Step]:
    """Yields the other calls of the subject, the closest to the trouble first, and what usually follows."""
    troubled = _troubled(case)
    calls = _own_calls(case) if case.name or case.subject.is_test else []
    unnamed = [call for call in troubled if call not in case.trail.carriers and not call.is_among_replicas]
    calls += (other for call in unnamed for other in _same_task(case, call))
    focus_ns = troubled[0].time_ns if troubled else case.begun_ns
    counts = Counter(call.kind for call in troubled)
    first_changes, others = list[Step](), list[Step]()
    for call in sorted(dict.fromkeys(calls), key=lambda call: abs(call.time_ns - focus_ns)):
        if call not in troubled and counts[call.kind] < _calls_of_kind_max(case, call):
            is_first_change = not call.is_read and not counts[call.kind]
            (first_changes if is_first_change else others).append(call_step(case, call))
            counts[call.kind] += 1
    comparisons = comparison_steps(case, troubled, calls)
    yield from (*first_changes, *islice(comparisons, 1), *others)


def _own_calls(case: Case) -> list[Call]:
    """Returns the subject's calls. If a disturbed request wrote an unwanted value, other disturbed ones only saw it."""
    calls = list(case.trail.calls)
    if not case.name or case.subject.is_missed or case.subject.is_test:
        return calls
    writing = [call for call in calls if call.is_disturbed and case.wanted[0] in values_in(call.text)]
    return [call for call in calls if call in writing or not call.is_disturbed] if writing else calls


def _calls_of_kind_max(case: Case, call: Call) -> int:
    """A second change may be a duplicate. For a missed value, it is only another message that contains the value."""
    if call.is_read:
        return 0 if case.subject.write and with_key([call], case.subject.key) else 1
    return 1 if case.subject.is_missed or call.is_among_replicas else 2


def _troubled(case: Case) -> list[Call]:
    """Returns the call that each fault met, and then the subject's first disturbed call of each other kind."""
    met = [call for fault in case.main_faults if (call := _met_by(case, fault))]
    first = {call.kind: call for call in reversed(met)}
    disturbed = [call for call in _own_calls(case) if call.is_disturbed and call.time_ns <= case.subject.bad_ns]
    for call in sorted(disturbed, key=lambda call: _remoteness(case, call)):
        first.setdefault(call.kind, call)
    return list(dict.fromkeys([*met, *(call for call in islice(first.values(), _DISTURBED_MAX))]))


def _met_by(case: Case, fault: FaultSpan) -> Call | None:
    """Returns the call at which a fault was aimed, or one that it disturbed, or a node's last before it stopped."""
    if hit := case.records.hit_by(fault):
        return hit
    nodes = {*nodes_of(fault), *fault.resolved.get("callers", ()), *fault.resolved.get("callees", ())}
    during = between(
        case.trail.calls if case.name else case.records.calls, fault.injected_at_ns - POLL_NS, fault.end_ns
    )
    own = [call for call in during if {call.node, call.peer} & nodes and (call.is_internal or case.subject.is_test)]
    disturbed = [call for call in own if call.is_disturbed and call.end_ns + LATE_NS >= fault.injected_at_ns]
    if disturbed and not fault.has(Effect.SKEWS):
        return min(disturbed, key=lambda call: _remoteness(case, call))
    recent = [call for call in own if call.is_change and 0 <= fault.start_ns - call.end_ns <= TASK_NS]
    return recent[-1] if recent and fault.has(Effect.RESTARTS, Effect.PAUSES) else None


def _remoteness(case: Case, call: Call) -> tuple[bool, ...]:
    """Ranks a disturbed call. A change explains most, and an error reply only echoes another disturbance."""
    is_elsewhere = bool(case.answering) and call.peer not in case.answering
    is_off_trail = call not in (case.trail.carriers or case.trail.calls)
    return call.hit is None, not call.is_change, call.is_rejected, is_off_trail, is_elsewhere, not call.is_handled


def _last_inputs(case: Case) -> Iterator[Call]:
    """Yields the message on which a node ended the wrong answer or the write, if that message or the write was slow."""
    subject = case.subject
    for operation in subject.main_operations:
        is_slow_write = operation is subject.write and operation.end_ns - operation.start_ns > LATE_NS
        inputs = []
        for call in between(case.records.calls, operation.start_ns - POLL_NS, operation.end_ns):
            is_request = call.peer == operation.node
            arrived_ns = call.entry.arrived_ns if is_request else call.entry.answered_ns
            is_last = arrived_ns is not None and 0 <= operation.end_ns - arrived_ns <= _PROMPT_NS
            if is_last and call.is_among_replicas and operation.node in (call.node, call.peer):
                is_old = call.time_ns < operation.start_ns and call.is_delayed
                if (is_old or (is_slow_write and is_request)) and not call.entry.is_error and call.text != CONNECT:
                    inputs.append(call)
        yield from inputs[-1:]


def _repeat_of(case: Case, call: Call) -> Call | None:
    """Returns the next call that sends the same change again, perhaps with a new ID or with more items."""
    if not call.is_change or (call.text.endswith(CUT) and call not in case.trail.carriers):
        return None
    pool = case.trail.carriers if call in case.trail.carriers else case.records.calls
    later = [other for other in between(pool, call.time_ns + 1, case.subject.bad_ns) if other.kind == call.kind]
    later = [other for other in later if other.peer == call.peer or other.time_ns - call.time_ns > _PROMPT_NS]
    items = call.text.rstrip("]}")
    is_batch = items != call.text and call.entry.is_error
    same = [other for other in later if other.request == call.request or (is_batch and items in other.text)]
    candidates = same or (later if pool is case.trail.carriers and not call.is_among_replicas else [])
    return next((other for other in candidates if other.is_handled), None)


def _likeness(call: Call, repeat: Call) -> str:
    """Says that a repeat equals a call, apart from the fields that name an attempt, if both were recorded in full."""
    if repeat.request != call.request or call.text.endswith(CUT):
        return ""
    changed = sorted({f"`{name}`" for name, _ in repeat.attempt - call.attempt})
    difference = f", but with another {joined(changed)}" if changed else ""
    return f"; it is the same request as at {seconds(call.time_ns)}{difference}"


def _reuse_of(case: Case, call: Call) -> Call | None:
    """Returns the next request on the connection of a slow one, if the failure suggests that replies were crossed."""
    subject = case.subject
    is_of_other_key = subject.write is not None and subject.key not in (None, str(subject.write.key))
    names_two_ids = sum(not clue.is_serial for clue in subject.clues) > 1
    if not (call.is_delayed and call.entry.source and (is_of_other_key or names_two_ids)):
        return None
    later = between(case.records.calls, call.time_ns + 1, subject.end_ns)
    return next((other for other in later if other.connection == call.connection), None)


def _same_task(case: Case, call: Call) -> list[Call]:
    """Returns what a sender asked, or was asked, about the same values at the start and at the end of a call."""
    near = between(case.records.calls, call.time_ns - POLL_NS, call.end_ns + TASK_NS)
    at_start = [other for other in near if other.time_ns <= call.time_ns <= other.end_ns + TASK_NS]
    at_end = [other for other in near if other.time_ns >= call.end_ns]
    own = [other for other in (*at_start, *at_end) if call.node in (other.node, other.peer) and other.kind != call.kind]
    if case.subject.key is not None:
        return with_key(own, case.subject.key)
    shown = (other for other in own if other.is_internal or case.subject.is_test)
    return [other for other in shown if other.values & call.values or not call.values]
