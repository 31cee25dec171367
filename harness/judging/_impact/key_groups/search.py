# mypy: disallow-any-explicit
"""Infers groups from the keys that failed together.

Overlapping windows of every size pass over the unserved writes, which takes O(n log n). Where a window suggests a
group, that group's own answered writes give the beginning and the end of the stretch.
"""

from __future__ import annotations

from collections.abc import Iterator
from functools import cache, partial
from math import log
from typing import NamedTuple

from splitbrain.harness.judging._impact.key_groups.demand import Demand
from splitbrain.harness.judging._impact.key_groups.evidence import evidence_against, suspects
from splitbrain.harness.judging._impact.key_groups.stretches import Stretch, stretches

_CONVINCING = 3
"""The evidence that a group needs, besides the logarithm of the number of failures, each of which may begin a stretch.
Random failures in 1,500 generated histories stayed below 2."""

_PROLONGING = 5
"""The evidence for the time that one account adds to another. Chance reaches it less than once in a hundred times."""

_WINDOW_MIN = 4
"""Fewer failures are never convincing."""

_SCALE = 4
"""Every stretch contains a window of at least a quarter of its length, so shorter windows add nothing to it."""


class _Finding(NamedTuple):
    stretch: Stretch
    evidence: float


def inferred(demand: Demand, known_ns: int) -> list[Stretch]:
    """Returns the stretches that chance does not explain. It may omit closed ones that are shorter than `known_ns`."""
    if len(demand.unserved) < _WINDOW_MIN:
        return []
    search = _Search(demand)
    for window in _windows(demand, known_ns):
        search.examine(window)
    for union in _unions(search.findings):
        search.examine(union)
    return _best_fitting(demand, search.findings)


class _Search:
    """Collects the convincing `findings`. Many windows lead to the same span, which is weighed only once."""

    def __init__(self, demand: Demand) -> None:
        self.findings: list[_Finding] = []
        self._demand = demand
        self._needed = _CONVINCING + log(len(demand.unserved))
        self._suspects = cache(partial(suspects, demand))
        self._followed: set[range] = set()
        self._covering = [0] * len(demand.requests)  # for each place, the length of the longest finding around it

    def examine(self, window: range) -> None:
        """A window may lack some of the group's keys, or include others. The whole stretch shows them better."""
        if min(self._covering[window[0]], self._covering[window[-1]]) > _SCALE * len(window):
            return
        for rough in self._suggested(window):
            if rough.span not in self._followed:
                self._followed.add(rough.span)
                for stretch in self._suggested(rough.span):
                    self._weigh(stretch)

    def _suggested(self, span: range) -> list[Stretch]:
        group = self._suspects(span)
        if group.evidence < _CONVINCING:
            return []
        found = stretches(self._demand, group.keys, self._demand.requests[span[0]].write.invoked_ns)
        return [stretch for stretch in found if _overlap(stretch.span, span)]

    def _weigh(self, stretch: Stretch) -> None:
        evidence, length = self._suspects(stretch.span).evidence, len(stretch.span)
        if evidence >= self._needed:
            self.findings.append(_Finding(stretch, evidence))
            for place in stretch.span:
                self._covering[place] = max(self._covering[place], length)


def _windows(demand: Demand, known_ns: int) -> Iterator[range]:
    """Yields spans of places, the largest first. They are aligned with the last failure, whose stretch may be open."""
    unserved = demand.unserved
    size = 1 << (len(unserved) - 1).bit_length()
    while size >= _WINDOW_MIN:
        for stop in range(len(unserved), size // 2, -size // 2):
            first, last = unserved[max(stop - size, 0)], unserved[stop - 1]
            length_ns = demand.requests[last].ended_ns - demand.requests[first].write.invoked_ns
            if stop == len(unserved) or _SCALE * length_ns > known_ns:
                yield range(first, last + 1)
        size //= 2


def _unions(findings: list[_Finding]) -> list[range]:
    """Joins overlapping stretches. If a workload retires its keys, no window may fit the whole of an outage."""
    unions: list[range] = []
    for span in sorted((finding.stretch.span for finding in findings), key=lambda span: span.start):
        if unions and _overlap(unions[-1], span):
            unions[-1] = range(unions[-1].start, max(unions[-1].stop, span.stop))
        else:
            unions.append(span)
    return unions


def _best_fitting(demand: Demand, findings: list[_Finding]) -> list[Stretch]:
    """Prefers the strongest account of an outage. Another one must be convincing in the time that it adds.

    Otherwise, the one key that happened to fail once more after its shard had recovered would prolong the outage.
    """
    accepted: list[Stretch] = []
    of_place: dict[int, list[Stretch]] = {}
    for stretch, _ in sorted(findings, key=lambda finding: -finding.evidence):
        added = [
            demand.requests[place]
            for place in stretch.span
            if all(stretch.keys.isdisjoint(other.keys) for other in of_place.get(place, ()))
        ]
        if evidence_against(stretch.keys, added) >= _PROLONGING:
            accepted.append(stretch)
            for place in stretch.span:
                of_place.setdefault(place, []).append(stretch)
    return accepted


def _overlap(first: range, second: range) -> bool:
    return first.start < second.stop and second.start < first.stop
