"""Finds the calls that brought a node outdated data, or that acted on such data."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import NamedTuple

from splitbrain.harness._explaining.story.call_steps import call_step
from splitbrain.harness._explaining.story.calls import RECORDING_NS, TASK_NS, Call, between, with_key
from splitbrain.harness._explaining.story.case import Case
from splitbrain.harness._explaining.story.clues import values_in
from splitbrain.harness._explaining.story.fault_names import nodes_of
from splitbrain.harness._explaining.story.steps import Step
from splitbrain.harness._explaining.story.trail import POLL_NS
from splitbrain.harness.contracts.faults import Effect, FaultSpan
from splitbrain.harness.running._timeline.entries import seconds

_CALLS_MAX = 400
"""The search for a race compares all pairs of calls, so it takes only this many."""


class _Race(NamedTuple):
    """A `change` that took effect after a `rival`, although it was sent, or its `read` was made, before that."""

    read: Call | None
    rival: Call
    change: Call


def race_steps(case: Case) -> Iterator[Step]:
    """Yields the late reply with the older value, or the most telling race, or else how the older state arrived."""
    read = _overtaken_read(case)
    if read and _returns_older(case, read):
        yield call_step(case, read, is_at_reply=True)
    elif race := min(_races(case), key=_obscurity, default=None):
        yield call_step(case, race.change, remark=", just after its pause" if _pause_before(case, race.change) else "")
        others = [] if case.subject.write else [call for call in _contenders(case)[1] if call is not race.read]
        rivals_read = _read_before(case, others, race.rival)
        yield from (call_step(case, call) for call in (race.rival, race.read, rivals_read) if call)
    elif read:  # its reply is not known to be the wrong answer, so it gets no mark
        yield replace(call_step(case, read, is_at_reply=True), is_trouble=False)
    elif case.subject.write:
        yield from (call_step(case, call) for call in _older_arrivals(case))
    elif not case.has_faults:
        yield from _concurrent_changes(case)
    if any(fault.has(Effect.SKEWS) for fault in case.faults):  # its timestamp may have made the older value win
        yield from (call_step(case, call) for call in case.trail.older[:1] if call.is_change)


def _races(case: Case) -> Iterator[_Race]:
    rivals, calls = _contenders(case)
    since_ns = min((rival.effect_ns for rival in rivals), default=case.subject.bad_ns)
    later = (call for call in calls if since_ns < call.effect_ns <= case.subject.bad_ns)
    for change in [call for call in later if call.is_change and call.is_handled][:_CALLS_MAX]:
        read = _read_before(case, calls, change)
        races = (_Race(read, rival, change) for rival in rivals if rival.effect_ns < change.effect_ns)
        yield from filter(_is_race, races)


def _contenders(case: Case) -> tuple[list[Call], list[Call]]:
    """Returns the changes whose effect may have been undone, and the calls among which to look for the undoing."""
    subject, write = case.subject, case.subject.write
    own = [call for call in _pool(case) if call.is_internal]
    changes = [call for call in own if call.is_change and call.is_handled]
    if write is None:
        return changes[-_CALLS_MAX:], own[-_CALLS_MAX:]
    on_key = with_key(between(case.records.calls, write.start_ns - POLL_NS, write.end_ns + POLL_NS), subject.key)
    # Another write of a register explains the wrong answer only if its value is the one that was returned.
    writing = {call.kind for call in case.trail.carriers if call.is_change and write.replaces}
    others = [call for call in on_key if call not in case.trail]
    others = [call for call in others if call.kind not in writing or call in case.trail.older]
    first_of_kinds = {call.kind: call for call in reversed(changes)}
    return list(first_of_kinds.values()) if subject.is_missed else [], others


def _pool(case: Case) -> Sequence[Call]:
    """Returns the subject's calls. A test that names no ID and fails without faults may have met a race anywhere."""
    if case.subject.is_test and not (case.name or case.has_faults):
        return between(case.records.calls, case.subject.start_ns, case.subject.end_ns)
    return case.trail.calls


