# mypy: disallow-any-explicit
"""Pairs requests with their replies, reduces them to what they say, and stores them in exchanges.jsonl.

Pairing knows no protocol. A request is what the caller writes without a pause, and its reply is what the callee
writes next. In a protocol that pipelines requests, a reply may therefore belong to an earlier request.

The framing of HTTP, RESP and PostgreSQL's protocol is removed. Faults cut off and garble messages, so the readers of
those protocols are more lenient than a client's parser would be.

The first line of the file is `{"format": 1, "notes": [...]}`. Each further line is an `Entry`.
"""

import json
import re
import struct
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from itertools import pairwise, zip_longest
from typing import TYPE_CHECKING
from uuid import UUID

from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.documents import reading
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.documents.run_files import ExchangesHeader
from splitbrain.harness.timeline.entries import EXCHANGE, Entry, duration, printable_text, seconds
from splitbrain.harness.traffic.messages import AGGREGATES, Encryption, http_message, resp_tokens

if TYPE_CHECKING:
    from splitbrain.harness.timeline.packets import Connection, Packet, Traffic


TEXT_BYTES_MAX = 4000

IDLE = "(idle)"
"""The text of a reset that met no request."""

OMITTED_NOTE = "messages exceed the limit"
"""A part of the note that a recording with gaps has."""

_PAUSE_NS, _STREAM_PAUSE_NS = 50_000_000, 1_000_000
"""The pause that ends a message. The shorter one applies once a connection has carried an unanswered message."""

_SLOW_NS = 20_000_000
"""The delay from which an outcome also tells when each message was sent and received."""

_OVERDUE_NS = 1_000_000_000
"""The time after which a missing reply counts as an error."""


@dataclass(slots=True)
class _Exchange:
    """A message and its reply. `ending` is the first packet that closed the connection before the reply arrived."""

    request: list[Packet]
    is_stream: bool = False
    is_last: bool = True
    reply: list[Packet] = field(default_factory=list)
    ending: Packet | None = None

    def is_crossed_by(self, packet: Packet) -> bool:
        """Returns whether the callee has sent data before the request reached it, such as a late earlier reply."""
        first = self.request[0]
        is_from_callee = first.kind == "data" and (first.side, packet.side) == (0, 1) and bool(packet.data)
        return is_from_callee and first.arrived_ns is not None and packet.sent_ns < first.arrived_ns

    def take(self, packet: Packet) -> bool:
        """Adds data to the request or the reply. Returns false if the data begins another exchange."""
        first = self.request[0]
        part = self.request if packet.side == first.side else self.reply
        if first.kind != "data" or (part is self.request and (self.reply or self.ending)):
            return False
        if part is self.reply and first.side == 1:  # a callee's greeting or notification has no reply
            return False
        if part and packet.sent_ns - part[-1].sent_ns > (_STREAM_PAUSE_NS if self.is_stream else _PAUSE_NS):
            return False
        part.append(packet)
        return True

    def awaits_reply(self, at_ns: int) -> bool:
        arrived_ns = self.reply[-1].arrived_ns if self.reply else None
        return self.ending is None and self.request[0].side == 0 and (arrived_ns is None or arrived_ns > at_ns)


def pair_exchanges(traffic: Traffic) -> Iterator[Entry]:
    """Yields the exchanges in the order in which they began, with the connection attempts that failed or were slow."""
    packets = traffic.packets
    encryption = Encryption()
    for start, stop in pairwise([0, *traffic.gaps, len(packets)]):
        # The harness stops the nodes at the very end. That must not look as if the callers had given up.
        period = [packet for packet in packets[start:stop] if packet.data or packet.sent_ns < traffic.end_ns]
        yield from _paired(period, traffic.end_ns if stop == len(packets) else packets[stop - 1].sent_ns, encryption)


