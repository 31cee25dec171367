"""Separates the refusals that describe the state from those that do not, such as conflicts and outages."""

from __future__ import annotations

import json
from collections import defaultdict
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, NamedTuple

from splitbrain.checkers.requests import Request, requests
from splitbrain.harness.judging.answers import refused

if TYPE_CHECKING:
    from splitbrain.harness.contracts.history import History

STATE_CODES = (21, 22)
"""The codes `key-already-exists` and `precondition-failed` of the Maelstrom protocol, which the bundled stores use."""

ROW_EXISTS = {"type": "refused", "text": "a row with this key already exists"}
"""The error of an exclusive insert that found a row."""

UNREPORTED = object()
"""The current value of a refusal that reports none. None is a value: that of a free lock or a missing key."""


class Refusal(NamedTuple):
    """A failed operation whose error says that the state did not allow it."""

    request: Request
    error: Mapping[str, Any]

    @property
    def current(self) -> Any:
        return self.error.get("current", UNREPORTED)


@dataclass(slots=True)
class Usage:
    """All operations on one key, and the refusals among them, in the order of their invocations."""

    requests: list[Request] = field(default_factory=list)
    refusals: list[Refusal] = field(default_factory=list)

    def effective(self, f: str) -> list[Request]:
        """Returns the calls of `f` that took effect, or may have."""
        return [request for request in self.requests if request.f == f and not request.failed]

    def refused(self, f: str) -> list[Refusal]:
        return [refusal for refusal in self.refusals if refusal.request.f == f]


def usages(history: History) -> list[Usage]:
    """Returns the usage of each key that has a refusal. The history must be in real-time order."""
    column, texts = history.core.codes("error")
    errors = {code: error for code, error in enumerate(map(json.loads, texts)) if _describes_state(error)}
    if not errors:
        return []
    codes = memoryview(column)
    _, functions = history.core.codes("f")
    keys: dict[str | None, Usage] = defaultdict(Usage)
    for request in requests(history, *functions):
        usage = keys[request.key]
        usage.requests.append(request)
        if request.failed and codes[request.end] in errors:
            usage.refusals.append(Refusal(request, errors[codes[request.end]]))
    return [usage for usage in keys.values() if usage.refusals]


def _describes_state(error: Any) -> bool:
    if refused(error) or error == ROW_EXISTS:
        return True
    if not isinstance(error, Mapping) or "type" in error:  # a type names another system, which has its own codes
        return False
    return error.get("code") in STATE_CODES
