"""The story of a failed test or assertion: the requests that concern its ID, and those that it intercepted."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from splitbrain.harness._explaining.story.asides import (
    has_disturbed,
    hits_before,
    lasting_errors,
    logged_reason,
    nearest_faults,
)
from splitbrain.harness._explaining.story.calls import Call, between
from splitbrain.harness._explaining.story.clues import Clue, clues_of, values_in, words_in
from splitbrain.harness._explaining.story.mentions import mentions, of_other_ids
from splitbrain.harness._explaining.story.omissions import missing_request
from splitbrain.harness._explaining.story.patterns import Race
from splitbrain.harness._explaining.story.records import Records
from splitbrain.harness._explaining.story.request_causes import RequestInquiry
from splitbrain.harness._explaining.story.selection import Selection
from splitbrain.harness._explaining.story.steps import Step, Story, fault_step, in_order, near, shortened
from splitbrain.harness.contracts._load.own_faults import is_interception
from splitbrain.harness.contracts.checker import Anomaly
from splitbrain.harness.contracts.faults import FaultSpan, phases
from splitbrain.harness.running._timeline.entries import duration, seconds
from splitbrain.harness.running._timeline.history_entries import beginning_ns, moment_ns
from splitbrain.harness.running._timeline.packets import CLIENT

STEPS_MAX = 14
"""This many steps fit the first screen of a report. Only a story's changes and interceptions may exceed it."""

_CHANGES_MAX = 24
"""An ID with more changes, such as a busy account, gets a selection of them."""

_BEST_MIN = 6
"""This many of the best candidates are kept, however many changes there are."""

_TEXT_CHARS_MAX, _REPLY_CHARS_MAX = 120, 50

_HITS = {
    "lose-request": "the request is lost",
    "lose-reply": "the request is handled, but the reply is lost",
    "hold-request": "the request is held",
    "hold-reply": "the reply is held",
    "stall-thread": "the caller's thread stalls",
    "kill-caller": "the caller is killed before it has the reply",
    "kill-callee": "the callee is killed after its reply",
}


def request_story(records: Records, anomaly: Anomaly) -> Story | None:
    """Returns None if no exchange mentions an ID of the failure, and none of its test's requests went wrong."""
    start_ns, end_ns = beginning_ns(records.history, anomaly), moment_ns(records.history, anomaly)
    own = {fault.id for fault in records.faults if is_interception(fault) and start_ns <= fault.end_ns}
    clues = clues_of(anomaly)
    if not (clues or "command" in anomaly.details):
        return None
    traffic = _calls_before(records, anomaly, end_ns)
    intercepted = [call for call in traffic if call.hit and call.hit.id in own]
    for clue in clues:
        meant, found = mentions(traffic, clue)
        if found:
            return _Teller(records, traffic, found, [meant, *clues], end_ns).story(meant.label, intercepted)
    tester, no_id = anomaly.details.get("node") or CLIENT, Clue("", "", frozenset(), words_in(anomaly.message))
    if not intercepted:
        found = _failed_request(between(traffic, start_ns, end_ns), tester)
        return _Teller(records, traffic, found, [no_id], end_ns).story("the test's last request", ()) if found else None
    requests = {call.request for call in intercepted}
    during = between(traffic, min(start_ns, intercepted[0].time_ns), end_ns)
    found = [call for call in during if call.request in requests or call.entry.node == tester]
    return _Teller(records, traffic, found, [no_id], end_ns).story("the requests of the test", intercepted)


def _failed_request(calls: Sequence[Call], tester: object) -> list[Call]:
    """Returns a test's last request if it went wrong, with the calls that were made to answer it."""
    last = next((call for call in reversed(calls) if call.entry.node == tester), None)
    if last is None or not (last.is_disturbed or last.entry.answered_ns is None):
        return []
    later = between(calls, last.time_ns + 1, last.entry.answered_ns or calls[-1].time_ns)
    return [last, *(call for call in later if call.entry.node == last.entry.peer)][:_BEST_MIN]


def _calls_before(records: Records, anomaly: Anomaly, end_ns: int) -> Sequence[Call]:
    """Leaves out the calls of a final check, which only observes the damage."""
    calls, final = between(records.calls, 0, end_ns), phases(records.history).get("final")
    if final is None or "command" not in anomaly.details:
        return calls
    return [call for call in calls if call.time_ns < final.time or call.entry.node != anomaly.details.get("node")]


