"""Tells of a series of disk calls in one sentence, with what the files have of a subject."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple

from splitbrain.harness._explaining.story.copies import Copy
from splitbrain.harness._explaining.story.words import joined, named
from splitbrain.harness.running._timeline.disk_calls import DiskCall

PHRASES_MAX = 4
"""This many phrases fit two rows."""


class Contents(NamedTuple):
    """The copies of some values, by the words for each."""

    copies: Mapping[str, Sequence[Copy]]

    def written_by(self, call: DiskCall) -> list[str]:
        return [name for name, copies in self.copies.items() if any(copy.made is call for copy in copies)]

    def ended_by(self, call: DiskCall) -> list[str]:
        return [name for name, copies in self.copies.items() if any(copy.ended is call for copy in copies)]

    def is_unsynced_in(self, call: DiskCall) -> bool:
        """Returns whether the file of a call has copies, and no sync has covered any of them yet."""
        held = [copy for copies in self.copies.values() for copy in copies if copy.is_in(call.file, call.time_ns)]
        durable = (copy.made if copy.made.action == "loss" else copy.synced for copy in held)
        return bool(held) and not any(sync and sync.time_ns <= call.time_ns for sync in durable)

    def held_in(self, call: DiskCall) -> list[str]:
        """Returns what the file of a call has."""
        held = self.copies.items()
        return [name for name, copies in held if any(copy.is_in(call.file, call.time_ns) for copy in copies)]


def work(calls: Iterable[DiskCall], contents: Contents, *, is_ending: bool = False) -> str:
    """Returns phrases such as "writes 57 to `log` and syncs it", or nothing.

    Of a long series it keeps the beginning, or the end if `is_ending`.
    """
    shown = _grouped(last_calls(calls) if is_ending else calls)[:PHRASES_MAX]
    phrases = []
    for group, previous in zip(shown, [None, *(group[-1] for group in shown)], strict=False):
        phrase = _phrase(group, previous, contents)
        is_another_open = previous and previous.action == "open" and not previous.error
        phrases.append(phrase.removeprefix("opens ") if is_another_open else phrase)
    return joined(phrases) if phrases else ""


def last_calls(calls: Iterable[DiskCall]) -> list[DiskCall]:
    """Returns as much of the end of a series as one sentence tells."""
    return [call for group in _grouped(calls)[-PHRASES_MAX:] for call in group]


def _grouped(calls: Iterable[DiskCall]) -> list[list[DiskCall]]:
    """Joins equal calls in a row, a creation with the next write, and the making of a file with its rename."""
    groups: list[list[DiskCall]] = []
    for call in (call for call in calls if call.action != "loss"):
        group = [call]
        while groups and (previous := groups[-1][-1]).file == call.file and previous.error == call.error:
            is_making = call.action == "rename" and previous.action in ("create", "write", "sync")
            is_filling = (previous.action, call.action) == ("create", "write")
            is_repeated = previous.action == call.action != "rename"
            if not (is_making or is_filling or is_repeated):
                break
            group = groups.pop() + group
        groups.append(group)
    return groups


def _phrase(group: Sequence[DiskCall], previous: DiskCall | None, contents: Contents) -> str:
    call = group[-1]
    is_known = previous is not None and call.file == (previous.new_name or previous.file)
    file = "it" if is_known else named(call.file)
    had = "".join(f" (which had {name})" for name in contents.ended_by(call)[:1] if call.new_name or not is_known)
    has = "".join(f" (which has {name})" for name in contents.held_in(call)[:1])
    if call.error == "ENOENT":
        return f"does not find {file}"
    if call.error and call.action == "write" and call.size:
        return f"writes only a part of a record to {file} ({call.error})"
    if call.error:
        return f"fails to {call.action} {file} ({call.error})"
    match call.action:
        case "write" if written := dict.fromkeys(name for write in group for name in contents.written_by(write)):
            return f"writes {joined(written)} to {file}"
        case "write":
            return f"overwrites {file}{had}" if had else f"writes to {file}"
        case "open":
            return f"opens {file}{has}"
        case "truncate":
            return f"cuts {file}{had} to {call.size:,} bytes" if call.size else f"empties {file}{had}"
        case "rename":
            state = {"write": "the unsynced ", "sync": "the synced "}.get(group[-2].action, "") if group[1:] else ""
            state = "the unsynced " if contents.is_unsynced_in(call) else state
            return f"renames {state}{named(call.file)}{has} to {named(call.new_name)}{had}"
        case "begin-sync":
            return f"begins to sync {file}"
    return f"{call.action}s {file}{had}"
