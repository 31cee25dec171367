"""Places in JSON values. A place is a dotted path, such as `data.tags.0`; the empty place is the value itself."""

from __future__ import annotations

from typing import Any

LAST = "last"
"""The step to the last element of an array."""

_DEPTH_MAX = 6
"""Identifiers and fields are near the top of a response. The limit also bounds the recursion."""


def at(value: Any, place: str) -> Any:
    """Returns the part of `value` at `place`. A missing part is None, like a null."""
    for step in place.split(".") if place else ():
        if isinstance(value, dict):
            value = value.get(step)
        elif isinstance(value, list) and value and step == LAST:
            value = value[-1]
        elif isinstance(value, list) and step.isdecimal() and int(step) < len(value):
            value = value[int(step)]
        else:
            return None
    return value


def scalars(value: Any, place: str = "") -> dict[str, Any]:
    """Returns the scalars in `value` by place. `place` is the place of `value` itself."""
    if not isinstance(value, dict | list):
        return {place: value}
    found: dict[str, Any] = {}
    if place.count(".") < _DEPTH_MAX:
        for step, part in value.items() if isinstance(value, dict) else enumerate(value):
            if "." not in str(step):
                found |= scalars(part, joined(place, str(step)))
    return found


def joined(*places: str) -> str:
    return ".".join(place for place in places if place)


def nested(place: str, value: Any) -> Any:
    """Returns an object that has nothing but `value` at `place`."""
    for step in reversed(place.split(".") if place else ()):
        value = {step: value}
    return value


def merged(base: Any, changes: Any) -> Any:
    """Returns `base` with `changes`. Objects are merged field by field, and other values are replaced."""
    if not isinstance(base, dict) or not isinstance(changes, dict):
        return changes
    return base | {name: merged(base.get(name), change) for name, change in changes.items()}
