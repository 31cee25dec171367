"""Sorts the events of a run into rings around the subject of one violation.

A ring is a whole class of events, such as the changes of a value, or the log of one node. Together, the rings hold
everything that was recorded until the violation.
"""

import sys
from bisect import bisect_right
from collections.abc import Collection, Iterable, Iterator, Sequence
from functools import cached_property
from itertools import chain

from splitbrain.harness.contracts.checker import Anomaly
from splitbrain.harness.explaining.answers import answers_until, dissent, proof_of
from splitbrain.harness.explaining.calls import TASK_NS, Call
from splitbrain.harness.explaining.copies import Copy, copies_in
from splitbrain.harness.explaining.events import Event, Focus, Harm, Line
from splitbrain.harness.explaining.fault_words import fault_sentence
from splitbrain.harness.explaining.losses import TORN, ignored_files, losses_of
from splitbrain.harness.explaining.records import Records
from splitbrain.harness.explaining.subject import subject_of
from splitbrain.harness.explaining.trail import carriers_of, changes, having, trail_of
from splitbrain.harness.explaining.work import reactions
from splitbrain.harness.test_output.logs import Severity, severity
from splitbrain.harness.timeline.packets import CLIENT
from splitbrain.harness.timeline.values import Sought

_FEW_FAULTS = 6
"""This many faults leave room for what they did, so none of them is folded into another."""