def _is_race(race: _Race) -> bool:
    """Returns whether a change is like its rival, or passes on what was read where the rival has changed it."""
    read, rival, change = race
    if read is None:
        is_retry = rival.request == change.request
        is_overtaken = change.is_disturbed and change.time_ns <= rival.effect_ns
        return is_overtaken and rival.kind == change.kind and rival.peer == change.peer and not is_retry
    is_alike = rival.kind == change.kind and rival.target == change.target
    is_passed_on = read.peer == rival.peer != change.peer
    is_same_data = bool(read.words & rival.words)
    return (is_alike or is_passed_on) and is_same_data and read.effect_ns <= rival.effect_ns


def _obscurity(race: _Race) -> tuple[bool, int]:
    return not (race.change.is_disturbed or (race.read and race.read.is_disturbed)), race.change.time_ns


def _read_before(case: Case, calls: Sequence[Call], change: Call) -> Call | None:
    """Returns the read that a node had completed just before it sent a change. One on the same connection wins."""
    pause = _pause_before(case, change)
    since_ns = (pause.start_ns if pause else change.time_ns) - TASK_NS
    own = (call for call in between(calls, since_ns - POLL_NS, change.time_ns) if call.node == change.node)
    reads = [call for call in own if call.is_read and since_ns <= call.end_ns <= change.time_ns]
    return max(reads, key=lambda read: (read.connection == change.connection, read.end_ns), default=None)


def _pause_before(case: Case, call: Call) -> FaultSpan | None:
    """Returns the pause from which a node had just resumed when it sent a call."""
    ended = (fault for fault in case.records.faults if -RECORDING_NS <= call.time_ns - fault.end_ns <= TASK_NS)
    return next((fault for fault in ended if fault.has(Effect.PAUSES) and call.node in nodes_of(fault)), None)


def _concurrent_changes(case: Case) -> Iterator[Step]:
    """Yields the first change that was sent while another of the same thing was in progress, and that other one."""
    latest: dict[object, Call] = {}
    for call in (call for call in _pool(case) if call.is_change and call.is_handled):
        if (other := latest.get((call.kind, call.target))) and call.time_ns < other.end_ns:
            yield call_step(case, call, remark=f"; the request of {seconds(other.time_ns)} was still in progress")
            yield call_step(case, other)
            return
        latest[call.kind, call.target] = call


def _overtaken_read(case: Case) -> Call | None:
    """Returns the last read of the key that the answering node made during the write. A cache may keep its result.

    A read that returned the older value comes first.
    """
    subject, write = case.subject, case.subject.write
    if write is None or not subject.is_missed or any(case.made_for(cited) for cited in subject.cited if cited.is_wrong):
        return None
    begun = with_key(between(case.records.calls, write.start_ns - POLL_NS, write.end_ns), subject.key)
    reads = (call for call in begun if call.is_read and call.node in case.answering and call not in case.trail)
    overlapping = [read for read in reads if read.entry.answered_ns and write.start_ns < read.end_ns <= subject.end_ns]
    return max(overlapping, key=lambda read: (_returns_older(case, read), read.end_ns), default=None)


def _returns_older(case: Case, read: Call) -> bool:
    older = case.subject.older
    return older is not None and str(older.value) in values_in(read.reply.removeprefix("200 OK"))


def _older_arrivals(case: Case) -> list[Call]:
    """Returns the last call that brought an answering node the older value after the write, and that value's source."""
    subject = case.subject
    older = str(subject.older.value) if subject.older else ""
    wrong_ns = min((cited.start_ns for cited in subject.cited if cited.is_wrong), default=subject.end_ns)
    written_ns = case.trail.calls[0].time_ns if case.trail.calls else case.begun_ns
    recent = [call for call in case.trail.older if written_ns < call.effect_ns <= min(wrong_ns, subject.bad_ns)]
    changes = [call for call in recent if call.is_change and older in values_in(call.text) and call.is_handled]
    fetches = [call for call in recent if older not in values_in(call.text) and call.time_ns > written_ns]
    for change in [call for call in changes if call.peer in case.answering][-1:]:
        sources = [call for call in fetches if call.node == change.node and call.end_ns <= change.time_ns]
        return [change, *sources[-1:]]
    return [call for call in fetches if call.node in case.answering and not call.is_among_replicas][:1]
