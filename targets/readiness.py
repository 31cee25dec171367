"""Readiness polling for real systems."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable

from splitbrain.harness.contracts.errors import NodeError
from splitbrain.targets.request_errors import Unanswered

READY_S_MAX = 120.0
TRY_S_MAX = 20.0
POLL_S = 0.1


async def until_ready(system: str, attempt: Callable[[], Awaitable[object]]) -> None:
    """Calls `attempt` until it succeeds. Retries after an `Unanswered` error or a timeout.

    After `READY_S_MAX` seconds, raises `NodeError` with the last error message.
    """
    clock = asyncio.get_running_loop().time
    end_s, why = clock() + READY_S_MAX, ""
    while clock() < end_s:
        try:
            async with asyncio.timeout(TRY_S_MAX):
                await attempt()
        except (Unanswered, TimeoutError) as problem:
            why = str(problem) or f"no response within {TRY_S_MAX:g} s"
            await asyncio.sleep(POLL_S)
        else:
            return
    raise NodeError(f"{system} did not become ready within {READY_S_MAX:g} s: {why}")
