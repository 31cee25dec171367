"""Attributes the messages of real programs to the clients' operations, and replies to their requests."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any

from splitbrain.harness.clusters.supervised.nodes import HARNESS
from splitbrain.harness.contracts.history import History
from splitbrain.harness.contracts.operation import Operation, Type
from splitbrain.harness.judging.messages import Topic

_PROMPT_NS = 50_000
"""A client sends its request, or connects, within this time of an invocation, because it takes no virtual time."""

_CONTINUATION_NS = 20_000
"""Writes that follow each other within this time, such as an HTTP header and its body, are one request."""


@dataclass(slots=True)
class _Connection:
    """The latest request on a connection, and its process.

    `opened_ns` is set until the first request is sent, and `request_ns` from each request until its reply.
    """

    opened_ns: int | None = None
    request_ns: int | None = None
    process: int | None = None
    request: dict[str, Any] | None = None


class Attribution:
    """Follows the entries of the supervisor's message log, in order.

    A connection does not show which operation sent a request. Three signs point to an open operation: it was invoked
    at the time of the request or of the connection, its process sent the previous request on the connection, or the
    request mentions its key. `qualified` adds other spellings of the keys to a topic.
    """

    def __init__(self, history: History, end_ns: int, qualified: Callable[[Topic], Topic]) -> None:
        self._qualified = qualified
        events = (history[row] for row in range(bisect_right(history.column("time"), end_ns)))
        self._events = [op for op in events if op.process is not None and op.process >= 0]
        self._seen = 0
        self._open: dict[int, Operation] = {}
        self._connections: dict[tuple[str, str, str], _Connection] = {}

    def connect(self, entry: Mapping[str, Any], at_ns: int) -> None:
        """Notes a request to open a connection."""
        self._connections[_outward(entry)] = _Connection(opened_ns=at_ns)

    def match(
        self, entry: Mapping[str, Any], body: dict[str, Any], at_ns: int
    ) -> tuple[int | None, dict[str, Any] | None]:
        """Returns the client process that a message belongs to, and the request that it answers or continues.

        Each result is None if it is unknown.
        """
        if answered := self._connections.get((entry["to"], entry["target"], entry["source"])):
            answered.request_ns = None
            return answered.process, answered.request
        if entry["from"] == HARNESS:  # Maelstrom's clients open no connection
            connection = self._connections.setdefault(_outward(entry), _Connection())
            connection.process = self._sender(connection, entry["to"], body, at_ns)
        elif (known := self._connections.get(_outward(entry))) is not None:
            connection = known
        else:
            return None, None
        connection.opened_ns = None
        is_continued = connection.request_ns is not None and at_ns - connection.request_ns <= _CONTINUATION_NS
        connection.request_ns = at_ns
        if is_continued:
            return connection.process, connection.request
        connection.request = body
        return connection.process, None

    def _sender(self, connection: _Connection, node: str, body: dict[str, Any], at_ns: int) -> int | None:
        self._advance(at_ns)
        beginnings = [at_ns] if connection.opened_ns is None else [at_ns, connection.opened_ns]

        def evidence(op: Operation) -> tuple[int, bool, bool, int]:
            is_prompt = any(0 <= began_ns - op.time <= _PROMPT_NS for began_ns in beginnings)
            signs = is_prompt + (op.process == connection.process) + self._topic(op).named_in(body)
            return signs, op.node == node, is_prompt, op.time

        likeliest = max(self._open.values(), key=evidence, default=None)
        return likeliest.process if likeliest and evidence(likeliest)[0] else None

    def _advance(self, at_ns: int) -> None:
        while self._seen < len(self._events) and (op := self._events[self._seen]).time <= at_ns:
            self._seen += 1
            if op.type is Type.INVOKE:
                self._open[op.process or 0] = op
            else:
                self._open.pop(op.process or 0, None)

    def _topic(self, op: Operation) -> Topic:
        steps = [step for step in op.value if isinstance(step, list)] if isinstance(op.value, list) else []
        keys = [op.key] if op.key is not None else [step[1] for step in steps if len(step) > 1]  # a poll has no key
        return self._qualified(Topic(frozenset(map(str, keys)), frozenset()))


def _outward(entry: Mapping[str, Any]) -> tuple[str, str, str]:
    """Identifies the connection that the sender of a message opened. Every node has the same loopback addresses."""
    return entry["from"], entry["source"], entry["target"]
