"""Waiting for servers that are starting, without waiting as long for a wrong setting."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable

from splitbrain.harness.contracts.errors import NodeError, UsageError
from splitbrain.targets._protocols.tls import Untrusted
from splitbrain.targets.request_errors import NotSent, Unanswered

GRACE_S = 10.0
"""How long an `Obstacle` must last. A script may create the user after the server has opened its port."""

FORMING_S = 45.0
"""How long running servers may take to form a group. Until then they look independent, and a write on each of them
would keep them from ever joining."""

POLL_S = 0.25


class Obstacle(NotSent):
    """A problem that is probably due to a setting. The text quotes the server and names the setting."""


def now_s() -> float:
    return asyncio.get_running_loop().time()


async def patiently[Result](protocol: str, limit_s: float, attempt: Callable[[], Awaitable[Result]]) -> Result:
    """Repeats `attempt` while it raises `Unanswered`, and returns its result.

    Raises `UsageError` if an `Obstacle` lasts, and `NodeError` at the time limit.
    """
    began_s = unobstructed_s = now_s()
    while True:
        try:
            return await attempt()
        except Untrusted as problem:
            raise UsageError(f"{protocol}: {problem}") from problem
        except Obstacle as problem:
            if now_s() - unobstructed_s >= GRACE_S:
                raise UsageError(f"{protocol}: {problem}") from problem
        except Unanswered as problem:
            unobstructed_s = now_s()
            if now_s() - began_s >= limit_s:
                raise NodeError(f"{protocol} did not become ready within {limit_s:g} s: {problem}") from problem
        await asyncio.sleep(POLL_S)


async def within(limit_s: float, holds: Callable[[], Awaitable[object]], poll_s: float = POLL_S) -> bool:
    """Returns whether a condition holds before the limit."""
    end_s = now_s() + limit_s
    while not await holds():
        if now_s() >= end_s:
            return False
        await asyncio.sleep(poll_s)
    return True
