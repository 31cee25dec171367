"""What one node's files did with a missed value."""

from __future__ import annotations

from functools import cached_property

from splitbrain.harness._explaining.story.records import Records
from splitbrain.harness._explaining.story.value.copies import Copy, assumed_copies, copies_in
from splitbrain.harness.running._timeline.disk_calls import DiskCall
from splitbrain.harness.running._timeline.missed import MissedValue


class Storage:
    """The copies of a value on a node that has had it since `reached_ns`, until the read.

    If the node's values cannot be found in its bytes, the first write to each file while it handled the value is
    assumed to hold it, and `is_exact` is false.
    """

    def __init__(self, records: Records, value: MissedValue, node: str, reached_ns: int) -> None:
        self.records = records
        self.value = value
        self.node = node
        self.reached_ns = reached_ns
        self.is_recorded = records.has_disk_calls(reached_ns, value.read.start_ns)
        self.is_exact = self.is_recorded and is_findable(records, value) and records.stores_plainly(node)

    def calls(self, start_ns: int, end_ns: int) -> list[DiskCall]:
        return self.records.disk_calls(self.node, start_ns, end_ns)

    @cached_property
    def handling(self) -> list[DiskCall]:
        """The node's calls from its receipt of the value until the acknowledgement."""
        return self.calls(self.reached_ns, self.value.write.end_ns)

    @cached_property
    def copies(self) -> list[Copy]:
        calls = self.calls(self.value.write.start_ns, self.value.read.end_ns) if self.is_recorded else []
        if self.is_exact:
            return copies_in(calls, self.value.write.sought.name)
        writes = (call for call in reversed(self.handling) if call.action == "write" and not call.error)
        return assumed_copies(calls, {write.file: write for write in writes}.values())

    @cached_property
    def kept_copies(self) -> list[Copy]:
        """The copies of the latest value that the read did return."""
        kept = self.value.kept
        if kept is None or not self.is_exact:
            return []
        return copies_in(self.calls(kept.start_ns, self.value.read.end_ns), kept.sought.name)

    def survivors(self, time_ns: int) -> list[Copy]:
        """Returns the copies at a time. One in a file that has lost its proper name counts only if that is opened."""
        existing = (copy for copy in self.copies if copy.exists_at(time_ns) and not copy.is_nameless)
        return [copy for copy in existing if copy.made.action != "loss" or self.opening(copy, time_ns)]

    def dropped_ns(self) -> int | None:
        """Returns the time at which the node removed its last copy, if it has."""
        ends_ns = [copy.ended.time_ns for copy in self.copies if copy.ended]
        return max(ends_ns) if self.is_exact and ends_ns and len(ends_ns) == len(self.copies) else None

    def begun_ns(self, removal: DiskCall) -> int:
        """Returns the time at which the file that a call removes or empties was itself last begun."""
        file = removal.new_name or removal.file
        earlier = reversed(self.calls(self.records.disk.start_ns, removal.time_ns - 1))
        starts = (call for call in earlier if call.action in ("create", "truncate", "rename") and not call.error)
        return next(
            (call.time_ns for call in starts if file == (call.new_name or call.file)), self.records.disk.start_ns
        )

    def opening(self, copy: Copy, since_ns: int) -> DiskCall | None:
        """Returns the first call that opened the file of a copy between `since_ns` and the read."""
        names = copy.file, copy.renamed.file if copy.renamed and copy.renamed.time_ns > since_ns else ""
        opens = (call for call in self.calls(since_ns, self.value.read.end_ns) if call.action == "open")
        return next((call for call in opens if call.file in names and not call.error), None)


def is_findable(records: Records, value: MissedValue) -> bool:
    return value.is_unique and value.write.sought.name in records.disk.values
