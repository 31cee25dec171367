"""Refusals which say that another operation came first. Such an operation must exist, however long ago it began."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from splitbrain.checkers._refusals.reasons import Usage
from splitbrain.checkers._refusals.results import WrongRefusal
from splitbrain.checkers.requests import Request


def of_inserts(usage: Usage) -> Iterator[WrongRefusal]:
    first_start = {_row_key(insert): insert.start for insert in reversed(usage.effective("insert"))}
    for request, _ in usage.refused("insert"):
        if first_start.get(_row_key(request), request.end) >= request.end:
            yield WrongRefusal(request, "no other insert of its key could have taken effect")


def _row_key(insert: Request) -> str | None:
    match insert.asked:
        case [key, [_, _]]:
            return repr(key)
    return None


def of_fenced_lock(usage: Usage) -> Iterator[WrongRefusal]:
    """Yields the wrong refusals of acquires and writes. Any release may be refused, because the lock may expire."""
    acquires = usage.effective("acquire")
    for refusal in usage.refused("acquire"):
        if refusal.current is None:
            yield WrongRefusal(refusal.request, "the refusal itself reports that the lock was free")
        elif not acquires or acquires[0].start > refusal.request.end:
            yield WrongRefusal(refusal.request, "no other acquire could have taken effect")
    first_start = {_token(write.asked): write.start for write in reversed(usage.effective("write"))}
    for refusal in usage.refused("write"):
        request = refusal.request
        own, reported = _token(request.asked), _token(refusal.current)
        if own is None or reported is None:
            continue
        if reported <= own:
            yield WrongRefusal(request, f"the refusal itself reports token {reported}, which is not higher")
        elif first_start.get(reported, request.end) >= request.end:
            yield WrongRefusal(request, f"no write with the reported token, {reported}, could have taken effect")


def _token(value: Any) -> int | None:
    match value:
        case [int(token), _]:
            return token
    return None
