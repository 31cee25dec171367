"""A fixed-length persistent array, in which an update copies only two short tuples.

`each_thread` updates one thread's state per operation. Copying a tuple of 1,024 states takes 5 us, which would double
the cost of an operation. Copying two tuples of 32 takes 0.3 us. A shared dict would be faster, but a generator could
then not be polled twice.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Generic, TypeVar

T = TypeVar("T")

_BITS = 5
_WIDTH = 1 << _BITS
_LOW = _WIDTH - 1


class Table(Generic[T]):
    __slots__ = ("_rows",)

    def __init__(self, rows: tuple[tuple[T, ...], ...]) -> None:
        self._rows = rows

    @classmethod
    def of(cls, elements: Iterable[T]) -> Table[T]:
        everything = tuple(elements)
        return cls(tuple(everything[i : i + _WIDTH] for i in range(0, len(everything), _WIDTH)))

    def __getitem__(self, place: int) -> T:
        return self._rows[place >> _BITS][place & _LOW]

    def put(self, place: int, element: T) -> Table[T]:
        rows, high, low = self._rows, place >> _BITS, place & _LOW
        row = rows[high]
        row = (*row[:low], element, *row[low + 1 :])
        return Table((*rows[:high], row, *rows[high + 1 :]))
