"""Infers the register writes that a store has discarded, for the option `discarded` of `lost-writes`.

This is no proof: a stale cache or a periodic snapshot can produce the same reads. No figure of a run uses it.

A read *overlooks* a write if it begins after the acknowledgement and returns an older value. A lagging replica does
that too, so one such read proves nothing. Three observations tell a discarded write from a late one:

- Every node overlooked the write, and no read returned it afterwards. The observation is ignored in a history in which
  such a write did reappear, because all the nodes of that store can lag at once.
- The writes that were overlooked for the longest time were never read. A late write is read about as often as any
  other, so a long series of unread ones has another cause. The node that acknowledged one of them must have overlooked
  it too, because the writes of a node that is cut off are read less often.
- The store overlooks writes only across restarts, none of them reappears, and after one restart, every node that can
  have a copy overlooks one of them. A node that answered no read while the others were down has no copy of its own.

A store whose nodes all read from a periodic snapshot passes for one that discards: a write that is replaced between two
snapshots is never read. The first two observations are therefore ignored if their reads show that all nodes lag.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import takewhile
from operator import attrgetter

from splitbrain.checkers.requests import NEVER_NS, Request
from splitbrain.harness.contracts.faults import Effect, FaultSpan

CHANCE_MAX = 1e-5
"""The highest probability with which lag alone may explain a series of unread writes.

A comparison checks up to hundreds of histories, and should accuse no store by chance.
"""

_NEVER_READ = -1
_START = attrgetter("start_ns")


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

    def spans(self, restart: FaultSpan) -> bool:
        """Returns whether the write began before its nodes stopped, and was overlooked afterwards."""
        stop_ns = restart.end_ns if restart.has(Effect.IMPAIRS) else restart.start_ns
        return self.write.start_ns <= stop_ns and all(read.end_ns >= restart.injected_at_ns for read in self.reads)


def discarded(operations: Sequence[Request], initial: str, faults: Sequence[FaultSpan]) -> list[Overlooked]:
    """Returns the discarded writes of a register history. `initial` is the `repr` of the initial value."""
    by_key: dict[str | None, list[Request]] = defaultdict(list)
    for operation in operations:
        by_key[operation.key].append(operation)
    registers = [_Register(of_key, initial) for of_key in by_key.values()]
    overlooked = [write for register in registers for write in register.overlooked()]
    if not overlooked:
        return []
    nodes = {operation.node for operation in operations}
    writes = sum(len(register.acknowledged) for register in registers)
    unread_share = sum(register.unread for register in registers) / writes
    restarts = [fault for fault in faults if fault.applied and fault.has(Effect.RESTARTS)]
    dropped = list(_dropped_by_restarts(overlooked, restarts, operations, nodes))
    suspects = [*_missing_everywhere(overlooked, len(nodes)), *_never_read(overlooked, unread_share)]
    if _lag_explains(suspects, overlooked, nodes):
        suspects = []
    by_row = {missed.write.start: missed for missed in (*suspects, *dropped)}
    return [by_row[row] for row in sorted(by_row)]


def _lag_explains(suspects: Sequence[Overlooked], overlooked: Sequence[Overlooked], nodes: set[str | None]) -> bool:
    """Returns whether every node was merely stale in a read that is evidence against a suspect.

    A read was merely stale if it also overlooked a write that appeared later. One node must have overlooked its own
    write in that way, because any node of a store with several leaders lags behind the others' writes.
    """
    evidence = {read.start for missed in suspects for read in missed.reads}
    late = (missed for missed in overlooked if missed.last_read_ns > missed.latest.start_ns)
    stale_reads = [(read, missed.write) for missed in late for read in missed.reads if read.start in evidence]
    is_stale_at_source = any(read.node == write.node for read, write in stale_reads)
    return is_stale_at_source and {read.node for read, _ in stale_reads} == nodes


def _missing_everywhere(overlooked: Sequence[Overlooked], nodes: int) -> list[Overlooked]:
    everywhere = [missed for missed in overlooked if len(missed.reads) == nodes]
    if any(missed.last_read_ns > missed.latest.start_ns for missed in everywhere):
        return []
    return [missed for missed in everywhere if not missed.reappeared]


def _never_read(overlooked: Sequence[Overlooked], unread_share: float) -> list[Overlooked]:
    longest_first = sorted(overlooked, key=lambda missed: missed.write.end_ns - missed.latest.start_ns)
    series = list(takewhile(lambda missed: not missed.was_read, longest_first))
    is_missed_at_source = any(read.node == missed.write.node for missed in series for read in missed.reads)
    return series if is_missed_at_source and unread_share ** len(series) <= CHANCE_MAX else []


def _dropped_by_restarts(
    overlooked: Sequence[Overlooked],
    restarts: Sequence[FaultSpan],
    operations: Sequence[Request],
    nodes: set[str | None],
) -> Iterator[Overlooked]:
    if any(missed.last_read_ns > min(read.end_ns for read in missed.reads) for missed in overlooked):
        return
    if not all(any(map(missed.spans, restarts)) for missed in overlooked):
        return
    for restart in restarts:
        across = [missed for missed in overlooked if missed.spans(restart) and missed.last_read_ns < restart.end_ns]
        reads = [read for missed in across for read in missed.reads]
        stopped = set(restart.resolved.get("nodes", restart.nodes))
        holders = stopped | (nodes - _unable_to_read(operations, restart))
        if holders == stopped and len(stopped) == 1:  # once it is back, the other nodes pass on what it returns
            if any(read.end_ns >= restart.end_ns for read in reads):
                yield from across
        elif (asked := holders & nodes) and asked <= {read.node for read in reads}:
            yield from across


def _unable_to_read(operations: Sequence[Request], fault: FaultSpan) -> set[str | None]:
    """Returns the nodes that answered no read during a fault, although they had at least half of its time for one."""
    first, last = (bisect_left(operations, time_ns, key=_START) for time_ns in (fault.start_ns, fault.end_ns))
    reads = [operation for operation in operations[first:last] if operation.f == "read"]
    asked = {read.node for read in reads if read.start_ns <= (fault.start_ns + fault.end_ns) // 2}
    return asked - {read.node for read in reads if read.ok and read.end_ns <= fault.end_ns}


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
