"""Runs blocking work from asyncio code that may be cancelled at any time."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import TypeVar

T = TypeVar("T")


async def to_its_end(work: Callable[[], T], *, hurry: Callable[[], None] | None = None) -> T:
    """Runs blocking work on a thread, and defers cancellation until the work is done.

    The caller keeps its locks meanwhile, so cleanup never begins while a resource is being created. On cancellation,
    `hurry` is called to ask the work to finish early.
    """
    running = asyncio.ensure_future(asyncio.to_thread(work))
    cancelled: asyncio.CancelledError | None = None
    while not running.done():
        try:
            await asyncio.wait([running])
        except asyncio.CancelledError as request:
            cancelled = request
            if hurry is not None:
                hurry()
    if cancelled is not None:
        running.exception()  # mark the exception as retrieved; the cancellation takes precedence
        raise cancelled
    return running.result()