def _paired(packets: Sequence[Packet], end_ns: int, encryption: Encryption) -> Iterator[Entry]:
    """Pairs the packets of a period that ends at `end_ns`, and in which none is missing."""
    found: list[_Exchange] = []
    latest: dict[Connection, _Exchange] = {}
    for packet in packets:
        current = latest.get(packet.connection)
        if current and current.is_crossed_by(packet):
            found.append(_Exchange([packet], is_stream=True))
        elif packet.kind in ("open", "datagram") or (packet.data and not (current and current.take(packet))):
            is_stream = False
            if current and current.request[0].kind == "data":
                current.is_last = False
                is_stream = packet.side == 1 or not current.reply
            found.append(current := _Exchange([packet], is_stream))
            latest[packet.connection] = current
        if packet.kind == "accept" and current:
            current.reply.append(packet)
        elif packet.is_end and current and current.awaits_reply(packet.sent_ns):
            if not (packet.kind == "data" and packet.side == 1 and current.reply):  # the reply precedes the close
                current.ending = packet
        elif packet.fate == "forged" and packet.kind == "reset" and packet.side == 1:
            found.append(_Exchange([packet]))
    readers: defaultdict[Connection, MessageReader] = defaultdict(MessageReader)
    for one in found:
        first = one.request[0]
        outcome, is_error = _outcome(one, end_ns)
        if first.kind == "open" and not is_error and _took_ns(one) < _OVERDUE_NS // 2:
            continue
        node, peer = first.connection.nodes[:: -1 if first.side and first.kind != "reset" else 1]
        port = first.connection.addresses[1].rpartition(":")[2]
        source = "" if port == "0" else f"port {port} #{first.connection.number}"
        request, reply = _data(one.request), _data(one.reply)
        request_label, reply_label = (encryption.label(first.connection, data) for data in (request, reply))
        text = {"open": "(connect)", "reset": IDLE}.get(first.kind) or request_label or _text(one.request)
        reply_text = reply_label or _text(one.reply)
        entry = Entry(first.sent_ns, EXCHANGE, node, source, text, peer, reply_text, outcome, is_error)
        plain_text, plain_reply = readers[first.connection].read(request, reply)
        yield replace(
            entry,
            plain_text=request_label or plain_text,
            plain_reply=reply_label or plain_reply,
            arrived_ns=_arrival_ns(one.request),
            answered_ns=_arrival_ns(one.reply),
            replied_ns=one.reply[-1].sent_ns if one.reply else None,
        )


def _data(packets: Sequence[Packet]) -> bytes:
    """Returns the start of a message. Its masks have the lengths of their secrets, so its framing is intact."""
    return b"".join(packet.data for packet in packets)[:TEXT_BYTES_MAX]


def _arrival_ns(packets: Sequence[Packet]) -> int | None:
    return packets[-1].arrived_ns if packets and not packets[-1].is_refused else None


def _took_ns(one: _Exchange) -> int:
    arrived_ns = one.reply[-1].arrived_ns if one.reply else None
    return 0 if arrived_ns is None else arrived_ns - one.request[0].sent_ns


def _text(packets: Sequence[Packet]) -> str:
    data = b"".join(packet.shown for packet in packets)
    text = printable_text(data[:TEXT_BYTES_MAX]) or (data[:32].hex(" ") if data else "")
    return text + (f" … ({len(data):,} bytes in all)" if len(data) > TEXT_BYTES_MAX else "")


def _outcome(one: _Exchange, end_ns: int) -> tuple[str, bool]:
    """Describes what became of an exchange, and returns whether it failed."""
    first, last = one.request[0], one.request[-1]
    if first.kind == "reset":
        return "reset by a fault", True
    words, is_error = [], False
    if last.arrived_ns is None or last.is_refused:
        is_error = last.is_refused or last.fate != "sent" or end_ns - last.sent_ns > _OVERDUE_NS
        words.append("reached a closed socket" if last.is_refused else "never arrived" if is_error else "in transit")
    elif last.arrived_ns - last.sent_ns > _SLOW_NS:
        words.append(f"arrived at {seconds(last.arrived_ns)}")
    if ending := one.ending:
        waited_ns, by = ending.sent_ns - first.sent_ns, first.connection.nodes[ending.side]
        verb = {"refuse": "refused", "reset": "reset"}.get(ending.kind, "closed")
        if ending.side == 0 and verb == "closed" and waited_ns < _PAUSE_NS and not is_error:
            if not one.reply:
                return "sent, then closed", False
        else:
            words.append(f"{verb} by {'a fault' if ending.fate == 'forged' else by} after {duration(waited_ns)}")
            is_error |= not one.is_stream or verb != "closed"
    if one.reply:
        end = one.reply[-1]
        if end.arrived_ns is None or end.is_refused:
            is_lost = end.is_refused or end.fate != "sent" or end_ns - end.sent_ns > _OVERDUE_NS
            fate = "came too late" if end.is_refused else "never arrived" if is_lost else "is in transit"
            return "; ".join([*words, f"the reply, sent at {seconds(end.sent_ns)}, {fate}"]), is_error or is_lost
        words.append(f"answered in {duration(_took_ns(one))}")
        if _took_ns(one) > _SLOW_NS:
            words[-1] += f" (reply sent at {seconds(end.sent_ns)}, received at {seconds(end.arrived_ns)})"
    elif one.is_last and not (one.is_stream or first.side or first.kind == "datagram"):
        words.append("no reply" if ending else f"no reply in the remaining {duration(end_ns - first.sent_ns)}")
        is_error |= end_ns - first.sent_ns > 2 * _OVERDUE_NS
    return "; ".join(words) or "arrived", is_error


