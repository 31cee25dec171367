"""The interface of a SQL session, the isolation levels, and the differences between dialects and protocols."""

import re
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass, field
from socket import socket
from typing import Any, Literal, Protocol

from splitbrain.harness.contracts.target import Position
from splitbrain.targets.protocols.access import CannotLogIn
from splitbrain.targets.protocols.connections import Tls
from splitbrain.targets.protocols.facts import SelfReport
from splitbrain.targets.protocols.promise_rows import Facts
from splitbrain.targets.protocols.request_errors import Refusal, instead_of, stored_integer

# The session interface that the SQL clients use, with one statement in flight at a time.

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


# Differences between the SQL dialects of databases.

CONCAT, PIPES = "CONCAT", "||"


@dataclass(frozen=True, slots=True)
class Dialect:
    """The SQL dialect of one database.

    `isolate` is the statement that sets the isolation level of a new session, if any. `upsert` is the clause that makes
    an `INSERT` update an existing row. The function `definite` returns whether a `COMMIT` error guarantees that nothing
    was committed.
    """

    system: str
    isolate: str
    upsert: str
    definite: Callable[[Refusal], bool]
    maintenance: tuple[tuple[str, str], ...] = ()
    """The operator commands, each as its name and its statement. `{tables}` stands for the result of `SHOW TABLES`."""
    long_text: str = "TEXT"
    """The column type for large values."""
    concat: str = CONCAT
    """The function `CONCAT` or the operator `||`."""

    def joined(self, left: str, right: str) -> str:
        """Returns the expression that concatenates two strings."""
        return f"{left} || {right}" if self.concat == PIPES else f"CONCAT({left}, {right})"


@dataclass(frozen=True, slots=True)
class WriterTest:
    """A statement that changes nothing, and the rows that it returns on a server that accepts writes."""

    statement: str
    rows: Sequence[Sequence[str]] = ()

    def passed_by(self, answer: Answer) -> bool:
        return list(map(list, answer.rows)) == list(map(list, self.rows))


@dataclass(frozen=True, slots=True)
class Autocommit:
    """How a statement runs without a transaction: after the statements of `setup`, with `prefix` before its text."""

    setup: Sequence[str] = ()
    prefix: str = ""


@dataclass(frozen=True, slots=True)
class Transactions:
    """How a client begins its transactions, and what it verifies about them.

    The defaults suit a direct connection to a known server.
    """

    begin: Sequence[str] = ("START TRANSACTION",)

    has_status: bool = False
    """Whether each reply says if a transaction is open."""

    commit_tag: str = "COMMIT"
    """The tag of the reply to a successful `COMMIT`, if the protocol has tags."""

    disconnects: bool = False
    """Whether each transaction has a connection of its own, because the server cannot keep one for every client."""

    reconnects: bool = False
    """Whether an error ends the connection, unless it is one of `conflicts` and precedes `COMMIT`. The primary may have
    moved, or the true reply may still follow a false one and be mistaken for the next."""

    conflicts: Sequence[str] = ()
    """The codes with which the server refuses one of two concurrent transactions."""

    writer_test: WriterTest | None = None
    """The test that a transaction without writes must pass. A former primary may keep its connections, but not stay up
    to date."""


# What distinguishes one SQL protocol from another: its sessions, its error codes and the forms of its statements.

LEVEL, TABLE = "{level}", "{table}"
"""The placeholders in statements."""


@dataclass(frozen=True, slots=True)
class Begin:
    """The statements that begin a transaction at the level `LEVEL`."""

    statements: Sequence[str]
    can_be_read_back: bool = True


@dataclass(frozen=True, slots=True)
class Errors:
    """A kind of error, given by its codes or their patterns.

    Poolers and compatible servers use one code for everything. The pattern `words` recognizes their errors. It only
    ever chooses how to proceed before the load, and never an operation's outcome.
    """

    codes: Sequence[str]
    words: str | None = None

    def __contains__(self, refusal: Refusal) -> bool:
        if any(re.fullmatch(code, str(refusal.code)) for code in self.codes):
            return True
        return self.words is not None and re.search(self.words, refusal.text, re.IGNORECASE) is not None


@dataclass(frozen=True, slots=True, kw_only=True)
class Report:
    """What a server says about its replication. None means that it does not say."""

    standbys: int | None = None
    waits_for_standby: bool | None = None
    """Whether every commit waits until a standby has it."""
    subscribes: bool = False
    """Whether the server applies the changes of another."""
    group: Literal["one writer", "several writers"] | None = None
    """The kind of group, if the server's commits need the consent of one."""
    host: str = ""
    keeps_commit_order: bool = True
    """Whether the server, as a replica, shows commits in the order of its source's log."""
    may_diverge: bool = False
    """Whether the server, as a replica, may keep a commit that a failover has discarded, and apply others on top."""


Ask = Callable[[str], Awaitable[Answer | None]]
"""Runs a statement, and returns None if the server refuses it."""

