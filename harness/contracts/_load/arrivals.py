"""The arrivals of requests, as a plan selects them and a history records them.

With adaptive arrivals, a request waits for a free client. Sustained arrivals are the same, but a node whose clients all
hang gets *stand-ins*: temporary clients that keep sending it requests.

With fixed arrivals, a request is due at a time that depends only on the plan and its seed. The request never waits for
a client, so the time of its invocation is the planned time. If every client of its node is busy, the request is
*unserved*: it is invoked by a spare process on that node, and fails at the same instant with the error `UNSERVED`.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Literal

Arrivals = Literal["sustained", "adaptive", "fixed"]
"""When requests are sent: whenever a client is free and the rate allows it, or at times that are fixed in advance."""

UNSERVED = {"type": "unserved", "text": "every client of the node was busy"}

SPARE_PROCESS = 1_000_000_000
"""The first spare process. Each node has one. No client reaches this number, because a history has fewer events."""

STAND_INS = range(900_000_000, SPARE_PROCESS)
"""The processes of stand-ins. Like any process, each equals its thread modulo the number of regular clients."""


def is_unserved(error: Any) -> bool:
    """Returns whether the error belongs to a request that found no free client, and so never reached the target."""
    return isinstance(error, Mapping) and error.get("type") == UNSERVED["type"]
