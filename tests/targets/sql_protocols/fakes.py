"""SQL servers on virtual time. SQLite executes their statements, and each test scripts their peculiarities."""

from __future__ import annotations

import asyncio
import re
import sqlite3
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass, field, replace
from typing import Any

from splitbrain.harness.clusters.sim.loop import SimLoop
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.protocol import Servers
from splitbrain.harness.contracts.system import System, SystemNode
from splitbrain.targets.postgresql.protocol import FLAVOR
from splitbrain.targets.protocols.request_errors import Refusal
from splitbrain.targets.sql.protocol import SqlProtocol
from splitbrain.targets.sql.session import Answer, Login

Script = Mapping[str, Answer | Exception | str | Callable[[], Any]]
"""Maps a pattern of statements to their result, their error, another statement, or a function that returns one."""


class _ClosedWhenUnused(sqlite3.Connection):
    def __del__(self) -> None:
        self.close()


def store() -> sqlite3.Connection:
    # The garbage collector may close it in any thread.
    data = sqlite3.connect(":memory:", isolation_level=None, check_same_thread=False, factory=_ClosedWhenUnused)
    data.create_function("CONCAT", 2, lambda left, right: left + right)
    return data


@dataclass
class Server:
    """Servers with the same `data` replicate at once. `followers` receive the statements that match `replicates`."""

    data: sqlite3.Connection = field(default_factory=store)
    read_only: bool = False
    script: Script = field(default_factory=dict)
    admit: Callable[[Login], Exception | None] = lambda _: None
    followers: Sequence[Server] = ()
    replicates: str = "CREATE|DROP|INSERT|UPDATE|DELETE"
    on_close: str = "ROLLBACK"
    commit_tag: str = "COMMIT"
    sessions: int = 0
    """The number of open connections."""
    statements: list[str] = field(default_factory=list)
    connections: int = 0

    @property
    def tables(self) -> list[str]:
        return [name for (name,) in self.data.execute("SELECT name FROM sqlite_master WHERE type = 'table'")]


class FakeSession:
    def __init__(self, server: Server) -> None:
        self.ended = False
        self._server = server
        self._level = "read committed"
        self._writes: list[str] = []

    async def run(self, statement: str) -> Answer:
        self._server.statements.append(statement)
        for pattern, scripted in self._server.script.items():
            if re.search(pattern, statement):
                reply = scripted() if callable(scripted) else scripted
                if isinstance(reply, Exception):
                    raise reply
                if isinstance(reply, Answer):
                    return reply
                statement = reply or statement
                break
        return self._execute(statement)

    def close(self) -> None:
        if not self.ended:
            self._execute(self._server.on_close)
            self._server.sessions -= 1
        self.ended = True

    def _execute(self, statement: str) -> Answer:
        server, data = self._server, self._server.data
        if level := re.search("ISOLATION LEVEL (.+)", statement):
            self._level = level[1].lower()
        tag = server.commit_tag if statement == "COMMIT" else None
        statement = self._in_sqlite(statement)
        if server.read_only and re.match("CREATE|DROP|INSERT|UPDATE|DELETE", statement):
            raise Refusal("25006", "cannot execute this in a read-only transaction")
        try:
            cursor = data.execute(statement)
        except sqlite3.Error as problem:
            raise Refusal("42601", str(problem)) from None
        rows = [[None if value is None else str(value) for value in row] for row in cursor]
        if statement == "ROLLBACK":
            self._writes.clear()
        if re.match(server.replicates, statement):
            self._writes.append(statement)
        while self._writes and not data.in_transaction:
            write = self._writes.pop(0)
            for follower in server.followers:
                follower.data.execute(write)
        columns = [column[0] for column in cursor.description or ()]
        return Answer(rows, max(cursor.rowcount, 0), columns, data.in_transaction, tag)

    def _in_sqlite(self, statement: str) -> str:
        if re.match("BEGIN|START", statement):
            return "BEGIN"
        is_idle_end = statement in ("COMMIT", "ROLLBACK") and not self._server.data.in_transaction
        if is_idle_end or statement.startswith("SET"):
            return "PRAGMA no_effect"  # an empty statement repeats the last error with some builds of SQLite
        return {
            "SELECT version()": "SELECT 'PostgreSQL 17.2 on x86_64'",
            **{f"SHOW {name}": "SELECT 'on'" for name in ("fsync", "full_page_writes", "synchronous_commit")},
            "SHOW transaction_isolation": f"SELECT '{self._level}'",
            "SELECT pg_is_in_recovery()": f"SELECT '{'t' if self._server.read_only else 'f'}'",
            "SELECT count(*) FROM pg_stat_replication": f"SELECT {len(self._server.followers)}",
        }.get(statement, statement)


class Deployment(Cluster):
    """The servers n1, n2 and so on. Clients use all of them, except the last `hidden` ones."""

    disks = None

    def __init__(self, *servers: Server, hidden: int = 0) -> None:
        self._by_name = {f"n{number}": server for number, server in enumerate(servers, 1)}
        serving = list(self._by_name)[: len(servers) - hidden]
        system = System(tuple(SystemNode(name, serves_clients=name in serving) for name in self._by_name))
        self.servers = Servers(self, system, lambda _: FLAVOR.port)

    async def dial(self, node: str, port: int) -> Server:
        return self._by_name[node]

    def protocol(self, accepted: Any = None, **options: Any) -> SqlProtocol:
        class FakeProtocol(SqlProtocol):
            _flavor = replace(FLAVOR, open=_open)

        return FakeProtocol(accepted=accepted, **options)

    def probe(self, **options: Any) -> Any:
        return virtually(self.protocol(**options).probe(self.servers))

    def prepared(self, **options: Any) -> SqlProtocol:
        protocol = self.protocol(self.probe(**options), **options)
        virtually(protocol.prepare("append", self.servers))
        return protocol


async def _open(dial: Callable[[], Awaitable[Any]], login: Login) -> FakeSession:
    server = await dial()
    if problem := server.admit(login):
        raise problem
    server.connections += 1
    server.sessions += 1
    return FakeSession(server)


def virtually[Result](work: Awaitable[Result]) -> Result:
    with closing(SimLoop()) as loop:
        return loop.run_until_complete(work)


def now_s() -> float:
    return asyncio.get_running_loop().time()
