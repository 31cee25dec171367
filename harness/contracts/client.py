"""The client interface. A client sends a workload's operations to one node and reports their outcomes.

If an operation may have taken effect, the client must raise `Indeterminate`, never `Failed`. Reporting a timeout as a
failure is the most common cause of false violations. The harness therefore treats every timeout, and every exception
other than `Failed`, as indeterminate.
"""

import re
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, NamedTuple, Protocol, runtime_checkable

from splitbrain.harness.history.operation import WRONG_ANSWER, Operation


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


# The requests that a target file describes, and the way in which a message blames one of them.
#
# Stored results have only the text of an error. A message therefore names the field in fixed words, by which a campaign
# knows that further runs are useless.

BLAMED_FIELD = re.compile(r"the target file's (count|client(?:\.[\w-]+)*)\b")

CLIENT_FIELD = "the target file's client"
"""The words that blame a client without HTTP requests. `BLAMED_FIELD` matches them."""

COUNT_FIELD = "the target file's count"
"""The words that blame the number of nodes. `BLAMED_FIELD` matches them."""

_UNANSWERED = ("no-client", "not-sent", "broken", "timeout")


class SentRequest(NamedTuple):
    """The request for an operation.

    Attributes:
        field: The field that describes it, as `field_of` names it.
        text: Its method, path and body, or the operation if the client is not HTTP.
        hint: A sentence about a mistake that is easily made in such a request, or "".
    """

    field: str
    text: str
    hint: str = ""

    def rejected(self, status: int | None, reply: str) -> str:
        """Returns the lines that quote the request and its reply."""
        lines = [f"request: {self.text}", f"reply:   {f'{status} {reply}' if status else reply}".rstrip()]
        if self.hint and status in (400, 422):
            lines.append(f"hint:    {self.hint}")
        return "\n".join(lines)


def field_of(workload: str, f: str) -> str:
    """Returns the words that blame the request for an operation. `BLAMED_FIELD` matches them."""
    return f"the target file's client.http.{workload}.{f}"


def is_unanswered(error: object) -> bool:
    """Returns whether the error of an operation says that no reply came, so that nobody has judged the request."""
    return isinstance(error, Mapping) and error.get("type") in _UNANSWERED


def is_rejection(status: object) -> bool:
    """Returns whether an HTTP status objects to the request itself. Others say that the server cannot serve it now."""
    return isinstance(status, int) and status not in (408, 425, 429) and (300 <= status < 500 or status == 501)


# What a client library needs, besides the address, to connect to a node.


@dataclass(frozen=True, slots=True)
class Endpoint:
    """The port for clients, and the login. A field is None if the server has no such thing, or if it is unknown."""

    port: int | None = None
    user: str | None = None
    password: str | None = None
    database: str | None = None


# The token that a setup step of the current run has issued.
#
# The other secrets are known from the plan. This one is known only once the system runs, so the masks look it up here.
# A process executes one run at a time.

TOKEN_NAME = "SETUP_TOKEN"
"""The name of the token's mask."""

_current: dict[str, str] = {}


def remember_token(token: str) -> None:
    """Replaces the token. An empty one removes it."""
    _current[TOKEN_NAME] = token


def issued_token() -> str:
    return _current.get(TOKEN_NAME, "")
