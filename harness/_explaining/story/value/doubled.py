"""The story of a value that was written once, and that the system has returned twice."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import combinations

from splitbrain.harness._explaining.story.asides import has_disturbed
from splitbrain.harness._explaining.story.calls import LATE_NS, Call
from splitbrain.harness._explaining.story.file_work import named
from splitbrain.harness._explaining.story.records import Records
from splitbrain.harness._explaining.story.restarts import Restart, first_steps, last_steps
from splitbrain.harness._explaining.story.steps import Cause, Step, Story, fault_step, in_order, near, shortened
from splitbrain.harness._explaining.story.value.copies import copies_in
from splitbrain.harness._explaining.story.value.journey import deliveries_of
from splitbrain.harness._explaining.story.value.telling import request, value_story
from splitbrain.harness.contracts.checker import Anomaly
from splitbrain.harness.contracts.history import History
from splitbrain.harness.judging.witness import invocations_of
from splitbrain.harness.running._timeline.accesses import Access, accesses_before, accesses_of
from splitbrain.harness.running._timeline.entries import seconds
from splitbrain.harness.running._timeline.missed import MissedValue
from splitbrain.harness.running._timeline.packets import CLIENT

_TYPES = ("duplicate", "duplicate-elements")
_CHARS_MAX = 90


@dataclass(frozen=True, slots=True)
class DoubledValue:
    """A `write`, the last operation that had its value `once`, if any, and the first that showed it `twice`."""

    write: Access
    once: Access | None
    twice: Access


def doubled_value(history: History, anomaly: Anomaly) -> DoubledValue | None:
    if anomaly.type not in _TYPES or not history.has_times:
        return None
    cited = [access for row in sorted(invocations_of(history, anomaly)) for access in accesses_of(history, row)]
    for read in reversed([access for access in cited if access.is_read]):
        others = [access for access in cited if access.key == read.key and access is not read]
        counts = Counter(value for value in read.values if isinstance(value, int | str))
        shared = (value for value in counts if any(other.has(value) for other in others))
        suspects = [value for value, count in counts.items() if count > 1] or list(shared)
        accesses = accesses_before(history, read.key, read.end_ns)
        accused = [value for value in suspects if str(value) in anomaly.message.split()] or suspects
        if write := next((access for access in accesses if not access.is_read and access.value in accused[:1]), None):
            return _narrowed(write, [access for access in accesses if access.is_read], read)
    return None


def _narrowed(write: Access, reads: Sequence[Access], cited: Access) -> DoubledValue:
    twice = next((read for read in reads if read.values.count(write.value) > 1), cited)
    single = (read for read in reversed(reads) if read.end_ns <= twice.start_ns and read.has(write.value))
    return DoubledValue(write, next(single, None), twice)


def doubled_story(records: Records, value: DoubledValue) -> Story:
    write, once, twice = value.write, value.once, value.twice
    since_ns = (once or write).start_ns
    stops = records.stops(twice.node, since_ns, twice.end_ns)
    carrying = deliveries_of(records, [write], twice.end_ns)[write]
    cause = sent_twice(records, [delivery.call for delivery in carrying if delivery.sender == delivery.call.entry.node])
    steps = [
        Step(write.start_ns, CLIENT, write.node, request(write)),
        Step(twice.end_ns, CLIENT, twice.node, request(twice), trouble=f"returns {write.value} a second time"),
        *([Step(once.end_ns, CLIENT, once.node, request(once), f"returns {write.value} once")] if once else ()),
    ]
    if cause is None:
        causes = (cause for stop in stops for cause in _read_twice(records, value, Restart(stop, twice.node)))
        cause = next(causes, None)
    if cause is None and once and once.f == "dequeue" and (reason := forgotten(records, once, twice)):
        cause = replace(reason, text=f"The first dequeue was forgotten. {reason.text}")
    if cause is None and once and len(stops) == 1:
        text = f"{once.node} had returned the value before {stops[0].id}, and returned it again after the restart."
        cause = Cause(
            text, (stops[0].id,), steps=around(records, Restart(stops[0], twice.node), twice.end_ns), is_vague=True
        )
    during = (fault for fault in records.faults if fault.start_ns <= twice.end_ns and write.start_ns <= fault.end_ns)
    others = [fault for fault in during if not (cause and fault.id in cause.faults)]
    subject = f"the value {write.value}" + ("" if write.key is None else f" of key {write.key}")
    return Story(subject, in_order([*steps, *(cause.steps if cause else ())]), 0, cause, near((), others, cause))


def sent_twice(records: Records, calls: Sequence[Call]) -> Cause | None:
    """Blames a change that arrived twice because its sender had no reply. All `calls` are about one piece of work."""
    handled = [call for call in calls if call.is_handled and call.is_change]
    for first, second in combinations(handled, 2):
        if _is_retry(first, second):
            faults = [fault for fault in records.faults if has_disturbed(fault, first)][:1]
            steps = [_step(first, first.entry.outcome), _step(second, "", f"repeats {seconds(first.time_ns)}")]
            text = (
                f"{first.entry.node} had no reply to its request of {seconds(first.time_ns)}, and sent it again at "
                f"{seconds(second.time_ns)}. Both arrived, and the change took effect twice."
            )
            return Cause(text, [fault.id for fault in faults], steps=[*steps, *map(fault_step, faults)])
    return None


def _is_retry(first: Call, second: Call) -> bool:
    """A sender waits for a reply before it retries. Messages that it sends at once go to several replicas."""
    is_unanswered = first.entry.is_error or (first.entry.answered_ns or 0) > second.time_ns
    has_waited = second.time_ns - first.time_ns > LATE_NS or first.time_ns < first.end_ns <= second.time_ns
    return is_unanswered and has_waited and (first.entry.node, first.request) == (second.entry.node, second.request)


def around(records: Records, restart: Restart, until_ns: int) -> list[Step]:
    return [*last_steps(records, restart, 0), *first_steps(records, restart, until_ns)]


def _step(call: Call, trouble: str, repeat: str = "") -> Step:
    text, reply = shortened(call.text, _CHARS_MAX), shortened(call.reply, _CHARS_MAX // 2)
    return Step(call.time_ns, call.entry.node, call.entry.peer, text, reply, trouble, repeat)


def forgotten(records: Records, change: Access, later: Access) -> Cause | None:
    """Returns why a later operation has missed a change that has no value of its own, with the steps on the nodes."""
    story = value_story(records, MissedValue(change, [], later, False, change))
    steps = [step for step in story.steps if CLIENT not in (step.node, step.peer)]
    return story.cause and replace(story.cause, steps=steps)


def _read_twice(records: Records, value: DoubledValue, restart: Restart) -> Iterator[Cause]:
    """Blames a restart that found the value in two files, and opened both."""
    stop, node = restart
    calls = records.disk_calls(node, value.write.start_ns, value.twice.end_ns)
    opened = {call.file for call in calls if call.action == "open" and call.time_ns > stop.start_ns}
    copies = copies_in((call for call in calls if call.time_ns <= stop.start_ns), value.write.sought.name)
    files = sorted({copy.file for copy in copies if copy.exists_at(stop.start_ns)} & opened)
    if len(files) > 1:
        places = f"both in {named(files[0])} and in {named(files[1])}"
        text = f"After {stop.id}, the value was {places}. {node} opened both, and then had the value twice."
        yield Cause(text, (stop.id,), steps=around(records, restart, value.twice.end_ns))
