"""A simulated disk that orders changes as ext4 does with its default options.

Creating, replacing, truncating, renaming and deleting files go through one journal, which is committed in order. Every
sync commits the journal, because a real node also syncs the directory. Appended data is written back separately.
"""

from __future__ import annotations

import math
import random
from collections import deque
from dataclasses import dataclass
from itertools import takewhile
from typing import ClassVar

from splitbrain.harness.clusters.sim.disk import SimDisk
from splitbrain.harness.clusters.sim.file import Change, File
from splitbrain.harness.clusters.sim.loop import SimLoop

_COMMIT_NS = 5 * 10**9
"""The commit interval of the journal."""

_WRITE_BACK_NS = 30 * 10**9
"""The age at which data is written back without a sync."""


@dataclass(frozen=True, slots=True)
class _Entry:
    """An entry of the journal.

    Committing it makes the first `changes` changes to `file` durable. `kind` is `create`, `rename`, or the kind of the
    last of those changes.
    """

    kind: str
    file: File
    changes: int
    stamp: int
    time_ns: int


class Ext4Disk(SimDisk):
    """The disk of one node, with the ordering of ext4."""

    name: ClassVar[str] = "ext4"

    def __init__(self, loop: SimLoop, stream: random.Random, *, sync_ns: tuple[int, int]) -> None:
        super().__init__(loop, stream, sync_ns=sync_ns)
        self._journal: deque[_Entry] = deque()

    def change(self, name: str, change: Change) -> None:
        file = self._file(name)
        existed = file.current is not None
        super().change(name, change)
        if not existed and file.current is not None:
            self._add("create", file, file.settled + len(file.changes) - 1)
        elif change.kind != "append":
            self._add(change.kind, file, file.settled + len(file.changes))

    def rename(self, source: str, dest: str) -> None:
        file, replaces = self._file(source), self._file(dest).current is not None
        super().rename(source, dest)
        if source != dest:
            # With `auto_da_alloc`, a file's data is written before the file replaces another.
            self._add("rename", file, file.settled + len(file.changes) if replaces else 0)

    def _add(self, kind: str, file: File, changes: int) -> None:
        self._journal.append(_Entry(kind, file, changes, self._stamp, self._loop.now_ns))

    def _commit(self, stamp: float) -> None:
        while self._journal and self._journal[0].stamp <= stamp:
            entry = self._journal.popleft()
            entry.file.settle(entry.changes)
            if entry.kind == "create" and entry.file.durable is None:
                entry.file.durable = bytearray()
            elif entry.kind == "rename":
                del self._renames[0]

    def _age(self) -> None:
        now_ns = self._loop.now_ns
        while self._journal and self._journal[0].time_ns <= now_ns - _COMMIT_NS:
            self._commit(self._journal[0].stamp)
        for file in self._all_files():
            while file.changes and file.changes[0].time_ns <= now_ns - _WRITE_BACK_NS:
                file.settle(file.settled + 1)

    def cut_power(self) -> dict[str, int | str]:
        """See `SimDisk`. A prefix of the journal survives, with some of the data that was written before its end."""
        self._stop_syncs()
        self._age()
        unsynced = self._unsynced()
        count = self._stream.randrange(len(self._journal) + 1) if self._journal and self._stream.getrandbits(1) else 0
        first_lost = self._journal[count] if count < len(self._journal) else None
        horizon = first_lost.stamp if first_lost else math.inf
        self._commit(horizon - 1)
        # A file is truncated before its new content is written, and the journal can be committed in between.
        is_interrupted = first_lost is not None and first_lost.kind == "write" and bool(self._stream.getrandbits(1))
        torn = 0
        if first_lost and is_interrupted:
            first_lost.file.settle(first_lost.changes - 1)
            torn += self._tear(first_lost.file, first_lost.file.changes[0])
        lost = self._unsynced()
        while self._renames:
            self._renames.pop().undo(self._files)
        for _, file in sorted(self._files.items()):
            possible = len(list(takewhile(lambda change: change.stamp < horizon, file.changes)))
            if possible and self._stream.getrandbits(1):
                kept = self._stream.randrange(possible + 1)
                file.settle(file.settled + kept)
                lost -= kept
                torn += kept < possible and self._tear(file, file.changes[0])
            file.revert()
        self._journal.clear()
        return {"file_system": self.name, "unsynced_writes": unsynced, "lost_writes": lost, "torn_writes": torn}

    def _unsynced(self) -> int:
        return len(self._renames) + sum(len(file.changes) for file in self._all_files())

    def _all_files(self) -> list[File]:
        """Returns the files that have a name, and those that undoing a rename would bring back."""
        return [*self._files.values(), *(rename.replaced for rename in self._renames)]
