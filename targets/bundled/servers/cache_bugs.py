"""Planted bugs for the cache store. Each overrides one method."""

from __future__ import annotations

from splitbrain.targets.bundled.servers.cache import Cache, Copy, Key


class NotInvalidated(Cache):
    """A primary that sends no invalidations, so caches serve old values until they expire.

    Writes that bypass a real cache have the same effect.
    """

    def _invalidate(self, key: Key, version: int) -> None:
        return


class AgesByWallClock(Cache):
    """A cache that measures age with the wall clock, so setting the clock back extends the life of its copies.

    Real caches have this bug if they compare absolute expiry times on another machine or after a clock correction.
    """

    def _now(self) -> int:
        return self.clock.wall()


class RenewsStale(Cache):
    """A cache that treats a stale value as fresh again whenever it serves the value. Staleness is then unbounded.

    Real-world example: a `stale-if-error` implementation that caches its own responses.
    """

    def _fall_back(self, key: Key) -> Copy:
        copy = super()._fall_back(key)
        copy.asked_ns = self._now()
        return copy
