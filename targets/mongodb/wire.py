"""MongoDB's wire protocol: BSON, connections, logins, status queries, and the classification of errors."""

import asyncio
import hashlib
import struct
from collections.abc import Awaitable, Callable, Mapping
from functools import partial
from itertools import count
from socket import socket
from typing import Any
from uuid import UUID

import bson
from bson.binary import UuidRepresentation
from bson.codec_options import CodecOptions, DatetimeConversion
from bson.errors import InvalidBSON

from splitbrain.harness.contracts.client import Failed, Indeterminate
from splitbrain.harness.contracts.protocol import Servers
from splitbrain.targets.protocols import request_errors
from splitbrain.targets.protocols.access import (
    SHA_1,
    SHA_256,
    Access,
    Address,
    Credentials,
    LoginRefused,
    Scram,
    Security,
    announced_node,
    logging_in,
    saslprep,
)
from splitbrain.targets.protocols.connections import OnDemand
from splitbrain.targets.protocols.request_errors import LOST, Broken, Malformed, Refusal, Unanswered, plain

# MongoDB's wire protocol (OP_MSG), in which commands and replies are documents.
#
# A connection carries one command at a time, and never resends a command. The connection is closed if no valid reply
# arrives, so that a late reply is not mistaken for the reply to the next command.

MESSAGE_BYTES_MAX = 48_000_000
"""The maximum size of a message that servers accept or send."""

OP_MSG = 2013

_HEADER = struct.Struct("<iiii")
"""The message header: total length, message ID, ID of the request being answered, and opcode."""

_FLAGS = struct.Struct("<IB")
"""The `struct` format of a message's flag bits and section kind. Both are 0 if the message has one document."""


