"""Tracks the timeouts of operations with one dict and a single timer.

A timer per operation would cost a heap push, a cancellation and a callback object, although such timers almost never
fire. All operations of a kind have the same timeout, so the operations expire in start order. An insertion-ordered dict
therefore serves as the queue, with a single timer for its first entry. If no operation times out, the timer fires at
most once per timeout period.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Hashable


class Deadlines[K: Hashable]:
    """A set of deadlines, each identified by a key.

    `start(key, time)` sets a deadline. If `stop(key)` is not called within `timeout_ns`, the callback `expire(key)` is
    called. That callback must call `stop(key)`.
    """

    def __init__(
        self,
        timeout_ns: int,
        *,
        loop: asyncio.AbstractEventLoop,
        now: Callable[[], int],
        expire: Callable[[K], None],
    ) -> None:
        self.timeout_ns = timeout_ns
        self._loop = loop
        self._now = now
        self._expire = expire
        self._open: dict[K, int] = {}
        self._timer: asyncio.TimerHandle | None = None

    def start(self, key: K, time: int) -> None:
        """Sets the deadline of `key` to `time + timeout_ns`. `time` must not decrease between calls."""
        self._open[key] = time
        if self._timer is None:
            self._set(self.timeout_ns)

    def stop(self, key: K) -> None:
        del self._open[key]

    def close(self) -> None:
        self._open.clear()
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None

    def _set(self, delay_ns: int) -> None:
        self._timer = self._loop.call_later(delay_ns / 1e9, self._ring)

    def _ring(self) -> None:
        self._timer = None
        while self._open:
            key, time = next(iter(self._open.items()))
            left_ns = time + self.timeout_ns - self._now()
            if left_ns > 0:
                self._set(left_ns)
                return
            self._expire(key)
