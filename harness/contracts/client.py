"""The client interface. A client sends a workload's operations to one node and reports their outcomes.

If an operation may have taken effect, the client must raise `Indeterminate`, never `Failed`. Reporting a timeout as a
failure is the most common cause of false violations. The harness therefore treats every timeout, and every exception
other than `Failed`, as indeterminate.
"""

from __future__ import annotations

from typing import Any, Protocol, runtime_checkable

from splitbrain.harness.contracts._replies import WRONG_ANSWER
from splitbrain.harness.contracts.operation import Operation


class Failed(Exception):
    """An error that guarantees that the operation had no effect. `error` is a JSON value for the history.

    For a rejected compare-and-set, `error` is `{"current": value}` with the value that the store held. Checkers treat
    such an error as a read of that value.
    """

    def __init__(self, error: Any) -> None:
        super().__init__(error)
        self.error = error


class Indeterminate(Exception):
    """An error after which the operation may or may not have taken effect. The history records `error` as JSON."""

    def __init__(self, error: Any) -> None:
        super().__init__(error)
        self.error = error


class WrongAnswer(Indeterminate):
    """A complete reply that no correct server sends, such as a value of the wrong type. `text` should quote the reply.

    It violates every claim about data. Whether the operation took effect is unknown.
    """

    def __init__(self, text: str) -> None:
        super().__init__({"type": WRONG_ANSWER, "text": str(text)})
        self.args = (text,)


@runtime_checkable
class Client(Protocol):
    """An asynchronous client that is bound to one node.

    The harness opens one client for each logical process of the history. After an indeterminate operation, the harness
    closes that client.
    """

    async def open(self) -> None:
        """Connects to the node. If this method raises an exception, the pending operation fails. The harness calls
        `open` again for the next operation."""

    async def invoke(self, op: Operation) -> Operation:
        """Performs `op` and returns its completion (`op.ok(value)`), or raises `Failed` or `Indeterminate`."""
        ...

    async def close(self) -> None:
        """Releases the client's resources. Called exactly once per successful `open`."""


@runtime_checkable
class SyncClient(Protocol):
    """A variant of `Client` with blocking methods. Each worker calls the methods on its own thread."""

    def open(self) -> None: ...

    def invoke(self, op: Operation) -> Operation: ...

    def close(self) -> None: ...
