"""The steps of a story that tell of calls between nodes: which calls to show, and how to quote them."""

import re
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from enum import IntEnum, auto
from itertools import islice
from typing import NamedTuple

from splitbrain.harness.explaining.case import POLL_NS, Case
from splitbrain.harness.explaining.records import (
    CONNECT,
    CUT,
    LATE_NS,
    RECORDING_NS,
    TASK_NS,
    Call,
    Step,
    calls_between,
    capitalized,
    joined,
    nodes_of,
    pauses_nodes,
    token_pattern,
    values_in,
    with_key,
)
from splitbrain.harness.history.faults import Effect, FaultSpan
from splitbrain.harness.timeline.entries import seconds
from splitbrain.harness.timeline.packets import CLIENT

# Tells of one call in a sentence, with what the recording says became of it.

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


# Chooses the calls that a story shows: those that went wrong, those behind the wrong answer, and the usual path.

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
        during = calls_between(case.records.calls, subject.start_ns, subject.end_ns)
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
    during = calls_between(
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
        for call in calls_between(case.records.calls, operation.start_ns - POLL_NS, operation.end_ns):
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
    later = [other for other in calls_between(pool, call.time_ns + 1, case.subject.bad_ns) if other.kind == call.kind]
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
    later = calls_between(case.records.calls, call.time_ns + 1, subject.end_ns)
    return next((other for other in later if other.connection == call.connection), None)


def _same_task(case: Case, call: Call) -> list[Call]:
    """Returns what a sender asked, or was asked, about the same values at the start and at the end of a call."""
    near = calls_between(case.records.calls, call.time_ns - POLL_NS, call.end_ns + TASK_NS)
    at_start = [other for other in near if other.time_ns <= call.time_ns <= other.end_ns + TASK_NS]
    at_end = [other for other in near if other.time_ns >= call.end_ns]
    own = [other for other in (*at_start, *at_end) if call.node in (other.node, other.peer) and other.kind != call.kind]
    if case.subject.key is not None:
        return with_key(own, case.subject.key)
    shown = (other for other in own if other.is_internal or case.subject.is_test)
    return [other for other in shown if other.values & call.values or not call.values]


# Finds the calls that brought a node outdated data, or that acted on such data.

_RACE_CALLS_MAX = 400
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
    for change in [call for call in later if call.is_change and call.is_handled][:_RACE_CALLS_MAX]:
        read = _read_before(case, calls, change)
        races = (_Race(read, rival, change) for rival in rivals if rival.effect_ns < change.effect_ns)
        yield from filter(_is_race, races)


def _contenders(case: Case) -> tuple[list[Call], list[Call]]:
    """Returns the changes whose effect may have been undone, and the calls among which to look for the undoing."""
    subject, write = case.subject, case.subject.write
    own = [call for call in _pool(case) if call.is_internal]
    changes = [call for call in own if call.is_change and call.is_handled]
    if write is None:
        return changes[-_RACE_CALLS_MAX:], own[-_RACE_CALLS_MAX:]
    on_key = with_key(calls_between(case.records.calls, write.start_ns - POLL_NS, write.end_ns + POLL_NS), subject.key)
    # Another write of a register explains the wrong answer only if its value is the one that was returned.
    writing = {call.kind for call in case.trail.carriers if call.is_change and write.replaces}
    others = [call for call in on_key if call not in case.trail]
    others = [call for call in others if call.kind not in writing or call in case.trail.older]
    first_of_kinds = {call.kind: call for call in reversed(changes)}
    return list(first_of_kinds.values()) if subject.is_missed else [], others


def _pool(case: Case) -> Sequence[Call]:
    """Returns the subject's calls. A test that names no ID and fails without faults may have met a race anywhere."""
    if case.subject.is_test and not (case.name or case.has_faults):
        return calls_between(case.records.calls, case.subject.start_ns, case.subject.end_ns)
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
    own = (call for call in calls_between(calls, since_ns - POLL_NS, change.time_ns) if call.node == change.node)
    reads = [call for call in own if call.is_read and since_ns <= call.end_ns <= change.time_ns]
    return max(reads, key=lambda read: (read.connection == change.connection, read.end_ns), default=None)


def _pause_before(case: Case, call: Call) -> FaultSpan | None:
    """Returns the pause from which a node had just resumed when it sent a call."""
    ended = (fault for fault in case.records.faults if -RECORDING_NS <= call.time_ns - fault.end_ns <= TASK_NS)
    return next((fault for fault in ended if pauses_nodes(fault) and call.node in nodes_of(fault)), None)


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
    begun = with_key(calls_between(case.records.calls, write.start_ns - POLL_NS, write.end_ns), subject.key)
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


# Quotes a message by the words and fields that matter. `…` stands for the others.
#
# The text need not be valid JSON: a recorded message may be cut off, or consist of several.

_LONG_ID = re.compile(r"\b(?!\d+\b(?!-))([0-9a-f]{8})[0-9a-f-]{12,}\b")
_PADDED_VALUE = re.compile(r"\b(v\d+-)\w{16,}")
_LONG_WORD = re.compile(r"(?<![^ ])([^\s\[{(]{20})[^\s\[{(]{6,}([^\s\[{(]{8})(?![^ ])")
_SUCCESS = re.compile(r"^200 OK (?=.)")
_GROUP = re.compile(r"((?:[\w-]+[:=] ?)?[\[{])(.*?)([\]}]?)")
"""Matches a list or an object, with the name of its field."""

_NAMING_FIELD = re.compile(r"(?i)(?:type|op|kind|cmd|command|method|action|status|state|error|ok)\W")
_ORDERING_FIELD = re.compile(r"(?i)\W?[\w-]*(?:term|epoch|version|token|stamp|seq|idempotency|request.?id)[\w-]*[:=]")

_COUNTER_FIELD = re.compile(r"(?i)(?:term|index|commit|seq|offset|length|version): \d+")
"""Matches a number that only happens to equal a value."""

_LEADING_WORDS = 2
"""A command is named by this many words, as in `PUT /orders/17`."""

_CONDITION_WORDS = 4
"""The first comparison of an SQL condition has about this many words."""

_PART_CHARS_MIN = 24
"""A shorter excerpt of a field says nothing."""

_DEPTH_MAX = 5

_Patterns = Sequence[re.Pattern[str]]


class _Rank(IntEnum):
    """What a word or a field shows, the most important first."""

    NAME = auto()
    SUBJECT = auto()
    RELATED = auto()
    OTHER = auto()


def quoted(text: str, chars_max: int, wanted: Sequence[str] = ()) -> str:
    """Quotes a text in about `chars_max` characters. It keeps the `wanted` values, the most important first."""
    text = _SUCCESS.sub("", text)
    text = _LONG_ID.sub(r"\1…", _PADDED_VALUE.sub(r"\1…", text))
    text = re.sub(r'":(?=\S)', '": ', text)
    text = re.sub(r",(?=\S)", ", ", text) if re.search(r"[\[{]", text) else text
    text = re.sub('["`]', "", text.replace(': ""', ": ''"))
    patterns = [re.compile(rf"(?<![^\W_])(?<!\d\.)(?<!\w\[)v?{re.escape(value)}(?![^\W_]|\.\d)") for value in wanted]
    if len(text) > chars_max:
        text = _LONG_WORD.sub(r"\1…\2", text)
    return f"`{_abridged(text, chars_max, patterns)}`"


def _abridged(text: str, room: int, wanted: _Patterns, depth: int = 0) -> str:
    if len(text) <= room:
        return text
    if depth > _DEPTH_MAX:
        return "…"
    group = _GROUP.fullmatch(text)
    if group and len(_split(text[len(group[1]) - 1 :], " ")) == 1:
        opening, inner, closing = group.groups()
        return opening + _selected(_split(inner, ","), ", ", room - len(opening) - 1, wanted, depth) + closing
    if len(words := _split(text, " ")) > 1:
        return _selected(words, " ", room, wanted, depth)
    return f"{text[: room // 2]}…{text[-(room // 2 - 1) :]}"


def _selected(parts: Sequence[str], separator: str, room: int, wanted: _Patterns, depth: int) -> str:
    """Joins the most important parts that fit the room, in their original order."""
    chosen: dict[int, str] = {}
    ranks = [_rank(parts, place, separator, wanted) for place in range(len(parts))]
    is_from_end = all(map(str.isdecimal, parts))  # the versions of a list differ at its end
    for place in sorted(range(len(parts)), key=lambda place: (ranks[place], -place if is_from_end else place)):
        rank = ranks[place]
        part = parts[place]
        if len(part) > room:
            is_required = rank <= _Rank.SUBJECT or not chosen
            if rank is _Rank.OTHER and not is_required:
                break
            if room < _PART_CHARS_MIN and not is_required:
                continue
            part = _abridged(part, max(room, _PART_CHARS_MIN), wanted, depth + 1)
        chosen[place] = part
        room -= len(part) + len(separator)
    shown = [chosen.get(place, "…") for place in range(len(parts)) if place in chosen or place - 1 in (*chosen, -1)]
    return separator.join(shown)


def _rank(parts: Sequence[str], place: int, separator: str, wanted: _Patterns) -> _Rank:
    part = parts[place]
    is_word = separator == " " and not part.startswith(("[", "{"))
    if (is_word and place < _LEADING_WORDS) or _NAMING_FIELD.match(part):
        return _Rank.NAME
    values = [_COUNTER_FIELD.sub("", one) for one in parts[: place + 1]] if wanted and wanted[0].search(part) else []
    if values and wanted[0].search(values[-1]) and not any(map(wanted[0].search, values[:-1])):
        return _Rank.SUBJECT
    is_related = _ORDERING_FIELD.match(part) or any(pattern.search(_COUNTER_FIELD.sub("", part)) for pattern in wanted)
    is_condition = "WHERE" in parts[max(place - _CONDITION_WORDS, 0) : place + 1]
    is_last_word = separator == " " and place == len(parts) - 1 and not parts[0].startswith("{")
    return _Rank.RELATED if is_related or is_condition or is_last_word else _Rank.OTHER


def _split(text: str, separator: str) -> list[str]:
    """Splits a text at the separators that are outside of brackets."""
    parts, depth, start = [], 0, 0
    for at, char in enumerate(text):
        if char in "[{":
            depth += 1
        elif char in "]}":
            depth = max(depth - 1, 0)
        elif char == separator and depth == 0:
            parts.append(text[start:at].strip())
            start = at + 1
    return [part for part in (*parts, text[start:].strip()) if part]


# Shows how other work goes on after a call at which the subject's work seems to have ended.
#
# The step tells of that other work, which was recorded. It does not claim that the subject lacks the stage.

_EXAMPLES_MAX = 20
_SHORT_CHARS_MAX, _SEQUEL_CHARS_MAX = 36, 72

_SEQUEL_NS = 1_000_000_000
"""The time within which the next stage of some work is looked for."""


def comparison_steps(case: Case, troubled: Sequence[Call], related: Sequence[Call]) -> Iterator[Step]:
    """Yields the usual sequel of each `troubled` change and of the last one, unless the `related` calls have it."""
    changes = [call for call in case.trail.carriers if call.is_change]
    for last in (*troubled, *changes[-1:]):
        if not last.is_change or last.is_among_replicas:
            continue
        examples = _examples(case, last)
        pairs = [(call, sequel) for call in examples if (sequel := _sequel(case, call, last))]
        followed = {call.kind for call in related if call.time_ns > last.time_ns}
        for kind, count in Counter(sequel.kind for _, sequel in pairs).most_common(1):
            if kind not in followed and 2 * count > len(examples):
                yield next(_step(call, sequel, last) for call, sequel in pairs if sequel.kind == kind)


def _examples(case: Case, model: Call) -> list[Call]:
    """Returns undisturbed calls like `model` about other subjects, preferably later ones with the same reply."""
    alike = [call for call in case.records.calls if call.kind == model.kind and not call.is_disturbed]
    others = [call for call in alike if call not in case.trail and call is not model]
    others = [call for call in others if call.reply == model.reply] or others
    others.sort(key=lambda call: (call.time_ns < model.time_ns, abs(call.time_ns - model.time_ns)))
    return others[:_EXAMPLES_MAX]


def _sequel(case: Case, call: Call, model: Call) -> Call | None:
    """Returns the next change or poll that has most of the values in which a call differs from `model`.

    The clients of a workload read at random, so their reads continue no work, even if a server passes them on.
    """
    own = values_in(call.text) - values_in(model.text)
    readers = {CLIENT, case.subject.write.node} if case.subject.write else set()
    for other in calls_between(
        case.records.calls, call.time_ns + 1, min(call.end_ns + _SEQUEL_NS, case.subject.end_ns)
    ):
        asked = own & values_in(other.text)
        is_poll = not (other.is_change or asked or other.node in readers)
        shared = own & other.values if is_poll else asked
        if 2 * len(shared) > len(own) and (other.is_change or is_poll) and other.kind != call.kind:
            return other
    return None


def _step(call: Call, sequel: Call, model: Call) -> Step:
    own = sorted(sorted(values_in(call.text) - values_in(model.text)), key=len, reverse=True)
    first, second = quoted(call.text, _SHORT_CHARS_MAX, own), quoted(sequel.text, _SEQUEL_CHARS_MAX, own)
    has_own_result = not (sequel.is_change or sequel.unanswered)
    result = f", and gets {quoted(sequel.reply, _SHORT_CHARS_MAX, own)}" if has_own_result else ""
    sentence = f"For comparison: after {first}, {sequel.node} sends {sequel.peer} {second}{result}."
    return Step(sequel.time_ns, sentence, sequel.node, sequel.peer)


# The calls that reached the last known holder of a missed value, just when it had got that value.
#
# They do not contain the value, so no record ties them to it. They show what passed it by, or what may have removed it.

_NEAR_NS = 2_000_000_000
"""Polls and batches come at least this often."""

_HOLDER_CALLS_MAX = 2


def holder_steps(case: Case) -> Iterator[Step]:
    """Yields the request that a stop of the holder left unanswered, and the undisturbed ones near the write."""
    write = case.subject.write
    if write is None or not case.subject.is_missed:
        return
    deliveries = [call for call in case.trail.carriers if call.is_change and call.is_handled]
    holder = deliveries[-1].peer if deliveries else write.node
    yield from (call_step(case, call) for call in _interrupted(case, holder, write.start_ns)[:1])
    calls = _next_changes(case, deliveries[-1]) if deliveries else _fetches(case, holder, write.end_ns)
    yield from (call_step(case, call) for call in calls if not call.is_disturbed)


def _interrupted(case: Case, holder: str, written_ns: int) -> list[Call]:
    """Returns the changes by other roles that the holder had got, but not answered, when it was stopped soon after."""
    stops = case.records.stops(holder, written_ns, written_ns + _NEAR_NS)
    before = calls_between(case.records.calls, written_ns, stops[0].start_ns) if stops else ()
    changes = (call for call in before if call.peer == holder and call.is_change and call.is_internal)
    return [call for call in changes if call.is_handled and call.entry.is_error and not call.is_among_replicas]


def _next_changes(case: Case, delivery: Call) -> list[Call]:
    """Returns each node's first change of the same key or path that does something else than the delivery."""
    later = calls_between(
        case.records.calls, delivery.effect_ns, min(delivery.effect_ns + _NEAR_NS, case.subject.bad_ns)
    )
    changes = (call for call in later if call.is_change and call.is_internal and not call.is_among_replicas)
    on_target = [call for call in changes if call.target == delivery.target and call.kind != delivery.kind]
    first_of_nodes = {call.node: call for call in reversed(on_target)}
    return [call for call in on_target if first_of_nodes[call.node] is call][:_HOLDER_CALLS_MAX]


def _fetches(case: Case, holder: str, written_ns: int) -> list[Call]:
    """Returns the first requests of an answering node after the write, and its last one before it if that differs."""
    near = calls_between(case.records.calls, written_ns - _NEAR_NS, min(written_ns + _NEAR_NS, case.subject.bad_ns))
    asked = [call for call in near if call.node in case.answering and call.peer == holder != call.node]
    if any(call in case.trail.carriers for call in asked):
        return []
    before = [call for call in asked if call.time_ns < written_ns]
    after = _first_of_kinds(call for call in asked if call.time_ns >= written_ns)[:_HOLDER_CALLS_MAX]
    return _first_of_kinds([*after, *before[-1:]])


def _first_of_kinds(calls: Iterable[Call]) -> list[Call]:
    first: dict[object, Call] = {}
    for call in calls:
        first.setdefault(call.kind, call)
    return list(first.values())
