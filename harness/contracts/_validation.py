"""What the Pydantic models of users' files have in common."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Annotated, Any

from pydantic import BaseModel, BeforeValidator, ConfigDict, PlainSerializer

from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.contracts.units import duration_s, format_duration


class Strict(BaseModel):
    """An immutable model that rejects unknown fields."""

    model_config = ConfigDict(frozen=True, extra="forbid")


def read_by(parse: Callable[[object], Any]) -> BeforeValidator:
    """Returns a validator that parses a field, and reports a `UsageError` as an error of that field."""

    def read(value: object) -> Any:
        try:
            return parse(value)
        except UsageError as problem:
            raise ValueError(str(problem)) from None

    return BeforeValidator(read)


Duration = Annotated[float, read_by(duration_s), PlainSerializer(format_duration)]
"""A duration in seconds, which is written as `500ms`, for example."""


def with_command(raw: object) -> object:
    """Expands the short form of an entry, which is only its command."""
    return raw if isinstance(raw, Mapping) else {"command": raw}


def as_list(raw: Any) -> list[Any]:
    """Expands the short form of a list, which is its only item."""
    return raw if isinstance(raw, list) else [raw]
