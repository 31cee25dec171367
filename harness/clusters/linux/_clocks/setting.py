"""The relation between a node's wall clock and the true time. All times are nanoseconds."""

from __future__ import annotations

import time
from typing import NamedTuple

SECOND_NS = 10**9

RATE_ONE = 1 << 56
"""The unit of rates. The clock code multiplies in 128 bits, which is exact for a drift of up to 417 days."""

REALTIME, REALTIME_COARSE, REALTIME_ALARM, TAI = WALL_CLOCKS = (0, 5, 8, 11)


class Setting(NamedTuple):
    """A clock that was `shift_ns` ahead at the true time `since_ns`, and gains `rate / RATE_ONE` seconds per second."""

    since_ns: int = 0
    rate: int = 0
    shift_ns: int = 0

    @property
    def is_true(self) -> bool:
        return not (self.rate or self.shift_ns)

    def offset_ns(self, true_ns: int) -> int:
        """Returns how far the clock is ahead at a true time. The clock code computes exactly the same."""
        return self.shift_ns + (true_ns - self.since_ns) * self.rate // RATE_ONE

    def now_ns(self, clock: int = REALTIME) -> int:
        """Returns what one of `WALL_CLOCKS` shows."""
        true_ns = time.time_ns()
        return true_ns + self.offset_ns(true_ns) + _lead_ns(clock)

    def true_duration_ns(self, shown_ns: int) -> int:
        """Returns the true time in which the clock advances by `shown_ns`, rounded up."""
        return -(-shown_ns * RATE_ONE // (RATE_ONE + self.rate))

    def true_deadline_ns(self, shown_ns: int, clock: int = REALTIME) -> int:
        """Returns the first true time at which the clock shows `shown_ns`, within the range of the kernel's timers."""
        since_ns = self.since_ns + _lead_ns(clock)
        true_ns = since_ns + self.true_duration_ns(shown_ns - self.shift_ns - since_ns)
        return min(max(true_ns, 1), 2**63 - 1)


def _lead_ns(clock: int) -> int:
    """Returns the leap seconds by which a clock is ahead of `REALTIME`."""
    return round(time.clock_gettime_ns(TAI) - time.time_ns(), -9) if clock == TAI else 0
