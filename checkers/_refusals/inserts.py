"""Refusals which say that another insert came first. Such an insert must exist, however long ago it began."""

from __future__ import annotations

from collections.abc import Iterator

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
