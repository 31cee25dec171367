"""The type of a field that holds a duration, such as `500ms`."""

from __future__ import annotations

from typing import Annotated

from pydantic import BeforeValidator, PlainSerializer

from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.contracts.units import duration_s, format_duration


def _seconds(value: object) -> float:
    try:
        return duration_s(value)
    except UsageError as problem:
        raise ValueError(str(problem)) from None


Duration = Annotated[float, BeforeValidator(_seconds), PlainSerializer(format_duration)]
