"""The arrivals of requests, as a plan selects them and a history records them.

With adaptive arrivals, a request waits for a free client. Sustained arrivals are the same, but a node whose clients all
hang gets *stand-ins*: temporary clients that keep sending it requests. Racing arrivals are sustained ones in which
some writes are followed by a rival write of the same key, and by a read as soon as they are acknowledged.

With fixed arrivals, a request is due at a time that depends only on the plan and its seed. The request never waits for
a client, so the time of its invocation is the planned time. If every client of its node is busy, the request is
*unserved*: it is invoked by a spare process on that node, and fails at the same instant with the error `UNSERVED`.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final, Literal

from splitbrain.harness.contracts.operation import Operation

Arrivals = Literal["sustained", "racing", "adaptive", "fixed"]
"""When requests are sent: whenever a client is free and the rate allows it, or at times that are fixed in advance."""

RACING: Final = "racing"

UNSERVED = {"type": "unserved", "text": "every client of the node was busy"}

SPARE_PROCESS = 1_000_000_000
"""The first spare process. Each node has one. No client reaches this number, because a history has fewer events."""

STAND_INS = range(900_000_000, SPARE_PROCESS)
"""The processes of stand-ins. Like any process, each equals its thread modulo the number of regular clients."""

PROBING = range(990_000_000, SPARE_PROCESS)
"""The last of those processes, which belong to the temporary clients that send probes before the first fault."""


def keys_of(op: Operation, *, only_written: bool = False) -> frozenset[str]:
    """Returns the keys for which an invocation can race: its own, or those of its steps `[name, key, value]`.

    A step that writes has a value. Operations without a key all concern the same object.
    """
    steps = op.value if op.key is None and isinstance(op.value, list) else []
    if steps and all(isinstance(step, list | tuple) and len(step) == 3 for step in steps):
        return frozenset(str(key) for _, key, value in steps if value is not None or not only_written)
    return frozenset([str(op.key)])


def is_unserved(error: Any) -> bool:
    """Returns whether the error belongs to a request that found no free client, and so never reached the target."""
    return isinstance(error, Mapping) and error.get("type") == UNSERVED["type"]
