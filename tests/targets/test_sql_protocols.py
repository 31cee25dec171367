"""The wire protocols of PostgreSQL and MariaDB against what real servers have sent, and against servers that answer
badly."""

import asyncio
import socket
import struct
from collections.abc import Awaitable, Callable
from typing import Any

import pytest

from splitbrain.harness.contracts.client import Failed, Indeterminate, WrongAnswer
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.history.operation import Operation
from splitbrain.targets.mysql.mariadb import mariadb
from splitbrain.targets.mysql.wire import MysqlSession
from splitbrain.targets.postgresql.target import postgresql
from splitbrain.targets.postgresql.wire import PostgresSession
from splitbrain.targets.protocols.request_errors import Broken, Malformed, NotSent, Refusal
from splitbrain.targets.sql.clients import CLIENTS
from splitbrain.targets.sql.session import Answer, integer, integers
from tests.support.sockets import other_tasks_done
from tests.targets.outcomes import outcomes

READY, IN_TRANSACTION = b"Z\0\0\0\x05I", b"Z\0\0\0\x05T"
WELCOME = b"R\0\0\0\x08\0\0\0\0" + READY

POSTGRES = {
    "rows": (
        b"T\0\0\0W\0\x03?column?\0\0\0\0\0\0\0\0\0\0\x17\0\x04\xff\xff\xff\xff\0\0?column?\0\0\0\0\0\0\0\0\0\0\x19\xff\xff"
        b"\xff\xff\xff\xff\0\0?column?\0\0\0\0\0\0\0\0\0\0\x19\xff\xff\xff\xff\xff\xff\0\0D\0\0\0\x16\0\x03\0\0\0\x011\xff"
        b"\xff\xff\xff\0\0\0\x03twoC\0\0\0\rSELECT 1\0" + READY
    ),
    "insert": b"C\0\0\0\x0fINSERT 0 1\0" + READY,
    "duplicate": (
        b'E\0\0\0\xc1SERROR\0VERROR\0C23505\0Mduplicate key value violates unique constraint "members_pkey"\0DKey (sk, '
        b"id)=(1, 2) already exists.\0spublic\0tmembers\0nmembers_pkey\0Fnbtinsert.c\0L664\0R_bt_check_unique\0\0"
        + READY
    ),
    "begin": b"C\0\0\0\x16START TRANSACTION\0" + IN_TRANSACTION,
    "rollback": b"C\0\0\0\rROLLBACK\0" + READY,
}
"""What PostgreSQL 15 has sent."""


GREETING = b"\x02\0\0\0\n1"
LOGGED_IN = b"\x07\0\0\x02\0\0\0\x02\0\0\0"

MARIADB = {
    "rows": (
        b"\x01\0\0\x01\x03\x17\0\0\x02\x03def\0\0\0\x011\0\x0c?\0\x01\0\0\0\x03\x81\0\0\0\0\x1a\0\0\x03\x03def\0\0\0\x04NULL\0"
        b"\x0c?\0\0\0\0\0\x06\x80\0\0\0\0\x19\0\0\x04\x03def\0\0\0\x03two\0\x0c!\0\t\0\0\0\xfd\x01\0'\0\0\x05\0\0\x05\xfe\0\0"
        b"\x02\0\x07\0\0\x06\x011\xfb\x03two\x05\0\0\x07\xfe\0\0\x02\0"
    ),
    "no rows": (
        b"\x01\0\0\x01\x012\0\0\x02\x03def\nsplitbrain\x07members\x07members\x02id\x02id\x0c?\0\x0b\0\0\0\x03\x03P\0\0\0\x05\0"
        b'\0\x03\xfe\0\0"\0\x05\0\0\x04\xfe\0\0"\0'
    ),
    "insert": b"\x07\0\0\x01\0\x01\0\x02\0\0\0",
    "duplicate": b"0\0\0\x01\xff&\x04#23000Duplicate entry '1-2' for key 'PRIMARY'",
}
"""What MariaDB 11.4 has sent."""


