"""Running totals over the rows of a history."""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Callable, Iterable
from itertools import accumulate

from splitbrain.checkers.requests import Request

Amount = Callable[[Request], int]


class Taken:
    """An upper bound on what operations hold, such as money or stock.

    Each of `takers` holds its amount from its invocation. Each of `givers` returns its amount at its completion.
    """

    def __init__(self, takers: Iterable[Request], givers: Iterable[Request], amount: Amount) -> None:
        self._takers = sorted(takers, key=_start)
        self._givers = sorted(givers, key=_end)
        self._taken = [0, *accumulate(map(amount, self._takers))]
        self._given = [0, *accumulate(map(amount, self._givers))]

    def most_during(self, request: Request) -> int:
        begun = bisect_left(self._takers, request.end, key=_start)
        returned = bisect_left(self._givers, request.start, key=_end)
        return self._taken[begun] - self._given[returned]


def _start(request: Request) -> int:
    return request.start


def _end(request: Request) -> int:
    return request.end
