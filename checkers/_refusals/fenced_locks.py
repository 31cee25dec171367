"""Places the refusals of a fenced lock and of its resource in the order of the other operations.

The tokens give the order of the acquires, and most of the order of the writes, so no search is needed.
"""

from __future__ import annotations

import json
import math
from bisect import bisect_left
from collections import defaultdict
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from itertools import accumulate
from typing import Any

from splitbrain.checkers._refusals.reasons import Refusal, Usage
from splitbrain.checkers._refusals.results import WrongRefusal
from splitbrain.checkers.requests import Request


def of_fenced_lock(usage: Usage) -> Iterator[WrongRefusal]:
    """Yields the wrong refusals of acquires and writes. Any release may be refused, because the lock may expire."""
    yield from _of_acquires(usage)
    yield from _of_writes(usage)


def _of_acquires(usage: Usage) -> Iterator[WrongRefusal]:
    """Checks that the lock could have been held during each refused acquire.

    Every grant takes effect as early as it can, and lasts until it is released. Between a release and the next grant,
    one indeterminate acquire explains all refusals, but it cannot be used again.
    """
    acquires = usage.effective("acquire")
    grants = sorted((acquire for acquire in acquires if acquire.ok), key=lambda grant: grant.got)
    granted_at = list(accumulate((grant.start for grant in grants), max))
    unused = [acquire for acquire in reversed(acquires) if not acquire.ok]
    releases = _releases(usage, grants)
    explained_after: set[int] = set()
    for request, current in sorted(_reports(usage.refused("acquire")), key=lambda report: report[0].end):
        granted = bisect_left(granted_at, request.end)
        release = releases.get(grants[granted - 1].got) if granted else None
        is_held = granted > 0 and (release is None or release.end > request.start)
        if current is None:
            yield WrongRefusal(request, "the refusal itself reports that the lock was free")
        elif is_held or granted in explained_after:
            continue
        elif unused and unused[-1].start < request.end:
            unused.pop()
            explained_after.add(granted)
        elif release is None:
            yield WrongRefusal(request, "no other acquire could have taken effect")
        else:
            although = "the last holder no longer had the lock, and no other acquire could have taken effect"
            yield WrongRefusal(request, although, [grants[granted - 1], release])


def _reports(refusals: list[Refusal]) -> list[tuple[Request, Any]]:
    return [(refusal.request, refusal.current) for refusal in refusals]


def _releases(usage: Usage, grants: list[Request]) -> dict[int, Request]:
    """Returns, for each token, the first release that gave up the lock, or found that the token had lost it."""
    grant_of = {grant.got: grant for grant in grants}
    answered = [release for release in usage.effective("release") if release.ok]
    answered += [refusal.request for refusal in usage.refused("release")]
    first: dict[int, Request] = {}
    for release in sorted(answered, key=lambda release: release.end):
        grant = grant_of.get(release.asked) if isinstance(release.asked, int) else None
        if grant is not None and grant.end < release.start:
            first.setdefault(grant.got, release)
    return first


@dataclass(slots=True)
class _Zone:
    """The operations that show one state of the resource, which began by `since` and lasted at least until `until`."""

    token: int
    since: float
    until: float
    requests: list[Request] = field(default_factory=list)

    def add(self, request: Request) -> None:
        self.since = min(self.since, request.end)
        self.until = max(self.until, request.start)
        self.requests.append(request)


def _of_writes(usage: Usage) -> Iterator[WrongRefusal]:
    """Checks that the resource could have held the reported pair during each refused write."""
    writers: dict[str, list[Request]] = defaultdict(list)
    of_write: dict[int, _Zone] = {}
    for write in usage.effective("write"):
        if (token := _token(write.asked)) is not None:
            writers[repr(write.asked)].append(write)
            of_write[write.start] = _Zone(token, write.end if write.ok else math.inf, write.start, [write])
    # A read need not return the newest pair of a token, and a pair that was written twice does not identify its write.
    of_token = [
        _Zone(token, read.end, read.start, [read])
        for read in usage.effective("read")
        if read.ok and (token := _token(read.got)) is not None
    ]
    for request, current in _reports(usage.refused("write")):
        own, reported = _token(request.asked), _token(current)
        if own is None or reported is None:
            continue
        sources = [write for write in writers[repr(current)][:2] if write.start < request.end]
        if reported <= own:
            yield WrongRefusal(request, f"the refusal itself reports token {reported}, which is not higher")
        elif not sources:
            pair = json.dumps(current)
            yield WrongRefusal(request, f"no write with the reported pair, {pair}, could have taken effect")
        elif len(sources) == 1:
            of_write[sources[0].start].add(request)
        else:
            of_token.append(_Zone(reported, request.end, max(request.start, sources[0].start), [sources[0], request]))
    written = [zone for zone in of_write.values() if zone.since < math.inf]
    wrong = {}
    for zones in (*_against_the_tokens(written + of_token), *_overlaps(written)):
        requests = [request for zone in zones for request in zone.requests]
        if refused := [request for request in requests if request.failed]:
            last = max(refused, key=lambda request: request.end)
            wrong[last.start] = WrongRefusal(last, "no order of the writes explains the reported pair", _proof(*zones))
    yield from wrong.values()


def _against_the_tokens(zones: list[_Zone]) -> Iterator[tuple[_Zone, _Zone]]:
    """Yields each zone that lasted beyond the beginning of one with a higher token, with that other zone."""
    zones = sorted(zones, key=_since)
    highest = _greatest_so_far(zones, lambda zone: zone.token)
    for zone in zones:
        begun = bisect_left(zones, zone.until, key=_since)
        if begun and highest[begun - 1].token > zone.token:
            yield zone, highest[begun - 1]


def _overlaps(zones: list[_Zone]) -> Iterator[tuple[_Zone, _Zone]]:
    """Yields pairs of zones that each began before the other ended."""
    zones = sorted(zones, key=_since)
    longest = _greatest_so_far(zones, lambda zone: zone.until)
    for place, zone in enumerate(zones):
        begun = min(place, bisect_left(zones, zone.until, key=_since))
        if begun and longest[begun - 1].until > zone.since:
            yield zone, longest[begun - 1]


def _greatest_so_far(zones: list[_Zone], measure: Callable[[_Zone], float]) -> list[_Zone]:
    def greater(best: _Zone, zone: _Zone) -> _Zone:
        return max(best, zone, key=measure)

    return list(accumulate(zones, greater))


def _since(zone: _Zone) -> float:
    return zone.since


def _proof(*zones: _Zone) -> list[Request]:
    """Returns the write of each zone, and the operations that bound it."""
    return [
        request
        for zone in zones
        for request in zone.requests
        if request is zone.requests[0] or request.end == zone.since or request.start == zone.until
    ]


def _token(value: Any) -> int | None:
    match value:
        case [int(token), _]:
            return token
    return None
