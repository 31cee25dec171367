"""MongoDB's protocol against recorded replies and servers that answer badly, and what each error says."""

import asyncio
import random
import socket
import struct
from collections.abc import Sequence
from functools import partial
from types import SimpleNamespace
from typing import Any
from uuid import UUID

import pytest
from bson import DatetimeMS, Int64, MinKey, ObjectId, Timestamp

from splitbrain.harness.contracts.client import Failed, Indeterminate
from splitbrain.harness.history.operation import Operation
from splitbrain.targets.database import numbered_servers
from splitbrain.targets.mongodb.clients import DATABASE, Concerns, SetClient
from splitbrain.targets.mongodb.wire import (
    Connection,
    check_written,
    decode_bson,
    encode_bson,
    failure,
    message,
    named_primary,
)
from splitbrain.targets.protocols.request_errors import Broken, Malformed, NotSent, Refusal, Unanswered
from tests.targets.outcomes import outcomes

FOUND = bytes.fromhex(
    "040100001800000001000000dd0700000000000000ef00000003637572736f720059000000046669727374426174636800270000000330000e00"
    "0000105f69640005000000000331000e000000105f696400060000000000126964000000000000000000026e73000d00000073706c6974627261"
    "696e2e780000016f6b00000000000000f03f0324636c757374657254696d65005800000011636c757374657254696d650003000000d33c2b6b03"
    "7369676e6174757265003300000005686173680014000000000000000000000000000000000000000000000000126b6579496400000000000000"
    "00000000116f7065726174696f6e54696d650003000000d33c2b6b00"
)
"""MongoDB 4.2.10's reply to `find`, and those below to other commands, with the numbers of their requests set to 1."""

UNKNOWN = bytes.fromhex(
    "ee0000001900000001000000dd0700000000000000d9000000116f7065726174696f6e54696d650003000000d33c2b6b016f6b00000000000000"
    "0000026572726d736700170000006e6f207375636820636f6d6d616e643a2027626c61270010636f6465003b00000002636f64654e616d650010"
    "000000436f6d6d616e644e6f74466f756e64000324636c757374657254696d65005800000011636c757374657254696d650003000000d33c2b6b"
    "037369676e6174757265003300000005686173680014000000000000000000000000000000000000000000000000126b65794964000000000000"
    "000000000000"
)

NOT_REPLICATED = bytes.fromhex(
    "5a0100001700000001000000dd070000000000000045010000106e0001000000036f7054696d65001c0000001174730003000000d33c2b6b1274"
    "0001000000000000000007656c656374696f6e4964007fffffff0000000000000001016f6b00000000000000f03f037772697465436f6e636572"
    "6e4572726f72006100000010636f6465006400000002636f64654e616d65001a000000556e7361746973666961626c655772697465436f6e6365"
    "726e00026572726d7367001e0000004e6f7420656e6f75676820646174612d62656172696e67206e6f64657300000324636c757374657254696d"
    "65005800000011636c757374657254696d650003000000d33c2b6b037369676e6174757265003300000005686173680014000000000000000000"
    "000000000000000000000000000000126b657949640000000000000000000000116f7065726174696f6e54696d650003000000d33c2b6b00"
)


def called(answer: bytes, command: dict[str, Any]) -> tuple[bytes, Any]:
    """What a server receives that gives this answer and hangs up, and what its client makes of it."""

    async def main() -> tuple[bytes, Any]:
        ours, theirs = socket.socketpair()
        ours.setblocking(False)
        theirs.sendall(answer)
        theirs.shutdown(socket.SHUT_WR)

        async def dial() -> socket.socket:
            return ours

        connection = Connection(dial)
        try:
            result: Any = await connection.call(command)
        except Unanswered as problem:
            result = problem
        connection.drop()
        with theirs:
            return theirs.recv(65536), result

    return asyncio.run(main())


