"""Finds the acknowledged writes to registers that a read has missed, and that no later operation has returned.

A read *misses* a write if it begins after the acknowledgement and returns an older value. The read was only stale if a
later operation returns a write that it missed. If the key is overwritten first, the write may as well have been lost.

The load and the checker of lost writes follow the same events with this module, so the load can leave a key alone for
as long as the checker needs. The probes before the first fault overwrite their own writes, so those do not count.
"""

from __future__ import annotations

from bisect import bisect_left
from collections import defaultdict
from dataclasses import dataclass
from math import inf
from operator import attrgetter
from typing import Any, NamedTuple

from splitbrain.harness.contracts._load.arrivals import PROBING
from splitbrain.harness.contracts.operation import Operation, Type
from splitbrain.harness.judging.answers import refused

_END = attrgetter("end")


class MissedWrite(NamedTuple):
    """The invocation of a write, and the completion of a read that missed it, with the value returned."""

    write: Operation
    read: Operation


@dataclass(slots=True)
class _Request:
    """`start` and `end` are positions in the order of events. An indeterminate write never ends.

    `last_seen` is the start of the last operation that returned the value of a write.
    """

    invocation: Operation
    start: int
    end: float = inf
    last_seen: float = -inf


@dataclass(slots=True)
class _Miss:
    """The reads that missed the same `writes`. The first of them ended at `end`, and the last began at `start`.

    `was_too_late` is true if the write that replaced them had been sent before the first read returned.
    """

    read: Operation
    writes: list[_Request]
    start: float
    end: float
    was_too_late: bool = False

    @property
    def was_stale(self) -> bool:
        return any(write.last_seen > self.start for write in self.writes)


class MissedWrites:
    """Follows the events of the clients, in their order. `initial` is the first value of every register."""

    def __init__(self, initial: Any = None) -> None:
        self._position = 0
        self._pending: dict[int | None, _Request] = {}
        self._registers: defaultdict[str, _Register] = defaultdict(lambda: _Register(initial))

    def observe(self, event: Operation) -> None:
        self._position += 1
        register = self._registers[str(event.key)]
        if event.type is Type.INVOKE:
            self._pending[event.process] = invoked = _Request(event, self._position)
            if event.f != "read":
                register.writers[_written(event)].append(invoked)
            return
        request = self._pending.pop(event.process, None)
        if request is None or event.type is Type.INFO:
            return
        request.end = self._position
        if event.type is Type.OK and (event.process or 0) in PROBING:
            return
        if event.f != "read":
            register.complete_write(request, event)
        elif event.type is Type.OK:
            register.read(request, event)

    def observe_final(self, read: Operation) -> None:
        """Notes the value that a register had in the end, which may come from a node's own copy."""
        self._registers[str(read.key)].see(read.value, inf)

    def is_missing(self, key: Any) -> bool:
        """Returns whether a read has missed a write of a key, and no later one has returned that write or a newer."""
        return bool(self._registers[str(key)].open)

    def undecided(self) -> list[MissedWrite]:
        """Returns the missed writes that may have been lost.

        A load cannot hold back a write that it has already sent. In a system that is proven to serve stale reads, a
        read that returns only then is taken for one more of them. Otherwise, no busy load could pass on such a system.
        """
        misses = [miss for register in self._registers.values() for miss in (*register.closed, *register.open.values())]
        unexplained = [miss for miss in misses if not miss.was_stale]
        if len(unexplained) < len(misses):
            unexplained = [miss for miss in unexplained if not miss.was_too_late]
        found: dict[int, MissedWrite] = {}
        for miss in sorted(unexplained, key=_END):
            for write in miss.writes:
                found.setdefault(write.start, MissedWrite(write.invocation, miss.read))
        return list(found.values())


class _Register:
    """`writers` has the writes that may have stored each value. `open` has the misses that still describe the key."""

    def __init__(self, initial: Any) -> None:
        self._initial = repr(initial)
        self._acknowledged: list[_Request] = []
        self.writers: defaultdict[str, list[_Request]] = defaultdict(list)
        self.open: dict[tuple[float, int], _Miss] = {}
        self.closed: list[_Miss] = []

    def complete_write(self, write: _Request, completion: Operation) -> None:
        if completion.type is Type.OK:
            self._acknowledged.append(write)
            if write.invocation.f == "cas":
                self.see(write.invocation.value[0], write.start)
            return
        self.writers[_written(write.invocation)].remove(write)
        if refused(completion.error):
            self.read(write, completion._replace(value=completion.error["current"]))

    def read(self, read: _Request, completion: Operation) -> None:
        self.see(completion.value, read.start)
        written_by = self._written_by(repr(completion.value))
        first, last = (bisect_left(self._acknowledged, position, key=_END) for position in (written_by, read.start))
        if known := self.open.get((written_by, last)):
            known.start = max(known.start, read.start)
        elif missed := [write for write in self._acknowledged[first:last] if write.start > written_by]:
            self.open[written_by, last] = _Miss(completion, missed, read.start, read.end)

    def see(self, value: Any, start: float) -> None:
        """Notes that an operation which began at `start` saw a value. Its last writer is taken for the source."""
        if not (writers := self.writers.get(repr(value))):
            return
        write = writers[-1]
        write.last_seen = max(write.last_seen, start)
        for place, miss in list(self.open.items()):
            if start > miss.start and write.end > miss.writes[0].start:
                miss.was_too_late = write.start < miss.end
                self.closed.append(self.open.pop(place))

    def _written_by(self, value: str) -> float:
        """Returns when a value was last written. One that nobody tried to write was there before the load."""
        if writers := self.writers.get(value):
            return max(write.end for write in writers)
        is_from_failed_write = value in self.writers and value != self._initial
        return inf if is_from_failed_write else -inf


def _written(write: Operation) -> str:
    return repr(write.value[1] if write.f == "cas" else write.value)