def write_exchanges(run: RunFolder, entries: Iterable[Entry], notes: Sequence[str]) -> None:
    """Writes exchanges.jsonl. Raises `RecordingError`."""
    records = [ExchangesHeader(format=1, notes=list(notes)), *(entry.to_json() for entry in entries)]
    run.write(run.exchanges, "".join(f"{json.dumps(record)}\n" for record in records))


def read_exchanges(run: RunFolder) -> tuple[list[Entry], list[str]]:
    """Returns the stored exchanges, and notes on what is missing."""
    name = run.exchanges.name
    try:
        with run.exchanges.open("rb") as lines:
            header = reading.parse(ExchangesHeader, lines.readline(), name, line=1)
            exchanges = [reading.parse(Entry, line, name, line=number) for number, line in enumerate(lines, 2)]
            return exchanges, header["notes"]
    except FileNotFoundError:
        remedy = "For a simulated run, `splitbrain report --exchanges RUN` adds them."
        return [], [f"Network messages were not recorded. {remedy}"]
    except (OSError, UsageError) as problem:
        return [], [f"The exchanges cannot be read ({problem})."]


# Reads messages of PostgreSQL's protocol, which sends a statement once and then refers to it by name.

_REQUEST = re.compile(rb"[QPBCX]\x00\x00")
_PARAMETER = re.compile(r"\$(\d{1,5})")
_COLUMN = re.compile(rb"([^\0]*)\0.{18}", re.DOTALL)
_CHANGED = re.compile(r"(?:INSERT 0|UPDATE|DELETE|SELECT) (\d+)")


def is_postgres_request(data: bytes) -> bool:
    return bool(_REQUEST.match(data))


class PostgresSession:
    """The state of one connection. Its methods raise `ValueError` or `struct.error` for a malformed message."""

    def __init__(self) -> None:
        self._statements: dict[bytes, str] = {}

    def request(self, data: bytes) -> str:
        """Returns the statements that a request executes, with their parameters in place."""
        executed, prepared = [], []
        for kind, body in _messages(data):
            if kind == b"Q":
                executed.append(_string(body) or "(empty query)")
            elif kind == b"P":
                name, _, statement = body.partition(b"\0")
                self._statements[name] = _string(statement)
                prepared.append(f"PREPARE {self._statements[name]}")
            elif kind == b"B":
                executed.append(self._bound(body))
        return "; ".join(executed or prepared)

    def reply(self, data: bytes) -> str:
        """Returns the rows of a reply, or else its error or status. Only the first row names the columns."""
        rows: list[str] = []
        columns: list[str] = []
        status = ""
        for kind, body in _messages(data):
            if kind == b"T":
                columns = [f"{_string(name)}=" for name in _COLUMN.findall(body[2:])]
            elif kind == b"D":
                rows.append(", ".join(map("".join, zip_longest(columns, _values(body), fillvalue=""))))
                columns = []
            elif kind == b"C":
                status = _status(_string(body))
            elif kind == b"E":
                return "ERROR: " + _string(body.partition(b"\0M")[2])
        return "; ".join(rows) or status

    def _bound(self, body: bytes) -> str:
        _portal, name, rest = body.split(b"\0", 2)
        (count,) = struct.unpack_from(">H", rest)
        formats = struct.unpack_from(f">{count}H", rest, 2)
        values = _values(rest[2 + 2 * count :], formats)
        if name not in self._statements:  # it was prepared in traffic that was not kept
            return f"EXECUTE {_string(name)}({', '.join(values)})"
        by_number = dict(enumerate(values, 1))
        return _PARAMETER.sub(lambda found: by_number.get(int(found[1]), found[0]), self._statements[name])


def _messages(data: bytes) -> Iterator[tuple[bytes, bytes]]:
    at = 0
    while at + 5 < len(data):
        kind, length = struct.unpack_from(">cI", data, at)
        yield kind, data[at + 5 : at + 1 + length]
        at += 1 + length


