"""Best-effort decoding of network traffic between real programs: HTTP/1 with JSON, the Redis protocol, JSON lines.

For any other payload, the printable text is shown. Decoding is for display only, so a misidentified protocol cannot
affect a verdict.
"""

from __future__ import annotations

import json
import re
from base64 import b64decode
from typing import Any

BYTES_MAX = 1 << 16
"""The maximum number of bytes that are decoded from one payload."""

_HTTP = re.compile(r"(?:([A-Z]{3,7} \S{1,200}) HTTP/1\.[01]|HTTP/1\.[01] (\d{3}[^\r\n]{0,60}))\r\n")
_BASE64 = frozenset({"key", "value", "range_end"})
"""The Base64-encoded fields of etcd's JSON API."""

_LISTED_MAX = 100

_PRINTABLE = re.compile(r"[ -~]{4,}")
_WORDS_BYTES_MAX = 4096


def decoded(data: bytes) -> dict[str, Any]:
    """Returns the payload as a JSON object. The field `type` holds a short description, such as an HTTP request
    line."""
    text = data[:BYTES_MAX].decode("latin-1")
    return _http(text) or _redis(text) or _lines(text) or _words(text)


def _words(text: str) -> dict[str, Any]:
    words = _PRINTABLE.findall(text[:_WORDS_BYTES_MAX])
    if not words and (short := text.strip()) and short.isascii() and short.isprintable():
        words = [short]
    return {"type": " ".join(words)[:40] or "binary", "text": words} if words else {"type": "binary"}


def _http(text: str) -> dict[str, Any] | None:
    if (start := _HTTP.match(text)) is None:
        return None
    body = _json(text.partition("\r\n\r\n")[2])
    return {"type": start[1] or start[2], **({} if body is None else {"body": _readable(body)})}


def _readable(body: Any) -> Any:
    if isinstance(body, list):
        return [_readable(item) for item in body]
    if not isinstance(body, dict):
        return body
    return {name: _plain(value) if name in _BASE64 else _readable(value) for name, value in body.items()}


def _plain(value: Any) -> Any:
    try:
        text = b64decode(value, validate=True).decode("ascii")
    except (TypeError, ValueError):
        return _readable(value)
    return text if text.isprintable() else value


def _redis(text: str) -> dict[str, Any] | None:
    if text[:1] not in tuple("*$+-:"):
        return None
    try:
        value, _ = _item(text, 0)
    except ValueError:
        return None
    if isinstance(value, list) and value and isinstance(value[0], str):
        return {"type": value[0], "args": value[1:]}
    return {"type": "reply", "value": value}


def _item(text: str, start: int) -> tuple[Any, int]:
    """Parses the Redis protocol value at the offset `start`. Returns the value and the offset after the value. Raises
    ValueError for invalid input."""
    end = text.index("\r\n", start)
    kind, rest, place = text[start : start + 1], text[start + 1 : end], end + 2
    if kind in ("+", "-"):
        return rest, place
    number = int(rest)
    if kind == ":" or number < 0:
        return (number if kind == ":" else None), place
    if kind == "$":
        if text[place + number : place + number + 2] != "\r\n":
            raise ValueError("the payload ends inside a Redis bulk string")
        return text[place : place + number], place + number + 2
    if kind != "*" or number > _LISTED_MAX:
        raise ValueError("the payload is not a Redis protocol value of a supported type and size")
    items = []
    for _ in range(number):
        item, place = _item(text, place)
        items.append(item)
    return items, place


def _lines(text: str) -> dict[str, Any] | None:
    parsed = _json(text.partition("\n")[0])
    if isinstance(parsed, dict):
        body = parsed.get("body")
        return body if isinstance(body, dict) and "type" in body else {"type": "JSON", **parsed}
    return {"type": "JSON", "value": parsed} if isinstance(parsed, list) else None


def _json(text: str) -> Any:
    try:
        return json.loads(text.encode("latin-1").decode("utf-8", "replace"))
    except (ValueError, RecursionError):
        return None
