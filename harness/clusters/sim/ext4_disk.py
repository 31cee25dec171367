"""A simulated disk that orders changes as ext4 does with its default options.

Creating, replacing, truncating, renaming and deleting files go through one journal, which is committed in order. Every
sync commits the journal, because a real node also syncs the directory.

Data is written back separately, so a commit can make a file's size durable without its data, which then reads as zeros.
That happens to an append within the file's last block, and to a file whose write-back has begun but not ended.
"""

from __future__ import annotations

import asyncio
import math
import random
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass, replace
from itertools import takewhile
from typing import Any, ClassVar

from splitbrain.harness.clusters.sim.disk import SimDisk
from splitbrain.harness.clusters.sim.file import Change, File
from splitbrain.harness.clusters.sim.loop import SimLoop, VirtualLoop

_COMMIT_NS = 5 * 10**9
"""The commit interval of the journal."""

_WRITE_BACK_NS = 30 * 10**9
"""The age at which data is written back without a sync."""

_WRITING_NS = 20 * 10**6
"""The duration of a write-back. It is far longer than a sync, so a sync that directly follows its start comes first."""

_BLOCK = 4096


@dataclass(frozen=True, slots=True)
class _Entry:
    """An entry of the journal, which concerns the first `changes` changes to `file`.

    `kind` is `create`, `rename`, `written` for the end of a write-back, or the kind of the last of those changes.
    `size` is the size of the file if the entry starts a write-back.
    """

    kind: str
    file: File
    changes: int
    stamp: int
    time_ns: int
    size: int | None = None


@dataclass(frozen=True, slots=True)
class _CommittedSize:
    """A size that is durable, although the first `changes` changes to its file may not be."""

    size: int
    changes: int