def _values(body: bytes, formats: Sequence[int] = ()) -> list[str]:
    """Reads a counted list. `formats` tells for each value, or for all at once, whether it is binary."""
    values: list[str] = []
    count, at = int.from_bytes(body[:2]), 2
    while len(values) < count and at + 4 <= len(body):
        (length,) = struct.unpack_from(">i", body, at)
        is_binary = bool(formats and formats[len(values) % len(formats)])
        values.append("NULL" if length < 0 else _value(body[at + 4 : at + 4 + length], is_binary))
        at += 4 + max(length, 0)
    return values


def _value(data: bytes, is_binary: bool) -> str:
    """Formats a value whose type is unknown. Most 16-bit integers would pass for two letters, but few longer ones."""
    if is_binary and len(data) == 2:
        return str(int.from_bytes(data, signed=True))
    text = data.decode(errors="replace")
    if "\ufffd" not in text and (text if len(data) <= 8 else "".join(text.split())).isprintable():
        return text
    if len(data) <= 8:
        return str(int.from_bytes(data, signed=True))
    return str(UUID(bytes=data)) if len(data) == 16 else "…"


def _status(tag: str) -> str:
    if changed := _CHANGED.fullmatch(tag):
        return {"0": "no rows", "1": "one row"}.get(changed[1], f"{changed[1]} rows")
    return tag


def _string(data: bytes) -> str:
    return data.partition(b"\0")[0].decode(errors="replace")


# Chooses how to read the messages of one connection.

CHARS_MAX = 4000
"""As much as an exchange keeps of a message. A worker may fetch a dozen jobs in one reply."""

_SEPARATORS = re.compile("[·↵«»]")


class MessageReader:
    """Reads the exchanges of one connection, in order."""

    def __init__(self) -> None:
        self._postgres = PostgresSession()

    def read(self, request: bytes, reply: bytes) -> tuple[str, str]:
        """Returns what a request and its reply say, each on one line."""
        asked, answered = (" ".join(text.split())[:CHARS_MAX] for text in self._read(request, reply))
        return asked, answered

    def _read(self, request: bytes, reply: bytes) -> tuple[str, str]:
        with suppress(ValueError, struct.error):  # it only resembled the protocol
            if asked := read_http(request):
                return asked, read_http(reply) or _words(reply)
            if is_resp_command(request):
                return read_resp(request), read_resp(reply)
            if is_postgres_request(request):
                return self._postgres.request(request), self._postgres.reply(reply)
        return _words(request), _words(reply)


def words_of(text: str) -> str:
    """Removes the marks from a result of `printable_text`, with the stray characters that binary fields leave."""
    parts = _SEPARATORS.split(text)
    return " ".join(part for part in parts if "·" not in text or len(part) > 2 or part.isdecimal())


def _words(data: bytes) -> str:
    return words_of(printable_text(data))


# Reads a message of HTTP/1.

_CHUNK_SIZE = re.compile(rb"([0-9a-fA-F]+)[^\r]*\r\n")

_CONDITION = re.compile(rb"^(?:[\w-]*idempotency[\w-]*|if-match|if-none-match|location):[^\r]*", re.I | re.M)
"""Matches the headers that decide whether a request takes effect, or that name what it has created."""

_OPAQUE = re.compile(rb"^(?:content-encoding:|content-type: *text/html.*\r\n\r\n\s*<)", re.I | re.M | re.S)


def read_http(data: bytes) -> str | None:
    """Returns the method and path, or the status, and then the body. Web pages and compressed bodies are left out."""
    if (message := http_message(data)) is None:
        return None
    summary, head, body = message
    if _OPAQUE.search(data):
        body = b""
    elif b"transfer-encoding: chunked" in head.lower():
        body = b"".join(_chunks(body))
    headers = [b"(%s)" % header for header in _CONDITION.findall(head)]
    return printable_text(b" ".join([summary, *headers, *body.split()]))


def _chunks(body: bytes) -> Iterator[bytes]:
    at = 0
    while at < len(body) and (size := _CHUNK_SIZE.match(body, at)):
        end = size.end() + int(size[1], 16)
        yield body[size.end() : end]
        at = end + len(b"\r\n")


# Reads messages of RESP, the protocol of Redis and its relatives.

_COMMAND = re.compile(rb"\*\d+\r\n\$\d+\r\n")


def is_resp_command(data: bytes) -> bool:
    return bool(_COMMAND.match(data))


def read_resp(data: bytes) -> str:
    """Returns the strings and numbers of a message, without their nesting. Raises `ValueError`."""
    words = []
    for token in resp_tokens(data):
        if token.text is None:
            words.append(b"nil")
        elif token.kind not in AGGREGATES:
            words.append(token.text)
    return printable_text(b" ".join(words))
