"""Chooses the fields that an experiment tries to update, and their new values."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from dataclasses import dataclass
from itertools import islice
from typing import Any

from splitbrain.workloads._api.description.addresses import confined
from splitbrain.workloads._api.description.schemas import Schema
from splitbrain.workloads._api.description.values import number
from splitbrain.workloads._api.description.words import words
from splitbrain.workloads._api.learned import places, templates
from splitbrain.workloads._api.learning import fields

_OTHERS_MAX = 3
_PROSE = {"description", "body", "note", "comment", "content", "summary", "text", "message", "value"}
_BEHAVIOUR = {
    *("active", "enable", "enabled", "disable", "disabled", "paused", "suspended", "locked", "prohibit", "login"),
    *("archive", "archived", "closed", "deleted", "hidden", "visible", "draft", "published", "default", "admin"),
    *("state", "status", "type", "kind", "id", "version", "revision", "position", "order", "index", "port"),
    *("ttl", "expire", "expiry", "at", "time", "timestamp", "modified", "replica", "size"),
}
"""Words of numbers, flags and choices that change how an item behaves, or that the server changes too."""


@dataclass(frozen=True)
class Change:
    place: str
    value: Any
    """A template with the unique number, or a constant that differs from the field's value."""
    shown_at: str | None
    """The place in a read with the same name, if there is one."""


def changes(schema: Schema, read: Any, identifying: Collection[str]) -> Iterator[Change]:
    """Yields changes for the item that `read` shows, except to the fields named in `identifying`.

    Texts that the read shows come first. A read may leave out an empty text, so the other texts are tried too.
    """
    shallowest_last = sorted(places.scalars(read), key=lambda place: -place.count("."))
    shown = {fields.leaf(place): place for place in shallowest_last if place.count(".") < 2}
    texts = [
        Change(place, text, shown.get(fields.leaf(place)))
        for place, text in fields.texts(schema).items()
        if fields.leaf(place) not in identifying
    ]
    texts.sort(key=lambda change: not _PROSE & set(words(fields.leaf(change.place))[-1:]))
    yield from (change for change in texts if change.shown_at)
    yield from islice(_others(schema, read, shown, identifying), _OTHERS_MAX)
    yield from (change for change in texts if not change.shown_at)


def _others(schema: Schema, read: Any, shown: dict[str, str], identifying: Collection[str]) -> Iterator[Change]:
    """A field with a short name, such as `private`, is less likely to depend on another setting."""
    for place, part in sorted(fields.fields(schema), key=lambda field: len(words(field[0]))):
        name = fields.leaf(place)
        if name in shown and name not in identifying and not _BEHAVIOUR & set(words(name)):
            current = places.at(read, shown[name])
            for value in _values(part):
                if value != current and isinstance(value, str | int):
                    yield Change(place, value, shown[name])
                    break


def _values(schema: Schema) -> list[Any]:
    if schema.choices:
        return [choice for choice in schema.choices if choice and confined(choice) == choice]
    if schema.type == "boolean":
        return [True, False]
    if schema.type not in ("integer", "number"):
        return []
    maximum = schema.number("maximum")
    return ["<integer>"] if maximum is None or maximum > templates.NUMBERS[-1] else [int(maximum), number(schema)]
