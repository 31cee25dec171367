"""Generates templates of values for schemas: valid, unique where there is room, and with no outside address."""

from __future__ import annotations

import json
import math
from collections.abc import Callable, Iterator
from typing import Any

from splitbrain.workloads._api.description import patterns
from splitbrain.workloads._api.description.addresses import DOMAIN, address_for, confined
from splitbrain.workloads._api.description.schemas import Schema
from splitbrain.workloads._api.description.words import words
from splitbrain.workloads._api.learned import templates

TEXT = "sb<n>"
VALUES_MAX = 1000
"""The most values in one body. References can make the smallest valid body exponentially large."""

_DEPTH_MAX = 8
_SAMPLE_NUMBER = 731_942
_EXAMPLE_CHARS_MAX = 2000
_UUID = "00000000-0000-4000-8000-abcdef<n>"
_INSTANT = "2099-01-01T00:00:00Z"
_BASE64 = "c2Jf"
_BY_FORMAT = {
    "date-time": _INSTANT,
    "date": "2099-01-01",
    "time": "00:00:00Z",
    "duration": "PT1H",
    "byte": _BASE64,
    "base64": _BASE64,
    "int32": "<n>",
    "int64": "<n>",
    "decimal": "<n>",
    "password": "Sb-<n>-long-enough",
    **dict.fromkeys(("uuid", "uuid4", "guid"), _UUID),
}
_BY_WORD = {
    "password": _BY_FORMAT["password"],
    "color": "#<n>",
    "colour": "#<n>",
    "uuid": _UUID,
    "base64": _BASE64,
    "timezone": "UTC",
    "cron": "0 0 1 1 *",
    "phone": "+12025550100",
    "locale": "en",
    "currency": "USD",
}
_OTHER_TEXTS = ("<letters>", "SB<n>", f"sb<n>.{DOMAIN}.", _BASE64, "/sb<n>", "{}")
"""Common kinds of text, for a field whose first value the server refuses."""


class TooLarge(Exception):
    """The smallest valid value has more than `VALUES_MAX` parts."""


References = Callable[[str], list[str]]
"""Returns placeholders for the items that a field with the given name may refer to."""


class Values:
    """Generates templates. Raises `TooLarge`."""

    def __init__(self, references: References = lambda name: []) -> None:
        self._references = references
        self._count = 0

    def simplest(self, schema: Schema, name: str = "") -> Any:
        """Returns the smallest value. An object has its required fields, and those whose default is an address."""
        self._count = 0
        return self._first(schema, name, 0)

    def alternatives(self, schema: Schema, name: str) -> list[Any]:
        """Returns values to try for a field that the server asks for or refuses, the likeliest first."""
        self._count = 0
        values = list(self._candidates(schema, name, 0))
        if schema.type == "array":
            elements = self._candidates(schema.items, name, 1)
            values = [*_examples(schema, name), *([element] for element in elements), *values]
        return list({json.dumps(value): value for value in values}.values())

    def _first(self, schema: Schema, name: str, depth: int) -> Any:
        self._count += 1
        if self._count > VALUES_MAX:
            raise TooLarge
        return next(self._candidates(schema, name, depth))

    def _candidates(self, schema: Schema, name: str, depth: int) -> Iterator[Any]:
        if schema.choices:
            default = schema.get("default")
            yield from (confined(choice) for choice in sorted(schema.choices, key=lambda choice: choice != default))
            return
        if schema.type == "object":
            yield self._object(schema, depth)
        elif schema.type == "array":
            count = min(int(schema.number("minItems") or 0), VALUES_MAX) if depth < _DEPTH_MAX else 0
            yield self._elements(schema, name, count, depth)
        elif schema.type == "boolean":
            yield from (False, True)
        else:
            yield from self._scalars(schema, name)
        yield from _examples(schema, name)
        if schema.type in ("string", "") and not address_for(name, schema.text("format")):
            yield from ("json", "application/json") if words(name)[-1:] in (["type"], ["format"]) else _OTHER_TEXTS

    def _scalars(self, schema: Schema, name: str) -> list[Any]:
        """A field such as `tag_name` more often names a new thing than an existing one, unlike `tag_id`."""
        if schema.type in ("integer", "number"):
            is_own_id = name == "id" and _limit(schema, "maximum", math.inf) > templates.NUMBERS[-1]
            return [*self._references(name), "<integer>" if is_own_id else number(schema)]
        if words(name)[-1:] in (["id"], ["uid"], ["uuid"]) or schema.text("format").startswith("uuid"):
            return [*self._references(name), text(schema, name)]
        return [text(schema, name), *self._references(name)]

    def _object(self, schema: Schema, depth: int) -> dict[str, Any]:
        if depth >= _DEPTH_MAX:
            return {}
        required = {name: self._first(schema.property_named(name), name, depth + 1) for name in schema.required}
        return confined_defaults(schema) | required

    def _elements(self, schema: Schema, name: str, count: int, depth: int) -> list[Any]:
        elements = [self._first(schema.items, name, depth + 1) for _ in range(count)]
        if count < 2 or schema.get("uniqueItems") is not True:
            return elements
        if schema.items.choices:
            return [confined(choice) for choice in schema.items.choices[:count]]
        return [_varied(element, position) for position, element in enumerate(elements)]