def test_a_command_and_its_reply() -> None:
    sent, reply = called(FOUND, {"find": "x", "filter": {}})
    assert sent == bytes.fromhex("42000000 01000000 00000000 dd070000 00000000 00") + (
        b"\x2d\0\0\0\x02find\0\x02\0\0\0x\0\x03filter\0\x05\0\0\0\0\x02$db\0\x06\0\0\0admin\0\0"
    )
    assert reply["cursor"] == {"firstBatch": [{"_id": 5}, {"_id": 6}], "id": 0, "ns": "splitbrain.x"}


def read_set(monkeypatch: pytest.MonkeyPatch, *replies: Any, nearest: bool = False) -> tuple[Any, list[Any]]:
    """Reads a set from a primary that gives these replies. Returns the outcome and the commands."""
    commands: list[Any] = []

    async def call(self: Connection, command: Any, database: str = "admin") -> Any:
        if "isMaster" in command:
            return {"primary": "198.18.0.1:27017"}
        assert database == DATABASE
        commands.append(command)
        if isinstance(reply := replies[len(commands) - 1], Exception):
            raise reply
        return {"cursor": reply}

    monkeypatch.setattr(Connection, "call", call)
    cluster: Any = SimpleNamespace(nodes=("n1",), dial=socket.socket, runs_programs=False)
    client = SetClient(numbered_servers(cluster, 27017), "n1", Concerns(nearest=nearest))
    [outcome] = asyncio.run(outcomes(client, Operation("read", 1)))
    return outcome, commands


FIRST_BATCH = {"id": 7, "firstBatch": [{"_id": 1}]}


@pytest.mark.parametrize("nearest", [False, True])
def test_a_set_is_read_to_the_end_of_its_cursor(monkeypatch: pytest.MonkeyPatch, nearest: bool) -> None:
    more = [{"id": 7, "nextBatch": [{"_id": 2}]}, {"id": 0, "nextBatch": [{"_id": 3}]}]
    elements, [find, *rest] = read_set(monkeypatch, FIRST_BATCH, *more, nearest=nearest)
    assert elements == [1, 2, 3]
    assert "singleBatch" not in find
    assert [encode_bson(command) for command in rest] == [encode_bson({"getMore": Int64(7), "collection": "set"})] * 2


@pytest.mark.parametrize("problem", [Refusal(43, "cursor id 7 not found"), Broken("reset")])
def test_a_read_whose_cursor_is_lost_fails(monkeypatch: pytest.MonkeyPatch, problem: Exception) -> None:
    (kind, _), _ = read_set(monkeypatch, FIRST_BATCH, problem)
    assert kind is Failed


def test_errors_of_a_command_and_of_what_follows_a_write() -> None:
    _, refused = called(UNKNOWN, {"bla": 1})
    assert isinstance(refused, Refusal)
    assert (refused.code, refused.text) == (59, "no such command: 'bla'")
    _, reply = called(NOT_REPLICATED, {"insert": "x"})
    with pytest.raises(Refusal, match="Not enough data-bearing nodes") as found:
        check_written(reply)
    assert isinstance(failure(found.value, harmless=False), Indeterminate), "the write is there"


@pytest.mark.parametrize(
    ("answer", "kind"),
    [
        (b"", Broken),
        (FOUND[:-1], Broken),
        (FOUND[:8] + b"\x02" + FOUND[9:], Malformed),  # the answer to another message
        (b"\xff\xff\xff\x7f" + FOUND[4:], Malformed),
        (b"\x00" * 16, Malformed),
        (FOUND[:16] + b"\x02" + FOUND[17:], Malformed),  # more of it would follow
        (FOUND[:21] + b"\xf0" + FOUND[22:], Malformed),
        (FOUND.replace(b"\x12id\0", b"\x77id\0"), Malformed),
    ],
)
def test_what_is_no_reply(answer: bytes, kind: type[Unanswered]) -> None:
    assert type(called(answer, {"find": "x"})[1]) is kind


def test_a_server_that_cannot_be_reached() -> None:
    async def dial() -> socket.socket:
        raise ConnectionRefusedError("refused")

    with pytest.raises(NotSent, match="refused"):
        asyncio.run(Connection(dial).call({"isMaster": 1}))