Monitor = Callable[[int, str], Awaitable[Mapping[str, Any]]]
"""Fetches a JSON object from the server's node, given the usual port and the path. It is empty if there is none."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Flavor:
    """One SQL protocol. Each sequence of forms begins with that of the original server, and is tried in order."""

    name: str
    port: int
    open: Callable[[Dial, Login], Awaitable[Session]]
    user: str
    """The default user."""
    default_database: str | None = None
    """The database to log in to if none is given, and the server refuses its default."""
    current_database: str | None = None
    """The query for the session's database, if a session can lack one."""

    begins: Sequence[Begin]
    autocommits: Sequence[Autocommit]
    """The ways to run a statement at the level `LEVEL` without a transaction."""
    level_queries: Sequence[str]
    upserts: Sequence[str]
    text_types: Sequence[str]
    """The column types for text. Only the first is known to hold large values."""
    writer_test: WriterTest

    report: Callable[[Ask], Awaitable[Report]]
    position: Callable[[Ask], Awaitable[Position | None]]
    self_report: Callable[[Ask, Monitor], Awaitable[SelfReport]]
    proxy_report: Callable[[Ask], Awaitable[Facts]] | None = None
    """Asks a proxy for the facts that it adds to those of its servers."""
    usual_facts: Facts
    """The facts of a server that has not been asked. They also define the isolation levels of an unknown product."""

    identity_query: str | None = None
    """The query whose result distinguishes a server from the others, and is the same through a proxy."""
    replica_queries: Sequence[str] = ()
    """The queries that return rows only on a replica. Their `delay_column` is not 0 if it is meant to lag."""
    delay_column: str = ""
    replicates_despite: Sequence[str] = ("partition", "packet", "pause", "clock", "kill")
    """The faults after which replication resumes by itself with the default settings."""

    code_pattern: str
    code_example: str
    conflicts: Sequence[str]
    lasting: Errors
    """The errors that are due to a setting, so that waiting is unlikely to help."""
    passing: Errors
    """The errors of a server that is starting, stopping or busy."""
    read_only: Errors
    duplicate: Errors
    """The errors of a statement that creates something which exists."""


# The isolation levels of SQL, and the properties that each workload must have at them.

READ_UNCOMMITTED, READ_COMMITTED = "read-uncommitted", "read-committed"
REPEATABLE_READ, SERIALIZABLE = "repeatable-read", "serializable"
SNAPSHOT_ISOLATION = "snapshot-isolation"

LEVELS = (SERIALIZABLE, REPEATABLE_READ, READ_COMMITTED, READ_UNCOMMITTED)
"""The strongest level comes first."""

NO_LOSS: Mapping[str, int] = {"lost_writes": 0}

HIDING_LOSSES = ("append", "txn", "bank", "long-fork")
"""The workloads whose properties hold although a transaction was dropped whole, so that they also need `NO_LOSS`."""

ACKNOWLEDGED: Mapping[str, Any] = {
    "append": READ_UNCOMMITTED,
    "txn": READ_UNCOMMITTED,
    "register": NO_LOSS,
    "set": "set-final",
}
"""The properties to check for each workload if reads may be dirty or stale."""


def in_sql(level: str) -> str:
    return level.replace("-", " ").upper()


def level_in(answer: Answer) -> str:
    """Returns the level that a server reports in an answer, in the spelling of `LEVELS`."""
    rows = answer.rows
    return str(rows[0][-1]).lower().replace(" ", "-").replace("_", "-") if rows and rows[0] else ""


def promises_at(isolation: str, *, money: bool, snapshots: bool = False) -> dict[str, Any]:
    """Returns the properties to check for each workload at an isolation level.

    Set `money` if the database prevents lost updates in bank transfers, which read balances before writing them. Set
    `snapshots` if a read-only transaction sees a single snapshot even though the isolation level does not require one.
    """
    snapshots = snapshots or isolation not in (READ_UNCOMMITTED, READ_COMMITTED)
    dirty = isolation == READ_UNCOMMITTED  # reads may return writes that are then rolled back
    return {
        "append": isolation,
        "txn": isolation,
        "register": ACKNOWLEDGED["register"] if dirty else "linearizable",
        "set": ACKNOWLEDGED["set"] if dirty else "set-full",
        **({"bank": "bank"} if money else {}),
        **({"long-fork": "long-fork"} if snapshots else {}),
        **({"exclusive-inserts": "adya-g2"} if isolation == SERIALIZABLE else {}),
    }


def promises_of(model: str) -> dict[str, Any]:
    """Like `promises_at`, for the model that a table of promises gives a level."""
    return promises_at(model, money=model in (SNAPSHOT_ISOLATION, SERIALIZABLE))


def ideals_at(level: str) -> dict[str, list[Any]]:
    """Returns what the name of an isolation level leads users to expect."""
    expected = promises_of(level)
    ideals = {name: [expected[name], *[NO_LOSS] * (name in HIDING_LOSSES)] for name in expected}
    if level == REPEATABLE_READ:  # its checker looks for cycles, and not for reads that change within a transaction
        ideals["append"].append("read-atomic")
    return ideals


def despite_lost_commits(expected: Mapping[str, Any]) -> dict[str, Any]:
    """Returns the weaker properties that hold if a crash can undo a commit.

    `expected` holds the properties of each workload without crashes. A client may have read a commit before the crash
    undid it, which is in effect a dirty read. Each snapshot is still internally consistent.
    """
    remaining = {**expected, **ACKNOWLEDGED}
    return {workload: remaining[workload] for workload in expected if workload != "long-fork"}
