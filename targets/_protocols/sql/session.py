"""The session interface that the SQL clients use, with one statement in flight at a time."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass, field
from socket import socket
from typing import Protocol

from splitbrain.targets._protocols.answers import DIGITS_MAX as DIGITS_MAX
from splitbrain.targets._protocols.answers import instead_of, stored_integer
from splitbrain.targets._protocols.logins import CannotLogIn as CannotLogIn
from splitbrain.targets._protocols.tls import Tls
from splitbrain.targets.request_errors import Refusal

Row = Sequence[str | None]
Dial = Callable[[], Awaitable[socket]]


@dataclass(frozen=True, slots=True)
class Answer:
    """The result of a statement: the rows returned, and the number of rows affected."""

    rows: Sequence[Row] = ()
    changed: int = 0
    columns: Sequence[str] = field(default=(), compare=False)
    in_transaction: bool | None = field(default=None, compare=False)
    """Whether the server says that a transaction is open after the statement. None if the session cannot tell."""
    tag: str | None = field(default=None, compare=False)
    """The server's name for what it has done, if the protocol has one."""


class SqlError(Refusal):
    """An error after which the server may have said whether a transaction is open."""

    in_transaction: bool | None = None


@dataclass(frozen=True, slots=True)
class Login:
    user: str
    password: str = field(default="", repr=False)
    database: str | None = None
    tls: Tls = field(default_factory=Tls)


class NoTls(CannotLogIn):
    def __init__(self) -> None:
        super().__init__("the server does not offer TLS")


class Session(Protocol):
    @property
    def ended(self) -> bool:
        """Whether either side has closed the connection."""
        ...

    async def run(self, statement: str) -> Answer:
        """Runs a statement and returns the result.

        Raises `Refusal` if the database reports an error, and another `Unanswered` error for any other failure.
        """
        ...

    def close(self) -> None:
        """Closes the connection without waiting. The database rolls back any open transaction."""


@dataclass(frozen=True, slots=True)
class Routed:
    """A session on a `node` that a route has chosen for a client."""

    session: Session
    node: str

    @classmethod
    async def to(cls, connect: Callable[[str], Awaitable[Session]], node: str) -> Routed:
        return cls(await connect(node), node)

    @property
    def ended(self) -> bool:
        return self.session.ended

    async def run(self, statement: str) -> Answer:
        return await self.session.run(statement)

    def close(self) -> None:
        self.session.close()


def integer(text: str | None) -> int:
    """Parses a field as an integer. Raises `WrongAnswer`."""
    return stored_integer(text)


def integers(text: str | None) -> list[int]:
    """Parses a field as a comma-separated list of integers. Raises `WrongAnswer`."""
    return [integer(one) for one in (text or "").split(",")]


def only(answer: Answer) -> Row | None:
    """Returns the single row of a result, or None if there are no rows. Raises `WrongAnswer` if there are several."""
    if len(answer.rows) > 1:
        raise instead_of("one row for a unique key", answer.rows)
    return answer.rows[0] if answer.rows else None
