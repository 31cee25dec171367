"""Delta debugging, which finds a minimal subset that still causes a failure.

Zeller and Hildebrandt, "Simplifying and Isolating Failure-Inducing Input", IEEE TSE 28(2), 2002.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import TypeVar

T = TypeVar("T")


def fewest_of(items: Sequence[T], first: Callable[[Sequence[Sequence[T]]], Sequence[T] | None]) -> list[T]:
    """Returns a minimal subset of `items` that causes the failure, using the ddmin algorithm.

    `first` returns the first of several subsets that causes the failure, or None; it may test them in parallel. Without
    any single item, the result does not cause the failure. The caller must ensure that `items` does.
    """
    kept, parts, untried = list(items), 2, [list[T]()]
    while kept:
        size = -(-len(kept) // parts)
        cut = [kept[at : at + size] for at in range(0, len(kept), size)] if len(kept) > 1 else []
        rests = [[one for other in cut if other is not part for one in other] for part in cut] if len(cut) > 2 else []
        smaller, untried = first([*untried, *cut, *rests]), []
        if smaller is not None:
            kept, parts = list(smaller), 2 if list(smaller) in cut else len(cut) - 1
        elif size == 1:
            break
        else:
            parts = min(2 * parts, len(kept))
    return kept


def fewest(items: Sequence[T], needed: Callable[[Sequence[T]], bool]) -> list[T]:
    """Like `fewest_of`, but tests one subset at a time."""
    return fewest_of(items, lambda subsets: next(filter(needed, subsets), None))
