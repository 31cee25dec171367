# mypy: disallow-any-explicit
"""The stretches of a load in which a given group of keys was asked for writes, and kept none.

Distances are counted in writes, not in seconds, because a load slows down while its clients wait.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from itertools import pairwise
from math import log, log1p
from statistics import median

from splitbrain.harness.judging._impact.key_groups.demand import Demand, Request

_ABANDONED = 7
"""A group is no longer written after a pause that chance produces in one of e**7, about a thousand, stretches."""

_ORDINARY = 10
"""A pause of more than this many times the median lies between two stretches, and says nothing about the load."""

_NEARBY = 16
"""A short stretch has too few writes to show which nodes serve, so this many on either side count too."""


@dataclass(frozen=True, slots=True)
class Stretch:
    """Unserved writes to `keys`, at `places`. `before` and `after` are the group's answered writes next to them.

    A stretch ends with its last failure, because the wait for the group's next write describes only the load. It
    `is_open` if the load ended before that write was overdue.
    """

    keys: frozenset[str]
    places: list[int]
    before: Request | None
    after: Request | None
    end_ns: int
    is_open: bool

    @property
    def span(self) -> range:
        return range(self.places[0], self.places[-1] + 1)

    def explains(self, other: Stretch) -> bool:
        """Returns whether another stretch is the same outage, seen through fewer of its keys."""
        shared = len(set(self.places).intersection(other.places))
        return self.keys >= other.keys and 2 * shared > len(other.places)


def stretches(demand: Demand, keys: frozenset[str], time_ns: int, share: float | None = None) -> Iterator[Stretch]:
    """Yields the stretches between the group's two answered writes around `time_ns`.

    `share` is the group's share of all writes, if it is known.
    """
    before, after = demand.answered_around(keys, time_ns)
    places = demand.unserved_between(keys, before, after)
    if len(places) < 2:
        return
    longest_pause = 1 + (_ABANDONED + log(len(places))) / -log1p(-(share or _share_of(places)))
    limit_ns = after.ended_ns if after else demand.end_ns
    limit = demand.place_at(after.write.invoked_ns) if after else len(demand.requests)
    breaks = [cut for cut in range(1, len(places)) if places[cut] - places[cut - 1] > longest_pause]
    for first, stop in pairwise([0, *breaks, len(places)]):
        run = _without_doubtful_ends(demand, places[first:stop])
        if len(run) < 2:
            continue
        is_asked_on = stop == len(places) and limit - places[-1] <= longest_pause
        end_ns = min(max(demand.requests[place].ended_ns for place in run), limit_ns)
        is_open = after is None and (is_asked_on or end_ns == limit_ns)
        yield Stretch(keys, run, before, after if is_asked_on else None, end_ns, is_open)


def _without_doubtful_ends(demand: Demand, places: list[int]) -> list[int]:
    """A node that served nothing, such as a standby, fails a write also before and after the group's outage."""
    nearby = demand.requests[max(places[0] - _NEARBY, 0) : places[-1] + _NEARBY]
    serving = {request.node for request in nearby if request.is_served}
    certain = [position for position, place in enumerate(places) if demand.requests[place].node in serving]
    return places[certain[0] : certain[-1] + 1] if certain else []


def _share_of(places: list[int]) -> float:
    """Estimates a group's share of the writes from below, so that few writes allow for a longer pause."""
    pauses = [later - earlier for earlier, later in pairwise(places)]
    limit = _ORDINARY * median(pauses)
    ordinary = [pause for pause in pauses if pause <= limit]
    return len(ordinary) / (sum(ordinary) + max(ordinary))
