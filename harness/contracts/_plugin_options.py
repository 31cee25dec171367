"""Spells the options of a plugin as its factory declares them."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

from splitbrain.harness.contracts._spelling import spelled, with_spelled_keys
from splitbrain.harness.contracts.option_signatures import Kind, options_of


def spelled_options(factory: Callable[..., Any], options: Mapping[str, Any]) -> dict[str, Any]:
    """Returns the options with the declared spelling of their names, and of the names in their values.

    Raises `UsageError` if an option is given in two spellings.
    """
    kinds = {option.name: option.kind for option in options_of(factory)}
    return {name: _spelled_value(value, kinds.get(name)) for name, value in with_spelled_keys(options, kinds).items()}


def _spelled_value(value: Any, kind: Kind | None) -> Any:
    if not (words := kind.words() if kind else ()):
        return value
    return [spelled(item, words) for item in value] if isinstance(value, list) else spelled(value, words)
