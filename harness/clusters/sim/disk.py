"""A simulated disk. When its node is killed, all synced data survives, but only a random part of the unsynced data
does.

A kill is modelled as a power loss, because a missing fsync would otherwise go undetected. With probability one half, a
file loses all changes since its last completed sync. Otherwise the file keeps a random number of the earliest changes,
plus a random part of the next append or write (a torn write).

This disk is `unordered`: it treats each file independently, which is weaker than any common Linux file system. A random
number of the earliest unsynced renames also survive, regardless of file content. A sync that is still in progress
guarantees nothing. The default disk, in `ext4_disk`, adds the ordering of ext4.
"""

from __future__ import annotations

import asyncio
import errno
import os
import random
import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any, ClassVar

from splitbrain.harness.clusters import damage
from splitbrain.harness.clusters.sim import _power_loss
from splitbrain.harness.clusters.sim.file import Change, File, Rename
from splitbrain.harness.clusters.sim.loop import SimLoop, VirtualLoop
from splitbrain.harness.contracts.cluster import Corruption, Impairment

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
        self.syncs = 0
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
        self.syncs += 1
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

    def corrupt(self, corruption: Corruption) -> list[damage.Place]:
        """Corrupts files and returns the affected byte ranges. Both the synced and the current content change.

        A `snapshot` corruption only saves chunks. A `restore` corruption writes the saved chunks back.
        """
        sizes = {name: len(file.current) for name, file in self._files.items() if file.current is not None}
        if corruption.kind == "restore":
            return self._restore(sizes)
        places = damage.places(corruption, sizes)
        for place in places:
            content = self._files[place.file].current
            assert content is not None
            before = bytes(content[place.offset : place.offset + place.length])
            if corruption.kind == "snapshot":
                self._kept[place.file, place.offset] = before.ljust(corruption.chunk_bytes, b"\0")
            elif corruption.kind == "truncate":
                self._cut(place.file, place.offset)
            else:
                self._put(place.file, place.offset, damage.flipped(before, place))
        return places

    def _restore(self, sizes: Mapping[str, int]) -> list[damage.Place]:
        kept, self._kept = self._kept, {}
        restored = []
        for (name, offset), data in sorted(kept.items()):
            length = min(len(data), sizes.get(name, 0) - offset)
            if length > 0:
                self._put(name, offset, data[:length])
                restored.append(damage.Place(name, offset, length))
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
        before = _power_loss.unsynced_files(self._files, self._renames)
        counts = self._discard_unsynced()
        return counts | _power_loss.describe_losses(before, self._files)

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
