"""Keeps track of the variables in a compose file, so that its plan holds references in place of their values.

In a free-text field, such as a command, interpolation inserts a *token* instead of a value. A token is plain text
without any syntax, so it passes unchanged through merging, validation and word splitting. `stored` finally turns each
token into a reference. The other fields define the system's structure, and get the values themselves.
"""

from __future__ import annotations

import functools
import os
import re
import shlex
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any, Self

from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.running.planning._reading.documents import Location
from splitbrain.harness.running.planning._secrets import secret_references as references
from splitbrain.harness.running.planning._secrets import secret_store
from splitbrain.harness.running.planning._secrets.confidential import Confidential
from splitbrain.targets.compose import words
from splitbrain.targets.compose.interpolation import Lookup, substitute

_OPEN, _CLOSE = "\ufdd0", "\ufdd1"  # noncharacters, which Unicode reserves for internal use
_TOKEN = re.compile(f"{_OPEN}([0-9a-f]+){_CLOSE}")
_QUOTED_TOKEN = re.compile(rf"(?:{_OPEN}|\\ufdd0)([0-9a-f]*)({_CLOSE}|\\ufdd1)?")

_PLAIN = re.compile(r"""[^\s'"\\;&|<>()`=]+""")
"""Matches a part of a value that has no effect on how a command or a `NAME=VALUE` entry is split."""

_COMMAND = re.compile(r"services/[^/]+/(command|entrypoint)")
_TEST_COMMAND = re.compile(
    r"x-splitbrain/((test|setup)(/\d+)?(/command)?|(ready|client)/command"
    r"|operator/[^/]+(/command)?|rejoin|membership/(members|leave|join))"
)
_SPLIT: Sequence[tuple[re.Pattern[str], Callable[[str], list[str]]]] = (
    (_COMMAND, words.split),
    (_TEST_COMMAND, shlex.split),
    (re.compile(r"services/[^/]+/environment/\d+"), lambda entry: entry.split("=", 1)),
)
"""The paths of the free-text fields that are split later, each with the function that splits it."""

_ADDRESS = re.compile(r"x-splitbrain/(ready(/path)?|(leader|operator/[^/]+|client/http/.+)/request)")
"""The fields that are free text after their first slash."""

_TEXT = re.compile(
    rf"({_COMMAND.pattern}|{_TEST_COMMAND.pattern})/\d+"
    r"|services/[^/]+/(environment/.+|healthcheck/test(/[1-9]\d*)?)"
    r"|configs/[^/]+/content"
    r"|x-splitbrain/(variables/.+|leader/equals|claims/.+/(expected|patterns)/\d+|client/http/.+/(headers/.+|body(/.+)?))"
    r"|x-splitbrain/client/(?!http/).+/\w*(password|token|secret|key)"
)
"""The other free-text fields."""

_PUBLIC = frozenset({"PWD", "COMPOSE_PROJECT_NAME"})
"""The variables that only name the project."""


class Variable(str):
    """The value of a variable from the environment or an environment file.

    `file` is None for the environment. `parts` are the variables from which the value was composed.
    """

    __slots__ = ("file", "name", "parts")

    name: str
    file: Path | None
    parts: Sequence[Variable]

    def __new__(cls, value: str, name: str = "", file: Path | None = None, parts: Iterable[str | None] = ()) -> Self:
        made = super().__new__(cls, value)
        made.name, made.file = name, file
        made.parts = [part for part in parts if isinstance(part, Variable) and part and part in value]
        return made

    def reference(self) -> str:
        """Returns the text between the braces of the variable's reference."""
        if self.file is None:
            return self.name
        source = references.in_file(self.file, references.VARIABLE + self.name)
        if references.read(source) != self:  # the value depends on other files
            with suppress(OSError):  # the run then asks for the variable, or uses what the file gives by itself
                return f"{source}@{secret_store.put(self)}"
        return source

    def origins(self) -> Iterator[Variable]:
        """Yields the variables that this one was composed from, directly or not."""
        pending, seen = list(self.parts), set[int]()
        while pending:
            if id(part := pending.pop()) not in seen and part.name not in _PUBLIC:
                seen.add(id(part))
                pending += part.parts
                yield part


