"""The simulated disks of Python stores, and what a power loss does to their unsynced data."""

import asyncio
import errno
import math
import os
import random
import re
from collections import deque
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, replace
from itertools import takewhile
from typing import Any, ClassVar

from splitbrain.harness.clusters.linux import data_files
from splitbrain.harness.clusters.sim.loop import SimLoop, VirtualLoop
from splitbrain.harness.contracts.cluster import Corruption, Impairment

# A file of the simulated disk: its visible content, its durable content, and its unsynced changes.

Content = bytearray | None
"""The bytes of a file, or None if the file does not exist."""


class File:
    """A simulated file. `current` is the content that reads return, and `durable` is the content that survives a power
    loss. `changes` holds the unsynced changes that lead from `durable` to `current`."""

    __slots__ = ("changes", "current", "durable", "ever_synced", "settled", "synced_size")

    def __init__(self) -> None:
        self.current: Content = None
        self.durable: Content = None
        self.changes: deque[Change] = deque()
        self.settled = 0  # the number of changes that have become durable
        self.ever_synced = False  # whether a sync of the file has completed since its creation
        self.synced_size = 0  # the size at the last sync or write-back

    def settle(self, count: int) -> None:
        """Makes the file's first `count` changes durable. Changes that are already durable are counted too."""
        while self.settled < count:
            self.durable = self.changes.popleft().apply(self.durable)
            self.settled += 1

    def write_back(self, count: int) -> None:
        """Like `settle`, for changes that a sync or their age has made durable."""
        self.settle(count)
        self.synced_size = len(self.durable or b"")

    def revert(self) -> None:
        """Discards the changes that are not durable."""
        self.changes.clear()
        self.settled = 0
        self.synced_size = len(self.durable or b"")
        self.current = None if self.durable is None else bytearray(self.durable)


class Change:
    """An operation on the content of a file. The disk sets `stamp`, its sequence number, and `time_ns`."""

    __slots__ = ("data", "kind", "size", "stamp", "time_ns")

    def __init__(self, kind: str, data: bytes = b"", size: int = 0) -> None:
        self.kind = kind
        self.data = data
        self.size = size
        self.stamp = self.time_ns = 0

    def lose(self) -> None:
        """Replaces the data with zeros, as if the kernel had acknowledged a write that never reached the disk."""
        self.data = bytes(len(self.data))

    def apply(self, content: Content) -> Content:
        """Returns the content after the change. May modify `content` in place."""
        if self.kind == "append":
            grown = bytearray() if content is None else content
            grown += self.data
            return grown
        if self.kind == "write":
            return bytearray(self.data)
        if self.kind == "truncate" and content is not None:
            del content[self.size :]
            return content
        return None


@dataclass(frozen=True, slots=True, eq=False)
class Rename:
    """A rename that a power loss can revert."""

    source: str
    dest: str
    moved: File
    replaced: File

    def do(self, files: dict[str, File]) -> None:
        """Moves the file to its new name."""
        files[self.dest] = files.pop(self.source)

    def undo(self, files: dict[str, File]) -> None:
        """Undoes the rename and restores any file that the rename replaced. If a new file has since been created under
        the old name, the new file is discarded."""
        files[self.source], files[self.dest] = self.moved, self.replaced


# A simulated disk. When its node is killed, all synced data survives, but only a random part of the unsynced data does.
#
# A kill is modelled as a power loss, because a missing fsync would otherwise go undetected. With probability one half,
# a file loses all changes since its last completed sync. Otherwise the file keeps a random number of the earliest
# changes, plus a random part of the next append or write (a torn write).
#
# This disk is `unordered`: it treats each file independently, which is weaker than any common Linux file system. A
# random number of the earliest unsynced renames also survive, regardless of file content. A sync that is still in
# progress guarantees nothing. The default disk, `Ext4Disk`, adds the ordering of ext4.

NAME = re.compile(r"[A-Za-z0-9_-][A-Za-z0-9._-]*")

_REFUSED = {"full": ("append", "write"), "read-only": ("append", "write", "truncate", "delete", "rename")}


@dataclass(slots=True)
class _SyncPoint:
    """The data that becomes durable when a sync completes.

    The sync covers the first `changes` changes to `file`. `rename` is the last rename that the sync covers.
    `stamp` identifies the disk's latest change when the sync began.
    """

    file: File
    changes: int
    rename: Rename | None
    stamp: int


def _error(code: str, name: str) -> OSError:
    number = getattr(errno, code)
    return OSError(number, os.strerror(number), name)


