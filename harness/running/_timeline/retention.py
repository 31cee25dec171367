"""Limits the traffic that a replay keeps, without losing what came just before a violation."""

from __future__ import annotations

import math
from collections import deque
from collections.abc import Iterable
from dataclasses import dataclass


@dataclass(slots=True)
class _Slot[Item]:
    number: int
    item: Item
    size: int
    is_reserved: bool = False


class Retention[Item]:
    """A buffer that drops its oldest items when it is full, except for those just before each of `moments_ns`.

    The moments share half of the buffer equally. Each keeps at least one item.
    """

    def __init__(self, moments_ns: Iterable[int], items_max: int, bytes_max: float = math.inf) -> None:
        self._moments_ns = deque(sorted(set(moments_ns)))
        self._items_max, self._bytes_max = items_max, bytes_max
        self._share = 1 / (2 * max(len(self._moments_ns), 1))
        self._reserved: list[_Slot[Item]] = []
        self._recent: deque[_Slot[Item]] = deque()
        self._count = 0
        self._bytes = 0

    @property
    def omitted(self) -> int:
        return self._count - len(self._reserved) - len(self._recent)

    def add(self, time_ns: int, item: Item, size: int = 0) -> None:
        """Adds an item. Times must not decrease."""
        while self._moments_ns and self._moments_ns[0] < time_ns:
            self._moments_ns.popleft()
            self._reserve_latest()
        self._recent.append(_Slot(self._count, item, size))
        self._count += 1
        self._bytes += size
        while self._recent and self._is_overfull():
            oldest = self._recent.popleft()
            if oldest.is_reserved:
                self._reserved.append(oldest)
            else:
                self._bytes -= oldest.size

    def stretches(self) -> list[list[Item]]:
        """Returns the items that were kept, in order, as lists within which nothing is missing."""
        stretches: list[list[Item]] = []
        expected = -1
        for slot in (*self._reserved, *self._recent):
            if slot.number != expected:
                stretches.append([])
            stretches[-1].append(slot.item)
            expected = slot.number + 1
        return stretches

    def _is_overfull(self) -> bool:
        return len(self._reserved) + len(self._recent) > self._items_max or self._bytes > self._bytes_max

    def _reserve_latest(self) -> None:
        size = 0
        for count, slot in enumerate(reversed(self._recent), 1):
            slot.is_reserved = True
            size += slot.size
            if count >= self._share * self._items_max or size >= self._share * self._bytes_max:
                return
