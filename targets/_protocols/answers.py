"""The parsing of stored values, and the error for a complete reply that no correct server sends."""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from splitbrain.harness.contracts import payloads
from splitbrain.harness.contracts.client import WrongAnswer
from splitbrain.targets.request_errors import Malformed

DIGITS_MAX = 19

_INTEGER = re.compile(r"0|-?[1-9][0-9]*")
"""The only form in which clients write a number. `int` also accepts spaces, underscores and leading zeros."""


def instead_of(expected: str, reply: object) -> WrongAnswer:
    return WrongAnswer(f"expected {expected}, got {reply!r:.200}")


def stored_integer(stored: object) -> int:
    """Parses text or bytes. Raises `WrongAnswer`."""
    text = stored.decode("latin-1") if isinstance(stored, bytes) else stored
    if not isinstance(text, str) or len(text.removeprefix("-")) > DIGITS_MAX or not _INTEGER.fullmatch(text):
        raise instead_of("a stored integer", stored)
    return int(text)


def stored_value(stored: bytes) -> Any:
    """Returns an integer, or the text if the run's values are payloads. Raises `WrongAnswer`."""
    return payloads.text(stored) if payloads.in_use() else stored_integer(stored)


def stored_list(decoded: object) -> list[int]:
    """Returns a value of JSON or BSON if it is a list of integers. Raises `WrongAnswer`."""
    if not isinstance(decoded, list) or not all(type(element) is int for element in decoded):
        raise instead_of("a list of integers", decoded)
    return decoded


@contextmanager
def reading(reply: object) -> Iterator[None]:
    """Turns `Malformed` into `WrongAnswer`, for the content of a complete reply that reports success."""
    try:
        yield
    except Malformed as problem:
        raise WrongAnswer(f"{problem}: {reply!r:.200}") from problem
