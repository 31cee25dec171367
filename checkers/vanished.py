"""Detection of acknowledged entries that are missing from the final reads."""

from __future__ import annotations

from collections.abc import Container, Sequence
from typing import Any

from splitbrain.checkers.requests import Request


def vanished(id: Any, final: Sequence[tuple[Request, Container[Any]]]) -> Request | None:
    """Checks whether the entry `id` was lost. Returns the final read that proves the loss, or None.

    The proof is the last final read that does not contain `id`. However, if a concurrent or later read contains `id`,
    the entry only reached a node late, and is not lost. `converges` checks whether the nodes finally agree.

    `final` pairs each final read with its contents.
    """
    lacking = max((read for read, found in final if id not in found), key=lambda read: read.start, default=None)
    if lacking and any(id in found and read.end > lacking.start for read, found in final):
        return None
    return lacking
