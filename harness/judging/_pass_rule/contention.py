"""Recognizes conflicts and rate limits, with which a correct system may refuse most operations."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any

from splitbrain.harness.judging.common_errors import error_text

_CONFLICT = "conflict"
"""The error, or its type, with which a client declares a conflict."""

_MAELSTROM_CONFLICT = 30

_CODES = ("429", "40001", "40P01", "55P03", "1020", "1205", "1213", "3101")
"""HTTP's code for a rate limit, and those of PostgreSQL and MySQL for conflicts."""

_PHRASES = (
    r"(?<!\bon )conflict|deadlock|concurrent update",  # ON CONFLICT is SQL, which a syntax error quotes
    r"could not serialize access|serialization.?failure",
    r"(?:restart|retry)\w* (?:the )?transaction|transaction (?:was )?abort",
    r"lock wait|(?:database|table|key|row) is locked|time.?out\b[\w ]*\block|\block time.?out",
    r"too.?many.?(?:requests|connections|clients)",
    r"rate.?limit|throttl|(?<!disk )(?<!storage )(?<!space )quota|overloaded",
)
_PHRASE = re.compile("|".join(_PHRASES), re.IGNORECASE)

_RATE_LIMIT = re.compile(
    r"too.?many.?requests|rate.?limit|throttl|slow.?down|(?<!disk )(?<!storage )(?<!space )quota", re.IGNORECASE
)

_NOT_AFFIRMED = re.compile(r"""\b[\w-]{1,60}(?:\\*["'] ?:|=)|\b(?:no|not an?|without) \w+""", re.IGNORECASE)
"""Matches the name of a field, as in `"conflicts": []` or `throttled=0`, and a noun that is negated."""


def is_declared(error: Any) -> bool:
    """Returns whether the code or the type of an error means a conflict or a rate limit."""
    if not isinstance(error, Mapping):
        return bool(error == _CONFLICT)
    if "type" not in error and error.get("code") == _MAELSTROM_CONFLICT:  # a type names a system with its own codes
        return True
    return error.get("type") == _CONFLICT or any(str(error.get(name)) in _CODES for name in ("code", "status"))


def is_described(error: Any) -> bool:
    """Returns whether the words of an error suggest one of the two. A verdict that relies on that must say so."""
    return bool(_PHRASE.search(_NOT_AFFIRMED.sub("", error_text(error))))


def is_rate_limit(error: Any) -> bool:
    """Returns whether the status or the words of an error mean a rate limit, which the load itself may have hit."""
    has_status = isinstance(error, Mapping) and any(str(error.get(name)) == "429" for name in ("code", "status"))
    return has_status or bool(_RATE_LIMIT.search(_NOT_AFFIRMED.sub("", error_text(error))))


def is_conflict(error: Any) -> bool:
    """Returns whether the code or the words of an error mean that another request was in the way."""
    return (is_declared(error) or is_described(error)) and not is_rate_limit(error)