class _Teller:
    """Tells the story of the calls `own`, which mention the ID of the first of `clues` if it has one."""

    def __init__(
        self, records: Records, traffic: Sequence[Call], own: Sequence[Call], clues: Sequence[Clue], end_ns: int
    ) -> None:
        self._records = records
        self._traffic = traffic
        self._own = own
        self._clues = clues
        self._clue = clue = clues[0]
        self._end_ns = end_ns
        self._selection = Selection(traffic, own, clue)
        self._faults = [fault for fault in records.faults if fault.start_ns <= end_ns]

    def story(self, subject: str, intercepted: Sequence[Call]) -> Story:
        log, selection = self._records.log, self._selection
        first_fault_ns = min((fault.injected_at_ns for fault in self._records.faults), default=0)
        lasting = list(lasting_errors(log, first_fault_ns, self._end_ns))
        example = self._missing()
        missing = [self._missing_step(*example)] if example else []
        inquiry = RequestInquiry(self._records, self._traffic, self._own, selection, self._clues, self._end_ns)
        cause = inquiry.cause(example[0] if example else None)
        asides = [*logged_reason(log, selection.incident), *lasting, *missing]
        changes = selection.changes()
        required = [*intercepted, *(changes if len(changes) <= _CHANGES_MAX else ())]
        best = self._with_one_other_id([*hits_before(lasting, self._traffic), *selection.ranked(STEPS_MAX)])
        while len(best) > _BEST_MIN and len(asides) + len(self._steps([*required, *best])) > STEPS_MAX:
            best.pop()
        calls = [*required, *best]
        steps = sorted([*asides, *self._steps(calls)], key=lambda step: step.time_ns)
        steps = in_order([*steps, *(cause.steps if cause else ())]) if cause and cause.steps else steps
        return Story(subject, steps, len(set(self._own) - set(calls)), cause, [] if cause else self._near(calls, steps))

    def _with_one_other_id(self, calls: list[Call]) -> list[Call]:
        """Keeps the best call about another ID, if that call went wrong or may have overtaken a delayed one."""
        foreign = of_other_ids(calls, self._own, self._clue) if self._clue.id else []
        incident = self._selection.incident
        telling = [call for call in foreign if call.is_disturbed or (incident and incident.is_delayed)]
        return [call for call in calls if call not in foreign or call in telling[:1]]

    def _steps(self, calls: Sequence[Call]) -> list[Step]:
        steps: list[Step] = []
        for call in sorted(dict.fromkeys(calls), key=lambda call: call.time_ns):  # a reply precedes a simultaneous call
            repeated = self._selection.repeats.get(call)
            steps += _steps(call, repeated, self._clue.id, is_long_poll=_is_long_poll(call, calls))
        if (race := self._selection.race) and set(race) <= set(calls):
            steps.append(_race_step(race))
        return steps + [fault_step(fault) for fault in self._disturbers([call for call in calls if not call.hit])]

    def _disturbers(self, calls: Sequence[Call]) -> list[FaultSpan]:
        disturbed = [call for call in calls if call.is_disturbed]
        return [fault for fault in self._faults if any(has_disturbed(fault, call) for call in disturbed)]

    def _near(self, calls: Sequence[Call], steps: Sequence[Step]) -> list[str]:
        shown = self._disturbers(calls)
        stores = {call.entry.peer for call in self._own if call.is_change}
        losses = (loss for loss in self._records.losses if self._own[0].time_ns <= loss.time_ns <= self._end_ns)
        faults = nearest_faults((fault for fault in self._faults if fault not in shown), steps)
        return near([loss for loss in losses if loss.node in stores], faults, None)

    def _missing(self) -> tuple[Call, Clue] | None:
        """Returns an example of the request that is missing, and its ID. Only a complete recording shows that."""
        is_known = self._clue.id and not self._records.has_gaps
        return missing_request(self._traffic, self._own, self._clue) if is_known else None

    def _missing_step(self, call: Call, other: Clue) -> Step:
        example = f"{call.entry.node} → {call.entry.peer} {shortened(call.text, _TEXT_CHARS_MAX, other.id)}"
        return Step(self._end_ns, trouble=f"never sent for {self._clue.label}, unlike for {other.label}: {example}")


def _is_long_poll(call: Call, calls: Iterable[Call]) -> bool:
    """Returns whether a call was answered with a value that another call brought to its callee in the meantime."""
    news = values_in(call.reply) - values_in(call.text)
    meanwhile = (other for other in calls if call.time_ns < other.time_ns < call.end_ns)
    brought = (values_in(other.text) for other in meanwhile if other.entry.peer == call.entry.peer)
    return not call.is_disturbed and any(news & values for values in brought)


def _steps(call: Call, repeated: Call | None, id: str, *, is_long_poll: bool) -> Iterator[Step]:
    """Yields the step of a call, and another for its end if that was delayed."""
    node, peer, sent = call.entry.node, call.entry.peer, seconds(call.time_ns)
    text, reply = shortened(call.text, _TEXT_CHARS_MAX, id), shortened(call.reply, _REPLY_CHARS_MAX, id)
    repeat = f"repeats {seconds(repeated.time_ns)}" if repeated else ""
    if repeated and (difference := call.difference_from(repeated)):
        repeat += f", with {difference}"
    if call.is_late and (arrived_ns := call.entry.arrived_ns):
        yield Step(call.time_ns, node, peer, text, "", _trouble(call), repeat)
        yield Step(arrived_ns, node, peer, text, reply, f"the request of {sent} arrives only now")
        return
    if is_long_poll:  # it takes effect when it returns
        yield Step(call.end_ns, node, peer, text, f"{reply} (asked at {sent})", repeat=repeat)
        return
    yield Step(call.time_ns, node, peer, text, "" if reply == text else reply, _trouble(call), repeat)
    if call.hit and call.is_stalled:
        yield Step(call.end_ns, node, trouble=f"the thread resumes after {duration(call.hit.end_ns - call.time_ns)}")
    elif call.hit and call.is_delayed:
        yield Step(call.end_ns, peer, node, reply, trouble=f"the reply to the request of {sent} arrives only now")


def _race_step(race: Race) -> Step:
    read, rival, write = (seconds(call.time_ns) for call in race)
    words = f"the change of {rival} came between the read of {read} and the change of {write}"
    return Step(race.write.time_ns, race.write.entry.node, trouble=words)


def _trouble(call: Call) -> str:
    if call.hit:
        return f"{call.hit.id}: {_HITS.get(call.hit.resolved.get('behaviour', ''), call.entry.outcome)}"
    if call.entry.is_error:
        return call.entry.outcome
    return "the request is delayed" if call.is_late else ""
