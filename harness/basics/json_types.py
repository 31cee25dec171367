"""Types and annotations for the fields of documents.

Call the functions only in postponed annotations, as in `Annotated[int, default(0)]`. These are evaluated when the first
document is read, so a module that only writes documents does not import Pydantic.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any, Literal, TypeAlias

Json: TypeAlias = object
"""A JSON value whose form a plugin or a user decides. Unlike `Any`, it must be narrowed before it is used."""

JsonObject: TypeAlias = Mapping[str, Json]

VerdictName: TypeAlias = Literal["pass", "inconclusive", "error", "fail"]


def default(value: Json) -> object:
    """Marks a field that earlier releases did not write. Reading adds a copy of `value` if the field is absent."""
    from pydantic import Field

    return Field(default=value)


def between(least: float, most: float) -> object:
    """Limits a number."""
    from pydantic import Field

    return Field(ge=least, le=most)


def matching(pattern: str) -> object:
    """Limits a string."""
    from pydantic import Field

    return Field(pattern=pattern)


def checked_by(check: Callable[[Json], Json]) -> object:
    """Adds a check that precedes that of the type. It returns its argument, or raises ValueError with the reason."""
    from pydantic import BeforeValidator

    return BeforeValidator(check)


def omitted_if_none() -> object:
    """Marks a field of a model that is written only if it has a value."""
    from pydantic import Field

    return Field(exclude_if=lambda value: value is None)


def required_except(*later: str) -> Callable[[dict[str, Any]], None]:
    """Returns the `json_schema_extra` of a model that writes all fields. Earlier releases lacked the `later` ones."""
    return lambda schema: schema.update(required=[name for name in schema["properties"] if name not in later])


def declared_by(kind: str) -> object:
    """Marks an object whose class is in a higher layer, such as `impact.measuring.RunImpact`.

    Only the schema refers to that class. Whoever needs the object validates it, so damage to it costs nothing else.
    """
    from pydantic import WithJsonSchema

    return WithJsonSchema({"$declared_by": kind})
