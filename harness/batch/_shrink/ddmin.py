"""Delta debugging, which finds a minimal subset that still causes a failure.

Zeller and Hildebrandt, "Simplifying and Isolating Failure-Inducing Input", IEEE TSE 28(2), 2002. Only their
complements are tried here: a part alone never fails if the cause has two items that lie apart.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence


def fewest_of[T](items: Sequence[T], first: Callable[[Sequence[Sequence[T]]], Sequence[T] | None]) -> list[T]:
    """Returns a minimal subset of `items` that causes the failure. It removes ever smaller parts, the earliest first.

    `first` returns the first of several subsets that causes the failure, or None; it may test them in parallel. Without
    any single item, the result does not cause the failure. The caller must ensure that `items` does.
    """
    kept, size = list(items), len(items)
    while kept:
        smaller = first([kept[:at] + kept[at + size :] for at in range(0, len(kept), size)])
        if smaller is not None:
            kept = list(smaller)
            size = min(size, math.ceil(len(kept) / 2))
        elif size == 1:
            break
        else:
            size = math.ceil(size / 2)
    return kept


def fewest[T](items: Sequence[T], needed: Callable[[Sequence[T]], bool]) -> list[T]:
    """Like `fewest_of`, but tests one subset at a time."""
    return fewest_of(items, lambda subsets: next(filter(needed, subsets), None))