class SimDisk:
    """The disk of one node. The files persist across restarts. `sync_ns` holds the minimum and maximum duration of a
    sync."""

    name: ClassVar[str] = "unordered"

    def __init__(self, loop: SimLoop, stream: random.Random, *, sync_ns: tuple[int, int]) -> None:
        self._loop = loop
        self._stream = stream
        self._min_ns, self._max_ns = sync_ns
        self._files: dict[str, File] = {}
        self._renames: list[Rename] = []
        self._power = 0
        self._stamp = 0
        self._waiting: list[tuple[str, _SyncPoint, asyncio.Future[None]]] = []
        self._kept: dict[tuple[str, int], bytes] = {}
        self.impairment: Impairment | None = None

    # Called by the node, through `MountedDisk`

    def change(self, name: str, change: Change) -> None:
        """Applies a change to the content that reads return. Raises OSError if the disk rejects the change."""
        file = self._file(name)
        self._refuse(change.kind, name)
        if change.kind == "truncate" and file.current is None:
            raise FileNotFoundError(errno.ENOENT, "no such file", name)
        if file.current is None:
            file.ever_synced = False
        file.current = change.apply(file.current)
        self._stamp += 1
        change.stamp, change.time_ns = self._stamp, self._loop.now_ns
        file.changes.append(change)

    def rename(self, source: str, dest: str) -> None:
        """Renames a file without syncing. Raises OSError if the disk rejects the rename."""
        rename = Rename(source, dest, self._file(source), self._file(dest))
        self._refuse("rename", source)
        if rename.moved.current is None:
            raise FileNotFoundError(errno.ENOENT, "no such file", source)
        if source != dest:
            rename.do(self._files)
            self._renames.append(rename)
            self._stamp += 1

    def _refuse(self, kind: str, name: str) -> None:
        if self.impairment is not None and kind in _REFUSED.get(self.impairment.kind, ()):
            raise _error("ENOSPC" if self.impairment.kind == "full" else "EROFS", name)

    def read(self, name: str) -> bytes | None:
        """Returns a file's content, including unsynced changes, or None if the file does not exist."""
        content = self._file(name).current
        return None if content is None else bytes(content)

    def sizes(self) -> dict[str, int]:
        """Returns the memory that each file takes, including its durable content and its unsynced changes."""
        return {
            name: len(file.current or b"") + len(file.durable or b"") + sum(len(one.data) for one in file.changes)
            for name, file in self._files.items()
            if file.current is not None
        }

    def names(self) -> list[str]:
        """Returns the sorted names of the existing files, including files that were never synced."""
        return sorted(name for name, file in self._files.items() if file.current is not None)

    def sync(self, name: str, loop: VirtualLoop) -> asyncio.Future[None]:
        """Starts syncing a file and returns a future on `loop`. The future completes when the changes are durable, or
        raises OSError if the sync fails."""
        future: asyncio.Future[None] = asyncio.Future(loop=loop)
        duration_ns = self._min_ns + ((self._max_ns - self._min_ns) * self._stream.getrandbits(16) >> 16)
        file = self._file(name)
        renames = self._renames and [rename for rename in self._renames if name in (rename.source, rename.dest)]
        goal = _SyncPoint(file, file.settled + len(file.changes), renames[-1] if renames else None, self._stamp)
        if self.impairment is not None and self.impairment.kind == "slow":
            duration_ns += round(self.impairment.delay_ms * 1e6)
        self._loop.post(self._loop.now_ns + duration_ns, self._settle, name, goal, self._power, future)
        return future

    def _file(self, name: str) -> File:
        file = self._files.get(name)
        if file is None:
            if not NAME.fullmatch(name):
                raise OSError(errno.EINVAL, "a file's name may contain only letters, digits, '.', '_' and '-'", name)
            file = self._files[name] = File()
        return file

    def _settle(self, name: str, goal: _SyncPoint, power: int, future: asyncio.Future[None]) -> None:
        if power != self._power:
            return
        kind = "" if self.impairment is None else self.impairment.kind
        if kind == "hang":
            self._waiting.append((name, goal, future))
            return
        file = goal.file
        if kind == "error" or (kind == "read-only" and file.settled < goal.changes):
            assert self.impairment is not None
            self._age()
            for place in range(max(0, goal.changes - file.settled)):
                file.changes[place].lose()
            if not future.done():
                future.set_exception(_error(self.impairment.error or "EROFS", name))
            return
        self._commit(goal.stamp)
        file.write_back(goal.changes)
        file.ever_synced = True
        if goal.rename in self._renames:
            del self._renames[: self._renames.index(goal.rename) + 1]
        if not future.done():
            future.set_result(None)

    def _commit(self, stamp: float) -> None:
        """Commits the journal up to `stamp`, for a sync. This disk has no journal."""

    def _age(self) -> None:
        """Makes old changes durable. This disk never writes a change without a sync."""

    # Called by the machine

    def impair(self, impairment: Impairment | None) -> None:
        """Activates a disk fault. Passing None heals the disk and resumes the syncs that hung."""
        self.impairment = impairment
        waiting, self._waiting = self._waiting, []
        for name, goal, future in waiting:
            self._settle(name, goal, self._power, future)

    @property
    def slowest_s(self) -> float:
        """Returns the longest time that a sync can take when no fault is active."""
        return self._max_ns / 1e9

    def touch(self, name: str) -> None:
        """Writes a one-byte file. Raises OSError if the disk rejects the write."""
        self.change(name, Change("write", b"?"))

    def forget(self, name: str) -> None:
        """Removes a file immediately, even while a disk fault is active."""
        self._files.pop(name, None)

    def corrupt(self, corruption: Corruption) -> list[data_files.Place]:
        """Corrupts files and returns the affected byte ranges. Both the synced and the current content change.

        A `snapshot` corruption only saves chunks. A `restore` corruption writes the saved chunks back.
        """
        sizes = {name: len(file.current) for name, file in self._files.items() if file.current is not None}
        if corruption.kind == "restore":
            return self._restore(sizes)
        places = data_files.places_to_corrupt(corruption, sizes)
        for place in places:
            content = self._files[place.file].current
            assert content is not None
            before = bytes(content[place.offset : place.offset + place.length])
            if corruption.kind == "snapshot":
                self._kept[place.file, place.offset] = before.ljust(corruption.chunk_bytes, b"\0")
            elif corruption.kind == "truncate":
                self._cut(place.file, place.offset)
            else:
                self._put(place.file, place.offset, data_files.flipped(before, place))
        return places

    def _restore(self, sizes: Mapping[str, int]) -> list[data_files.Place]:
        kept, self._kept = self._kept, {}
        restored = []
        for (name, offset), data in sorted(kept.items()):
            length = min(len(data), sizes.get(name, 0) - offset)
            if length > 0:
                self._put(name, offset, data[:length])
                restored.append(data_files.Place(name, offset, length))
        return restored

    def _put(self, name: str, offset: int, data: bytes) -> None:
        def put(content: bytearray) -> None:
            there = max(0, min(len(data), len(content) - offset))
            content[offset : offset + there] = data[:there]

        self._on_both(name, put)

    def _cut(self, name: str, size: int) -> None:
        def cut(content: bytearray) -> None:
            del content[size:]

        self._on_both(name, cut)

    def _on_both(self, name: str, act: Callable[[bytearray], object]) -> None:
        file = self._files[name]
        for content in (file.current, file.durable):
            if content is not None:
                act(content)

    def write_back(self) -> None:
        """Makes every change durable, as the kernel does after a process has exited."""
        self._commit(self._stamp)
        self._renames.clear()
        for file in self._files.values():
            file.write_back(file.settled + len(file.changes))

    def erase(self) -> dict[str, int]:
        """Removes all files. Returns the counts `erased_files` and `erased_bytes`."""
        sizes = [len(file.current) for file in self._files.values() if file.current is not None]
        self._files.clear()
        return {"erased_files": len(sizes), "erased_bytes": sum(sizes)}

    def cut_power(self) -> dict[str, Any]:
        """Simulates a power loss by discarding a random part of the unsynced changes. Returns the counts
        `unsynced_writes`, `lost_writes` and `torn_writes`, and what each file lost."""
        self._power += 1
        self._waiting.clear()
        self._age()
        before = unsynced_files(self._files, self._renames)
        counts = self._discard_unsynced()
        return counts | describe_losses(before, self._files)

    def _discard_unsynced(self) -> dict[str, Any]:
        unsynced = len(self._renames)
        lost = self._undo_renames()
        torn = 0
        for name in sorted(self._files):
            file = self._files[name]
            count = len(file.changes)
            if count:
                keeps_prefix = bool(self._stream.getrandbits(1))
                file.settle(file.settled + (self._stream.randrange(count + 1) if keeps_prefix else 0))
                lost += len(file.changes)
                if file.changes and keeps_prefix:
                    torn += self._tear(file, file.changes[0])
                unsynced += count
            file.revert()
        return {"unsynced_writes": unsynced, "lost_writes": lost, "torn_writes": torn}

    def _undo_renames(self) -> int:
        """Reverts a random number of the most recent unsynced renames, and returns that number."""
        pending, self._renames = self._renames, []
        kept = self._stream.randrange(len(pending) + 1) if pending else 0
        for rename in reversed(pending[kept:]):
            rename.undo(self._files)
        return len(pending) - kept

    def _tear(self, file: File, change: Change) -> bool:
        """Simulates a torn write by making a random prefix of the data durable. Returns true if the data survived only
        in part."""
        if change.kind not in ("append", "write"):
            return False
        size = self._stream.randrange(len(change.data) + 1)
        if size or change.kind == "write":
            file.durable = Change(change.kind, change.data[:size]).apply(file.durable)
        return 0 < size < len(change.data)


