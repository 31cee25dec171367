"""Chooses how to read the messages of one connection."""

from __future__ import annotations

import re
import struct
from contextlib import suppress

from splitbrain.harness.running._timeline.entries import printable_text
from splitbrain.harness.running._timeline.unframing import http, postgres, resp

CHARS_MAX = 4000
"""As much as an exchange keeps of a message. A worker may fetch a dozen jobs in one reply."""

_SEPARATORS = re.compile("[·↵«»]")


class Reader:
    """Reads the exchanges of one connection, in order."""

    def __init__(self) -> None:
        self._postgres = postgres.Session()

    def read(self, request: bytes, reply: bytes) -> tuple[str, str]:
        """Returns what a request and its reply say, each on one line."""
        asked, answered = (" ".join(text.split())[:CHARS_MAX] for text in self._read(request, reply))
        return asked, answered

    def _read(self, request: bytes, reply: bytes) -> tuple[str, str]:
        with suppress(ValueError, struct.error):  # it only resembled the protocol
            if asked := http.read(request):
                return asked, http.read(reply) or _words(reply)
            if resp.is_command(request):
                return resp.read(request), resp.read(reply)
            if postgres.is_request(request):
                return self._postgres.request(request), self._postgres.reply(reply)
        return _words(request), _words(reply)


def words_of(text: str) -> str:
    """Removes the marks from a result of `printable_text`, with the stray characters that binary fields leave."""
    parts = _SEPARATORS.split(text)
    return " ".join(part for part in parts if "·" not in text or len(part) > 2 or part.isdecimal())


def _words(data: bytes) -> str:
    return words_of(printable_text(data))