class Recorded(Cluster):
    """A server that sends these answers, one for each request, and hangs up."""

    nodes = ("n1",)

    def __init__(self, answers: list[bytes], greeting: bytes = b"") -> None:
        self._answers = answers
        self._greeting = greeting

    async def __aenter__(self) -> Recorded:
        self._server = await asyncio.start_server(self._serve, "127.0.0.1", 0)
        return self

    async def __aexit__(self, *_: Any) -> None:
        self._server.close()
        await other_tasks_done()

    async def _serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.write(self._greeting)
        for answer in self._answers:
            if not await reader.read(65536):
                break
            writer.write(answer)
        await writer.drain()
        writer.close()

    async def dial(self, node: str = "n1", port: int = 0) -> socket.socket:
        made = socket.socket()
        made.setblocking(False)
        await asyncio.get_running_loop().sock_connect(made, self._server.sockets[0].getsockname())
        return made


def asked(
    make: Callable[[Any], Awaitable[Any]], greeting: bytes, answers: list[bytes], statement: str = "SELECT"
) -> Answer:
    """What the last of these answers is to the client, after a login."""

    async def main() -> Answer:
        async with Recorded(answers, greeting) as server, asyncio.timeout(60):
            session = await make(server.dial)
            try:
                found: Answer = await session.run(statement)
            finally:
                session.close()
            return found

    return asyncio.run(main())


def test_answers_of_postgresql() -> None:
    def answer(name: str, statement: str = "SELECT") -> Answer:
        return asked(PostgresSession.open, b"", [WELCOME, POSTGRES[name]], statement)

    assert answer("rows") == Answer([["1", None, "two"]], 1)
    assert answer("insert") == Answer([], 1)
    assert answer("begin") == Answer([])
    with pytest.raises(Refusal, match="duplicate key value") as problem:
        answer("duplicate")
    assert problem.value.code == "23505"
    with pytest.raises(Refusal, match="rolled back the transaction"):
        answer("rollback", "COMMIT")


@pytest.mark.parametrize(
    ("answer", "kind"),
    [
        (b"", Broken),
        (POSTGRES["rows"][:60], Broken),
        (b"HTTP/1.1 400 Bad Request\r\n\r\n", Malformed),
        (b"D\0\0\0\x0b\0\x01\0\0\0\x7f1" + READY, Malformed),
        (b"D\0\0\0\x05\0" + READY, Malformed),
        (b"E\0\0\0\x06x\0" + READY, Malformed),
        (b"Z\xff\xff\xff\xff", Malformed),
    ],
)
def test_what_is_no_answer_of_postgresql(answer: bytes, kind: type[Exception]) -> None:
    with pytest.raises(kind):
        asked(PostgresSession.open, b"", [WELCOME, answer])


@pytest.mark.parametrize(
    ("tag", "status", "is_in_doubt"),
    [(b"INSERT 0 1", b"I", True), (b"MERGE 1", b"I", True), (b"UPDATE 1", b"T", False), (b"SELECT 0", b"I", False)],
)
def test_a_warning_leaves_a_write_without_a_transaction_in_doubt(tag: bytes, status: bytes, is_in_doubt: bool) -> None:
    warning = b"VWARNING\0C01000\0Mcanceling wait for synchronous replication due to user request\0\0"
    messages = (b"N", warning), (b"C", tag + b"\0"), (b"Z", status)
    reply = b"".join(kind + struct.pack("!i", len(body) + 4) + body for kind, body in messages)
    if is_in_doubt:
        with pytest.raises(Refusal, match="canceling wait") as problem:
            asked(PostgresSession.open, b"", [WELCOME, reply], "one statement")
        assert problem.value.code == "01000"
    else:
        assert asked(PostgresSession.open, b"", [WELCOME, reply], "one statement").tag == tag.decode()


def test_logins_that_postgresql_refuses() -> None:
    starting = b"SFATAL\0VFATAL\0C57P03\0Mthe database system is starting up\0\0"
    with pytest.raises(Refusal, match="starting up"):
        asked(PostgresSession.open, b"", [b"E" + struct.pack("!i", len(starting) + 4) + starting])
    with pytest.raises(Malformed, match="password"):
        asked(PostgresSession.open, b"", [b"R\0\0\0\x08\0\0\0\x03"])