class MountedDisk:
    """The handle through which a node's process accesses the disk. Each start of the node gets a new handle."""

    def __init__(self, disk: SimDisk, loop: VirtualLoop) -> None:
        self._disk: SimDisk | None = disk
        self._loop = loop

    def unmount(self) -> None:
        """Detaches the handle from the disk, so that later calls have no effect."""
        self._disk = None

    def write(self, name: str, data: bytes) -> None:
        self._change(name, Change("write", bytes(data)))

    def append(self, name: str, data: bytes) -> None:
        self._change(name, Change("append", bytes(data)))

    def truncate(self, name: str, size: int) -> None:
        self._change(name, Change("truncate", size=size))

    def delete(self, name: str) -> None:
        self._change(name, Change("delete"))

    def rename(self, name: str, new: str) -> None:
        if self._disk is not None:
            self._disk.rename(name, new)

    def sync(self, name: str) -> asyncio.Future[Any]:
        return self._loop.create_future() if self._disk is None else self._disk.sync(name, self._loop)

    def read(self, name: str) -> bytes | None:
        return None if self._disk is None else self._disk.read(name)

    def names(self) -> list[str]:
        return [] if self._disk is None else self._disk.names()

    def _change(self, name: str, change: Change) -> None:
        if self._disk is not None:
            self._disk.change(name, change)