class Ext4Disk(SimDisk):
    """The disk of one node, with the ordering of ext4."""

    name: ClassVar[str] = "ext4"

    def __init__(self, loop: SimLoop, stream: random.Random, *, sync_ns: tuple[int, int]) -> None:
        super().__init__(loop, stream, sync_ns=sync_ns)
        self._journal: deque[_Entry] = deque()
        self._write_backs: deque[_Entry] = deque()  # the entries whose write-back has begun but not ended
        self._appended: set[File] = set()  # the files with an append that no sync has begun to write
        self._sizes: dict[File, _CommittedSize] = {}

    def change(self, name: str, change: Change) -> None:
        self._end_old_write_backs()
        file = self._file(name)
        existed = file.current is not None
        super().change(name, change)
        if not existed and file.current is not None:
            self._add("create", file, file.settled + len(file.changes) - 1)
        elif change.kind == "append":
            self._appended.add(file)
        else:
            # With `auto_da_alloc`, closing a file that was truncated to nothing starts its write-back.
            self._add(change.kind, file, file.settled + len(file.changes), starts_write_back=change.kind == "write")

    def rename(self, source: str, dest: str) -> None:
        self._end_old_write_backs()
        file, replaces = self._file(source), self._file(dest).current is not None
        super().rename(source, dest)
        if source != dest:
            # With `auto_da_alloc`, replacing another file starts the write-back.
            self._add("rename", file, file.settled + len(file.changes), starts_write_back=replaces)

    def sync(self, name: str, loop: VirtualLoop) -> asyncio.Future[None]:
        self._end_old_write_backs()
        # A sync writes its file's data before it commits the journal.
        self._appended.discard(self._file(name))
        return super().sync(name, loop)

    def _add(self, kind: str, file: File, changes: int, *, starts_write_back: bool = False) -> None:
        size = len(file.current or b"") if starts_write_back else None
        entry = _Entry(kind, file, changes, self._stamp, self._loop.now_ns, size)
        self._journal.append(entry)
        if starts_write_back:
            self._write_backs.append(entry)

    def _end_old_write_backs(self) -> None:
        while self._write_backs and self._write_backs[0].time_ns + _WRITING_NS <= self._loop.now_ns:
            self._end_write_back(self._write_backs[0].time_ns + _WRITING_NS)

    def _end_write_back(self, time_ns: int) -> None:
        """Ends the oldest write-back. The next commit makes its data durable."""
        entry = self._write_backs.popleft()
        if entry.file.settled < entry.changes:
            self._stamp += 1
            self._journal.append(replace(entry, kind="written", stamp=self._stamp, time_ns=time_ns, size=None))

    def _commit(self, stamp: float) -> None:
        self._end_old_write_backs()
        self._commit_entries(stamp)
        self._commit_appends(lambda change: change.stamp <= stamp)
        while self._write_backs and self._write_backs[0].stamp <= stamp:
            self._end_write_back(self._loop.now_ns)
        if self._sizes:
            self._sizes = {file: size for file, size in self._sizes.items() if file.settled < size.changes}

    def _commit_entries(self, stamp: float) -> None:
        while self._journal and self._journal[0].stamp <= stamp:
            entry = self._journal.popleft()
            file = entry.file
            if entry.kind == "rename":
                del self._renames[0]
            elif entry.kind != "write":
                file.settle(entry.changes)
            elif file.settled < entry.changes:
                file.settle(entry.changes - 1)
                file.durable = bytearray()
            if entry.kind == "create" and file.durable is None:
                file.durable = bytearray()
            if entry.size is not None:
                self._sizes[file] = _CommittedSize(entry.size, entry.changes)

    def _commit_appends(self, is_committed: Callable[[Change], bool]) -> None:
        """Makes the growth of files within their last block durable. Other growth waits for the write-back."""
        for file in list(self._appended):
            appends = list(takewhile(lambda change: change.kind == "append" and is_committed(change), file.changes))
            size = len(file.durable or b"")
            block_end = math.ceil(size / _BLOCK) * _BLOCK
            grown = min(block_end, size + sum(len(change.data) for change in appends))
            if grown > max(size, self._least_size(file)):
                self._sizes[file] = _CommittedSize(grown, file.settled + len(appends))
            if len(appends) == len(file.changes):
                self._appended.remove(file)

    def _least_size(self, file: File) -> int:
        """Returns the size that the journal has made durable ahead of the file's data, or 0."""
        committed = self._sizes.get(file)
        return committed.size if committed and file.settled < committed.changes else 0

    def _age(self) -> None:
        now_ns = self._loop.now_ns
        self._end_old_write_backs()
        while self._journal and self._journal[0].time_ns <= now_ns - _COMMIT_NS:
            self._commit_entries(self._journal[0].stamp)
        for file in self._all_files():
            while file.changes and file.changes[0].time_ns <= now_ns - _WRITE_BACK_NS:
                file.write_back(file.settled + 1)
        self._commit_appends(lambda change: change.time_ns <= now_ns - _COMMIT_NS)

    def _discard_unsynced(self) -> dict[str, Any]:
        """Keeps a prefix of the journal, with some of the data that was written before its end."""
        unsynced = self._unsynced()
        count = self._stream.randrange(len(self._journal) + 1) if self._journal and self._stream.getrandbits(1) else 0
        first_lost = self._journal[count] if count < len(self._journal) else None
        horizon = first_lost.stamp if first_lost else math.inf
        self._commit_entries(horizon - 1)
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
            if file.durable is not None:
                file.durable = file.durable.ljust(self._least_size(file), b"\0")
            file.revert()
        for pending in (self._journal, self._write_backs, self._appended, self._sizes):
            pending.clear()
        return {"file_system": self.name, "unsynced_writes": unsynced, "lost_writes": lost, "torn_writes": torn}

    def _unsynced(self) -> int:
        return len(self._renames) + sum(len(file.changes) for file in self._all_files())

    def _all_files(self) -> list[File]:
        """Returns the files that have a name, and those that undoing a rename would bring back."""
        return [*self._files.values(), *(rename.replaced for rename in self._renames)]
