"""Encodings of keys and values in HTTP requests and responses: `{value|base64}` and `body.value|base64`."""

from __future__ import annotations

import base64
import json
from collections.abc import Callable, Mapping
from typing import Any, NamedTuple

from splitbrain.harness.contracts.suggestions import did_you_mean, listed


class _Codec(NamedTuple):
    encode: Callable[[bytes], bytes]
    decode: Callable[[bytes], bytes]


def _from_base64(text: bytes) -> bytes:
    """Decodes standard or URL-safe Base64. Line breaks and missing padding are accepted."""
    standard = b"".join(text.split()).replace(b"-", b"+").replace(b"_", b"/")
    return base64.b64decode(standard + b"=" * (-len(standard) % 4), validate=True)


ENCODINGS: Mapping[str, _Codec] = {
    "base64": _Codec(base64.b64encode, _from_base64),
    "base64url": _Codec(base64.urlsafe_b64encode, _from_base64),
    "hex": _Codec(lambda data: data.hex().encode(), lambda text: base64.b16decode(text, casefold=True)),
    "json": _Codec(bytes, bytes),
}
"""The available encodings, by name.

A value that is not a string is converted to JSON text before encoding. The `json` encoding performs only that step.
"""


def check(name: str) -> None:
    """Raises ValueError for an unknown encoding."""
    if name not in ENCODINGS:
        raise ValueError(
            f"unknown encoding {name!r}: {did_you_mean(name, ENCODINGS)}expected one of {listed(ENCODINGS)}"
        )


def encode(value: Any, name: str) -> str:
    """Applies an encoding to a value. A string is encoded directly, and any other value is converted to JSON first."""
    return ENCODINGS[name].encode(_text(value)).decode()


def decode(found: Any, name: str) -> Any:
    """Decodes a value with the encoding `name`. Raises ValueError for invalid input.

    A list is decoded element by element, and None is returned unchanged.
    """
    if isinstance(found, list):
        return [decode(one, name) for one in found]
    return None if found is None else parse(ENCODINGS[name].decode(_text(found)))


def parse(content: bytes) -> Any:
    """Parses `content` as JSON, or returns the text itself if it is not JSON. Returns None for empty content.

    Raises ValueError if `content` is not UTF-8.
    """
    text = content.decode("utf-8-sig").strip()
    try:
        value = json.loads(text) if text else None
    except ValueError, RecursionError:
        return text
    return text if isinstance(value, float) else value  # `31e2` is more likely hexadecimal than a number


def _text(value: Any) -> bytes:
    return (value if isinstance(value, str) else json.dumps(value)).encode()
