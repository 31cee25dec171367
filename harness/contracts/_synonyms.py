"""The output says "fault" and "claim", so the fields `nemeses`, `expect` and `claims` also answer to those words."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any, get_origin

from splitbrain.harness.contracts.errors import UsageError

SYNONYMS: Mapping[str, tuple[str, ...]] = {
    "nemeses": ("faults", "fault", "nemesis"),
    "expect": ("claims", "claim"),
    "claims": ("claim", "expect"),
}
"""The other names of a field. A name that is itself a field keeps its meaning."""

_NUMBERED = re.compile(r".*-\d+")


def field_meant(key: Any, written: Mapping[Any, Any], fields: Mapping[str, Any]) -> str | None:
    """Returns the field for which a key of `written` is a synonym, if any. `fields` has the type of each field."""
    if key in fields and (key != "faults" or _selects_fault_ids(written)):
        return None
    return next((field for field, synonyms in SYNONYMS.items() if field in fields and key in synonyms), None)


def as_value_of(field: str, value: Any, fields: Mapping[str, Any]) -> Any:
    """Returns the value of a synonym as its field expects it. A word such as `fault` invites a single item."""
    is_list = field != "expect" or get_origin(fields[field]) is list  # a claim has one expectation, a plan several
    return [value] if is_list and not isinstance(value, list | tuple) else value


def without_synonyms(written: Mapping[str, Any], fields: Mapping[str, Any]) -> dict[str, Any]:
    """Returns a mapping with the fields' own names. Raises `UsageError` if it has a field under two names."""
    keys: dict[str, str] = {}
    values: dict[str, Any] = {}
    for key, value in written.items():
        field = field_meant(key, written, fields)
        if (first := keys.setdefault(field or key, key)) != key:
            raise UsageError(f"{key!r} is given twice: it is the same key as {first!r}")
        values[field or key] = as_value_of(field, value, fields) if field else value
    return values


def _selects_fault_ids(written: Mapping[Any, Any]) -> bool:
    """Returns whether `faults` is the plan's own field, which lists IDs such as `partition-2`.

    A stored plan has an empty list there, beside its `nemeses`.
    """
    faults = written["faults"]
    items = faults if isinstance(faults, list | tuple) else [faults]
    if not items:
        return "nemeses" in written
    return any(isinstance(item, str) and _NUMBERED.fullmatch(item) for item in items)
