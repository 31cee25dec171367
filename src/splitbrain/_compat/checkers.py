"""The checkers of earlier releases, and their validation of options."""

from __future__ import annotations

from dataclasses import dataclass

from splitbrain._compat.constants import INT64_MAX
from splitbrain.harness.contracts.checker import Budget, Checker, Result
from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.contracts.history import History
from splitbrain.harness.judging._models.stored_tests import Translating


def whole(name: str, value: object) -> int:
    """Returns the value of an option if it is a 64-bit integer. Raises `UsageError` otherwise."""
    if isinstance(value, bool) or not isinstance(value, int) or abs(value) > INT64_MAX:
        raise UsageError(f"{name} must be a 64-bit integer, not {value!r}")
    return value


@dataclass(frozen=True, slots=True)
class MaelstromSet:
    """The `set-full` checker for Maelstrom's operations. That checker now has Maelstrom's rule for the last read."""

    full: Checker
    final: Checker
    always: bool

    def check(self, history: History, *, budget: Budget) -> Result:
        return Translating(self.full).check(history, budget=budget)
