"""The refusals of linearizable mutexes and semaphores.

A refused acquire says that the lock was held, and a refused release says that its token did not hold the lock. For a
mutex, the current value is the holder, or null if the lock was free.
"""

from __future__ import annotations

import json
from collections import defaultdict
from collections.abc import Iterable, Iterator

from splitbrain.checkers._refusals.reasons import Refusal, Usage
from splitbrain.checkers._refusals.results import WrongRefusal
from splitbrain.checkers._refusals.totals import Taken
from splitbrain.checkers.requests import Request


def of_lock(usage: Usage, *, permits: int, held: int) -> Iterator[WrongRefusal]:
    """Yields the wrong refusals of a lock. `held` of its `permits` were taken before the history began."""

    def amount(request: Request) -> int:
        return 1 if permits == 1 or request.asked is None else int(request.asked)

    released = [release for release in usage.effective("release") if release.ok]
    taken = Taken(usage.effective("acquire"), released, amount)
    holders = _Holders(usage)
    for refusal in usage.refusals:
        request = refusal.request
        free = permits - held - taken.most_during(request)
        if request.f == "acquire" and free >= amount(request):
            state = "the lock was" if permits == 1 else f"at least {free:,} of {permits:,} permits were"
            yield WrongRefusal(request, f"{state} free during the whole request", taken.last_giver(request))
        elif permits == 1 and (wrong := _contradiction(refusal) or holders.refute(refusal)):
            yield wrong


def _contradiction(refusal: Refusal) -> WrongRefusal | None:
    request = refusal.request
    if request.f == "acquire" and refusal.current is None:
        return WrongRefusal(request, "the refusal itself reports that the lock was free")
    if request.f == "release" and request.asked is not None and repr(refusal.current) == repr(request.asked):
        return WrongRefusal(request, "the refusal itself reports that this token held the lock")
    return None


class _Holders:
    """The tokens of a mutex. A value is a token if exactly one acquire has it; other values are only labels."""

    def __init__(self, usage: Usage) -> None:
        attempts = _by_value(one for one in usage.requests if one.f == "acquire" and one.asked is not None)
        self._acquires = {token: same[0] for token, same in attempts.items() if len(same) == 1}
        self._releases = _by_value(usage.effective("release"))

    def refute(self, refusal: Refusal) -> WrongRefusal | None:
        return self._false_holder(refusal) or self._denied_holder(refusal.request)

    def _false_holder(self, refusal: Refusal) -> WrongRefusal | None:
        """Checks that the reported holder could have held the lock."""
        request, token = refusal.request, repr(refusal.current)
        acquire = self._acquires.get(token)
        if acquire is None or acquire.start > request.end:
            return None
        releases = [one for one in self._releases[token] if one.ok and acquire.start < one.end < request.start]
        if acquire.failed:
            state = "never acquired"
        elif releases:
            state = "had already released"
        else:
            return None
        although = f"the reported holder, {json.dumps(refusal.current)}, {state} the lock"
        return WrongRefusal(request, although, [acquire, *releases[:1]])

    def _denied_holder(self, request: Request) -> WrongRefusal | None:
        """Checks that the token of a refused release could have been without the lock."""
        token = repr(request.asked)
        acquire = self._acquires.get(token)
        if request.f != "release" or acquire is None or not acquire.ok or acquire.end > request.start:
            return None
        if any(release.start < request.end for release in self._releases[token]):
            return None
        return WrongRefusal(request, "this token had acquired the lock, and had not released it", [acquire])


def _by_value(requests: Iterable[Request]) -> defaultdict[str, list[Request]]:
    """Groups operations by the `repr` of their values, which may be lists, and in which true is not 1."""
    groups = defaultdict(list)
    for request in requests:
        groups[repr(request.asked)].append(request)
    return groups
