"""The files of one node that was stopped, and the copies of a subject in them."""

from __future__ import annotations

from functools import cached_property

from splitbrain.harness._explaining.story.calls import between
from splitbrain.harness._explaining.story.case import Case
from splitbrain.harness._explaining.story.copies import Copy, assumed_copies, copies_in
from splitbrain.harness._explaining.story.disk_work import Contents, work
from splitbrain.harness._explaining.story.fault_names import nodes_of
from splitbrain.harness._explaining.story.steps import Step
from splitbrain.harness.contracts.faults import Effect, FaultSpan
from splitbrain.harness.running._timeline.disk_calls import DiskCall
from splitbrain.harness.running._timeline.entries import seconds

_STOPS_MAX = 3


class Storage:
    """The files of `node`, which has had the subject since `reached_ns`, and was then stopped by `stops`.

    A failed search proves nothing. Unless the subject `is_found` in the bytes from before the first stop, the last
    write to each older file while the node handled it is therefore assumed to hold it.
    """

    def __init__(self, case: Case, node: str, stops: list[FaultSpan]) -> None:
        self.case, self.records, self.node, self.stops = case, case.records, node, stops
        self.reached_ns = case.reached_ns.get(node, case.subject.start_ns)
        self.calls = self.during(self.records.disk.start_ns, case.subject.end_ns)
        sought, older = case.trail.sought, case.subject.older
        found = copies_in(self.calls, sought.name) if sought else []
        self.is_found = bool(found) and found[0].made.time_ns <= stops[0].start_ns
        self.copies = found if self.is_found else self._assumed_copies()
        self.older_copies = copies_in(self.calls, older.sought.name) if older else []
        names = {case.name: self.copies} if self.is_found else {}
        if self.copies and not self.is_found:
            names = {f"the write of {seconds(copy.made.time_ns)}": [copy] for copy in self.copies}
        self.contents = Contents(names | ({f"the older {older.value}": self.older_copies} if older else {}))

    @cached_property
    def stop(self) -> FaultSpan:
        """The first stop from which the node did not recover the subject, or else the closest one with a step."""
        told = [stop for stop in self.stops if any(stop.id == fault.id for fault in self.case.faults)] or self.stops
        return self.unrecovered or told[0 if self.case.name and not self.case.needed else -1]

    @cached_property
    def unrecovered(self) -> FaultSpan | None:
        return next((stop for stop in self.stops if self.copies and not self._recovers(stop)), None)

    @cached_property
    def handling(self) -> list[DiskCall]:
        """The calls from the node's receipt of the subject until its answer."""
        subject, write = self.case.subject, self.case.subject.write
        stop_ns = self.stops[0 if write else -1].start_ns
        changes = (call for call in self.case.trail.calls if call.peer == self.node and call.is_change)
        periods = [(call.time_ns, call.end_ns) for call in changes if call.time_ns <= stop_ns]
        if write is None:
            periods.reverse()
        elif write.node == self.node or not periods or periods[0][1] <= write.end_ns:
            periods = [(self.reached_ns, write.end_ns)]
        periods += [(cited.start_ns, cited.end_ns) for cited in reversed(subject.cited) if cited.end_ns <= stop_ns]
        return self.during(periods[0][0], min(periods[0][1], stop_ns)) if periods else []

    def during(self, start_ns: int, end_ns: int) -> list[DiskCall]:
        return self.records.disk_calls(self.node, start_ns, end_ns)

    def life_after(self, stop: FaultSpan) -> list[DiskCall]:
        """Returns the calls from a restart until the next stop."""
        return [call for call in self.during(stop.start_ns + 1, self._next_stop_ns(stop)) if call.action != "loss"]

    def restart(self, stop: FaultSpan) -> list[DiskCall]:
        """Returns the calls from a restart until the node's first answer."""
        served_ns = self._served_ns(stop)
        return [call for call in self.life_after(stop) if served_ns is None or call.time_ns <= served_ns]

    def is_interrupted(self, stop: FaultSpan) -> bool:
        """Returns whether the node was stopped again before its first answer."""
        return self._served_ns(stop) is None and self._next_stop_ns(stop) < self.case.subject.end_ns

    def step(self, time_ns: int, phrases: str) -> Step:
        return Step(time_ns, f"{self.node} {phrases}.", self.node)

    def work(self, calls: list[DiskCall], *, is_ending: bool = False) -> str:
        return work(calls, self.contents, is_ending=is_ending)

    def _recovers(self, stop: FaultSpan) -> bool:
        """Returns whether a copy has outlasted a restart, and the node opened its file or had no time to."""
        started_ns = max([stop.start_ns, *(call.time_ns for call in self.restart(stop))])
        lasting = [copy for copy in self.copies if copy.exists_at(started_ns)]
        opens = [call for call in self.life_after(stop) if call.action == "open"]
        is_missing = any(call.error and call.file == copy.made.file for call in opens for copy in lasting)
        is_opened = any(copy.is_in(call.file, call.time_ns) for call in opens for copy in lasting)
        return is_opened or (bool(lasting) and self.is_interrupted(stop) and not is_missing)

    def _served_ns(self, stop: FaultSpan) -> int | None:
        received = between(self.records.calls, stop.end_ns, self._next_stop_ns(stop))
        answered = (call for call in received if call.peer == self.node and call.reply and call.is_handled)
        return next((max(call.end_ns, stop.healed_at_ns or 0) for call in answered), None)

    def _next_stop_ns(self, stop: FaultSpan) -> int:
        end_ns = self.case.subject.end_ns
        return next((later.start_ns for later in self.records.stops(self.node, stop.start_ns + 1, end_ns)), end_ns)

    def _assumed_copies(self) -> list[Copy]:
        writes = {call.file: call for call in self.handling if call.action == "write" and not call.error}
        new = {call.file for call in self.handling if call.action in ("create", "rename")}
        return assumed_copies(self.calls, [writes[file] for file in writes.keys() - new] or writes.values())


def _changes_files(stop: FaultSpan, node: str) -> bool:
    """Returns whether a fault has changed files from outside. The disk log does not show that."""
    return stop.has(Effect.DAMAGES) or (node in stop.nodes and "erased_files" in stop.nodes[node].measured)


def storage_of(case: Case) -> Storage | None:
    """Returns the files of the most telling node that was stopped between the subject's arrival and the harm."""
    records, subject = case.records, case.subject
    stopped = [node for fault in case.faults for node in nodes_of(fault)]
    nodes = dict.fromkeys([*case.answering, *sorted(case.reached_ns), *(cited.node for cited in subject.cited)])
    for node in sorted([*nodes, *([] if case.name else stopped)], key=lambda node: node not in records.storing_nodes):
        is_seen_elsewhere = subject.write and not any(cited.node == node for cited in subject.cited[:-1])
        since_ns = max(0 if is_seen_elsewhere else subject.good_ns, case.reached_ns.get(node, case.begun_ns))
        if not case.name:  # the effect of a needed stop may show much later
            since_ns = min([since_ns, *(fault.start_ns for fault in case.faults if fault.id in case.needed)])
        stops = records.stops(node, since_ns, subject.bad_ns)
        if stops and not any(_changes_files(stop, node) for stop in stops):
            storage = Storage(case, node, stops)
            # Unless the files show which stop mattered, singling out one of many would be a guess.
            is_obvious = not (storage.is_found and case.faults) and len(stops) <= _STOPS_MAX
            if storage.unrecovered or node in stopped or is_obvious:
                return storage
    return None
