"""Finds register writes that a store acknowledged and then discarded, even if a later write hides the loss.

A read *overlooks* a write if it begins after the acknowledgement and returns an older value. A lagging replica does
that too, so one such read proves nothing. Two observations tell a discarded write from a late one:

- Every node overlooked the write, and no read returned it afterwards. The observation is ignored in a history in which
  such a write did reappear, because all the nodes of that store can lag at once.
- The writes that were overlooked for the longest time were never read. A late write is read about as often as any
  other, so a long series of unread ones has another cause.

The result is a lower bound.
"""

from __future__ import annotations

from bisect import bisect_right
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import takewhile

from splitbrain.checkers.requests import NEVER_NS, Request

CHANCE_MAX = 1e-5
"""The highest probability with which lag alone may explain a series of unread writes.

A comparison checks up to hundreds of histories, and should accuse no store by chance.
"""

_NEVER_READ = -1


@dataclass(frozen=True, slots=True)
class Overlooked:
    """An acknowledged write, with the last read on each node that overlooked it.

    `last_read_ns` is the start of the last operation that returned the write's value.
    """

    write: Request
    reads: Sequence[Request]
    last_read_ns: int

    @property
    def latest(self) -> Request:
        return max(self.reads, key=lambda read: read.start_ns)

    @property
    def was_read(self) -> bool:
        return self.last_read_ns != _NEVER_READ

    @property
    def reappeared(self) -> bool:
        return self.last_read_ns >= min(read.start_ns for read in self.reads)


def discarded(operations: Sequence[Request], initial: str) -> list[Overlooked]:
    """Returns the discarded writes of a register history in order. `initial` is the `repr` of the initial value."""
    by_key: dict[str | None, list[Request]] = defaultdict(list)
    for operation in operations:
        by_key[operation.key].append(operation)
    registers = [_Register(of_key, initial) for of_key in by_key.values()]
    overlooked = [write for register in registers for write in register.overlooked()]
    if not overlooked:
        return []
    nodes = len({operation.node for operation in operations})
    writes = sum(len(register.acknowledged) for register in registers)
    unread_share = sum(register.unread for register in registers) / writes
    found = [*_missing_everywhere(overlooked, nodes), *_never_read(overlooked, unread_share)]
    return sorted({missed.write.start: missed for missed in found}.values(), key=lambda missed: missed.write.start)


def _missing_everywhere(overlooked: Sequence[Overlooked], nodes: int) -> list[Overlooked]:
    everywhere = [missed for missed in overlooked if len(missed.reads) == nodes]
    if any(missed.last_read_ns > missed.latest.start_ns for missed in everywhere):
        return []
    return [missed for missed in everywhere if not missed.reappeared]


def _never_read(overlooked: Sequence[Overlooked], unread_share: float) -> list[Overlooked]:
    longest_first = sorted(overlooked, key=lambda missed: missed.write.end_ns - missed.latest.start_ns)
    series = list(takewhile(lambda missed: not missed.was_read, longest_first))
    return series if unread_share ** len(series) <= CHANCE_MAX else []


class _Register:
    """The operations on one key. Values that were written more than once are ignored."""

    def __init__(self, operations: Sequence[Request], initial: str) -> None:
        writes = [operation for operation in operations if operation.f != "read" and not operation.failed]
        times_written = Counter([initial, *map(_written, writes)])
        unique = [write for write in writes if times_written[_written(write)] == 1]
        self.acknowledged = [write for write in unique if write.ok]
        self._written_by_ns = {_written(write): write.end_ns for write in unique}
        if times_written[initial] == 1:
            self._written_by_ns[initial] = -1
        observations = [operation for operation in operations if operation.ok and operation.f != "write"]
        self._last_read_ns = {_observed(operation): operation.start_ns for operation in observations}
        self._reads = [operation for operation in observations if operation.f == "read"]
        self.unread = sum(_written(write) not in self._last_read_ns for write in self.acknowledged)

    def overlooked(self) -> Iterator[Overlooked]:
        nodes = self._last_reads_by_age()
        for write in self.acknowledged:
            reads = []
            for written_by_ns, last_reads in nodes:
                older = bisect_right(written_by_ns, write.start_ns - 1)
                if older and last_reads[older - 1].start_ns > write.end_ns:
                    reads.append(last_reads[older - 1])
            if reads:
                yield Overlooked(write, reads, self._last_read_ns.get(_written(write), _NEVER_READ))

    def _last_reads_by_age(self) -> list[tuple[list[int], list[Request]]]:
        """For each node, returns ascending times, and the last read of a value that was written by each time."""
        nodes: dict[str | None, tuple[list[int], list[Request]]] = defaultdict(lambda: ([], []))
        for read in sorted(self._reads, key=self._age):
            times, last_reads = nodes[read.node]
            if not last_reads or read.start_ns > last_reads[-1].start_ns:
                times.append(self._age(read))
                last_reads.append(read)
        return list(nodes.values())

    def _age(self, read: Request) -> int:
        return self._written_by_ns.get(_observed(read), NEVER_NS)


def _written(write: Request) -> str:
    return repr(write.asked[1] if write.f == "cas" else write.asked)


def _observed(operation: Request) -> str:
    return repr(operation.asked[0] if operation.f == "cas" else operation.got)
