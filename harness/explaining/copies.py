"""Follows the copies of a value through one node's files: where each was written, and what ended it."""

from collections.abc import Iterable
from dataclasses import dataclass, field

from splitbrain.harness.timeline.logs import DiskCall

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
    renames: list[DiskCall] = field(default_factory=list)
    ended: DiskCall | None = None

    def exists_at(self, time_ns: int) -> bool:
        return self.made.time_ns <= time_ns and (self.ended is None or time_ns < self.ended.time_ns)

    def file_at(self, time_ns: int) -> str:
        return next((rename.file for rename in self.renames if time_ns <= rename.time_ns), self.file)

    def is_in(self, file: str, time_ns: int) -> bool:
        return self.exists_at(time_ns) and self.file_at(time_ns) == file

    def is_ended_by(self, call: DiskCall, marked: set[int]) -> bool:
        """Returns whether a call removes the copy. It has the value at the `marked` offsets."""
        if call.file != self.file:
            is_in_lost_directory = call.action == "loss" and call.size is None and self.file.startswith(f"{call.file}/")
            return is_in_lost_directory or (call.action, call.new_name) == ("rename", self.file)
        match call.action:
            case "write":
                return call.offset < self.end and self.offset < call.end and self.offset not in marked
            case "truncate":
                return (call.size or 0) < self.end
            case "loss":
                return self.offset not in marked
        return call.action == "remove"

    def follow(self, rename: DiskCall) -> None:
        moves = [(rename.file, rename.new_name), (rename.new_name, rename.file)]
        for old, new in moves[: 2 if rename.action == "exchange" else 1]:
            if self.file == old or self.file.startswith(f"{old}/"):
                self.file = new + self.file.removeprefix(old)
                self.renames.append(rename)
                return


def copies_in(calls: Iterable[DiskCall], value: str) -> list[Copy]:
    """Returns the copies in the order of their making."""
    copies: dict[Copy, None] = {}
    existing: list[Copy] = []
    for call in calls:
        if call.error or not (existing or call.values):
            continue
        marks = {mark.offset: mark for mark in call.values if mark.value == value}
        marked = set(marks)
        for copy in existing:
            if copy.is_ended_by(call, marked):
                copy.ended = call
            elif call.new_name and call.action != "link":
                copy.follow(call)
            elif copy.file == call.file:
                marks.pop(copy.offset, None)
        made = [Copy(call.file, mark.offset, mark.offset + mark.size, call) for mark in marks.values()]
        copies |= dict.fromkeys(made)
        own = [copy for copy in (*existing, *made) if copy.file == call.file and not copy.ended]
        for copy in own[_COPIES_AT_EACH_END:-_COPIES_AT_EACH_END]:
            del copies[copy]
        existing = [copy for copy in (*existing, *made) if copy in copies and not copy.ended]
    return list(copies)
