"""What is known of one violation: its subject, the calls and nodes that concern it, and the faults to tell of."""

from __future__ import annotations

from collections.abc import Collection
from functools import cached_property

from splitbrain.harness._explaining.story.calls import Call, between, with_key
from splitbrain.harness._explaining.story.records import Records
from splitbrain.harness._explaining.story.subject import Cited, Subject
from splitbrain.harness._explaining.story.trail import trail_of
from splitbrain.harness.contracts.faults import FaultSpan
from splitbrain.harness.running._timeline.packets import CLIENT

_FEW_FAULTS = 3
"""This many faults, with what they did, fill half of a story."""

_EARLIER_MAX = 2
"""With more faults before the subject has appeared, their steps would displace those about the subject."""


class Case:
    """A subject in the records of its run. `needed` are the IDs of the faults without which the run did not fail."""

    def __init__(self, records: Records, subject: Subject, needed: Collection[str] = ()) -> None:
        self.records = records
        self.subject = subject
        self.needed = needed
        self.trail = trail_of(records, subject)
        self.name = self.trail.name

    @cached_property
    def faults(self) -> list[FaultSpan]:
        """The faults that get a step: the needed ones, or else all, or else those closest to the subject."""
        if self.needed:
            return [fault for fault in self.records.all_faults if fault.id in self.needed]
        since_ns = min(self.subject.start_ns, self.begun_ns) if self.subject.is_test else 0
        begun = [fault for fault in self.records.faults if fault.injected_at_ns <= self.subject.end_ns]
        recent = [fault for fault in begun if fault.end_ns >= since_ns]
        closest = [fault for fault in self.active_faults if self._is_close(fault)]
        return recent if len(recent) <= _FEW_FAULTS else closest[:_FEW_FAULTS]

    @cached_property
    def main_faults(self) -> list[FaultSpan]:
        """The `faults`, without those that ended before the subject appeared if there are many."""
        later = [fault for fault in self.faults if fault.end_ns >= self.begun_ns]
        return later if len(self.faults) - len(later) > _EARLIER_MAX else self.faults

    @cached_property
    def active_faults(self) -> list[FaultSpan]:
        """The faults that were active between the subject's first appearance and the first sign of the harm."""
        begun = (fault for fault in self.records.faults if fault.injected_at_ns <= self.subject.bad_ns)
        return [fault for fault in begun if fault.end_ns >= self.begun_ns]

    @property
    def has_faults(self) -> bool:
        return bool(self.faults or self.active_faults)

    @property
    def begun_ns(self) -> int:
        """The time at which the subject first appeared, or until which it was known to be intact."""
        if self.subject.write:
            return self.subject.write.start_ns
        return self.trail.carriers[0].time_ns if self.trail.carriers else self.subject.good_ns

    @cached_property
    def wanted(self) -> list[str]:
        """The values that a quotation must keep, the most important first."""
        subject = self.subject
        older = subject.older.value if subject.older else None
        values = [subject.write.value if subject.write else self.name.rpartition(" ")[2], older, subject.key]
        return [str(value) for value in values if value not in (None, "")]

    @cached_property
    def reached_ns(self) -> dict[str, int]:
        """The time from which each node is known to have had the subject, by its messages or by its files."""
        write, sought = self.subject.write, self.trail.sought
        sightings = [(write.start_ns, write.node)] if write else []
        for call in self.trail.carriers:
            if call.entry.arrived_ns is not None:
                sightings += [(max(call.time_ns, self.begun_ns), node) for node in (call.node, call.peer)]
        for written in self.records.disk.calls if sought else ():
            if sought and any(mark.value == sought.name for mark in written.values):
                sightings.append((written.time_ns, written.node))
        return {node: time_ns for time_ns, node in sorted(sightings, reverse=True) if node != CLIENT}

    @cached_property
    def answering(self) -> list[str]:
        """The nodes on whose state the wrong answer rests: those that its node asked last, and that node itself."""
        wrong = [cited for cited in self.subject.cited if cited.is_wrong]
        asked = [call.peer for cited in wrong for call in reversed(self.made_for(cited)) if call.is_handled]
        reporter = [] if self.subject.is_test else [self.subject.node]
        return [node for node in dict.fromkeys([*asked, *(cited.node for cited in wrong), *reporter]) if node]

    def made_for(self, operation: Cited) -> list[Call]:
        """Returns the completed calls about its key that an operation's node, or a node that this asked, made for it.

        Without a key, all calls count, unless the node had other requests meanwhile.
        """
        during = between(self.records.calls, operation.start_ns, operation.end_ns)
        requests = [call for call in during if (call.node, call.peer) == (CLIENT, operation.node)]
        is_alone = self.subject.key is None and len(requests) == 1
        busy, calls = {operation.node}, []
        for call in during if is_alone else with_key(during, self.subject.key):
            if call.node in busy and call.is_internal and call.end_ns <= operation.end_ns:
                calls.append(call)
                busy.add(call.peer)
        return calls

    def _is_close(self, fault: FaultSpan) -> bool:
        """Returns whether a fault was active during the write, the wrong answer, or the first disturbed call."""
        if "request" in fault.resolved:
            return any(call.hit is fault for call in self.trail.calls)
        periods = [(operation.start_ns, operation.end_ns) for operation in self.subject.main_operations]
        periods += [(call.time_ns, call.end_ns) for call in self.trail.calls if call.is_disturbed][:1]
        is_only_one = len(self.active_faults) == 1
        return is_only_one or any(fault.injected_at_ns <= end and start <= fault.end_ns for start, end in periods)
