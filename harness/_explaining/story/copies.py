"""Follows the copies of a value through one node's files: where each was written and synced, and what ended it."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field

from splitbrain.harness.running._timeline.disk_calls import DiskCall, Mark

_COPIES_AT_EACH_END = 4
"""A store that appends a whole collection for each change has thousands of copies in a file. Following all would take
quadratic time, and those in the middle outlast neither the first ones in a loss nor the latest in an overwrite."""


@dataclass(slots=True, eq=False)
class Copy:
    """The bytes of a value in a file. `file` is the last name of that file.

    `made` is a write, or a power loss that brought the bytes back. `ended` is the call or loss that removed them.
    """

    file: str
    offset: int
    end: int
    made: DiskCall
    synced: DiskCall | None = None
    renames: list[DiskCall] = field(default_factory=list)
    ended: DiskCall | None = None

    def exists_at(self, time_ns: int) -> bool:
        return self.made.time_ns <= time_ns and (self.ended is None or time_ns < self.ended.time_ns)

    def file_at(self, time_ns: int) -> str:
        return next((rename.file for rename in self.renames if time_ns <= rename.time_ns), self.file)

    def is_in(self, file: str, time_ns: int) -> bool:
        return self.exists_at(time_ns) and self.file_at(time_ns) == file

    def overlaps(self, start: int, end: int) -> bool:
        return start < self.end and self.offset < end


def copies_in(calls: Iterable[DiskCall], value: str) -> list[Copy]:
    """Returns the copies in the order of their making."""
    return _Follower(lambda call: [mark for mark in call.values if mark.value == value], is_found=True).follow(calls)


def assumed_copies(calls: Iterable[DiskCall], writes: Iterable[DiskCall]) -> list[Copy]:
    """Returns a copy for each of `writes`, which are assumed to hold a value that cannot be found in their bytes."""
    marks = {id(write): [Mark("", write.offset, write.size or 0)] for write in writes}
    return _Follower(lambda call: marks.get(id(call), []), is_found=False).follow(calls)


class _Follower:
    def __init__(self, marks_of: Callable[[DiskCall], list[Mark]], *, is_found: bool) -> None:
        self._marks_of = marks_of
        self._is_found = is_found
        self._copies: dict[Copy, None] = {}
        self._existing: list[Copy] = []

    def follow(self, calls: Iterable[DiskCall]) -> list[Copy]:
        for call in calls:
            if (self._existing or self._marks_of(call)) and not call.error:
                self._take(call)
        return list(self._copies)

    def _take(self, call: DiskCall) -> None:
        marks = {mark.offset: mark for mark in self._marks_of(call)}
        for copy in list(self._ended_by(call, set(marks))):
            copy.ended = call
            self._existing.remove(copy)
        for copy in self._existing:
            if call.action == "sync" and _is_covered(copy, call):
                copy.synced = copy.synced or call
            elif call.action in ("rename", "exchange"):
                _rename(copy, call)
            elif copy.file == call.file:
                marks.pop(copy.offset, None)
        made = [Copy(call.file, mark.offset, mark.offset + mark.size, call) for mark in marks.values()]
        self._copies |= dict.fromkeys(made)
        self._existing += made
        if made:
            self._forget_middle_copies(call.file)

    def _forget_middle_copies(self, file: str) -> None:
        own = [copy for copy in self._existing if copy.file == file]
        for copy in own[_COPIES_AT_EACH_END:-_COPIES_AT_EACH_END]:
            del self._copies[copy]
        self._existing = [copy for copy in self._existing if copy in self._copies]

    def _ended_by(self, call: DiskCall, marked: set[int]) -> Iterator[Copy]:
        for copy in self._existing:
            is_own = copy.file == call.file
            match call.action:
                case "write" if is_own and copy.overlaps(call.offset, call.end) and copy.offset not in marked:
                    yield copy
                case "truncate" if is_own and (call.size or 0) < copy.end:
                    yield copy
                case "remove" if is_own:
                    yield copy
                case "rename" if copy.file == call.new_name:
                    yield copy
                case "loss" if call.size is None and (is_own or copy.file.startswith(f"{call.file}/")):
                    yield copy
                case "loss" if is_own and not self._survives(copy, call, marked):
                    yield copy

    def _survives(self, copy: Copy, loss: DiskCall, marked: set[int]) -> bool:
        if self._is_found:
            return copy.offset in marked
        return copy.end <= (loss.size or 0) and not any(copy.overlaps(*lost) for lost in loss.lost)


def _is_covered(copy: Copy, sync: DiskCall) -> bool:
    is_in_range = sync.size is None or copy.overlaps(sync.offset, sync.end)
    has_begun_later = copy.made.time_ns <= (sync.time_ns if sync.began_ns is None else sync.began_ns)
    return sync.file in (copy.file, "/") and is_in_range and has_begun_later


def _rename(copy: Copy, call: DiskCall) -> None:
    moves = [(call.file, call.new_name), (call.new_name, call.file)][: 2 if call.action == "exchange" else 1]
    for old, new in moves:
        if copy.file == old or copy.file.startswith(f"{old}/"):
            copy.file = new + copy.file.removeprefix(old)
            copy.renames.append(call)
            return
