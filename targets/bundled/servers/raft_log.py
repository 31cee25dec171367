"""The durable state of a Raft server: its term, vote, log and snapshot.

Figure 2 of the Raft paper requires this state to be durable before any response. All changes go to a single journal in
order, so a server that crashes recovers exactly an earlier state. Truncation needs no record, because an entry at an
occupied index replaces the old entry and all later entries. A snapshot from a leader is an ordinary record that
replaces all entries up to its index.

Besides live entries, the journal accumulates replaced entries and the terms of failed elections. `RaftServer` therefore
compacts the journal after a fixed number of records of any kind. Compaction keeps the snapshot and the later entries.
The old file remains until the new file is durable.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any

from splitbrain.harness.node import Disk
from splitbrain.targets.bundled.servers.journal import Journal
from splitbrain.targets.bundled.servers.raft_members import Members, named_by
from splitbrain.targets.bundled.servers.raft_snapshot import Snapshot

Entry = list[Any]
"""A log entry: `[term, command]`, where a command of None is a no-op. `raft_members` defines the membership command."""


class RaftLog:
    """The durable state of a Raft server. A change takes effect immediately, and is durable after the next `sync`.

    Indices begin at 1. Entries up to the snapshot's index are discarded.
    """

    last_index = 0
    """The index of the last entry, or 0 if there are no entries."""

    def __init__(self, disk: Disk, nodes: Sequence[str]) -> None:
        self.term = 0
        self.voted_for: str | None = None
        self.boots = 0
        """Number of times that this server has started, including the current start."""
        self.members = Members(tuple(nodes))
        self.snapshot = Snapshot(0, 0, self.members.latest, None)
        self.grown = 0
        """Number of records appended to the journal since it was last compacted."""
        self._entries: list[Entry] = []
        self._journal = Journal(disk, "raft.log")

    async def recover(self) -> None:
        """Restores the state from the journal, and increments the boot count."""
        for kind, *rest in self._journal.recover():
            self.grown += 1
            if kind == "term":
                self.term, self.voted_for = rest
            elif kind == "entry":
                index, *entry = rest
                self._replace(index, entry)
            elif kind == "snapshot":
                self._begin_with(Snapshot.from_json(rest))
            else:
                [self.boots] = rest
        self.boots += 1
        self._record("boot", self.boots)
        await self.sync()

    async def sync(self) -> None:
        """Waits until all changes so far are durable. Raises SystemExit if a write or fsync fails."""
        await self._journal.sync()

    @property
    def clean(self) -> bool:
        """Whether all changes are durable."""
        return self._journal.clean

    @property
    def last(self) -> tuple[int, int]:
        """The term and index of the last entry.

        The log with the greater pair is more up to date (Raft paper, 5.4.1).
        """
        return self.term_at(self.last_index), self.last_index

    def term_at(self, index: int) -> int:
        """Returns the term of the entry at `index`.

        Returns 0 for index 0, and -1 beyond the end of the log. The caller must not pass an index below the snapshot's
        index.
        """
        place = index - self.snapshot.index
        if place > len(self._entries):
            return -1
        assert place >= 0, "the entry was compacted into the snapshot"
        return int(self._entries[place - 1][0]) if place else self.snapshot.term

    def command_at(self, index: int) -> Any:
        """Returns the command at `index`. The entry at that index must still be in the log, not in a snapshot."""
        return self._entries[index - self.snapshot.index - 1][1]

    def slice(self, index: int, count_max: int) -> list[Entry]:
        place = index - self.snapshot.index - 1
        return self._entries[place : place + count_max]

    def agrees(self, index: int, term: int) -> bool:
        """Returns whether this log matches the leader's log up to `index`.

        `term` is the term of the leader's entry at `index`. Entries in the snapshot always match, because they are
        committed.
        """
        return index < self.snapshot.index or self.term_at(index) == term

    def enter(self, term: int, voted_for: str | None) -> None:
        """Stores a new term, or this server's vote in the current term."""
        assert term > self.term or (term == self.term and self.voted_for in (None, voted_for)), (
            "a vote cannot be changed"
        )
        self.term, self.voted_for = term, voted_for
        self._record("term", term, voted_for)

    def append(self, command: Any) -> int:
        self._put(self.last_index + 1, [self.term, command])
        return self.last_index

    def store(self, previous: int, entries: list[Entry]) -> None:
        """Stores a leader's entries after the index `previous`. Both logs must match up to that index.

        A conflicting local entry is deleted together with all later entries. A matching entry causes no truncation,
        because the message may have been delayed (Raft paper, 5.3).
        """
        for index, entry in enumerate(entries, previous + 1):
            if not self.agrees(index, entry[0]):
                self._put(index, entry)

    def back_up(self, index: int) -> int:
        """Returns the index from which the leader should resend entries, given that the two logs differ at `index`.

        Skips all entries of the conflicting term, so that repair takes one exchange per term (Raft paper, end of 5.3).
        """
        if index > self.last_index:
            return self.last_index + 1
        term = self.term_at(index)
        while index > self.snapshot.index + 1 and self.term_at(index - 1) == term:
            index -= 1
        return index

    def install(self, snapshot: Snapshot) -> None:
        """Installs a leader's snapshot.

        Later entries are retained if the log matches the snapshot (Raft paper, section 7).
        """
        self._begin_with(snapshot)
        self._record("snapshot", *snapshot.to_json())

    async def compact(self, snapshot: Snapshot) -> None:
        """Discards the entries that a local snapshot covers, and rewrites the journal.

        Does nothing if a newer snapshot was installed in the meantime. Raises SystemExit on a disk error.
        """
        if snapshot.index < self.snapshot.index:
            return
        self._begin_with(snapshot)
        self.grown = 0
        await self._journal.rewrite(self._state)

    def _state(self) -> Iterator[list[Any]]:
        yield ["boot", self.boots]
        yield ["term", self.term, self.voted_for]
        yield ["snapshot", *self.snapshot.to_json()]
        for index, entry in enumerate(self._entries, self.snapshot.index + 1):
            yield ["entry", index, *entry]

    def _begin_with(self, snapshot: Snapshot) -> None:
        agreed = self.last_index >= snapshot.index and self.agrees(snapshot.index, snapshot.term)
        if not agreed:
            self._cut(self.snapshot.index + 1)
        self._entries = self.slice(snapshot.index + 1, len(self._entries))
        self.members.begin(snapshot.index, snapshot.members)
        self.snapshot = snapshot
        self.last_index = snapshot.index + len(self._entries)

    def _put(self, index: int, entry: Entry) -> None:
        self._replace(index, entry)
        self._record("entry", index, *entry)

    def _replace(self, index: int, entry: Entry) -> None:
        if index <= self.last_index:
            self._cut(index)
        self._entries.append(entry)
        self.last_index += 1
        if (members := named_by(entry[1])) is not None:
            self.members.add(index, members)

    def _cut(self, index: int) -> None:
        del self._entries[index - self.snapshot.index - 1 :]
        self.last_index = self.snapshot.index + len(self._entries)
        self.members.cut(index)

    def _record(self, *record: Any) -> None:
        self._journal.append(record)
        self.grown += 1
