"""The reads and writes of single keys in the operations of a history, whatever its workload."""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections.abc import Iterator
from typing import NamedTuple

from splitbrain.harness.contracts.history import History
from splitbrain.harness.contracts.operation import Operation, Type
from splitbrain.harness.running._timeline.value_search import Sought

_EVENTS_MAX = 5000
"""The number of events on a key that are examined. Each read of a collection may be large."""

_EVENTS_OF_ALL_KEYS_MAX = 20_000
"""This many events cover a usual run, and take less than a second to examine."""


class Access(NamedTuple):
    """An operation's write or read of one key. `value` is what it wrote or returned, and a write of None deletes.

    Only a write may be other than `is_ok`. `offsets` are those of the messages of a log.
    """

    f: str
    key: object
    value: object
    node: str
    start_ns: int
    end_ns: int
    is_ok: bool = True
    offsets: tuple[object, ...] = ()
    has_failed: bool = False

    @property
    def is_read(self) -> bool:
        return self.f in ("read", "poll", "dequeue")

    @property
    def replaces(self) -> bool:
        return self.f in ("write", "cas")

    @property
    def values(self) -> list[object]:
        return self.value if isinstance(self.value, list) else [self.value]

    @property
    def sought(self) -> Sought:
        return Sought(None if self.key is None else str(self.key), str(self.value), self.start_ns, not self.replaces)

    def has(self, value: object) -> bool:
        return value in self.values


def accesses_before(history: History, key: object, time_ns: int, *, is_complete: bool = False) -> list[Access]:
    """Returns the latest accesses to a key that began until a time, or all. Events of transactions have no key."""
    can_select = key is not None and str(key).isprintable()  # the core rejects a key with a lone surrogate
    events = (history.for_key(str(key)) or history) if can_select else history
    times, types = events.column("time"), events.types()
    end = bisect_right(times, time_ns)
    rows = (row for row in range(0 if is_complete else max(end - _EVENTS_MAX, 0), end) if types[row] == Type.INVOKE)
    return [access for row in rows for access in accesses_of(events, row) if str(access.key) == str(key)]


def writes_from(history: History, time_ns: int) -> Iterator[Access]:
    """Yields the acknowledged writes of values that began from a time on, in order."""
    types, start = history.types(), bisect_left(history.column("time"), time_ns)
    rows = (row for row in range(start, min(start + _EVENTS_MAX, len(history))) if types[row] == Type.INVOKE)
    accesses = (access for row in rows for access in accesses_of(history, row))
    return (access for access in accesses if access.is_ok and not access.is_read and access.value is not None)


def writes_before(history: History, time_ns: int) -> list[Access]:
    """Returns the latest writes to any key that began until a time, in order. Some may be unacknowledged."""
    types, end = history.types(), bisect_right(history.column("time"), time_ns)
    rows = (row for row in range(max(end - _EVENTS_OF_ALL_KEYS_MAX, 0), end) if types[row] == Type.INVOKE)
    return [access for row in rows for access in accesses_of(history, row) if not access.is_read]


def accesses_of(history: History, row: int, polled_key: str | None = None) -> Iterator[Access]:
    """Yields the accesses of the operation that was invoked in `row`, unless it has failed.

    A poll names only the logs that had messages. It has also read that of `polled_key`, and perhaps found nothing.
    """
    start, completion = history[row], history.completion(row)
    end = None if completion is None else history[completion]
    if end is None or end.type is Type.FAIL:
        return
    is_ok = end.type is Type.OK
    parts = list(_parts(start, end if is_ok else start))
    if start.value == [["poll"]] and polled_key is not None and all(key != polled_key for _, key, _, _ in parts):
        parts.append(("poll", polled_key, [], ()))
    for f, key, value, offsets in parts:
        access = Access(f, key, value, server_of(start, end), start.time, end.time, is_ok, offsets)
        if is_ok if access.is_read else isinstance(value, int | str) or (f, value) == ("write", None):
            yield access


def server_of(start: Operation, end: Operation) -> str:
    """Returns the node that got an operation. After a failover or a redirection, that is not its client's own."""
    return end.node or start.node or ""


def _parts(start: Operation, end: Operation) -> Iterator[tuple[str, object, object, tuple[object, ...]]]:
    match start.f, start.value:
        case "read" | "drain", _:
            yield "read", start.key, end.value, ()
        case "dequeue", _:
            yield "dequeue", start.key, end.value, ()
        case "cas", [_, new]:
            yield "cas", start.key, new, ()
        case "write" | "add" | "append" | "enqueue" | "broadcast", value:
            yield start.f, start.key, value, ()
        case "txn" | "send" | "poll", list() if isinstance(end.value, list):
            for step in end.value:
                yield from _parts_of_step(step)


def _parts_of_step(step: object) -> Iterator[tuple[str, object, object, tuple[object, ...]]]:
    match step:
        case ["r" | "w" | "append" as f, key, value]:
            yield {"r": "read", "w": "write"}.get(f, f), key, value, ()
        case ["send", key, [offset, message]]:
            yield "send", str(key), message, (offset,)
        case ["send", key, message]:
            yield "send", str(key), message, ()
        case ["poll", dict(logs)]:
            for key, pairs in logs.items():
                yield "poll", key, [message for _, message in pairs], tuple(offset for offset, _ in pairs)
