"""Detection of acknowledged entries that are missing from the final reads."""

from __future__ import annotations

from collections.abc import Container, Sequence
from typing import Any

from splitbrain.checkers.requests import Request


def vanished(id: Any, final: Sequence[tuple[Request, Container[Any]]]) -> Request | None:
    """Returns a final read that proves the loss of the entry `id`, or None if the entry was not lost.

    The proof is the last final read that lacks `id`, provided that no concurrent or later read contains `id`.

    `final` pairs each final read with its contents. An entry that reaches a node late is not lost. `converges` checks
    whether the nodes finally agree.
    """
    lacking = max((read for read, found in final if id not in found), key=lambda read: read.start, default=None)
    if lacking and any(id in found and read.end > lacking.start for read, found in final):
        return None
    return lacking