def _varied(element: Any, position: int) -> Any:
    if isinstance(element, str):
        return element.replace("sb<n>", f"sb<n>x{position}")
    return element + position if isinstance(element, int | float) else element


def _examples(schema: Schema, name: str) -> list[Any]:
    if address_for(name, schema.text("format")) and schema.type != "object":
        return []
    return [confined(example) for example in schema.examples if len(json.dumps(example)) <= _EXAMPLE_CHARS_MAX]


def confined_defaults(schema: Schema) -> dict[str, Any]:
    """Returns the fields that must be sent because the server would otherwise use an outside address."""
    found = {}
    for name, part in schema.properties.items():
        default = part.get("default")
        if default and len(json.dumps(default)) <= _EXAMPLE_CHARS_MAX and confined(default, name) != default:
            found[name] = confined(default, name)
    return found


def number(schema: Schema) -> int | float:
    """Returns 1, or the nearest number that the schema allows."""
    step = abs(schema.number("multipleOf") or 1)
    lowest, highest = _limit(schema, "minimum", -math.inf), _limit(schema, "maximum", math.inf)
    nearest = min(max(1, lowest), highest)
    steps = nearest / step
    if math.isfinite(steps):
        for multiple in (math.ceil(steps) * step, math.floor(steps) * step):
            if lowest <= multiple <= highest:
                return int(multiple) if multiple == int(multiple) else float(multiple)
    middle = lowest / 2 + highest / 2
    return middle if math.isfinite(middle) else 1


def _limit(schema: Schema, keyword: str, unlimited: float) -> float:
    """Returns an inclusive limit. OpenAPI 3.1 gives an exclusive one as a number, and earlier versions as a flag."""
    exclusive = f"exclusive{keyword.title()}"
    if schema.number(exclusive) is not None:
        return math.nextafter(schema.number(exclusive), -unlimited)
    if schema.number(keyword) is None:
        return unlimited
    limit = float(schema.number(keyword))
    return math.nextafter(limit, -unlimited) if schema.get(exclusive) is True else limit


def text(schema: Schema, name: str) -> str:
    """Returns the template of a string."""
    format_name = schema.text("format").lower()
    if format_name in _BY_FORMAT and format_name != "password":
        return _BY_FORMAT[format_name]
    if address := address_for(name, format_name):
        return address
    shortest = min(int(schema.number("minLength") or 0), patterns.LENGTH_MAX)
    longest = schema.number("maxLength")
    longest = patterns.LENGTH_MAX if longest is None else int(longest)
    if pattern := schema.text("pattern"):
        matching = patterns.matching(pattern, shortest, longest)
        if matching and not templates.is_unique(matching) and not pattern.endswith("$"):
            matching = patterns.matching(f"(?:{pattern})[a-z]*", shortest, longest)
        if matching:
            return templates.generalized(confined(_sample(matching)), _SAMPLE_NUMBER)
    known = [_BY_WORD[word] for word in words(format_name) + words(name)[-1:] if word in _BY_WORD]
    for template in (*known, TEXT, "<letters>"):
        if _length(template) <= longest:
            return template + "x" * (shortest - _length(template))
    return "x" * max(shortest, min(longest, 1))


def _sample(template: str) -> str:
    return templates.PLACEHOLDER.sub(
        lambda found: str(templates.spelled(found["number"] or "n", _SAMPLE_NUMBER)), template
    )


def _length(template: str) -> int:
    return len(_sample(template))
