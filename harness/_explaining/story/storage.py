"""The files of one node that was stopped, and the copies of a subject in them."""

from __future__ import annotations

import posixpath
import re
from functools import cached_property

from splitbrain.harness._explaining.story.calls import between
from splitbrain.harness._explaining.story.case import Case
from splitbrain.harness._explaining.story.copies import Copy, assumed_copies, copies_in
from splitbrain.harness._explaining.story.disk_work import Contents, work
from splitbrain.harness._explaining.story.fault_names import nodes_of
from splitbrain.harness._explaining.story.steps import Step
from splitbrain.harness.contracts.faults import FaultSpan
from splitbrain.harness.running._timeline.disk_calls import DiskCall
from splitbrain.harness.running._timeline.entries import seconds

_WORD = re.compile(r"""([/'"`]?)([\w.-]+)""")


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
        self._end_copies_at_erasures()
        names = {case.name: self.copies} if self.is_found else {}
        if self.copies and not self.is_found:
            names = {f"the write of {seconds(copy.made.time_ns)}": [copy] for copy in self.copies}
        self.contents = Contents(names | ({f"the older {older.value}": self.older_copies} if older else {}))

    @cached_property
    def stop(self) -> FaultSpan:
        """The first stop from which the node did not recover the subject, or else the closest one with a step."""
        told = [stop for stop in self.stops if any(stop.id == fault.id for fault in self.case.faults)] or self.stops
        return self.unrecovered or told[0 if self.case.name else -1]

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

    @cached_property
    def named_files(self) -> set[str]:
        """The files that the failure names. An ordinary word, such as "log", counts only in a path or in quotes."""
        words = ((mark, word.rstrip(".")) for mark, word in _WORD.findall(self.case.subject.text))
        names = {name for mark, name in words if name and (mark or not (name.isalpha() and name.islower()))}
        lost = {loss.file for loss in self.records.losses if loss.node == self.node}
        return {file for file in lost | {call.file for call in self.calls} if posixpath.basename(file) in names}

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
        if not any(copy.exists_at(started_ns) for copy in self.copies):
            return False
        opens = (call for call in self.life_after(stop) if call.action == "open")
        is_opened = any(copy.is_in(call.file, call.time_ns) for call in opens for copy in self.copies)
        return is_opened or self.is_interrupted(stop)

    def _served_ns(self, stop: FaultSpan) -> int | None:
        received = between(self.records.calls, stop.end_ns, self._next_stop_ns(stop))
        answered = (call for call in received if call.peer == self.node and call.reply and call.is_handled)
        return next((max(call.end_ns, stop.healed_at_ns or 0) for call in answered), None)

    def _next_stop_ns(self, stop: FaultSpan) -> int:
        end_ns = self.case.subject.end_ns
        return next((later.start_ns for later in self.records.stops(self.node, stop.start_ns + 1, end_ns)), end_ns)

    def _end_copies_at_erasures(self) -> None:
        """An erasure changes the files from outside, so no call of the node shows it."""
        for stop in self.stops:
            if self.node in stop.nodes and "erased_files" in stop.nodes[self.node].measured:
                for copy in (copy for copy in (*self.copies, *self.older_copies) if copy.exists_at(stop.start_ns)):
                    copy.ended = DiskCall(stop.start_ns, self.node, "loss", copy.file)

    def _assumed_copies(self) -> list[Copy]:
        writes = {call.file: call for call in self.handling if call.action == "write" and not call.error}
        new = {call.file for call in self.handling if call.action in ("create", "rename")}
        return assumed_copies(self.calls, [writes[file] for file in writes.keys() - new] or writes.values())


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
        if stops := records.stops(node, since_ns, subject.bad_ns):
            storage = Storage(case, node, stops)
            is_intact = storage.is_found and storage.unrecovered is None
            if not is_intact or node in stopped or not case.faults:
                return storage
    return None
