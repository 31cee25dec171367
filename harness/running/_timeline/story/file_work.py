"""Describes a series of disk calls in one step."""

from __future__ import annotations

import posixpath
from collections.abc import Iterable, Iterator, Sequence
from itertools import groupby

from splitbrain.harness.running._timeline.disk_calls import DiskCall
from splitbrain.harness.running._timeline.story.steps import Step

_PHRASES_MAX = 6
_VERBS = {"create": "creates or empties", "write": "writes to"}


def first_work(calls: Sequence[DiskCall]) -> Iterator[Step]:
    """Yields a step for the beginning of a node's calls, if there are any. Each kind of call is named once."""
    kinds: dict[tuple[str, str, str], DiskCall] = {}
    for call in _telling(calls):
        kinds.setdefault(_kind(call), call)
    groups = [[call] for call in kinds.values()]
    opens = [group for group in groups if group[0].action == "open"]
    while len(groups) > _PHRASES_MAX and opens:  # changes tell more
        groups.remove(opens.pop(0))
    yield from _step(groups[:_PHRASES_MAX], ", …" * (len(kinds) > _PHRASES_MAX))


def last_work(calls: Sequence[DiskCall]) -> Iterator[Step]:
    """Yields a step for the last changes and syncs among a node's calls, if there are any."""
    changes = (call for call in calls if call.action != "open")
    yield from _step([list(group) for _, group in groupby(changes, _kind)][-_PHRASES_MAX:])


def failure(call: DiskCall) -> str:
    return f"the {call.action} of {named(call.file)} failed with {call.error}"


def named(file: str) -> str:
    return {"": "a file", ".": "its directory"}.get(file) or f"`{posixpath.basename(file)}`"


def _telling(calls: Iterable[DiskCall]) -> Iterator[DiskCall]:
    return (call for call in calls if (call.action, call.file) != ("open", "."))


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
    file = "it" if call.file and call.file == previous_file else named(call.file)
    times = f" ({len(group):,} times)" if len(group) > 1 else ""
    if call.error:
        return f"fails to {call.action} {file} with {call.error}{times}"
    size = f" to {call.size:,} bytes" if call.action == "truncate" and call.size is not None else ""
    return f"{_VERBS.get(call.action, f'{call.action}s')} {file}{size}{times}"