class Case:
    """A subject in the records of its run. Replays have shown that it needs the faults with the `confirmed` IDs."""

    def __init__(self, records: Records, anomaly: Anomaly, confirmed: Collection[str]) -> None:
        subject = subject_of(records.history, anomaly)
        self.records, self.subject, self.confirmed = records, subject, confirmed
        self._proof = list(proof_of(records, subject, anomaly.message))
        told = {(answer.start_ns, *sorted((answer.node, answer.peer))) for answer in self._proof}
        answers = answers_until(records, subject)
        self._answers = [one for one in answers if (one.start_ns, *sorted((one.node, one.peer))) not in told]
        self._answers = [answer for answer in self._answers if answer.time_ns <= subject.end_ns]
        has_operations = bool(self._proof or self._answers) and not subject.is_test
        sent = records.calls[: bisect_right(records.calls, subject.end_ns, key=lambda call: call.sent_ns)]
        # An operation tells of its client's messages.
        self._calls = [call for call in sent if call.is_internal or call.is_late or not has_operations]
        self.trail = trail_of(self._calls, subject)
        self.remarks = changes(self._calls, self.trail, subject.key)
        self._since_ns = min([subject.start_ns, *(call.sent_ns for call in self.trail.carriers[:1])])
        self._since_ns = self._since_ns if subject.is_test else -sys.maxsize
        self._lines, self._work = self._in_time(records.lines), self._in_time(records.work)
        self._dissent = dissent(records.history, subject)

    @cached_property
    def focus(self) -> Focus:
        subject, older = self.subject, self.subject.older
        wanted = [str(value) for value in (self.trail.token, older and older.value, subject.key) if value]
        copies = {self.trail.name: self._copies(self.trail.sought)}
        copies |= {f"the older {older.value}": self._copies(older.sought)} if older else {}
        return Focus(wanted, copies, "the test" if subject.is_test else "a client")

    @cached_property
    def proof(self) -> list[Event]:
        """The events that every story has. They are never folded."""
        suspects = [fault for fault in self._faults if fault.fault in self._suspects]
        confirmed = [fault for fault in self._faults if fault.fault in self.confirmed]
        faults = (few for few in (self._faults, suspects, confirmed) if len(few) <= _FEW_FAULTS)
        return list(dict.fromkeys([*self._proof, *filter(None, [self._dissent]), *chain(*faults)]))

    @property
    def writes_ns(self) -> list[int]:
        return [answer.time_ns for answer in (*self._proof, *self._answers) if not answer.is_read]

    def core(self) -> Iterator[Sequence[Event]]:
        """Yields the rings that a story must have: the faults, the life of the subject, and the failing request."""
        subject, name, focus = self.subject, self.trail.name, self.focus
        yield [fault for fault in self._faults if fault.fault in self._suspects]
        yield [loss for loss in self._losses if loss.has_taken_subject]
        yield [*self._in_time(self.records.exits), *(line for line in self._lines if self._is_reported(line))]
        yield list(self.remarks)
        yield (behind_tears := [work for work in self._work if work.behind_tear is not None])
        yield [loss for loss in self._losses if behind_tears and TORN in loss.words]
        yield [work for work in self._work if any(focus.copies.values()) and work.concerns(focus)]
        for node in self._followed if subject.is_missed else ():
            yield list(ignored_files(self.records, node, subject.bad_ns, name, focus.copies[name]))
        yield having((event for event in self._requests if isinstance(event, Call)), subject.key)

    def surroundings(self) -> Iterator[Sequence[Event]]:
        """Yields the other rings that concern the subject, the closest first."""
        subject, followed = self.subject, self._followed
        calls, answers = self._meanwhile(self._calls), self._meanwhile(self._answers)
        usual = {line.shape for line in self._lines if line.time_ns < 0}
        news = [line for line in self._meanwhile(self._lines) if line.shape not in usual and line.words[:1].strip()]
        yield [loss for loss in self._losses if loss.fault in self._suspects]
        yield [event for event in self._requests if isinstance(event, Call)]  # a traceback must not displace them
        yield [work for work in self._work if work.has_failed]
        yield list(reactions(self._work))
        yield [line for line in news if line.node in followed]
        yield self._requests
        yield self._answers if self.records.is_short else [answer for answer in answers if answer.key == subject.key]
        yield [line for line in news if severity(line.words) >= Severity.WARNING]
        yield having(carriers_of(calls, subject.older), subject.key) if subject.older else []
        if write := subject.write:  # another change of the key may have raced with the write
            yield having((call for call in calls if abs(call.time_ns - write.end_ns) <= TASK_NS), subject.key)
        yield news
        yield [work for work in self._meanwhile(self._work) if work.node in followed and not work.is_routine]
        yield [call for call in calls if call.is_disturbed and call.entry.arrived_ns]  # a fault tells of the others
        yield [] if subject.is_missed else self.trail.carriers  # a repeat may have doubled the subject
        yield [] if self.trail.carriers else having(calls, subject.key)
        yield self._faults

    def rest(self) -> list[Sequence[Event]]:
        """Returns all events by kind."""
        return [self._losses, self._answers, self._lines, self._work, self._in_time(self._calls)]

    @cached_property
    def _begun_ns(self) -> int:
        """The time at which the subject first appeared, or until which it was known to be intact."""
        if self.subject.write:
            return self.subject.write.start_ns
        return self.trail.carriers[0].sent_ns if self.trail.carriers else self.subject.good_ns

    @cached_property
    def _suspects(self) -> set[str]:
        """The IDs of the confirmed faults, and of those between the subject's appearance and the first harm."""
        faults = (fault for fault in self.records.faults if fault.injected_at_ns <= self.subject.bad_ns)
        return {*self.confirmed, *(fault.id for fault in faults if fault.end_ns >= self._begun_ns)}

    @cached_property
    def _faults(self) -> list[Harm]:
        begun = (fault for fault in self.records.faults if fault.injected_at_ns <= self.subject.end_ns)
        recent = (fault for fault in begun if fault.end_ns >= self._since_ns or fault.id in self.confirmed)
        return [Harm(*fault_sentence(fault), fault=fault.id) for fault in recent]

    @cached_property
    def _losses(self) -> list[Harm]:
        told, name = {fault.fault for fault in self._faults}, self.trail.name
        faults = (fault for fault in self.records.faults if fault.id in told)
        return [loss for fault in faults for loss in losses_of(self.records, fault, name, self.focus.copies[name])]

    @cached_property
    def _followed(self) -> list[str]:
        """The node that disagrees with the others, or else those on whose state the wrong answer rests."""
        if self._dissent:
            return [self._dissent.node]
        wrong = [cited for cited in self.subject.cited if cited.is_wrong]
        calls = (event for cited in wrong for event in self._handling(cited.node, cited.start_ns, cited.end_ns))
        asked = [call.peer for call in calls if isinstance(call, Call) and call.reply]
        holders = [] if wrong else [node for call in self.trail.carriers for node in (call.node, call.peer)]
        return list(dict.fromkeys([*(cited.node for cited in wrong), *asked, *holders, self.subject.node]))

    @cached_property
    def _requests(self) -> list[Event]:
        """What the nodes did for the wrong answer and for the write, or else for a test's last request."""
        subject = self.subject
        spans = [(operation.node, operation.start_ns, operation.end_ns) for operation in subject.main_operations]
        own = [call for call in self._calls if call.node == (subject.node or CLIENT)][-1:] if subject.is_test else []
        spans += [(call.peer, call.sent_ns, call.end_ns) for call in own]
        return [*own, *(event for span in spans for event in self._handling(*span))]

    def _handling(self, node: str, start_ns: int, end_ns: int) -> list[Event]:
        """Returns the events of a period on a node, and on the nodes that it calls, directly or not."""
        busy, events = {node}, list[Event]()
        for call in self._calls:
            if call.sent_ns <= end_ns and start_ns <= call.end_ns and not busy.isdisjoint((call.node, *call.peers)):
                is_asking = call.node in busy and call.sent_ns >= start_ns
                if is_asking or (node in (call.node, *call.peers) and call.end_ns <= end_ns):
                    events.append(call)
                    busy.update(call.peers if is_asking else ())
        local = (event for event in (*self._lines, *self._work) if start_ns <= event.time_ns <= end_ns)
        return [*events, *(event for event in local if event.node in busy)]

    def _is_reported(self, line: Line) -> bool:
        is_quoted = line.node == self.subject.node and line.words in self.subject.text
        return is_quoted and severity(line.words) >= Severity.ERROR

    def _copies(self, sought: Sought | None) -> list[Copy]:
        nodes = sorted({work.node for work in self._work})
        calls = (self.records.disk_calls(node, self.records.disk.start_ns, self.subject.end_ns) for node in nodes)
        return [copy for own in calls for copy in copies_in(own, sought.name)] if sought else []

    def _in_time[One: Event](self, events: Iterable[One]) -> list[One]:
        """Leaves out the events after the violation, and those of earlier tests."""
        return [one for one in events if self._since_ns <= one.time_ns <= self.subject.end_ns]

    def _meanwhile[One: Event](self, events: Iterable[One]) -> list[One]:
        """Returns the events from the subject's appearance, or the start of a fault around it, until the harm shows."""
        suspects_ns = (fault.time_ns for fault in self._faults if fault.fault in self._suspects)
        since_ns = min([self._begun_ns, *suspects_ns]) - TASK_NS
        return [one for one in events if since_ns <= one.time_ns <= self.subject.bad_ns]
