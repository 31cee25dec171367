"""Best-effort decoding of network traffic between real programs: HTTP/1 with JSON, the Redis protocol, JSON lines.

For any other payload, the printable text is shown. Decoding is for display only, so a misidentified protocol cannot
affect a verdict.
"""

from __future__ import annotations

import json
import re
from base64 import b64decode
from collections.abc import Iterator
from typing import Any

from splitbrain.harness.judging.messages._framing import RespToken, http_message, resp_tokens

BYTES_MAX = 1 << 16
"""The maximum number of bytes that are decoded from one payload."""

_BASE64 = frozenset({"key", "value", "range_end"})
"""The Base64-encoded fields of etcd's JSON API."""

_LISTED_MAX = 100

_LABEL = re.compile(rb"[A-Z]{3,7} .{1,200}|\d{3}.{0,60}")
"""Matches the summary of an HTTP message if it is plausible, and short enough for a diagram."""

_PRINTABLE = re.compile(r"[ -~]{4,}")
_WORDS_BYTES_MAX = 4096


def decoded(data: bytes) -> dict[str, Any]:
    """Returns the payload as a JSON object. The field `type` holds a short description, such as an HTTP request
    line."""
    data = data[:BYTES_MAX]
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
