"""The operating system's clocks."""

from __future__ import annotations

import time


class SystemClock:
    """A node clock backed by the operating system's clocks. Its readings include any injected skew."""

    def wall(self) -> int:
        return time.time_ns()

    def monotonic(self) -> int:
        return time.monotonic_ns()
