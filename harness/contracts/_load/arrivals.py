"""Fixed arrivals, as a plan requests them and a history records them.

With fixed arrivals, a request is due at a time that depends only on the plan and its seed. The request never waits for
a client, so the time of its invocation is the planned time. If every client of its node is busy, the request is
*unserved*: it is invoked by a spare process on that node, and fails at the same instant with the error `UNSERVED`.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Literal

Arrivals = Literal["adaptive", "fixed"]
"""When requests are sent: whenever a client is free and the rate allows it, or at times that are fixed in advance."""

UNSERVED = {"type": "unserved", "text": "every client of the node was busy"}

SPARE_PROCESS = 1_000_000_000
"""The first spare process. Each node has one. No client reaches this number, because a history has fewer events."""


def is_unserved(error: Any) -> bool:
    """Returns whether the error belongs to a request that found no free client, and so never reached the target."""
    return isinstance(error, Mapping) and error.get("type") == UNSERVED["type"]
