# mypy: disallow-any-explicit
"""The writes of a load that can show whether their keys were available.

A write is *answered* if it was kept, or was refused because of its key's state. Either shows that its shard works.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Sequence
from heapq import merge
from operator import attrgetter
from statistics import median
from typing import TYPE_CHECKING, NamedTuple

from splitbrain.harness.judging._impact.key_groups.refusals import Refusals
from splitbrain.harness.judging._impact.writes import Write, rejected_writes

if TYPE_CHECKING:
    from splitbrain.harness.contracts.history import History

_STALLED = 10
"""A write that takes this many times the median latency was held up. An ordinary tail of latencies is shorter."""

_ended_ns = attrgetter("ended_ns")


class Request(NamedTuple):
    """A write that a client of `node` sent to `server`. It `is_served` if it was answered without being held up."""

    write: Write
    keys: tuple[str, ...]
    node: str | None
    server: str | None
    ended_ns: int
    is_answered: bool
    is_served: bool


class Demand:
    """The `requests` of a load in the order of their invocations. A *place* is an index into that list."""

    def __init__(self, requests: Sequence[Request], end_ns: int) -> None:
        self.requests = requests
        self.end_ns = end_ns
        self.unserved = [place for place, request in enumerate(requests) if not request.is_served]
        self._invoked_ns = [request.write.invoked_ns for request in requests]
        self._unserved: dict[str, list[int]] = defaultdict(list)
        self._answered: dict[str, list[Request]] = defaultdict(list)
        for place in self.unserved:
            for key in requests[place].keys:
                self._unserved[key].append(place)
        for request in sorted((request for request in requests if request.is_answered), key=_ended_ns):
            for key in request.keys:
                self._answered[key].append(request)

    def place_at(self, time_ns: int) -> int:
        """Returns the place of the first request that was invoked at that time or later."""
        return bisect_left(self._invoked_ns, time_ns)

    def has_answer(self, key: str, since_ns: int, until_ns: int) -> bool:
        answered = self._answered[key]
        following = bisect_right(answered, since_ns, key=_ended_ns)
        return following < len(answered) and answered[following].ended_ns <= until_ns

    def answered_around(self, keys: Iterable[str], time_ns: int) -> tuple[Request | None, Request | None]:
        """Returns the last answered write to any of the keys up to that time, and the first one after it."""
        earlier, later = [], []
        for key in keys:
            answered = self._answered[key]
            split = bisect_right(answered, time_ns, key=_ended_ns)
            earlier += answered[max(split - 1, 0) : split]
            later += answered[split : split + 1]
        return max(earlier, key=_ended_ns, default=None), min(later, key=_ended_ns, default=None)

    def unserved_between(self, keys: Iterable[str], before: Request | None, after: Request | None) -> list[int]:
        """Returns the places of the unserved writes to the keys that were invoked between two answered ones."""
        first = self.place_at(before.ended_ns) if before else 0
        stop = self.place_at(after.ended_ns) if after else len(self.requests)
        places: set[int] = set()
        for key in keys:
            own = self._unserved[key]
            places.update(own[bisect_left(own, first) : bisect_left(own, stop)])
        return sorted(places)


def demands_of(history: History, writes: Sequence[Write], kept: Collection[int], end_ns: int) -> Iterator[Demand]:
    """Yields the demand for the keys that were written, and that for the keys that were needed, if they differ.

    A shard that is down also fails the transactions that only read it, but one that is read-only does not. `kept` holds
    the indices of the invocations of the kept writes. Nothing is yielded if no group can stand out.
    """
    latencies_ns = {write.event: _end_ns(write, end_ns) - write.invoked_ns for write in writes if write.event in kept}
    stalled_ns = _STALLED * median(latencies_ns.values()) if latencies_ns else 0
    if not kept or (len(kept) == len(writes) and max(latencies_ns.values()) <= stalled_ns):
        return
    rejected = [write for write in rejected_writes(history) if _end_ns(write, end_ns) < end_ns]
    answered = {*kept, *(write.event for write in rejected)}
    codes, names = history.core.codes("node")
    nodes, node_of_row = [*names, None], memoryview(codes)  # the last entry is for -1 (no node)
    refusals, requests = Refusals(history), []
    for write in (write for write in merge(writes, rejected) if write.keys):
        is_answered = write.event in answered or refusals.is_about_key(write)
        if is_answered is not None:
            ended_ns, completion = _end_ns(write, end_ns), history.completion(write.row)
            node, server = nodes[node_of_row[write.row]], nodes[node_of_row[completion or write.row]]
            is_served = is_answered and latencies_ns.get(write.event, 0) <= stalled_ns
            requests.append(Request(write, write.keys, node, server, ended_ns, is_answered, is_served))
    yield Demand(requests, end_ns)
    if any(len(write.needed_keys) > len(write.keys) for write in writes):
        yield Demand([request._replace(keys=request.write.needed_keys) for request in requests], end_ns)


def _end_ns(write: Write, end_ns: int) -> int:
    return end_ns if write.completed_ns is None else min(write.completed_ns, end_ns)
