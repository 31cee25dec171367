"""Incremental checking that reruns a fast checker on growing prefixes of a history.

Some violations, such as a duplicate identifier or a transaction cycle, cannot be undone by later events. A prefix of
the history is enough to prove such a violation. The prefix is rechecked whenever the history has grown by an eighth. In
total, this costs about as much as nine checks of the whole history. The history can grow by up to an eighth before a
violation is reported. Anomalies that later events could explain, such as a missing element that a later read returns,
are left to the final check.
"""

from collections.abc import Callable, Collection

from splitbrain.harness.contracts.checker import Anomaly, Budget, Checker
from splitbrain.harness.history.history import History
from splitbrain.harness.history.operation import Type

GROWTH = 8
"""Sets how often the history is rechecked. For example, 8 means each time the history has grown by one eighth."""

EVENTS_MIN = 1_000
"""Minimum number of new events between two checks."""


class PrefixStream:
    """A `Stream` that checks a live run by repeatedly checking the history recorded so far.

    `Stream` is defined in `harness.observers.live_checks`.

    `final` lists the anomaly kinds that later events cannot undo. If `final` is None, every anomaly is reported early.
    `budget` limits each check of a prefix. Whether a run is stopped must not depend on machine load. Therefore, pass a
    budget only if the checker limits its number of steps as well as its time.
    """

    def __init__(
        self,
        checker: Checker,
        final: Collection[str] | None,
        so_far: Callable[[], History],
        budget: Budget | None = None,
    ) -> None:
        self._checker = checker
        self._final = None if final is None else frozenset(final)
        self._so_far = so_far
        self._budget = budget or Budget()
        self._events = 0
        self._ops = 0
        self._due = EVENTS_MIN
        self._found = False

    @property
    def ops(self) -> int:
        """The number of operations in the most recently checked prefix."""
        return self._ops

    def feed(self, batch: History) -> Anomaly | None:
        """Takes a batch of new events, and rechecks the history if it has grown enough.

        Returns the first anomaly that later events cannot undo, or None.
        """
        self._events += len(batch)
        if self._found or self._events < self._due:
            return None
        self._due = self._events + max(EVENTS_MIN, self._events // GROWTH)
        beginning = self._so_far()
        result = self._checker.check(beginning, budget=self._budget)
        self._ops = _ops(beginning)
        final = next((one for one in result.anomalies if self._final is None or one.type in self._final), None)
        self._found = final is not None
        return final


def _ops(history: History) -> int:
    kinds = zip(history.types(), history.column("process"), strict=True)
    return sum(kind == Type.INVOKE and process >= 0 for kind, process in kinds)
