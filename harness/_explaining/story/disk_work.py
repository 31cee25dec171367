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
    """The copies of some values, by the words for each. Only a value that was found in the bytes belongs here."""

    copies: Mapping[str, Sequence[Copy]]

    def written_by(self, call: DiskCall) -> list[str]:
        return [name for name, copies in self.copies.items() if any(copy.made is call for copy in copies)]

    def ended_by(self, call: DiskCall) -> list[str]:
        return [name for name, copies in self.copies.items() if any(copy.ended is call for copy in copies)]

    def held_in(self, call: DiskCall) -> list[str]:
        """Returns what the file of a call has."""

        def is_inside(copy: Copy) -> bool:
            return copy.exists_at(call.time_ns) and copy.file_at(call.time_ns) == call.file

        return [name for name, copies in self.copies.items() if any(map(is_inside, copies))]

    def concerning(self, call: DiskCall) -> list[str]:
        return self.held_in(call) if call.action == "open" else self.written_by(call) + self.ended_by(call)


def work(calls: Iterable[DiskCall], contents: Contents, *, is_ending: bool = False) -> str:
    """Returns phrases such as "writes 57 to `log` and syncs it", or nothing.

    Of a long series it keeps the beginning, or the end if `is_ending`.
    """
    groups = _grouped([call for call in calls if call.action != "loss"])
    shown = groups[-PHRASES_MAX:] if is_ending else groups[:PHRASES_MAX]
    phrases = []
    for group, previous in zip(shown, [None, *(group[-1] for group in shown)], strict=False):
        phrase = _phrase(group, previous, contents)
        is_another_open = previous and previous.action == "open" and not previous.error
        phrases.append(phrase.removeprefix("opens ") if is_another_open else phrase)
    return joined(phrases) if phrases else ""


def _grouped(calls: Sequence[DiskCall]) -> list[list[DiskCall]]:
    """Joins equal calls in a row, a creation with the next write, and the making of a file with its rename."""
    groups: list[list[DiskCall]] = []
    for call in calls:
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
            return f"renames {state}{named(call.file)}{has} to {named(call.new_name)}{had}"
        case "begin-sync":
            return f"begins to sync {file}"
    return f"{call.action}s {file}{had}"