def marked(value: str | None, *, in_pieces: bool = False) -> str | None:
    """Returns a token for a `Variable`, and any other value unchanged.

    With `in_pieces`, blanks, quotes and operators stay as they are, and each piece between them becomes a token.
    """
    if not isinstance(value, Variable) or not value or value.name in _PUBLIC:
        return value
    reference, origins = value.reference(), [f"${{{one.reference()}}}" for one in value.origins()]

    def token(part: str) -> str:
        return _OPEN + " ".join([f"${{{reference}{part}}}", *origins]).encode().hex() + _CLOSE

    if not in_pieces or _PLAIN.fullmatch(value):
        return token("")
    return _PLAIN.sub(lambda piece: token(f"[{piece.start()}:{piece.end()}]"), value)


def with_tokens(text: str, plain: str, location: Location, lookup: Lookup, folder: Path) -> str:
    """Substitutes tokens for the variables of a free-text field. Raises ValueError.

    For any other field, returns `plain`, which is `text` with the values. `location` starts at the top of a compose
    file, and `folder` is that file's directory.
    """
    path = "/".join(str(step).replace("/", "_") for step in location)
    split = next((split for pattern, split in _SPLIT if pattern.fullmatch(path)), None)
    if "$" not in text or not (split or _TEXT.fullmatch(path) or _ADDRESS.fullmatch(path)):
        return plain

    def token(name: str, *, in_pieces: bool = False) -> str | None:
        value = lookup(name)
        named = (value or "").split() if path.startswith("x-splitbrain/client/command") else ()
        is_program = any(os.path.isfile(folder / word) for word in named)  # noqa: PTH113 - never raises
        return value if is_program else marked(value, in_pieces=in_pieces)

    whole = substitute(text, token)
    if _ADDRESS.fullmatch(path):
        return whole if "/" in whole.partition(_OPEN)[0] else plain
    with suppress(ValueError):
        if split is None or revealed(split(whole)) == split(plain):
            return whole
    return substitute(text, functools.partial(token, in_pieces=True))


def revealed(value: Any) -> Any:
    """Returns a JSON value in which each token is replaced by its value."""

    def secret(token: re.Match[str]) -> str:
        reference = _references(token)[0]
        return str(Confidential.of(reference).reveal(reference))

    return references.map_texts(value, lambda text: _TOKEN.sub(secret, text))


def stored(value: Any) -> tuple[Any, list[str]]:
    """Returns a JSON value in which each token is a reference, and the references to the values' origins.

    Keys are names, so they get the values themselves. Variables that agree in name and value share a reference.
    """
    shared: dict[tuple[str, ...], str] = {}
    origins: list[str] = []

    @functools.cache
    def first_equal(source: str) -> str:
        confidential = Confidential.of(f"${{{source}}}")
        return shared.setdefault((*confidential.names.values(), *confidential.values.values()), source)

    def canonical(reference: str) -> str:
        source, bracket, rest = reference[2:-1].partition("[")
        return f"${{{first_equal(source)}{bracket}{rest}}}"

    def replacement(token: re.Match[str]) -> str:
        own, *others = map(canonical, _references(token))
        origins.extend(others)
        return own

    def walk(inner: Any) -> Any:
        if isinstance(inner, dict):
            return {revealed(key): walk(one) for key, one in inner.items()}
        if isinstance(inner, list | tuple):
            return [walk(one) for one in inner]
        return _TOKEN.sub(replacement, inner) if isinstance(inner, str) else inner

    return walk(value), origins


@contextmanager
def readable_errors() -> Iterator[None]:
    """Replaces the tokens in the message of a `UsageError` by the names of their variables."""

    def name(token: re.Match[str]) -> str:
        names = Confidential.of(_references(token)[0]).names.values() if token[2] else ()  # it may be cut off
        return f"${{{next(iter(names), '...')}}}"

    try:
        yield
    except UsageError as problem:
        problem.args = (_QUOTED_TOKEN.sub(name, str(problem)), *problem.args[1:])
        raise


def _references(token: re.Match[str]) -> list[str]:
    return bytes.fromhex(token[1]).decode().split()
