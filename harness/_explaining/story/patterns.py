"""Finds what is suspicious among the mentions of an ID, with or without a fault: repeats and races."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence, Set
from typing import NamedTuple

from splitbrain.harness._explaining.story.calls import Call, between
from splitbrain.harness._explaining.story.tasks import Tasks

_SENDS_MAX = 3
"""A change that is sent more often without a failure is a habit, such as a heartbeat."""


class Race(NamedTuple):
    """A task's `read` and `write`, between which the `rival` changed the same data."""

    read: Call
    rival: Call
    write: Call


def repeats(mentions: Sequence[Call], tasks: Tasks, handles: Set[str]) -> dict[Call, Call]:
    """Returns, for each change that does the work of an earlier call again, that call.

    An equal text is not enough, since two tasks may well store the same value.
    """
    texts: defaultdict[tuple[str, str], Counter[str]] = defaultdict(Counter)
    for call in mentions:
        texts[call.kind][call.request[1]] += 1

    def is_same_work(earlier: Call, call: Call) -> bool:
        if not earlier.entry.is_error and texts[call.kind][call.request[1]] > _SENDS_MAX:
            return False
        if earlier.values & call.values & handles or (earlier.entry.is_error and call.difference_from(earlier)):
            return True
        contexts = [next((step.text for step in tasks.before(one) if step.is_change), "") for one in (earlier, call)]
        return contexts[0] == contexts[1] if all(contexts) else len(texts[call.kind]) == 1

    latest: dict[tuple[str, str], Call] = {}
    found = {}
    for call in mentions:
        earlier = latest.get(call.request)
        if earlier and call.is_change and is_same_work(earlier, call):
            found[call] = earlier
        latest[call.request] = call
    return found


def races(mentions: Sequence[Call], tasks: Tasks) -> Iterator[Race]:
    """Yields the changes that another change has preceded since their task read the data."""
    known = set(mentions)
    for write in filter(_has_changed, mentions):
        own = tasks.before(write)
        read = next((step for step in own if step in known and step.is_read and step.place == write.place), None)
        if read is None:
            continue
        others = (call for call in between(mentions, read.time_ns, write.time_ns - 1) if call not in own)
        if rivals := [call for call in others if call.place == write.place and _has_changed(call)]:
            yield Race(read, rivals[-1], write)


def _has_changed(call: Call) -> bool:
    return call.is_change and not (call.entry.is_error or call.is_rejected)