class Connection(OnDemand):
    """A connection that logs in before the first command other than `isMaster`, which even an arbiter answers."""

    def __init__(self, dial: Callable[[], Awaitable[socket]], security: Security | None = None) -> None:
        super().__init__(dial)
        self._numbers = count(1)
        self._security = security or Security()
        self._logged_in: asyncio.StreamWriter | None = None
        self.openings = 0
        """How often the connection has been opened."""

    async def open(self) -> None:
        await super().open()
        self.openings += 1

    async def call(self, command: Mapping[str, Any], database: str = "admin") -> dict[str, Any]:
        """Sends a command and returns the reply. Raises `Unanswered`.

        The caller must check the reply for write errors.
        """
        reader, writer = await self._streams()
        if "isMaster" not in command:
            await self._log_in(reader, writer)
        try:
            return await self._exchange(reader, writer, command, database)
        except Refusal as denial:
            if denial.code == UNAUTHORIZED and self._logged_in is not writer:
                self._security.note_denial(None, login_methods(self._security.realm))
            raise

    async def _log_in(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        login = self._security.login
        if login is None or self._logged_in is writer:
            return
        try:
            with self._security.noting_refusal(login, login_methods(login.realm)):
                await log_in(partial(self._exchange, reader, writer, database=login.realm), login)
        except BaseException:
            self.drop()
            raise
        self._logged_in = writer

    async def _exchange(
        self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, command: Mapping[str, Any], database: str
    ) -> dict[str, Any]:
        number = next(self._numbers)
        answer = None
        try:
            writer.write(message(number, {**command, "$db": database}))
            answer = await _answer(reader, number)
        except LOST as problem:
            raise Broken(plain(f"{type(problem).__name__}: {problem}")) from problem
        except ValueError as problem:
            raise Malformed(plain(str(problem))) from problem
        finally:
            if answer is None:
                self.drop()
        if answer.get("ok") != 1:
            raise refusal(answer)
        return answer


def message(number: int, command: Mapping[str, Any]) -> bytes:
    body = _FLAGS.pack(0, 0) + encode_bson(command)
    return _HEADER.pack(_HEADER.size + len(body), number, 0, OP_MSG) + body


def refusal(error: Mapping[str, Any]) -> Refusal:
    code = error.get("code")
    return Refusal(code if isinstance(code, int) else 0, plain(str(error.get("errmsg", "no error message"))))


async def _answer(reader: asyncio.StreamReader, number: int) -> dict[str, Any]:
    size, _, answered, kind = _HEADER.unpack(await reader.readexactly(_HEADER.size))
    least = _HEADER.size + _FLAGS.size
    if kind != OP_MSG or answered != number or not least <= size <= MESSAGE_BYTES_MAX:
        raise ValueError(f"invalid reply to request {number}: got opcode {kind}, size {size}, request ID {answered}")
    body = await reader.readexactly(size - _HEADER.size)
    if _FLAGS.unpack_from(body) != (0, 0):
        raise ValueError("the reply has flags or several sections, which are not supported")
    return decode_bson(body[_FLAGS.size :])


# Single commands to MongoDB servers, and the lookup of the primary.

PORT = 27017
ASK_S_MAX = 1.0


def connection_to(servers: Access, node: str, port: int | None = None) -> Connection:
    return Connection(servers.dialer(node, port), servers.security)


async def ask(line: Connection, command: Mapping[str, Any], database: str, seconds: float) -> dict[str, Any] | None:
    """Sends a command, and closes the connection. Returns the reply, or None on an error or a timeout."""
    try:
        async with asyncio.timeout(seconds):
            return await line.call(command, database)
    except TimeoutError, Unanswered:
        return None
    finally:
        line.drop()


def primary_of(servers: Servers, node: str, status: Mapping[str, Any]) -> Address | None:
    """Returns the server that accepts writes, according to the reply of `node` to `isMaster`. Raises `Malformed`.

    A standalone server and a router accept writes themselves.
    """
    if status.get("ismaster"):
        return node, servers.port_of(node)
    return named_primary(servers, status)


def named_primary(servers: Servers, status: Mapping[str, Any]) -> Address | None:
    """Returns the primary that a reply to `isMaster` names, if any. Raises `Malformed` if that is not a node.

    If the host is unknown, as `localhost` is, a port that only one node has identifies the node.
    """
    address = status.get("primary")
    if address is None:
        return None
    host, _, digits = str(address).rpartition(":")
    if digits.isdecimal() and len(digits) < 6:
        port = int(digits)
        if primary := announced_node(servers, host, port):
            return primary
        listeners = [node for node in servers.nodes if servers.port_of(node) == port]
        if len(listeners) == 1:
            return listeners[0], port
    raise Malformed(plain(f"no node has the address of the reported primary: {address!r}"))


async def statuses(servers: Access) -> dict[str, dict[str, Any]]:
    """Returns the replies to `isMaster` of the nodes that answer."""
    lines = (connection_to(servers, node) for node in servers.nodes)
    answers = await asyncio.gather(*(ask(line, {"isMaster": 1}, "admin", ASK_S_MAX) for line in lines))
    return {node: answer for node, answer in zip(servers.nodes, answers, strict=True) if answer is not None}


def leaders(found: Mapping[str, Mapping[str, Any]]) -> list[str]:
    """Returns the nodes that report being primary. `found` maps each node to its status.

    If several nodes do, returns only the nodes with the highest term.
    """
    terms = {node: _term(status) for node, status in found.items() if status.get("ismaster")}
    return [node for node, term in terms.items() if term == max(terms.values())]


def _term(status: Mapping[str, Any]) -> int:
    """Returns a primary's term, which is stored in the last eight bytes of the `electionId` field."""
    election = status.get("electionId")
    return int.from_bytes(election[4:]) if isinstance(election, bytes) else 0


# The client's side of MongoDB's logins: SCRAM-SHA-256, SCRAM-SHA-1 and X.509.

Call = Callable[[Mapping[str, Any]], Awaitable[dict[str, Any]]]

UNAUTHORIZED = 13
"""The error of a command that the server has refused to begin."""

_X509 = "MONGODB-X509"
_EXTERNAL = "$external"
"""The database of the users whose name is the subject of a certificate."""

_REFUSALS = (
    2,  # BadValue, for a mechanism that the user or an old server lacks
    11,  # UserNotFound
    17,  # ProtocolError, without a client certificate
    18,  # AuthenticationFailed
    334,  # MechanismUnavailable
)


def login_methods(auth_source: str) -> tuple[str, ...]:
    return (_X509,) if auth_source == _EXTERNAL else (SHA_256, SHA_1)


async def log_in(call: Call, login: Credentials) -> None:
    """Logs in with commands to the user's database. Raises `LoginRefused` or another `NotSent`."""
    with logging_in():
        try:
            if login.method == _X509:
                await call({"authenticate": 1, "mechanism": _X509, "user": login.user})
            else:
                await _scram(call, login)
        except Refusal as refusal:
            if refusal.code in _REFUSALS:
                raise LoginRefused(refusal.text) from refusal
            raise


async def _scram(call: Call, login: Credentials) -> None:
    scram = Scram(login.method, login.user, _scram_password(login))
    options = {"skipEmptyExchange": True}
    reply = await call({"saslStart": 1, "mechanism": login.method, "payload": scram.first(), "options": options})
    continuing = {"saslContinue": 1, "conversationId": reply.get("conversationId")}
    reply = await call({**continuing, "payload": scram.proof(_payload(reply))})
    scram.verify(_payload(reply))
    if not reply.get("done"):  # servers before 4.4 ignore the option
        await call({**continuing, "payload": b""})


def _scram_password(login: Credentials) -> str:
    if login.method == SHA_1:
        return hashlib.md5(f"{login.user}:mongo:{login.password}".encode(), usedforsecurity=False).hexdigest()
    return saslprep(login.password)


def _payload(reply: Mapping[str, Any]) -> bytes:
    payload = reply.get("payload")
    if not isinstance(payload, bytes):
        raise ValueError("the server's SCRAM message has no payload")
    return payload


# BSON documents as plain values. Only the codec of `pymongo` is used, because its client retries by itself.

DEPTH_MAX = 50
"""The codec accepts documents that are too deep to print or to record."""

_BSON_OPTIONS: CodecOptions[dict[str, Any]] = CodecOptions(
    uuid_representation=UuidRepresentation.STANDARD,
    unicode_decode_error_handler="replace",
    datetime_conversion=DatetimeConversion.DATETIME_MS,
)


def encode_bson(document: Mapping[str, Any]) -> bytes:
    return bson.encode(document, codec_options=_BSON_OPTIONS)


def decode_bson(raw: bytes) -> dict[str, Any]:
    """Decodes a BSON document. Raises ValueError for invalid data.

    Dates and timestamps are returned as integers, and object IDs and UUIDs as bytes.
    """
    try:
        document: dict[str, Any] = _built_in(bson.decode(raw, _BSON_OPTIONS), DEPTH_MAX)
    except InvalidBSON as problem:
        raise ValueError(f"the message is not a valid BSON document: {problem}") from problem
    return document


def _built_in(value: object, depth: int) -> Any:
    """Converts the codec's own classes to built-in types, which a history can hold."""
    match value:
        case None | bool() | float():
            return value
        case int() | bson.DatetimeMS():
            return int(value)
        case str():
            return str(value)
        case bytes():
            return bytes(value)
        case dict() | list() if not depth:
            raise ValueError("a BSON document is nested too deeply")
        case dict():
            return {name: _built_in(inner, depth - 1) for name, inner in value.items()}
        case list():
            return [_built_in(inner, depth - 1) for inner in value]
        case bson.Timestamp():
            return value.time << 32 | value.inc
        case bson.ObjectId():
            return value.binary
        case UUID():
            return value.bytes
    raise ValueError(f"a BSON value has the unsupported type {type(value).__name__}")


# Classification of MongoDB errors as definite or indeterminate.
#
# Only errors that occur before a write has changed anything are definite. All other errors, including unknown errors,
# are indeterminate. Two errors look definite but are not:
#
# - A write concern error occurs after the write was applied. The error means only that replication is unconfirmed.
# - A state change of the replica set can interrupt a command either before or after the write is applied.
#
# The codes come from `error_codes.err` of MongoDB 4.2, and are unchanged up to version 8.

NOT_PRIMARY = 10107
NOT_PRIMARY_FOR_READS = 13435
NOT_A_MEMBER = 13436
"""The error code returned by a member that is neither primary nor secondary, as during startup or rollback."""

WRITE_CONFLICT = 112
NO_SUCH_TRANSACTION = 251

STALE = frozenset((NOT_PRIMARY, NOT_PRIMARY_FOR_READS, NOT_A_MEMBER))
"""The errors after which a client must look up the primary again."""

DEFINITE = frozenset(
    (
        *STALE,
        WRITE_CONFLICT,  # the transaction has been aborted
        NO_SUCH_TRANSACTION,  # the transaction was aborted or is unknown to the server
        11000,  # duplicate key
        2,  # BadValue
        9,  # FailedToParse
        13,  # Unauthorized
        14,  # TypeMismatch
        20,  # IllegalOperation
        59,  # CommandNotFound
        72,  # InvalidOptions
        263,  # OperationNotSupportedInTransaction
    )
)
"""The error codes that guarantee that nothing was changed."""


def failure(problem: Unanswered, *, harmless: bool) -> Failed | Indeterminate:
    """Converts a request error to `Failed` or `Indeterminate`. Pass `harmless=True` for a read-only request."""
    return request_errors.failure(problem, "mongodb", lambda refusal: refusal.code in DEFINITE, harmless=harmless)


def check_written(reply: Mapping[str, Any]) -> None:
    """Raises `Refusal` if a reply reports that a write failed or was not replicated as requested.

    MongoDB sets `ok` to 1 in such a reply, so checking `ok` is not enough.
    """
    for error in reply.get("writeErrors", ()):
        raise refusal(error)
    if unconfirmed := reply.get("writeConcernError"):
        error = refusal(unconfirmed)
        raise Refusal(f"write concern: {error.code}", error.text)
