"""The wire format: one UTF-8 JSON object `{"src", "dest", "body"}` per line. All input is treated as untrusted."""

from __future__ import annotations

import json
from typing import Any, NamedTuple, NoReturn

LINE_BYTES_MAX = 16 * 1024 * 1024
"""The maximum length of a line. A longer line closes the connection."""


class Malformed(ValueError):
    """The error for a line that is not a valid message."""


class Message(NamedTuple):
    """A message. `body["type"]` is a string. `msg_id` and `in_reply_to`, if present, are integers."""

    source: str
    dest: str
    body: dict[str, Any]


_encode = json.JSONEncoder(separators=(",", ":"), allow_nan=False).encode


def _refuse(constant: str) -> NoReturn:
    raise Malformed(f"{constant} is not JSON")


_decode = json.JSONDecoder(parse_constant=_refuse).decode


def encode(source: str, dest: str, body: dict[str, Any]) -> bytes:
    """Encodes a message as a line. Raises TypeError or ValueError if the body is not serializable as JSON."""
    return _encode({"src": source, "dest": dest, "body": body}).encode("ascii") + b"\n"


def decode(line: bytes) -> Message:
    """Parses a line. Raises `Malformed` if it is not a valid message."""
    try:
        value = _decode(line.decode())
    except Malformed:
        raise
    except (ValueError, RecursionError) as error:
        raise Malformed(f"not a line of JSON: {error}") from error
    if not isinstance(value, dict):
        raise Malformed("a message must be a JSON object")
    source, dest, body = value.get("src"), value.get("dest"), value.get("body")
    if not isinstance(source, str) or not isinstance(dest, str) or not isinstance(body, dict):
        raise Malformed("a message must have the strings `src` and `dest`, and the object `body`")
    if not isinstance(body.get("type"), str):
        raise Malformed("the type of a message body must be a string")
    for field in ("msg_id", "in_reply_to"):
        number = body.get(field)
        if number is not None and type(number) is not int:
            raise Malformed(f"{field} must be an integer")
    return Message(source, dest, body)


class Numbering:
    """A counter that adds an `id` field to each message sent to a program.

    Maelstrom adds this field too, and some programs cannot parse a message without it.
    """

    def __init__(self) -> None:
        self._last_id = 0

    def __call__(self, line: bytes) -> bytes:
        """Sets the message's `id` to the next number, replacing any existing `id`. `line` must be a valid message."""
        self._last_id += 1
        if b'"id"' in line and "id" in (message := _decode(line.decode())):
            return json.dumps({**message, "id": self._last_id}, separators=(",", ":")).encode("ascii") + b"\n"
        return line.replace(b"{", b'{"id":%d,' % self._last_id, 1)


class Lines:
    """A splitter that turns a byte stream into lines without their newlines."""

    def __init__(self) -> None:
        self._parts: list[bytes] = []
        self._size = 0

    def feed(self, data: bytes) -> list[bytes]:
        """Consumes the next chunk of the stream, and returns the lines that are now complete. Raises `Malformed` if a
        line exceeds `LINE_BYTES_MAX`."""
        *whole, rest = data.split(b"\n")
        if whole:
            whole[0] = b"".join((*self._parts, whole[0]))
            self._parts.clear()
            self._size = 0
        if rest:
            self._parts.append(rest)
            self._size += len(rest)
        if self._size > LINE_BYTES_MAX or any(len(line) > LINE_BYTES_MAX for line in whole):
            raise Malformed(f"a line is longer than {LINE_BYTES_MAX} bytes")
        return [line for line in whole if line.strip()]
