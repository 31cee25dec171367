"""Reads histories written by Maelstrom and by etcd's robustness tests.

This module finds the model and the consistency level of such a history, and translates the operations for splitbrain's
checkers.
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

from splitbrain.harness import _core
from splitbrain.harness.contracts.checker import Budget, Checker, Result
from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.contracts.history import History

WORKLOADS: Mapping[str, str] = {
    "echo": "echo",
    "unique-ids": "unique-ids",
    "broadcast": "set-full",
    "g-set": "set-full",
    "g-counter": "counter-final",
    "pn-counter": "counter-final",
    "kafka": "log",
    "lin-kv": "cas-register",
    "txn-list-append": "list-append",
    "txn-rw-register": "rw-register",
    "etcd-robustness": "cas-register",
}
"""The model for each Maelstrom workload and for etcd's robustness tests."""


@dataclass(frozen=True, slots=True)
class StoredTest:
    """The description of a Maelstrom or etcd test: its workload, and the isolation levels of its transactions."""

    workload: str
    levels: tuple[str, ...]

    @classmethod
    def of(cls, path: Path) -> StoredTest | None:
        """Returns the test that produced the history at `path`. Returns None for an unknown test or workload."""
        settings = json.loads(_core.describe_history(str(path)) or "{}", parse_int=str)
        workload = settings.get("workload") if isinstance(settings, dict) else None
        if not isinstance(workload, str) or workload not in WORKLOADS:
            return None
        levels = settings.get("consistency-models") if workload.startswith("txn-") else None
        return cls(workload, tuple(map(str, levels)) if isinstance(levels, list) else ())

    def level(self) -> str | None:
        """Returns the test's isolation level, or None. Raises `UsageError` if the test has several levels."""
        if len(self.levels) > 1:
            raise UsageError(f"the test was checked against {' and '.join(self.levels)}: choose one with --level")
        return next(iter(self.levels), None)


@dataclass(frozen=True, slots=True)
class Translating:
    """A checker wrapper that converts Maelstrom's `broadcast` and `echo` operations for a set or echo checker."""

    checker: Checker

    def check(self, history: History, *, budget: Budget) -> Result:
        """Translates the history and checks it. The translation preserves the indices of the events."""
        core = history.core.translated()
        return self.checker.check(history if core is None else History(core), budget=budget)
