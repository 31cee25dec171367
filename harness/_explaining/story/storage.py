"""The files of one node that was stopped, and the copies of a subject in them."""

from __future__ import annotations

import posixpath
import re
from collections.abc import Iterator
from functools import cached_property

from splitbrain.harness._explaining.story.calls import between
from splitbrain.harness._explaining.story.copies import Copy, assumed_copies, copies_in
from splitbrain.harness._explaining.story.damage import is_erased_by
from splitbrain.harness._explaining.story.disk_work import Contents, work
from splitbrain.harness._explaining.story.inquiry import Inquiry
from splitbrain.harness._explaining.story.steps import Fact, Step, Weight
from splitbrain.harness.contracts.faults import FaultSpan
from splitbrain.harness.running._timeline.disk_calls import DiskCall

PAUSE_NS = 20_000_000
"""A longer pause between two disk calls ends a piece of work."""

_NODES_MAX = 2
_WORD = re.compile(r"""([/'"`]?)([\w.-]+)""")


class Storage:
    """The files of `node`, which has had the subject since `reached_ns`, and was then stopped by `stops`.

    A failed search proves nothing. Unless the subject `is_found` in the bytes from before the first stop, the last
    write to each older file while the node handled it is therefore assumed to hold it.
    """

    def __init__(self, inquiry: Inquiry, node: str) -> None:
        self.inquiry, self.records, self.node = inquiry, inquiry.records, node
        self.stops = inquiry.stops(node)
        self.reached_ns = inquiry.reached_ns.get(node, inquiry.subject.start_ns)
        self.calls = self.during(self.records.disk.start_ns, inquiry.subject.end_ns)
        sought, older = inquiry.trail.sought, inquiry.older.sought
        found = copies_in(self.calls, sought.name) if sought else []
        self.is_found = bool(found) and found[0].made.time_ns <= self.stops[0].start_ns
        self.copies = found if self.is_found else self._assumed_copies()
        self.older_copies = copies_in(self.calls, older.name) if older else []
        self._end_copies_at_erasures()
        is_certain = self.is_found or (not sought and len(self.copies) == 1)
        own = {inquiry.name: self.copies} if inquiry.name and is_certain else {}
        self.contents = Contents(own | {f"the older {inquiry.older.name}": self.older_copies})

    @cached_property
    def handling(self) -> list[DiskCall]:
        """The calls from the node's receipt of the subject until its answer."""
        subject, stop_ns = self.inquiry.subject, self.stops[0].start_ns
        received = (call for call in self.inquiry.trail.calls if call.entry.peer == self.node and call.is_change)
        periods = [(call.time_ns, call.end_ns) for call in received if self.inquiry.name]
        if subject.write and (subject.write.node == self.node or not periods):
            periods = [(self.reached_ns, subject.write.end_ns)]
        periods += [(cited.start_ns, cited.end_ns) for cited in reversed(subject.cited) if cited.end_ns <= stop_ns]
        return self.during(periods[0][0], min(periods[0][1], stop_ns)) if periods else []

    @cached_property
    def named_files(self) -> set[str]:
        """The files that the failure names. An ordinary word, such as "log", counts only in a path or in quotes."""
        words = ((mark, word.rstrip(".")) for mark, word in _WORD.findall(self.inquiry.subject.text))
        names = {name for mark, name in words if name and (mark or not (name.isalpha() and name.islower()))}
        lost = {loss.file for loss in self.records.losses if loss.node == self.node}
        return {file for file in lost | {call.file for call in self.calls} if posixpath.basename(file) in names}

    def during(self, start_ns: int, end_ns: int) -> list[DiskCall]:
        return self.records.disk_calls(self.node, start_ns, end_ns)

    def restart(self, stop: FaultSpan) -> list[DiskCall]:
        """Returns the calls from a restart until the node's first answer."""
        end_ns = self.inquiry.subject.end_ns
        stops_ns = [later.start_ns for later in self.records.stops(self.node, stop.start_ns + 1, end_ns)]
        received = (call for call in between(self.records.calls, stop.end_ns, end_ns) if call.entry.peer == self.node)
        served_ns = next((call.end_ns for call in received if call.reply and call.is_handled), end_ns)
        return self.during(stop.start_ns + 1, min([max(served_ns, stop.healed_at_ns or 0), *stops_ns]))

    def work(self, calls: list[DiskCall], *, is_ending: bool = False) -> str:
        return work(calls, self.contents, is_ending=is_ending)

    def fact(self, weight: Weight, time_ns: int, phrases: str) -> Fact:
        return Fact(weight, Step(time_ns, f"{self.node} {phrases}.", self.node))

    def _end_copies_at_erasures(self) -> None:
        """An erasure changes the files from outside, so no call of the node shows it."""
        for stop in (stop for stop in self.stops if is_erased_by(stop, self.node)):
            for copy in (copy for copy in (*self.copies, *self.older_copies) if copy.exists_at(stop.start_ns)):
                copy.ended = DiskCall(stop.start_ns, self.node, "loss", copy.file)

    def _assumed_copies(self) -> list[Copy]:
        writes = {call.file: call for call in self.handling if call.action == "write" and not call.error}
        new = {call.file for call in self.handling if call.action in ("create", "rename")}
        return assumed_copies(self.calls, [writes[file] for file in writes.keys() - new] or writes.values())


def storages_of(inquiry: Inquiry) -> Iterator[Storage]:
    """Yields the first nodes that had the subject when they were stopped. The files of others do not matter."""
    holders = [node for node in inquiry.nodes if node in inquiry.reached_ns or not inquiry.name]
    for node in [node for node in holders if inquiry.stops(node)][:_NODES_MAX]:
        yield Storage(inquiry, node)