# A simulated disk that orders changes as ext4 does with its default options.
#
# Creating, replacing, truncating, renaming and deleting files go through one journal, which is committed in order.
# Every sync commits the journal, because a real node also syncs the directory.
#
# Data is written back separately, so a commit can make a file's size durable without its data, which then reads as
# zeros. That happens to an append within the file's last block, and to a file whose write-back has begun but not ended.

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


# The evidence of a power loss on the disk of a Python store: what each file lost.
#
# The fields are those of the simulator for real programs, which `docs/simulator.md` lists.

FILES_MAX = 16
"""The maximum number of files in the evidence, which is stored in the history."""


@dataclass(frozen=True, slots=True)
class UnsyncedFile:
    """A file with unsynced changes, as it was just before a power loss."""

    name: str
    file: File
    content: Content
    synced_size: int
    ever_synced: bool


def unsynced_files(files: Mapping[str, File], renames: Iterable[Rename]) -> list[UnsyncedFile]:
    """Returns the files that a power loss could change."""
    moved = {rename.moved for rename in renames}
    return [
        UnsyncedFile(name, file, file.current, file.synced_size, file.ever_synced)
        for name, file in sorted(files.items())
        if file.changes or file in moved
    ]


def describe_losses(unsynced: Iterable[UnsyncedFile], files: Mapping[str, File]) -> dict[str, Any]:
    """Returns the fields `files` and `more_files`, unless they are empty. `files` is the disk after the power loss."""
    names = {file: name for name, file in files.items()}
    described = (_describe(before, names.get(before.file)) for before in unsynced)
    losses = sorted((loss for loss in described if loss), key=_rank)
    fields = {"files": losses[:FILES_MAX], "more_files": len(losses[FILES_MAX:])}
    return {name: value for name, value in fields.items() if value}


def _describe(before: UnsyncedFile, name: str | None) -> dict[str, Any] | None:
    """Describes the loss of a file that now has the name `name`. Returns None if the file lost nothing."""
    content = None if name is None else before.file.current
    loss: dict[str, Any] = {}
    if before.content is not None and before.content != (content or b""):
        loss |= _data_loss(before.content, content or bytearray(), before.synced_size)
    if undone := _undone(before, name, content):
        loss["undone"] = undone
    if "rename" in undone:
        loss["old_name"] = name
    return {"file": before.name, "ever_synced": before.ever_synced, **loss} if loss else None


def _undone(before: UnsyncedFile, name: str | None, content: Content) -> list[str]:
    if before.content is None:
        return [] if content is None else ["removal"]
    if content is None:
        return ["creation"]
    undone = []
    if len(content) > len(before.content):
        undone.append("truncation")
    if name != before.name:
        undone.append("rename")
    return undone


def _data_loss(before: bytearray, after: bytearray, synced_size: int) -> dict[str, int]:
    dropped = max(0, len(before) - len(after))
    replacements = b""
    if not before.startswith(after):
        replacements = bytes(new for old, new in zip(before, after, strict=False) if old != new)
    return {
        "lost_bytes": dropped + len(replacements),
        "dropped_bytes": dropped,
        "zeroed_bytes": 0 if any(replacements) else len(replacements),
        "synced_size": synced_size,
        "size_before": len(before),
        "size": len(after),
    }


def _rank(loss: Mapping[str, Any]) -> int:
    """Orders the files by how likely their loss is to explain a failure, the likeliest first."""
    if "old_name" in loss or loss.get("zeroed_bytes"):
        return 0
    return 2 if "creation" in loss.get("undone", ()) else 1
