"""A recorded network message, the interfaces that observe it, and the decoding of its payload for display."""

import json
import re
import struct
from base64 import b64decode
from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping
from dataclasses import dataclass
from enum import StrEnum
from typing import TYPE_CHECKING, Any, NamedTuple, Protocol

if TYPE_CHECKING:
    pass


# The framing of HTTP/1 and of RESP, the protocol of Redis, for message diagrams and the stories of failures.
#
# Faults cut off and garble captured messages, so these functions are more lenient than a client's parser.

_HTTP_START = re.compile(rb"([A-Z]+ \S+) HTTP/1\.\d\r\n|HTTP/1\.\d (\d{3}[^\r]*)\r\n")
_RESP_LINE = re.compile(rb"([-+:$*%~>_,#=!(])([^\r]*)\r\n")
_STRINGS, AGGREGATES = b"$=!", b"*%~>"


class HttpMessage(NamedTuple):
    """A request or a response. `summary` is the method with the path, or the status."""

    summary: bytes
    head: bytes
    body: bytes


def http_message(data: bytes) -> HttpMessage | None:
    if (start := _HTTP_START.match(data)) is None:
        return None
    head, _, body = data.partition(b"\r\n\r\n")
    return HttpMessage(start[1] or start[2], head, body)


class RespToken(NamedTuple):
    """A value, or the number of items of an aggregate. `kind` is the type's character, and `text` is None for null."""

    kind: bytes
    text: bytes | None
    is_whole: bool = True


def resp_tokens(data: bytes) -> Iterator[RespToken]:
    """Yields tokens until the data ends or is no longer RESP. Raises `ValueError` for an invalid length."""
    at = 0
    while at < len(data) and (line := _RESP_LINE.match(data, at)):
        kind, rest, at = line[1], line[2], line.end()
        if kind == b"_" or (kind in _STRINGS + AGGREGATES and int(rest) < 0):
            yield RespToken(kind, None)
        elif kind in _STRINGS:
            end = at + int(rest)
            yield RespToken(kind, data[at:end], data.startswith(b"\r\n", end))
            at = end + len(b"\r\n")
        else:
            yield RespToken(kind, rest)


# Best-effort decoding of network traffic between real programs: HTTP/1 with JSON, the Redis protocol, JSON lines.
#
# For any other payload, the printable text is shown. Decoding is for display only, so a misidentified protocol cannot
# affect a verdict.

PAYLOAD_BYTES_MAX = 1 << 16
"""The maximum number of bytes that are decoded from one payload."""

_BASE64 = frozenset({"key", "value", "range_end"})
"""The Base64-encoded fields of etcd's JSON API."""

_LISTED_MAX = 100

_LABEL = re.compile(rb"[A-Z]{3,7} .{1,200}|\d{3}.{0,60}")
"""Matches the summary of an HTTP message if it is plausible, and short enough for a diagram."""

_PRINTABLE = re.compile(r"[ -~]{4,}")
_WORDS_BYTES_MAX = 4096


def decode_payload(data: bytes) -> dict[str, Any]:
    """Returns the payload as a JSON object. The field `type` holds a short description, such as an HTTP request
    line."""
    data = data[:PAYLOAD_BYTES_MAX]
    return _http(data) or _redis(data) or _lines(data) or _words(data.decode("latin-1"))


def _words(text: str) -> dict[str, Any]:
    words = _PRINTABLE.findall(text[:_WORDS_BYTES_MAX])
    if not words and (short := text.strip()) and short.isascii() and short.isprintable():
        words = [short]
    return {"type": " ".join(words)[:40] or "binary", "text": words} if words else {"type": "binary"}


def _http(data: bytes) -> dict[str, Any] | None:
    message = http_message(data)
    if message is None or not _LABEL.fullmatch(message.summary):
        return None
    body = _json(message.body)
    return {"type": message.summary.decode("latin-1"), **({} if body is None else {"body": _readable(body)})}


def _readable(body: Any) -> Any:
    if isinstance(body, list):
        return [_readable(item) for item in body]
    if not isinstance(body, dict):
        return body
    return {name: _plain(value) if name in _BASE64 else _readable(value) for name, value in body.items()}


def _plain(value: Any) -> Any:
    try:
        text = b64decode(value, validate=True).decode("ascii")
    except TypeError, ValueError:
        return _readable(value)
    return text if text.isprintable() else value


def _redis(data: bytes) -> dict[str, Any] | None:
    try:
        value = _item(resp_tokens(data))
    except ValueError, RecursionError:
        return None
    if isinstance(value, list) and value and isinstance(value[0], str):
        return {"type": value[0], "args": value[1:]}
    return {"type": "reply", "value": value}


def _item(tokens: Iterator[RespToken]) -> Any:
    """Returns the next value of the Redis protocol. Raises `ValueError`."""
    match next(tokens, None):
        case RespToken(b"$" | b"*", None):
            return None
        case RespToken(b"+" | b"-" | b"$", bytes(text), is_whole=True):
            return text.decode("latin-1")
        case RespToken(b":", bytes(number)):
            return int(number)
        case RespToken(b"*", bytes(count)) if int(count) <= _LISTED_MAX:
            return [_item(tokens) for _ in range(int(count))]
    raise ValueError("the payload is not a whole Redis protocol value of a supported type and size")


