"""A file of the simulated disk: its visible content, its durable content, and its unsynced changes."""

from __future__ import annotations

from collections import deque
from dataclasses import dataclass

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
