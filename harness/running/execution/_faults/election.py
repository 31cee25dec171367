"""Waits for a new leader to be elected, by polling the target.

A system is most fragile right after an election: votes were just cast, the new leader has not replicated any entry of
its own, and the old leader may still act as leader. This window lasts milliseconds, so a fault at a random time rarely
hits the window. A fault can instead wait for an election. The target only needs to report its current leaders.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Sequence

LOOK_S = 0.005
"""The shortest delay between two queries for the current leaders.

On most clusters the query takes longer than this delay. If a node does not respond, the query lasts until a timeout.
"""

LOOKS_MAX = 400
"""The maximum number of leader queries during one wait.

Queries are limited because each needs about as much CPU time as three client operations.
"""


async def election(leaders: Callable[[], Awaitable[Sequence[str]]], patience_s: float) -> list[str]:
    """Waits for a node to become leader and returns the new leaders, or an empty list after `patience_s` seconds.

    A leader that was briefly unreachable counts as new, because that node may have been re-elected.
    """
    clock = asyncio.get_running_loop()
    until_s = clock.time() + patience_s
    before = set(await leaders())
    while clock.time() < until_s:
        await asyncio.sleep(max(LOOK_S, patience_s / LOOKS_MAX))
        now = await leaders()
        if new := [node for node in now if node not in before]:
            return new
        before = set(now)
    return []
