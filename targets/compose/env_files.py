"""Reads `.env` and `env_file` files in Compose's dialect, which differs from that of other dotenv libraries."""

from __future__ import annotations

import re
from pathlib import Path

from splitbrain.harness.contracts.errors import PlanError
from splitbrain.harness.running.planning import documents
from splitbrain.targets.compose.interpolation import Lookup, substitute

_SKIPPED = re.compile(r"(?:\s+|#[^\n]*)*+")
_KEY = re.compile(r"(?:export[ \t]+)?([\w.\[\]-]+)[ \t]*(?:([=:])[ \t]*|\r?$)", re.MULTILINE)
_VALUE = re.compile(r""""((?:[^"\\]|\\.)*+)"|'((?:[^'\\]|\\.)*+)'|(?!["'])([^\n]*)""", re.DOTALL)
_ESCAPE = re.compile(r'\\([abfnrtv$"\\]|0[0-7]{3})')
_ESCAPED = {
    "a": "\a",
    "b": "\b",
    "f": "\f",
    "n": "\n",
    "r": "\r",
    "t": "\t",
    "v": "\v",
    "$": "$$",
    '"': '"',
    "\\": "\\",
}


def read(file: Path, outer: Lookup) -> dict[str, str]:
    """Returns the variables of a file. Raises `PlanError` with the line.

    A `${NAME}` in a value is looked up with `outer` first, and then among the file's earlier variables. A line that has
    only a name gets its value from `outer`.
    """
    text = documents.read_text(file)
    found: dict[str, str] = {}

    def lookup(name: str) -> str | None:
        return value if (value := outer(name)) is not None else found.get(name)

    position = 0
    while (start := _skip(text, position)) < len(text):
        try:
            if (key := _KEY.match(text, start)) is None:
                raise ValueError("expected NAME=VALUE")  # the line may hold a secret, so it is not quoted
            position = key.end()
            if not key[2]:
                found |= {} if (inherited := outer(key[1])) is None else {key[1]: inherited}
            elif value := _VALUE.match(text, position):
                found[key[1]], position = _value(value, lookup), value.end()
            else:
                raise ValueError(f"the value of {key[1]} has no closing quote")
        except ValueError as problem:
            raise PlanError(str(problem), file=str(file), line=text.count("\n", 0, start) + 1) from None
    return found


def _skip(text: str, position: int) -> int:
    """Skips the white space and comments that begin at `position`, and returns the position after them."""
    skipped = _SKIPPED.match(text, position)
    return skipped.end() if skipped else position


def _value(found: re.Match[str], lookup: Lookup) -> str:
    double, single, bare = found.groups()
    if single is not None:
        return re.sub(r"\\(.)", lambda pair: "'" if pair[1] == "'" else pair[0], single, flags=re.DOTALL)
    if double is not None:
        return substitute(_ESCAPE.sub(lambda one: _ESCAPED.get(one[1]) or chr(int(one[1], 8)), double), lookup)
    return substitute(bare.partition(" #")[0].rstrip(), lookup)
