"""Finds the operations with a certain error. Each distinct error is parsed only once."""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from splitbrain.harness.contracts.history import History


def rows_with_error(history: History, field: str, matches: Callable[[Mapping[str, Any]], bool]) -> list[int]:
    """Returns the rows of the clients' completions whose error is an object with `field` that `matches`."""
    column, texts = history.core.codes("error")
    errors = {code: json.loads(text) for code, text in enumerate(texts) if field in text}
    codes = {code for code, error in errors.items() if isinstance(error, dict) and matches(error)}
    if not codes:
        return []
    processes = history.column("process")
    return [row for row, code in enumerate(memoryview(column)) if code in codes and processes[row] >= 0]