def test_documents_are_read_as_they_were_written() -> None:
    document = {"a": None, "b": [True, 1, 1 << 40, -1], "c": {"d": "é", "e": 0.5}, "f": bytes(16), "g": Int64(1)}
    raw = encode_bson(document)
    assert decode_bson(raw) == document
    assert b"\x12g\0" + b"\x01" + bytes(7) in raw, "a long number has 64 bits"


@pytest.mark.parametrize(
    ("sent", "read"),
    [
        (Int64(1), 1),
        (Timestamp(2, 3), (2 << 32) + 3),
        (DatetimeMS(-(1 << 62)), -(1 << 62)),
        (ObjectId(b"twelve bytes"), b"twelve bytes"),
        (UUID(int=0), bytes(16)),
    ],
)
def test_values_are_read_as_built_in_types(sent: object, read: object) -> None:
    [value] = decode_bson(encode_bson({"a": [sent]}))["a"]
    assert (value, type(value)) == (read, type(read))


def test_a_value_that_no_history_can_hold_is_refused() -> None:
    with pytest.raises(ValueError, match="unsupported type MinKey"):
        decode_bson(encode_bson({"a": MinKey()}))


def test_a_damaged_reply_is_a_reply_or_malformed() -> None:
    rng, refused = random.Random(1), 0
    for _ in range(3000):
        raw = bytearray(NOT_REPLICATED[21:])
        for _ in range(3):
            raw[rng.randrange(len(raw))] = rng.choice([rng.randrange(20), rng.randrange(256)])
        try:
            assert isinstance(decode_bson(bytes(raw)), dict)
        except ValueError:
            refused += 1
    assert 0 < refused < 3000


@pytest.mark.parametrize(
    "raw",
    [
        b"",
        b"\x05\0\0\0",
        b"\x05\0\0\0\x01",
        b"\x06\0\0\0\0\0\0",
        b"\xff\xff\xff\xff\0",
        b"\x0c\0\0\0\x02a\0\xff\xff\xff\xff\0",
        b"\x0c\0\0\0\x02a\0\x09\0\0\0\0",
        b"\x08\0\0\0\x10a\0\0",
        b"\x08\0\0\0aaa\0",
    ],
)
def test_documents_that_are_none(raw: bytes) -> None:
    with pytest.raises(ValueError):
        decode_bson(raw)


def test_a_document_that_is_too_deep() -> None:
    document: dict[str, Any] = {}
    for _ in range(60):
        document = {"a": document}
    with pytest.raises(ValueError, match="too deep"):
        decode_bson(encode_bson(document))


def test_a_document_that_is_deeper_than_the_stack() -> None:
    levels = 100_000
    openings = b"".join(struct.pack("<i", 5 + 8 * inner) + b"\x03a\0" for inner in range(levels, 0, -1))
    with pytest.raises(ValueError):
        decode_bson(openings + encode_bson({}) + bytes(levels))


def test_what_errors_say_about_a_write() -> None:
    def kinds(codes: Sequence[int | str]) -> set[type]:
        return {type(failure(Refusal(code, "text"), harmless=False)) for code in codes}

    assert kinds((10107, 13435, 13436, 112, 251, 11000, 59)) == {Failed}
    assert kinds((11602, 11600, 189, 91, 50, 64, 0, 6, "write concern: 100", "write concern: 10107")) == {Indeterminate}
    assert type(failure(Refusal(11602, "text"), harmless=True)) is Failed


def test_the_primary_is_known_by_its_port() -> None:
    class Cluster:
        nodes = ("n1", "n2")
        runs_programs = False

    primary: Any = partial(named_primary, numbered_servers(Cluster(), 27017))
    assert primary({"primary": "10.0.0.2:27018"}) == ("n2", 27018)
    assert primary({}) is None
    for address in ("10.0.0.2:27019", "10.0.0.2", 5):
        with pytest.raises(Malformed, match="no node"):
            primary({"primary": address})


def test_a_message_says_how_long_it_is() -> None:
    sent = message(7, {"a": 1})
    assert int.from_bytes(sent[:4], "little") == len(sent)
    assert sent[4:8] == b"\x07\0\0\0"
