"""What a client can record about a reply, beyond the outcome of its operation."""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping
from types import MappingProxyType
from typing import TYPE_CHECKING, Any

from splitbrain.harness.contracts._plugin_view import PluginView
from splitbrain.harness.contracts.operation import Operation

if TYPE_CHECKING:
    from splitbrain.harness.contracts.history import History

WRONG_ANSWER = "wrong-answer"
"""The `type` of the error that `WrongAnswer` records, and of the resulting anomaly."""

RIVAL = "rival"
"""The field of a wrong answer's error with the index of another operation that belongs to the proof."""

UNACKNOWLEDGED = "unacknowledged"
"""The field of an indeterminate dequeue's error that is true if the broker must deliver the message again."""


class OfClient(PluginView):
    """The optional attributes of a client."""

    server: str | None = None
    """The node to which the client has sent its latest operation. By default, that is the client's own node."""

    timeout_details: Mapping[str, Any] = MappingProxyType({})
    """Further fields for the error of the current operation, if it times out now. Only for asynchronous clients."""

    partial_completion: Operation | None = None
    """Its latest invocation, with a `value` that holds what the client has learned so far. The history records that
    value if the operation fails, is indeterminate or times out. Only for asynchronous clients."""


def rows_with_error(history: History, field: str, matches: Callable[[Mapping[str, Any]], bool]) -> list[int]:
    """Returns the rows of the clients' completions whose error is an object with `field` that `matches`.

    Each distinct error is parsed only once.
    """
    column, texts = history.core.codes("error")
    errors = {code: json.loads(text) for code, text in enumerate(texts) if field in text}
    codes = {code for code, error in errors.items() if isinstance(error, dict) and matches(error)}
    if not codes:
        return []
    processes = history.column("process")
    return [row for row, code in enumerate(memoryview(column)) if code in codes and processes[row] >= 0]
