"""The event loop of the harness inside a simulation."""

from __future__ import annotations

import asyncio
import gc
import selectors
import time
from typing import Any

SKIPPED_MAX = 100

COLLECT_S_MIN = 1.0
COLLECT_SHARE = 1 / 16
"""The interval between garbage collections is this fraction of the virtual time that has elapsed so far."""


class Selector(selectors.EpollSelector):
    """A selector that skips most non-blocking polls.

    asyncio polls for I/O before each round of callbacks. In a simulation almost no time passes between rounds, and each
    poll costs a context switch. Such polls would make up two thirds of the harness's system calls.

    The selector also collects garbage, at fixed virtual times. A collection closes forgotten sockets, which nodes can
    observe, and Python's own schedule differs between its versions.
    """

    def __init__(self) -> None:
        super().__init__()
        self._skipped = 0
        self._began_s = time.monotonic()
        self._collect_s = self._began_s + COLLECT_S_MIN

    def select(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, Any]]:
        """See `selectors.BaseSelector`."""
        if timeout is not None and timeout <= 0 and self._skipped < SKIPPED_MAX:
            self._skipped += 1
            return []
        self._skipped = 0
        if (now_s := time.monotonic()) >= self._collect_s and timeout != 0:
            self._collect_s = now_s + max(COLLECT_S_MIN, (now_s - self._began_s) * COLLECT_SHARE)
            gc.collect()
        return super().select(timeout)


def new() -> asyncio.AbstractEventLoop:
    """Returns a new asyncio event loop. Python's automatic garbage collection is disabled, and the loop collects
    garbage instead.

    uvloop would make twice as many system calls in a simulation.
    """
    gc.disable()
    gc.freeze()
    return asyncio.SelectorEventLoop(Selector())
