"""Substitutes variables as Compose does: `$NAME`, `${NAME}`, `${NAME:-default}`, `${NAME:?error}` and the like."""

from __future__ import annotations

import re
from collections.abc import Callable
from functools import partial

Lookup = Callable[[str], str | None]
"""A function that returns the value of a variable, or None if it is not set."""

DEPTH_MAX = 50
CHARS_MAX = 1 << 20

_NAME = r"[A-Za-z_][A-Za-z0-9_]*"
_START = re.compile(rf"\$(?:(?P<dollar>\$)|(?P<bare>{_NAME})|\{{(?:(?P<name>{_NAME})(?P<operator>\}}|:?[-+?]))?)")
_BRACE = re.compile(r"[{}]")


def substitute(text: str, lookup: Lookup, depth: int = 0, unset: list[str] | None = None) -> str:
    """Returns `text` with its variables replaced. `$$` is one dollar sign.

    A variable that is not set and has no default is empty, and its name is appended to `unset`. Raises ValueError for a
    malformed expression, and for a required variable that is not set.
    """
    if depth > DEPTH_MAX:
        raise ValueError(f"variables are nested more than {DEPTH_MAX} levels deep")
    result, position = "", 0
    while found := _START.search(text, position):
        result += text[position : found.start()]
        position = found.end()
        if found["dollar"]:
            result += "$"
        elif found["bare"] or found["operator"] == "}":
            if (value := lookup(name := found["bare"] or found["name"])) is None and unset is not None:
                unset.append(name)
            result += value or ""
        elif found["name"] and (end := _closing(text, position)) >= 0:
            argument = partial(substitute, text[position:end], lookup, depth + 1, unset)
            result += _chosen(found["name"], found["operator"], argument, lookup)
            position = end + 1
        else:
            read = text[found.start() : found.start() + 40]
            raise ValueError(f"invalid variable in {read!r}: expected ${{NAME}}, or $$ for a dollar sign")
        if len(result) > CHARS_MAX:
            raise ValueError(f"the text is longer than {CHARS_MAX} characters once its variables are replaced")
    return result + text[position:]


def _closing(text: str, start: int) -> int:
    """Returns the position of the brace that closes an expression.

    If the braces are unbalanced, returns the position of the last `}`.
    """
    depth = 1
    for brace in _BRACE.finditer(text, start):
        depth += 1 if brace[0] == "{" else -1
        if not depth:
            return brace.start()
    return text.rfind("}", start)


def _chosen(name: str, operator: str, argument: Callable[[], str], lookup: Lookup) -> str:
    value = lookup(name)
    is_set = bool(value) if operator.startswith(":") else value is not None
    if operator.endswith("+"):
        return argument() if is_set else ""
    if is_set:
        return value or ""
    other = argument()
    if operator.endswith("?"):
        raise ValueError(f"the variable {name} is required" + (f": {other}" if other else ""))
    return other