def test_answers_of_mariadb() -> None:
    def answer(name: str) -> Answer:
        return asked(MysqlSession.open, GREETING, [LOGGED_IN, MARIADB[name]])

    assert answer("rows") == Answer([["1", None, "two"]])
    assert answer("no rows") == Answer([])
    assert answer("insert") == Answer(changed=1)
    with pytest.raises(Refusal, match="Duplicate entry") as problem:
        answer("duplicate")
    assert problem.value.code == 1062


@pytest.mark.parametrize(
    ("answer", "kind"),
    [
        (b"", Broken),
        (MARIADB["rows"][:90], Broken),
        (b"\0\0\0\x01", Malformed),
        (b"\x01\0\0\x01\xfb", Malformed),
        (MARIADB["rows"].replace(b"\x03two\x05", b"\x09two\x05"), Malformed),
        (b"\x02\0\0\x01\xff&", Malformed),
    ],
)
def test_what_is_no_answer_of_mariadb(answer: bytes, kind: type[Exception]) -> None:
    with pytest.raises(kind):
        asked(MysqlSession.open, GREETING, [LOGGED_IN, answer])


def test_logins_that_mariadb_refuses() -> None:
    with pytest.raises(Refusal, match="Too many connections"):
        asked(MysqlSession.open, b"\x1d\0\0\0\xff\x10\x04#08004Too many connections", [])
    with pytest.raises(Malformed, match="version 9"):
        asked(MysqlSession.open, b"\x02\0\0\0\t1", [])


def test_nothing_is_sent_where_nothing_listens() -> None:
    async def nowhere() -> socket.socket:
        raise ConnectionRefusedError(111, "refused")

    for make in (PostgresSession.open, MysqlSession.open):
        with pytest.raises(NotSent):
            asyncio.run(make(nowhere))


def test_an_unanswered_commit_is_open_unless_nothing_was_written() -> None:
    async def outcome(op: Operation, last: bytes) -> Any:
        answers = [WELCOME, POSTGRES["insert"], POSTGRES["begin"], POSTGRES["insert"], last]
        async with Recorded(answers) as server, asyncio.timeout(60):
            made = postgresql()
            client = made.client("set", server, "n1")  # type: ignore[arg-type]
            [said] = await outcomes(client, op)
            await client.close()
            return said

    async def main() -> None:
        add, read = Operation("add", 1, 5), Operation("read", 1)
        assert await outcome(add, b"C\0\0\0\x0bCOMMIT\0" + READY) == 5
        kind, error = await outcome(add, b"")
        assert (kind, error["type"]) == (Indeterminate, "broken")
        assert (await outcome(read, b""))[0] is Failed
        kind, error = await outcome(add, POSTGRES["duplicate"])
        assert (kind, error["code"]) == (Failed, "23505")

    asyncio.run(main())


def test_errors_of_a_commit() -> None:
    def certain(made: Any, *codes: str | int) -> list[bool]:
        return [made.protocol.dialect.definite(Refusal(code, "")) for code in codes]

    assert certain(postgresql(), "40001", "40P01", "25P02", "23505") == [True] * 4
    assert certain(postgresql(), "57P01", "08006", "40003", "XX000", "53100") == [False] * 5
    assert certain(mariadb(), 1213, 1047, 1290) == [True] * 3
    assert certain(mariadb(), 1180, 1205, 2013, 1053) == [False] * 4


@pytest.mark.parametrize("text", [None, "", "1.5", "x", "9" * 30, "1 2", "07", "1_0", " 7"])
def test_what_is_no_number(text: str | None) -> None:
    with pytest.raises(WrongAnswer):
        integer(text)
    with pytest.raises(WrongAnswer):
        integers(f"1,{text}")


def test_every_workload_has_one_client() -> None:
    assert postgresql().workloads == mariadb().workloads == tuple(CLIENTS)
