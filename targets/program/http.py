"""Sending of the HTTP requests that a target file describes, and decoding of the responses."""

from __future__ import annotations

import socket
import zlib
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass
from typing import Any

from splitbrain.harness.contracts import payloads
from splitbrain.harness.contracts.scalars import Numeral, json_text
from splitbrain.targets.http import BODY_BYTES_MAX, HttpConnection, Response
from splitbrain.targets.program import encodings
from splitbrain.targets.request_errors import Malformed, plain

_TERMINATORS = (b"}", b"]", b'"', b"\n")
_GZIP_OR_ZLIB = zlib.MAX_WBITS | 32


@dataclass(frozen=True, slots=True)
class Answer:
    """The status and body of an HTTP response. The body is a JSON value, plain text, or None if empty.

    `complete` is true if the body is known not to be truncated, judging by the headers or the body's last character. If
    the body could not be decoded as text, `unreadable` gives the reason.
    """

    status: int
    body: Any
    complete: bool = True
    unreadable: str = ""

    @property
    def text(self) -> str:
        return "" if self.body is None else str(self.body)

    @property
    def excerpt(self) -> str:
        """The beginning of the body, for use in error messages."""
        return plain(self.text[:200])


class Requests(HttpConnection):
    """A connection that sends the HTTP requests of a target file."""

    def __init__(self, dial: Callable[[], Awaitable[socket.socket]], host: str) -> None:
        super().__init__(dial)
        self._host = host

    async def ask(self, method: str, path: str, body: Any = None, headers: Mapping[str, str] | None = None) -> Answer:
        """Sends one request. A body that is not a string is sent as JSON. Raises `Unanswered`."""
        response = await self.fetch(_request(method, path, self._host, body, headers or {}))
        try:
            content = _decompressed(response)
            complete = response.delimited or content.endswith(_TERMINATORS)
            if payloads.in_use():  # a damaged payload need not be UTF-8, and must still reach the checkers
                content = content.decode(errors="replace").encode()
            return Answer(response.status, encodings.parse(content), complete)
        except (ValueError, zlib.error) as problem:
            return Answer(response.status, response.body[:60], response.delimited, plain(str(problem)))

    async def fetch_decoded(self, method: str, path: str, body: str | None, headers: Mapping[str, str]) -> Response:
        """Sends one request, and returns the response with its body decompressed. Raises `Unanswered`."""
        response = await self.fetch(_request(method, path, self._host, body, headers))
        try:
            return response._replace(body=_decompressed(response))
        except (ValueError, zlib.error) as problem:
            raise Malformed(plain(str(problem))) from problem


def _request(method: str, path: str, host: str, body: Any, headers: Mapping[str, str]) -> bytes:
    text = str(body) if isinstance(body, str | Numeral) else "" if body is None else json_text(body)
    kind = "application/json" if isinstance(body, dict | list) else "text/plain"
    fields = {"Host": host, **({"Content-Type": kind} if text else {}), **headers}
    if text or method not in ("GET", "HEAD"):
        fields["Content-Length"] = str(len(text.encode()))
    lines = {name.lower(): f"{name}: {value}" for name, value in fields.items()}
    return "\r\n".join([f"{method} {path} HTTP/1.1", *lines.values(), "", text]).encode()


def _decompressed(response: Response) -> bytes:
    listed = b",".join(value for name, value in response.headers if name == b"content-encoding")
    content = response.body
    for coding in reversed(listed.decode("latin-1").lower().replace(",", " ").split()):
        if content and coding in ("gzip", "x-gzip", "deflate"):
            content = _inflated(content)
        elif coding in ("br", "zstd", "compress"):  # clients ignore invalid codings such as `UTF-8`
            raise ValueError(f"Content-Encoding {coding} is not supported; add headers: {{Accept-Encoding: identity}}")
    return content


def _inflated(content: bytes) -> bytes:
    inflater = zlib.decompressobj(_GZIP_OR_ZLIB)
    inflated = inflater.decompress(content, BODY_BYTES_MAX)
    if not inflater.eof or inflater.unused_data:
        raise ValueError(f"the compressed body is truncated, has trailing data, or exceeds {BODY_BYTES_MAX >> 20} MiB")
    return inflated