def _lines(data: bytes) -> dict[str, Any] | None:
    parsed = _json(data.partition(b"\n")[0])
    if isinstance(parsed, dict):
        body = parsed.get("body")
        return body if isinstance(body, dict) and "type" in body else {"type": "JSON", **parsed}
    return {"type": "JSON", "value": parsed} if isinstance(parsed, list) else None


def _json(data: bytes) -> Any:
    try:
        return json.loads(data.decode("utf-8", "replace"))
    except ValueError, RecursionError:
        return None


# Recognizes the messages of TLS connections, whose bytes mean nothing to a reader (RFC 8446, section 5.1).

ENCRYPTED = "(encrypted with TLS)"
HANDSHAKE = "(TLS handshake)"

_CHANGE_OF_CIPHER, _ALERT, _HANDSHAKE, _DATA = range(20, 24)
_HEADER = struct.Struct("!BHH")
_VERSIONS = range(0x0300, 0x0305)
_RECORD_BYTES_MAX = (1 << 14) + 2048

_ALERTS = {
    40: "handshake failure",
    42: "bad certificate",
    45: "certificate expired or not yet valid",
    46: "certificate unknown",
    48: "unknown certificate authority",
    70: "protocol version",
    112: "unrecognized name",
    120: "no application protocol",
}
"""The alerts that usually end a handshake, which may be sent before encryption begins."""


class Encryption:
    """Follows which connections use TLS. PostgreSQL and MySQL begin in plain text, and a record may span messages."""

    def __init__(self) -> None:
        self._connections: set[Hashable] = set()

    def label(self, connection: Hashable, data: bytes) -> str:
        """Returns what to show in place of a connection's next message, or an empty string if that is not encrypted."""
        records = list(_records(data))
        if records and None not in records:
            self._connections.add(connection)
            return _label([record for record in records if record])
        return ENCRYPTED if data and connection in self._connections else ""

    def forget(self, connection: Hashable) -> None:
        """Notes that a new connection has the identity of an earlier one."""
        self._connections.discard(connection)


def _records(data: bytes) -> Iterator[tuple[int, bytes] | None]:
    """Yields the type and the body of each record, and finally None if something else follows."""
    at = 0
    while at + _HEADER.size <= len(data):
        kind, version, size = _HEADER.unpack_from(data, at)
        if not (_CHANGE_OF_CIPHER <= kind <= _DATA and version in _VERSIONS and 0 < size <= _RECORD_BYTES_MAX):
            yield None
            return
        at += _HEADER.size + size
        yield kind, data[at - size : at]


def _label(records: list[tuple[int, bytes]]) -> str:
    for kind, body in records:
        if kind == _ALERT and len(body) == 2 and body[1] in _ALERTS:
            return f"(TLS alert: {_ALERTS[body[1]]})"
    return HANDSHAKE if records[0][0] in (_HANDSHAKE, _CHANGE_OF_CIPHER) else ENCRYPTED


# A recorded message and its delivery outcome.

BODY_CHARS_MAX = 2_000
NAME_CHARS_MAX = 200


class Fate(StrEnum):
    """The delivery outcome of a message."""

    ARRIVED = "arrived"
    HELD = "held"
    """The message was queued at a paused node."""
    CUT = "cut"
    """A partition dropped the message, either when it was sent or while it was in transit."""
    LOST = "lost"
    """The message was dropped because of packet loss, or because the link's queue was full."""
    DOWN = "down"
    """The destination node was down."""
    CLOSED = "closed"
    """The message was sent on a connection that had broken."""
    LATE = "late"
    """The client had stopped waiting for the reply."""
    UNDER_WAY = "under way"
    """The message was still in transit when the recording ended."""


@dataclass(slots=True)
class Message:
    """A recorded message. `ended_ns` and `fate` are set when the message arrives or is lost."""

    source: str
    dest: str
    sent_ns: int
    type: str
    body: str
    cut: bool
    """Whether the body is truncated."""
    about: bool
    """Whether the message concerns the violation."""
    process: int | None = None
    ended_ns: int | None = None
    fate: Fate = Fate.UNDER_WAY
    faults: tuple[str, ...] = ()


# The interfaces for observing the network messages of a simulated cluster during a replay.


class MessageObserver(Protocol):
    """An observer that is notified of each network message in a cluster. All times come from the cluster's clock."""

    @property
    def caller(self) -> Callable[[], int | None]:
        """A function that returns the process number of the client that is sending, or None if unknown."""
        ...

    def sent(
        self,
        source: str,
        dest: str,
        body: Mapping[str, Any],
        now_ns: int,
        process: int | None = None,
        request: Mapping[str, Any] | None = None,
    ) -> Message | None:
        """Called when a message is sent. Returns a record to pass to `ended` later, or None to ignore the message.

        For a client's message, `process` is the client process. For a reply, `request` is the request's body.
        """
        ...

    def ended(self, message: Message, now_ns: int, fate: Fate, faults: Iterable[str] = ()) -> None:
        """Called when a message is delivered or lost. `faults` holds the ids of the faults that dropped the message."""
        ...


class MessageRecorder(MessageObserver, Protocol):
    """An observer that records the network messages of a replay.

    The replay sets `caller` and `epoch_ns`, the cluster's time at the start of the run. Nothing is recorded until
    `epoch_ns` is set.
    """

    epoch_ns: int | None
    caller: Callable[[], int | None]
