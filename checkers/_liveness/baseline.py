"""The service before the first fault, and the comparison of any later interval with it."""

from __future__ import annotations

from math import sqrt

from splitbrain.harness.judging._overload.service import Interval, Service

_DEVIATIONS = 3.5
"""The standard deviations by which a count must differ to rule out chance. A run compares some dozen windows."""

_STILL_WAITING = 0.9
"""If the load falls while this share of the usual clients still waits, slow answers have lowered it."""


class Baseline:
    """What the system served in `interval`, of which it must serve `share` again."""

    def __init__(self, service: Service, interval: Interval, share: float) -> None:
        self.service = service
        self.interval = interval
        self.rate = service.offered(interval) / interval.seconds
        self.served_share = service.served(interval) / service.offered(interval)
        self._share = share

    def level(self, later: Interval) -> float:
        """Returns the service in an interval, as a share of that before the fault."""
        expected = self.served_share * self.demand(later)
        return self.service.served(later) / expected if expected else 0.0

    def demand(self, later: Interval) -> float:
        """Returns the number of requests that count as offered.

        Requests that waiting clients failed to send count too. Requests beyond the usual load do not.
        """
        offered, usual = self.service.offered(later), self.rate * later.seconds
        return usual if self.is_held_back(later) or offered > usual + self._load_noise(later) else offered

    def is_held_back(self, later: Interval) -> bool:
        """Returns whether the clients sent fewer requests than usual, because they were waiting for answers."""
        is_lower = self.service.offered(later) < self.rate * later.seconds - self._load_noise(later)
        return is_lower and self.service.waiting(later) >= _STILL_WAITING * self.service.waiting(self.interval)

    def has_load(self, later: Interval) -> bool:
        """Returns whether the clients offered enough requests for the system to serve its share."""
        return self.service.offered(later) >= max(self._share * self.rate * later.seconds - self._load_noise(later), 1)

    def deficit(self, later: Interval) -> float:
        """Returns the number of served requests by which an interval misses the share."""
        return round(self._share * self.served_share * self.demand(later) - self.service.served(later), 6)

    def is_short(self, later: Interval) -> bool:
        """Returns whether an interval misses the share by more than the failures before the fault can explain."""
        return self.deficit(later) > self._noise(later, self.served_share)

    def is_dip(self, window: Interval) -> bool:
        """Returns whether a window is worse than any of a system that serves just its share on average."""
        return self.is_short(window) and self.deficit(window) > self._noise(window, self._share * self.served_share)

    def _noise(self, later: Interval, chance: float) -> float:
        """Returns the variation of the served requests, if each is served with a given chance."""
        demand = self.demand(later)
        of_baseline = self.served_share * (1 - self.served_share) / self.service.offered(self.interval)
        return _DEVIATIONS * sqrt(demand * chance * (1 - chance) + demand**2 * of_baseline)

    def _load_noise(self, later: Interval) -> float:
        return _DEVIATIONS * sqrt(self.rate * later.seconds * (1 + later.seconds / self.interval.seconds))
