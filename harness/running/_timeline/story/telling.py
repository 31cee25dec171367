"""Puts the story of a failure together from a run directory."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from functools import cached_property

from splitbrain.harness.contracts.checker import Anomaly
from splitbrain.harness.contracts.faults import FaultSpan, phases, spans
from splitbrain.harness.contracts.history import History
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.judging.judge import ClaimVerdict, violations
from splitbrain.harness.running._timeline import exchanges
from splitbrain.harness.running._timeline.entries import Entry, duration, seconds
from splitbrain.harness.running._timeline.history_entries import moment_ns
from splitbrain.harness.running._timeline.log_lines import LogLines
from splitbrain.harness.running._timeline.story.asides import hits_before, lasting_errors, logged_reason, nearest_faults
from splitbrain.harness.running._timeline.story.calls import Call, between, calls_of
from splitbrain.harness.running._timeline.story.clues import Clue, clues_of, values_in
from splitbrain.harness.running._timeline.story.mentions import mentions
from splitbrain.harness.running._timeline.story.omissions import missing_request
from splitbrain.harness.running._timeline.story.patterns import Race
from splitbrain.harness.running._timeline.story.selection import Selection
from splitbrain.harness.running._timeline.story.steps import Step, Story, shortened
from splitbrain.harness.running.run_directory import RunFolder

STEPS_MAX = 14
"""This many steps fit the first screen of a report, and a campaign's summary."""

_TEXT_CHARS_MAX, _REPLY_CHARS_MAX = 120, 50
_ANOMALIES_MAX = 8
_LOG_BYTES_MAX = 8 << 20

_HITS = {
    "lose-request": "the request is lost",
    "lose-reply": "the request is handled, but the reply is lost",
    "hold-request": "the request is held",
    "hold-reply": "the reply is held",
    "stall-thread": "the caller's thread stalls",
    "kill-caller": "the caller is killed before it has the reply",
    "kill-callee": "the callee is killed after its reply",
}


class Stories:
    """The stories of one run. Its files are read only if a failure names an ID."""

    def __init__(self, run: RunFolder | None, history: History) -> None:
        self._run = run
        self._history = history

    def of(self, anomaly: Anomaly) -> Story | None:
        """Returns the story of a failure, or None if no recorded exchange mentions an ID of it."""
        for clue in clues_of(anomaly):
            end_ns = moment_ns(self._history, anomaly)
            calls = self._calls_before(anomaly, end_ns)
            meant, found = mentions(calls, clue)
            if found:
                return self._story(calls, found, meant, end_ns)
        return None

    def lines(self, anomaly: Anomaly) -> list[str]:
        story = self.of(anomaly)
        return story.lines() if story else []

    @cached_property
    def _faults(self) -> list[FaultSpan]:
        return [fault for fault in spans(self._history) if fault.applied]

    @cached_property
    def _recording(self) -> tuple[list[Entry], list[str]]:
        return exchanges.read(self._run) if self._run else ([], [])

    @cached_property
    def _calls(self) -> list[Call]:
        return calls_of(self._recording[0], self._faults)

    @cached_property
    def _log(self) -> list[Entry]:
        return LogLines(self._run, _LOG_BYTES_MAX).entries if self._run else []

    def _calls_before(self, anomaly: Anomaly, end_ns: int) -> Sequence[Call]:
        """Leaves out the calls of a final check, which only observes the damage."""
        calls, final = between(self._calls, 0, end_ns), phases(self._history).get("final")
        if final is None or "command" not in anomaly.details:
            return calls
        return [call for call in calls if call.time_ns < final.time or call.entry.node != anomaly.details.get("node")]

    def _story(self, traffic: Sequence[Call], found: Sequence[Call], clue: Clue, end_ns: int) -> Story:
        selection = Selection(traffic, found, clue)
        first_fault_ns = min((fault.injected_at_ns for fault in self._faults), default=0)
        lasting = list(lasting_errors(self._log, first_fault_ns, end_ns))
        errors = [*logged_reason(self._log, selection.incident), *lasting]
        missing = list(self._missing(traffic, found, clue, end_ns))
        calls = list(dict.fromkeys([*hits_before(lasting, traffic), *selection.ranked(STEPS_MAX)]))
        while True:
            steps = list(errors)
            for call in sorted(calls, key=lambda call: call.time_ns):  # a reply precedes a call of the same instant
                steps += _steps(call, selection.repeats.get(call), clue.id, is_long_poll=_is_long_poll(call, calls))
            if (race := selection.race) and set(race) <= set(calls):
                steps.append(_race_step(race))
            marked = {call.hit.id for call in calls if call.hit}
            others = (fault for fault in self._faults if fault.id not in marked and fault.start_ns <= end_ns)
            steps += list(nearest_faults(others, steps))
            steps = sorted(steps, key=lambda step: step.time_ns) + missing
            if len(steps) <= STEPS_MAX:
                return Story(clue.label, steps, len(set(found) - set(calls)))
            calls.pop()

    def _missing(self, traffic: Sequence[Call], found: Sequence[Call], clue: Clue, end_ns: int) -> Iterator[Step]:
        """Yields a step for the request that is missing. Only a complete recording shows that."""
        has_gaps = any(exchanges.OMITTED in note for note in self._recording[1])
        if not has_gaps and (missing := missing_request(traffic, found, clue)):
            call, other = missing
            example = f"{call.entry.node} → {call.entry.peer} {shortened(call.text, _TEXT_CHARS_MAX, other.id)}"
            yield Step(end_ns, trouble=f"never sent for {clue.label}, unlike for {other.label}: {example}")


def first_story(run: RunFolder, history: History | None, claims: Sequence[ClaimVerdict]) -> list[str]:
    """Returns the lines of the story with which a run's report opens, if it has one."""
    if history is None:
        return []
    failed = [anomaly for claim, anomaly in violations(claims) if claim.verdict is Verdict.FAIL]
    return next(filter(None, map(Stories(run, history).lines, failed[:_ANOMALIES_MAX])), [])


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
