"""Keeps the options that were given to a target file, as in `{name: compose.yaml, variables: {BUILD: old}}`.

A plan holds the description that results from them. `verify` reads the file again, and needs the options themselves.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from splitbrain.harness.running.planning._secrets import secret_references as references

GIVEN = "given"
"""The target option that holds them. A run ignores it."""

_OPENING, _ESCAPED = "${", "$\\{"
"""A variable in an option is stored as plain text, so that a replay does not need its value."""


def kept(target: Mapping[str, Any], options: Mapping[str, Any]) -> dict[str, Any]:
    """Adds the options to the target that a file describes."""
    escaped = references.map_texts(options, lambda text: text.replace(_OPENING, _ESCAPED))
    return {**target, GIVEN: escaped} if options else dict(target)


def restored(target_options: Mapping[str, Any]) -> dict[str, Any]:
    """Reverses `kept`. A password that was withheld stays a reference."""
    return dict(references.map_texts(target_options.get(GIVEN, {}), lambda text: text.replace(_ESCAPED, _OPENING)))
