"""Validation of plugin options. Each function returns a valid value or raises `UsageError`.

Options come from YAML or the command line and may be any JSON-like value. `"5"` and `1e3` are accepted as numbers, but
`True` is not.
"""

from __future__ import annotations

import math
from collections.abc import Collection, Mapping
from typing import Any

from splitbrain.harness.contracts._spelling import spelled
from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.contracts.option_signatures import misfit as misfit
from splitbrain.harness.contracts.scalars import Numeral
from splitbrain.harness.contracts.units import duration_s, number_in


def duration(owner: str, name: str, value: Any, *, min_s: float, max_s: float) -> float:
    """Returns a duration in seconds, given a number or a string such as `500ms`."""
    try:
        seconds = duration_s(value)
    except UsageError as problem:
        raise UsageError(f"{owner}: {name}: {problem}") from None
    if not min_s <= seconds <= max_s:
        raise UsageError(f"{owner}: {name} must be between {min_s:g} s and {max_s:g} s, not {value!r}")
    return seconds


def interval(owner: str, value: Any) -> float:
    """Validates a nemesis's `interval` option (10 ms to one week), and returns the interval in seconds."""
    return duration(owner, "interval", value, min_s=0.01, max_s=7 * 86_400)


def integer(owner: str, name: str, value: Any, *, min: int, max: int) -> int:
    """Returns an integer between `min` and `max`."""
    value = _number(value)
    if isinstance(value, bool) or not isinstance(value, int) or not min <= value <= max:
        raise UsageError(f"{owner}: {name} must be an integer from {min:,} to {max:,}, not {value!r}")
    return value


def number(owner: str, name: str, value: Any, *, min: float, max: float) -> float:
    """Returns a finite number between `min` and `max`."""
    value = _number(value)
    fits = isinstance(value, int | float) and not isinstance(value, bool) and math.isfinite(value)
    if not fits or not min <= value <= max:
        raise UsageError(f"{owner}: {name} must be a number from {min:g} to {max:g}, not {value!r}")
    return float(value)


def flag(owner: str, name: str, value: Any) -> bool:
    if not isinstance(value, bool):
        raise UsageError(f"{owner}: {name} must be true or false, not {value!r}")
    return value


def chance(owner: str, name: str, value: Any) -> float:
    """Returns a probability above 0 and at most 1, given a number or a string such as `20%`."""
    share = _number(value)
    if isinstance(share, str) and (percent := number_in(share.rstrip().removesuffix("%"))) is not None:
        share = percent / 100
    fits = isinstance(share, int | float) and not isinstance(share, bool) and 0 < share <= 1
    if not fits:
        raise UsageError(f"{owner}: {name} must be a probability above 0 and at most 1 (100%), not {value!r}")
    return float(share)


def choices(owner: str, name: str, value: Any, allowed: Collection[str]) -> tuple[str, ...]:
    """Returns one or more names from `allowed`, given a single name or a list."""
    raw = [value] if isinstance(value, str) else value
    if not isinstance(raw, list | tuple) or not raw or not all(spelled(item, allowed) in allowed for item in raw):
        raise UsageError(f"{owner}: {name} must be one or more of {', '.join(allowed)}, not {value!r}")
    return tuple(spelled(item, allowed) for item in raw)


def weights(owner: str, name: str, value: Any, allowed: Collection[str]) -> dict[str, int]:
    """Returns integer weights such as `{"read": 5, "write": 4}`, in the order of `allowed`. At least one weight must be
    positive."""
    if not isinstance(value, Mapping) or not value or not all(key in allowed for key in value):
        raise UsageError(f"{owner}: {name} must assign weights to one or more of {', '.join(allowed)}, not {value!r}")
    shares = {key: integer(owner, f"{name}.{key}", value.get(key, 0), min=0, max=1_000_000) for key in allowed}
    if not any(shares.values()):
        raise UsageError(f"{owner}: {name} must have at least one positive weight, not {value!r}")
    return shares


def _number(value: Any) -> Any:
    """Parses a numeric string. Returns any other value unchanged."""
    spelled = number_in(str(value)) if isinstance(value, str | Numeral) else None
    return value if spelled is None else spelled
