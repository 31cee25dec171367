"""Finds the value that a lost write or a stale read concerns, and narrows down when it disappeared."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterator
from dataclasses import dataclass
from typing import NamedTuple

from splitbrain.harness.contracts.checker import Anomaly
from splitbrain.harness.contracts.history import History
from splitbrain.harness.contracts.operation import Operation, Type
from splitbrain.harness.judging.witness import invocations_of
from splitbrain.harness.running._timeline.story.records import Records

_TYPES = ("stale-read", "lost", "lost-write", "read-your-writes", "monotonic-reads", "unbounded-staleness")

_EVENTS_MAX = 5000
"""The number of events on a key that are examined. Each read of a collection may be large."""


class Access(NamedTuple):
    """A successful operation's write or read of one key. `value` is what it wrote or returned."""

    f: str
    key: object
    value: object
    node: str
    start_ns: int
    end_ns: int

    @property
    def is_read(self) -> bool:
        return self.f == "read"

    @property
    def replaces(self) -> bool:
        return self.f in ("write", "cas")

    def has(self, value: object) -> bool:
        return value in self.value if isinstance(self.value, list) else self.value == value


@dataclass(frozen=True, slots=True)
class MissedValue:
    """A `write`, the reads that returned its value, and the `read` that then did not.

    `is_unique` is false if another operation wrote the same value to the key. `cited` is the write in the proof,
    which `write` may have replaced.
    """

    write: Access
    sightings: list[Access]
    read: Access
    is_unique: bool
    cited: Access

    @property
    def label(self) -> str:
        key = "" if self.write.key is None else f" of key {self.write.key}"
        reason = "" if self.write == self.cited else f", the latest write after {self.cited.value}"
        return f"the value {self.write.value}{key}{reason}"

    @property
    def last_known_ns(self) -> int:
        """The time until which the value certainly had not disappeared."""
        return max(access.start_ns for access in (self.write, *self.sightings))


def missed_value(records: Records, anomaly: Anomaly) -> MissedValue | None:
    """Returns None unless the anomaly cites an acknowledged write, and a later read that lacks its value.

    Across restarts, a register is followed to its latest value. A store may forget a value that has been replaced, so
    a restart before the latest write explains nothing.
    """
    history = records.history
    if anomaly.type not in _TYPES or not history.has_times:
        return None
    cited = [access for row in sorted(invocations_of(history, anomaly)) for access in _accesses(history, row)]
    # Of two reads that order concurrent writes differently, either may be called stale. Only the message says which.
    accusation = anomaly.message.partition("although")[0]
    reads = [access for access in cited if access.is_read]
    accused = [read for read in reads if f" read {read.value} at " in accusation] or reads
    pairs = ((write, read) for read in reversed(accused) for write in reversed(cited) if _misses(read, write))
    if (pair := next(pairs, None)) is None:
        return None
    write, read = pair
    accesses = [access for access in _before(history, read) if access.key == write.key]
    if write.replaces and records.has_restart(write.start_ns, read.end_ns):
        write = max([write, *(other for other in accesses if _misses(read, other))], key=lambda other: other.start_ns)
    having = [access for access in accesses if access.has(write.value)]
    sightings = [access for access in having if access.is_read and access.end_ns > write.start_ns]
    is_unique = all(access.is_read or access == write for access in having)
    return MissedValue(write, sightings, _first_miss(accesses, [write, *sightings], read), is_unique, cited=pair[0])


def _misses(read: Access, write: Access) -> bool:
    is_later = read.is_read and not write.is_read and read.key == write.key and write.end_ns <= read.start_ns
    is_counter = not write.replaces and isinstance(read.value, int)
    return is_later and not is_counter and not read.has(write.value)


def _first_miss(accesses: list[Access], having: list[Access], cited: Access) -> Access:
    """Returns the first read that lacks the value for good, on a node that had it. Other nodes may only be slow."""
    write, nodes = having[0], {access.node for access in having}
    since_ns = max(access.end_ns for access in having)
    misses = (read for read in accesses if _misses(read, write) and read.node in nodes and read.start_ns >= since_ns)
    return next((read for read in misses if not write.replaces or read.value == cited.value), cited)


def _before(history: History, read: Access) -> Iterator[Access]:
    """Yields the latest accesses that ended before a read began. The events of transactions have no key."""
    events = history if read.key is None else history.for_key(str(read.key)) or history
    times, types = events.column("time"), events.types()
    end = bisect_right(times, read.start_ns)
    for row in range(max(end - _EVENTS_MAX, 0), end):
        if types[row] == Type.INVOKE:
            yield from (access for access in _accesses(events, row) if access.end_ns <= read.start_ns)


def _accesses(history: History, row: int) -> Iterator[Access]:
    completion = history.completion(row)
    if completion is not None and (end := history[completion]).type is Type.OK:
        start = history[row]
        for f, key, value in _parts(start, end):
            if f == "read" or isinstance(value, int | str):
                yield Access(f, key, value, start.node or "", start.time, end.time)


def _parts(start: Operation, end: Operation) -> Iterator[tuple[str, object, object]]:
    match start.f, start.value:
        case "read" | "drain", _:
            yield "read", start.key, end.value
        case "cas", [_, new]:
            yield "cas", start.key, new
        case "write" | "add" | "append" | "enqueue" | "broadcast", value:
            yield start.f, start.key, value
        case "txn", list() if isinstance(end.value, list):
            for step in end.value:
                match step:
                    case ["r" | "w" | "append" as f, key, value]:
                        yield {"r": "read", "w": "write"}.get(f, f), key, value
