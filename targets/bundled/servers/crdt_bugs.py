"""Planted bugs for the CRDT store. Each overrides one method."""

from __future__ import annotations

from splitbrain.targets.bundled.servers.crdt import Crdt, record_name
from splitbrain.targets.bundled.servers.crdt_types import Entry

GRACE_S = 1.0
"""Interval at which the planted bug `DropsTombstones` deletes tombstones."""


class ForgetsRemovals(Crdt):
    """A server that merges sets incorrectly. It removes an element only if both copies mark the element as removed.

    If one server missed a removal, the element therefore returns. Deleted items reappear in Amazon Dynamo's carts in
    the same way.
    """

    def _join(self, kind: str, mine: Entry, theirs: Entry) -> Entry:
        if kind == "set":
            return [mine[0], mine[1] and theirs[1]]
        return super()._join(kind, mine, theirs)


class ComparesWrongField(Crdt):
    """A server that merges counters by comparing only their decrements, and so loses increments.

    A test that only decrements does not detect the bug.
    """

    def _join(self, kind: str, mine: Entry, theirs: Entry) -> Entry:
        if kind == "counter":
            return max(mine, theirs, key=lambda entry: entry[1])
        return super()._join(kind, mine, theirs)


class AddsAgain(Crdt):
    """A server that merges two versions of a counter by sum instead of by maximum. Updates then count twice.

    Cassandra's counters could overcount in this way before 2.1, after retries and repairs.
    """

    def _join(self, kind: str, mine: Entry, theirs: Entry) -> Entry:
        if kind == "counter" and mine != theirs:
            return [mine[0] + theirs[0], mine[1] + theirs[1]]
        return super()._join(kind, mine, theirs)


class DropsTombstones(Crdt):
    """A server that deletes tombstones before all servers have received them.

    A server that was isolated then restores the removed elements. Real-world example: Cassandra tables repaired less
    often than `gc_grace_seconds`.
    """

    async def start(self) -> None:
        await super().start()
        self.after(GRACE_S, self._sweep)

    def _sweep(self) -> None:
        for record in list(self.held.records()):
            key, kind, tag, entry = record
            if kind == "set" and entry[1]:
                self.held.drop(record_name(record))
                del self._values[key][kind][tag]
        self.after(GRACE_S, self._sweep)
