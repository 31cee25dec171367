"""The references that stand for secrets in a plan, and the places from which their values come.

    ${NAME}                                 an environment variable
    ${secret:/a/.env#variable/NAME}         a variable in an environment file
    ${secret:/a/kv.yaml#environment.KEY.1}  a password that is written in a file (see `literal_secrets`)
    ${secret:/a/kv.yaml#password/a.2/...}   a password that is known by its use (see `yaml_parts`)
    ${secret:/a/kv.yaml#password/1}         such a password that only the `secret_store` has
    ${secret:/a/token#text}                 the contents of a secrets file, embedded in the plan
    ${secret:/a/token#file}                 a secrets file that the nodes open themselves

The text between the braces is the reference's *source*. Every source has a variable name, under which another machine
can supply the value. `${NAME[0:4]}` is a slice of a value. In memory, `${NAME@KEY}` is *pinned* to a value in the
`secret_store`; a plan is written without its pins.
"""

from __future__ import annotations

import functools
import os
import re
from collections.abc import Callable, Hashable, Iterator, Mapping
from contextlib import suppress
from itertools import chain, count
from pathlib import Path
from typing import Any
from urllib.parse import quote, unquote

from splitbrain.harness.contracts import plugins
from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.running.planning._reading import documents
from splitbrain.harness.running.planning._secrets import literal_secrets, secret_store, yaml_parts

PATTERN = re.compile(
    rf"\$\{{(?P<source>[A-Za-z_][A-Za-z0-9_]*|{literal_secrets.REFERENCE_NAME})(?:@(?P<pin>{secret_store.KEY}))?"
    r"(?P<slice>\[(?P<start>[0-9]{1,9}):(?P<stop>[0-9]{1,9})\])?\}"
)

VARIABLE, TEXT, FILE = "variable/", "text", "file"
"""The labels of the sources in files."""

_REREAD_BYTES_MAX = 1 << 14


def in_file(file: Path, label: str) -> str:
    """Returns the source of a secret in a file."""
    return f"secret:{quote(os.fsencode(file.resolve()))}#{quote(label)}"


def location(source: str) -> tuple[Path | None, str]:
    """Reverses `in_file`. The file is None if the source is an environment variable."""
    file, found, label = source.removeprefix("secret:").partition("#")
    return (Path(unquote(file, errors="surrogateescape")), unquote(label)) if found else (None, source)


def is_written(source: str) -> bool:
    """Returns whether a source is a password among the settings of a file."""
    file, label = location(source)
    return file is not None and label not in (TEXT, FILE) and not label.startswith(VARIABLE)


def read(source: str) -> str | None:
    """Returns the value that a source has in its file now, or None."""
    file, label = location(source)
    with suppress(OSError, ValueError, UsageError):
        if file and file.is_file():
            if label == TEXT:
                return documents.read_text(file)
            if label == FILE:
                with file.open("rb") as opened:
                    return os.fsdecode(opened.read(documents.SIZE_BYTES_MAX))
            status = file.stat()
            version = file.read_bytes() if status.st_size < _REREAD_BYTES_MAX else (status.st_ctime_ns, status.st_size)
            if label.startswith(yaml_parts.PREFIX):
                return yaml_parts.part_at(label, _values_in(file, version, yaml_parts.texts_in))
            parse = _variables_in if label.startswith(VARIABLE) else literal_secrets.secrets_in
            return _values_in(file, version, parse).get(label)
    return None


@functools.lru_cache(maxsize=32)
def _values_in(file: Path, _version: Hashable, parse: Callable[[Path], Mapping[str, str]]) -> Mapping[str, str]:
    """Returns a file's values by label. The file is parsed again only if its contents have changed."""
    return parse(file)


def _variables_in(file: Path) -> dict[str, str]:
    return {VARIABLE + name: value for name, value in plugins.load("definitions", "compose").variables(file).items()}


def found_in(value: Any, key: str = "") -> Iterator[tuple[re.Match[str], str]]:
    """Yields each reference in a JSON value, with the key of the innermost field that contains it."""
    if isinstance(value, str):
        yield from ((found, key) for found in PATTERN.finditer(value))
    elif isinstance(value, Mapping):
        for name, inner in value.items():
            yield from found_in(inner, str(name))
    elif isinstance(value, list | tuple):
        for inner in value:
            yield from found_in(inner, key)


def variable_names(value: Any) -> dict[str, str]:
    """Maps each source in a JSON value to the name of its variable. Different sources get different names."""
    keys: dict[str, list[str]] = {}
    for found, key in found_in(value):
        keys.setdefault(found["source"], []).append(key)
    names = {source: source for source in keys if location(source)[0] is None}
    taken = set(names)
    for source, own in keys.items():
        if source not in names:
            taken.add(names.setdefault(source, unused_name(_wanted_name(source, own), taken)))
    return names


def _wanted_name(source: str, keys: list[str]) -> str:
    file, label = location(source)
    if label.startswith(VARIABLE):
        return label.removeprefix(VARIABLE)
    if file and label in (TEXT, FILE):
        return file.name.removesuffix(".txt").upper()
    fallback = "password" if label.startswith(yaml_parts.PREFIX) else keys[0]
    return name_in_field(next(filter(literal_secrets.is_secret_name, keys), fallback))


def name_in_field(key: str) -> str:
    """Returns a variable name for a password that is written in the field `key`."""
    return (key if literal_secrets.is_secret_name(key) else f"{'command' if key == 'argv' else key}_secret").upper()


def unused_name(wanted: str, taken: set[str]) -> str:
    """Returns a valid variable name that resembles `wanted` and is not in `taken`."""
    name = re.sub(r"^(?![A-Za-z_])|[^A-Za-z0-9_]", "_", wanted.lstrip("."))
    return next(one for one in chain([name], (f"{name}_{number}" for number in count(2))) if one not in taken)


def pinned(value: Any, keys: Mapping[str, str]) -> Any:
    """Pins the references of a JSON value. `keys` maps sources to keys; the other references lose their pins."""

    def written(found: re.Match[str]) -> str:
        pin = f"@{keys[found['source']]}" if found["source"] in keys else ""
        return f"${{{found['source']}{pin}{found['slice'] or ''}}}"

    return replaced(value, written)


def replaced(value: Any, change: Callable[[re.Match[str]], str]) -> Any:
    """Returns a JSON value in which each reference is replaced by the result of `change`."""
    return map_texts(value, lambda text: PATTERN.sub(change, text))


def map_texts(value: Any, change: Callable[[str], str]) -> Any:
    """Applies `change` to each string of a JSON value, including the keys."""
    if isinstance(value, str):
        return change(value)
    if isinstance(value, Mapping):
        return {map_texts(key, change): map_texts(inner, change) for key, inner in value.items()}
    if isinstance(value, list | tuple):
        return [map_texts(inner, change) for inner in value]
    return value


def words(value: Any) -> Iterator[str]:
    """Yields each key and each scalar of a JSON value, as text."""
    if isinstance(value, Mapping):
        yield from words([*value, *value.values()])
    elif isinstance(value, list | tuple):
        for inner in value:
            yield from words(inner)
    else:
        yield str(value)
