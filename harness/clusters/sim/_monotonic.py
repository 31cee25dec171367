"""The monotonic clock of a simulated node, which also drives the node's timers."""

from __future__ import annotations

from copy import copy

from splitbrain.harness.clusters.sim.loop import SimLoop, VirtualLoop

_MILLION = 1_000_000


class MonotonicClock:
    """A clock that never jumps, and gains `ppm` parts per million. It shows the true time until that is changed."""

    def __init__(self, root: SimLoop) -> None:
        self.ppm = 0
        self.loop: VirtualLoop | None = None
        """The loop whose timers follow this clock."""
        self._root = root
        self._offset_ns = 0
        self._since_ns = 0

    def shown_ns(self, true_ns: int) -> int:
        """Returns what the clock shows at a true time."""
        if not self.ppm:
            return true_ns + self._offset_ns
        return true_ns + self._offset_ns + (true_ns - self._since_ns) * self.ppm // _MILLION

    def true_ns(self, shown_ns: int) -> int:
        """Returns the earliest true time at which the clock shows `shown_ns`."""
        elapsed_ns = shown_ns - self._offset_ns - self._since_ns
        return self._since_ns - (-elapsed_ns * _MILLION // (_MILLION + self.ppm))

    def after_ns(self, duration_ns: int) -> int:
        """Returns the true time at which the clock has advanced by a duration."""
        if not self.ppm:
            return self._root.now_ns + duration_ns
        return self.true_ns(self.shown_ns(self._root.now_ns) + duration_ns)

    def set_drift(self, ppm: int) -> None:
        """Changes the rate from now on, also for the timers that are already set."""
        if ppm == self.ppm:
            return
        old, now_ns = copy(self), self._root.now_ns
        self._offset_ns = old.shown_ns(now_ns) - now_ns
        self._since_ns = now_ns
        self.ppm = ppm
        if self.loop is not None:
            self.loop.move_timers(lambda when_ns: self.true_ns(old.shown_ns(when_ns)))
