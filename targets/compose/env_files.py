"""Reads `.env` and `env_file` files in Compose's dialect, which differs from that of other dotenv libraries."""

from __future__ import annotations

import re
from collections.abc import Mapping
from pathlib import Path

from splitbrain.harness.contracts.errors import PlanError
from splitbrain.harness.running.planning._reading import documents
from splitbrain.targets.compose.interpolation import Lookup, substitute
from splitbrain.targets.compose.provenance import Variable, revealed
from splitbrain.targets.compose.tree import Budget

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


def read(
    file: Path, outer: Lookup, earlier: Mapping[str, str] | None = None, budget: Budget | None = None
) -> dict[str, str]:
    """Returns the variables of a file. Raises `PlanError` with the line.

    A `${NAME}` in a value is looked up with `outer`, then in the lines above, and then in `earlier`, the variables of
    earlier files. A line that has only a name gets its value from `outer`.
    """
    text, budget = documents.read_text(file), budget or Budget()
    budget.spend(1, len(text), str(file), None)
    found: dict[str, str] = {}
    used: list[str | None] = []

    def lookup(name: str) -> str | None:
        used.append(value if (value := outer(name)) is not None else found.get(name, (earlier or {}).get(name)))
        return used[-1]

    position, line = 0, 1
    while (start := _skip(text, position)) < len(text):
        line += text.count("\n", position, start)
        try:
            if (key := _KEY.match(text, start)) is None:
                raise ValueError("expected NAME=VALUE")  # the line may hold a secret, so it is not quoted
            position = key.end()
            if not key[2]:
                found |= {} if (inherited := outer(key[1])) is None else {key[1]: inherited}
            elif value := _VALUE.match(text, position):
                found[key[1]], position = Variable(revealed(_value(value, lookup)), key[1], file, used), value.end()
                used.clear()
            else:
                raise ValueError(f"the value of {key[1]} has no closing quote")
            if "\0" in found.get(key[1], ""):
                raise ValueError(f"the value of {key[1]} cannot contain a zero byte")
        except ValueError as problem:
            raise PlanError(str(problem), file=str(file), line=line) from None
        budget.spend(1, len(found.get(key[1], "")), str(file), line)
        line += text.count("\n", start, position)
    return found


def read_raw(file: Path, outer: Lookup, budget: Budget) -> dict[str, str]:
    """Returns the variables of a file with `format: raw`, in which quotes and `$` have no meaning."""
    text = documents.read_text(file)
    budget.spend(text.count("\n"), len(text), str(file), None)
    lines = (line.lstrip().removesuffix("\r").partition("=") for line in text.replace("\0", "").split("\n"))
    found = {
        name: Variable(value, name, file) if equals else outer(name)
        for name, equals, value in lines
        if name[:1] not in ("", "#")
    }
    return {name: value for name, value in found.items() if value is not None}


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
