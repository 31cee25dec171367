"""Garbage collector settings for processes that run simulations."""

from __future__ import annotations

import gc

OBJECTS = 100_000
"""The number of allocations between garbage collections.

With Python's default of 700, garbage collection takes 5% of the time of a simulation.
"""


def collect_rarely() -> None:
    """Makes garbage collection less frequent. Simulations allocate many objects, but create few reference cycles."""
    gc.set_threshold(OBJECTS)


def keep_the_rest() -> None:
    """Excludes all existing objects from garbage collection, so that Python does not traverse those objects at exit."""
    gc.freeze()
