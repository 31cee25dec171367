"""Reads a message of HTTP/1."""

from __future__ import annotations

import re
from collections.abc import Iterator

from splitbrain.harness.running._timeline.entries import printable_text

_FIRST_LINE = re.compile(rb"([A-Z]+ \S+) HTTP/1\.\d\r\n|HTTP/1\.\d (\d{3}[^\r]*)\r\n")
_CHUNK_SIZE = re.compile(rb"([0-9a-fA-F]+)[^\r]*\r\n")

_CONDITION = re.compile(rb"^(?:[\w-]*idempotency[\w-]*|if-match|if-none-match|location):[^\r]*", re.I | re.M)
"""Matches the headers that decide whether a request takes effect, or that name what it has created."""

_OPAQUE = re.compile(rb"^(?:content-encoding:|content-type: *text/html.*\r\n\r\n\s*<)", re.I | re.M | re.S)


def is_message(data: bytes) -> bool:
    return bool(_FIRST_LINE.match(data))


def read(data: bytes) -> str:
    """Returns the method and path, or the status, and then the body. Web pages and compressed bodies are left out."""
    first = _FIRST_LINE.match(data)
    assert first is not None, "the caller has checked `is_message`"
    head, _, body = data.partition(b"\r\n\r\n")
    if _OPAQUE.search(data):
        body = b""
    elif b"transfer-encoding: chunked" in head.lower():
        body = b"".join(_chunks(body))
    headers = [b"(%s)" % header for header in _CONDITION.findall(head)]
    return printable_text(b" ".join([first[1] or first[2], *headers, *body.split()]))


def _chunks(body: bytes) -> Iterator[bytes]:
    at = 0
    while at < len(body) and (size := _CHUNK_SIZE.match(body, at)):
        end = size.end() + int(size[1], 16)
        yield body[size.end() : end]
        at = end + len(b"\r\n")
