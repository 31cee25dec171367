"""Describes disk calls in words, and a series of them in one step."""

from __future__ import annotations

import posixpath
from collections.abc import Iterable, Iterator, Sequence
from itertools import groupby

from splitbrain.harness._explaining.story.steps import Step
from splitbrain.harness.running._timeline.disk_calls import NAMELESS, DiskCall

INTERRUPTED_CALLS_MAX = 4
"""A node that made at most this many calls between some work and its stop was interrupted in that work."""

_PHRASES_MAX = 6
_NEW_FILES_MAX = 2
"""A compaction creates its output, and often the next log."""

_VERBS = {"write": "writes to", "begin-sync": "begins to sync"}


def first_work(calls: Sequence[DiskCall]) -> Iterator[Step]:
    """Yields a step for the beginning of a node's calls, if there are any. Each kind of call is named once."""
    groups = [[call] for call in _once_each(calls)]
    ending = ", …" * (len(groups) > _PHRASES_MAX)
    opens = [group for group in groups if group[0].action == "open" and not group[0].error]
    while len(groups) > _PHRASES_MAX and opens:  # changes tell more
        groups.remove(opens.pop(0))
    yield from _step(groups[:_PHRASES_MAX], ending)


def last_work(calls: Sequence[DiskCall]) -> Iterator[Step]:
    """Yields a step for the last changes and syncs among a node's calls, if there are any."""
    changes = (call for call in calls if call.action not in ("open", "loss"))
    yield from _step([list(group) for _, group in groupby(changes, _kind)][-_PHRASES_MAX:])


def upkeep(calls: Sequence[DiskCall]) -> Iterator[Step]:
    """Yields a step for the making of the latest new files, without the usual writes to older ones."""
    starts = [place for place, call in enumerate(calls) if call.action == "create"][-_NEW_FILES_MAX:]
    new: set[str] = set()
    kept = []
    for call in calls[starts[0] if starts else -1 :]:
        if call.action == "create" or (call.action == "rename" and call.file in new):
            new.add(call.new_name or call.file)
        if call.file in new or call.is_on_directory or call.action in ("rename", "remove", "truncate"):
            kept.append(call)
    yield from _step([[call] for call in _once_each(call for call in kept if call.action != "open")][-_PHRASES_MAX:])


def failure(call: DiskCall) -> str:
    if call.action == "write" and call.size:
        return f"a write to {named(call.file)} was cut short at byte {call.offset:,}, because the disk was full"
    return f"the {call.action} of {named(call.file)} failed with {call.error}"


def named(file: str) -> str:
    if file.endswith("/"):
        return {"/": "the whole disk", "./": "its directory"}.get(file) or f"the directory {named(file[:-1])}"
    if file.endswith(NAMELESS):
        return f"the removed file {named(file.removesuffix(NAMELESS))}"
    return f"`{posixpath.basename(file)}`"


def _once_each(calls: Iterable[DiskCall]) -> list[DiskCall]:
    kinds: dict[tuple[str, str, str], DiskCall] = {}
    for call in calls:
        if call.action != "loss":
            kinds.setdefault(_kind(call), call)
    return list(kinds.values())


def _kind(call: DiskCall) -> tuple[str, str, str]:
    return call.action, call.file, call.error


def _step(groups: Sequence[Sequence[DiskCall]], ending: str = "") -> Iterator[Step]:
    if not groups:
        return
    files = [group[0].file for group in groups]
    phrases = (_phrase(group, previous) for group, previous in zip(groups, ["", *files], strict=False))
    last = groups[-1][-1]
    yield Step(last.time_ns, last.node, text=", ".join(phrases) + ending)


def _phrase(group: Sequence[DiskCall], previous_file: str) -> str:
    call = group[-1]
    file = "it" if call.file == previous_file else named(call.file)
    times = f" ({len(group):,} times)" if len(group) > 1 else ""
    if call.error == "ENOENT":
        return f"does not find {file}"
    if call.error:
        return f"fails to {call.action} {file} with {call.error}{times}"
    result = {"truncate": f" to {call.size or 0:,} bytes", "rename": f" to {named(call.new_name)}"}.get(call.action, "")
    return f"{_VERBS.get(call.action, f'{call.action}s')} {file}{result}{times}"
