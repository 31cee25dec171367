"""How long a node that has exited must keep running before it no longer counts as being in a crash loop."""

from __future__ import annotations

from collections.abc import Sequence

LIFE_NS_MAX = 15_000_000_000
"""A longer life counts as this long, so that the wait is at most half the minute that a node has to become healthy."""


def steady_at_ns(exits_ns: Sequence[int], began_ns: int) -> int:
    """Returns the time at which a node has outlived its last life by a wide margin: it has run for twice as long.

    `exits_ns` has the times of its exits, in order, and `began_ns` is the time from which it was observed.
    """
    *_, previous_ns, last_ns = began_ns, *exits_ns
    return last_ns + 2 * min(max(last_ns - previous_ns, 0), LIFE_NS_MAX)
