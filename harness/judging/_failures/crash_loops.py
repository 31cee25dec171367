"""How long a node that has exited must keep running before it no longer counts as being in a crash loop."""

from __future__ import annotations

from collections.abc import Sequence

LIFE_NS_MAX = 15_000_000_000
"""A single life that was longer counts as this long: one late crash is no reason to wait for minutes."""

_PERIOD_NS_MAX = 45_000_000_000
"""Twice this time covers such a life and the longest delay of a restart, which is a minute."""


def steady_at_ns(exits_ns: Sequence[int], began_ns: int) -> int:
    """Returns the time by which a node in a crash loop would have exited again.

    That takes at most twice as long as the last time, because the delay of a restart at most doubles. `exits_ns` has
    the times of the node's exits, in order, and `began_ns` is the time from which it was observed.
    """
    *_, previous_ns, last_ns = began_ns, *exits_ns
    longest_ns = _PERIOD_NS_MAX if len(exits_ns) > 1 else LIFE_NS_MAX
    return last_ns + 2 * min(max(last_ns - previous_ns, 0), longest_ns)
