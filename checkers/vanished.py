"""Detection of acknowledged entries that are missing from the final reads."""

from __future__ import annotations

from collections.abc import Container, Sequence
from typing import Any

from splitbrain.checkers.requests import Request


def vanished(id: Any, final: Sequence[tuple[Request, Container[Any]]]) -> Request | None:
    """Returns the last final read that lacks the entry `id`, or None. `final` pairs each with its contents.

    Another final read that has the entry is no excuse, because a run repeats these reads while a node may only lag.
    """
    return max((read for read, found in final if id not in found), key=lambda read: read.start, default=None)
