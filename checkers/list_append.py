"""Isolation checking of transactions that append to lists and read them.

A read of a list reveals the order of its appends, and therefore the dependencies between transactions. For snapshot
isolation, the checker also searches for an order of the appends that no read returned. The algorithms are in
`core/checkers/src/txn` and are described in docs/checkers.md.
"""

import time
from collections.abc import Callable
from typing import TYPE_CHECKING, Annotated, Any

from splitbrain.checkers.common.core_results import refusal
from splitbrain.checkers.common.prefixes import PrefixStream
from splitbrain.checkers.common.values import json_text
from splitbrain.checkers.levels import UNSEEN, deciding
from splitbrain.checkers.transactions import LEVEL, answer, final, level_of
from splitbrain.harness import native
from splitbrain.harness.basics.options import Kind, Takes, declared
from splitbrain.harness.contracts.checker import Budget, Checker, Result

if TYPE_CHECKING:
    from splitbrain.harness.history.history import History

_LISTS = Kind(
    "a list, or a map of keys to lists",
    lambda value: (
        isinstance(value, list | tuple)
        or (isinstance(value, dict) and all(isinstance(one, list | tuple) for one in value.values()))
    ),
)


class ListAppend(Checker):
    """Isolation of list-append transactions: the history satisfies the given isolation level.

    No element may be appended to a key twice.

    Args:
        level: isolation level, such as `serializable`.
        initial: initial contents: a map of keys to lists, or one list for all keys.
    """

    @declared("list-append")
    def __init__(
        self,
        *,
        level: Annotated[str, Takes(LEVEL)] = "strict-serializable",
        initial: Annotated[Any, Takes(_LISTS)] = None,
    ) -> None:
        self.level = level_of("list-append", level)
        self.initial = json_text("list-append", initial or None)

    def check(self, history: History, *, budget: Budget) -> Result:
        """Checks the requested isolation level, and counts anomalies of all levels.

        `transactions.answer` documents `stats`.

        Raises `HistoryError` if the history is malformed or is not a list-append history.
        """
        began = time.monotonic()
        decide, order = deciding(self.level) or (None, "values")
        try:
            report = native.check_list_append(
                history.core,
                decide=decide,
                order=order,
                initial=self.initial,
                seconds=budget.seconds,
                memory_bytes=budget.memory_bytes,
            )
        except native.MalformedHistory as malformed:
            raise refusal(malformed) from None
        seconds = time.monotonic() - began
        return answer(report, model="list-append", level=self.level, seconds=seconds, unseen=UNSEEN)

    def stream(self, so_far: Callable[[], History]) -> PrefixStream | None:
        """Returns an incremental checker for a live run.

        Returns None if this isolation level has no anomaly that can be reported before the run ends.
        """
        kinds = final(self.level)
        return PrefixStream(self, kinds, so_far) if kinds else None
