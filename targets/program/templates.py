"""Templates with placeholders, such as `--listen {address}:{port}`."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Mapping
from typing import Any

from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.contracts.suggestions import did_you_mean, listed
from splitbrain.harness.running.planning._reading.documents import Location
from splitbrain.harness.running.planning._secrets.confidential import LITERAL_BRACE, REFERENCE
from splitbrain.targets.program import encodings

VARIABLES = ("name", "address", "port", "data", "nodes", "peers")
"""The placeholders that are also set as upper-case environment variables of every server, such as `PORT`."""

_NOT_A_VARIABLE = r"(?<!\$)(?<!\$\{)"

IDENTIFIER = re.compile(r"[A-Za-z][A-Za-z0-9_-]{0,39}")
"""The pattern of the names of roles, programs and lists."""

HOST_NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]{0,62}")

LISTS = "lists."
"""The prefix of a placeholder that names an entry of the field `lists`."""

PLACEHOLDER = re.compile(_NOT_A_VARIABLE + r"\{([A-Za-z_]\w*|lists\.[\w-]+)\}")

IN_REQUEST = re.compile(_NOT_A_VARIABLE + r"\{([A-Za-z_]\w*)(?: *\| *(\w+))?\}")
"""The pattern of a placeholder in an HTTP request. Such a placeholder may name an encoding: `{value|base64}`."""

_ESCAPED = re.compile(r"\$\{\{(\w+)\}\}")


def escape(text: str, names: Collection[str] | None = None) -> str:
    """Rewrites `${NAME}` as `${{NAME}}` for each name in `names`, or for every name if `names` is None.

    Without escaping, loading a plan would replace `${NAME}` with a variable from splitbrain's own environment. `fill`
    reverses the escaping.
    """
    return REFERENCE.sub(lambda found: f"${{{{{found[1]}}}}}" if names is None or found[1] in names else found[0], text)


def check(value: Any, known: Collection[str], pattern: re.Pattern[str] = PLACEHOLDER) -> None:
    """Raises `UsageError` for an unknown placeholder in a JSON value, and ValueError for an unknown encoding."""
    for _, text in strings_in(value):
        for found in pattern.finditer(text):
            if (name := found[1]) not in known and not name.startswith(LISTS):
                raise UsageError(
                    f"unknown placeholder {{{name}}}: {did_you_mean(name, known)}expected one of {listed(known)}"
                )
            if found.lastindex == 2:
                encodings.check(found[2])


def strings_in(value: Any, location: Location = ()) -> Iterator[tuple[Location, str]]:
    """Yields each string in a JSON value, with its location. Keys are not included."""
    if isinstance(value, str):
        yield location, value
    elif isinstance(value, Mapping | list | tuple):
        for key, inner in value.items() if isinstance(value, Mapping) else enumerate(value):
            yield from strings_in(inner, (*location, key))


def lists_in(value: Any) -> Iterator[tuple[Location, str]]:
    """Yields the location and the name of each placeholder such as `{lists.etcd}` in a JSON value."""
    for location, text in strings_in(value):
        names = (name for name in PLACEHOLDER.findall(text) if name.startswith(LISTS))
        yield from ((location, name.removeprefix(LISTS)) for name in names)


def fill(text: str, values: Mapping[str, Any]) -> str:
    """Replaces the placeholders that have an entry in `values`, and leaves the others unchanged."""
    filled = _ESCAPED.sub(r"${\1}", PLACEHOLDER.sub(lambda found: str(values.get(found[1], found[0])), text))
    return filled.replace(LITERAL_BRACE, "{")


def fill_request(text: str, values: Mapping[str, Any]) -> str:
    """Replaces the placeholders in a request's path, header or body, applying any encoding that a placeholder names."""
    return IN_REQUEST.sub(lambda found: str(_value(found, values)), text).replace(LITERAL_BRACE, "{")


def _value(found: re.Match[str], values: Mapping[str, Any]) -> Any:
    name, encoding = found.groups()
    if name not in values:
        return found[0]
    return encodings.encode(values[name], encoding) if encoding else values[name]


def fill_json(value: Any, values: Mapping[str, Any]) -> Any:
    """Replaces the placeholders in every string of a JSON value, including the keys.

    A string that consists of a single placeholder is replaced by the placeholder's value, which keeps its JSON type.
    """
    if isinstance(value, str):
        alone = IN_REQUEST.fullmatch(value)
        return _value(alone, values) if alone else fill_request(value, values)
    if isinstance(value, Mapping):
        return {_filled_key(name, values): fill_json(inner, values) for name, inner in value.items()}
    return [fill_json(inner, values) for inner in value] if isinstance(value, list | tuple) else value


def _filled_key(name: Any, values: Mapping[str, Any]) -> Any:
    return fill_request(name, values) if isinstance(name, str) else name
