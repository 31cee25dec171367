"""Incremental linearizability checking of registers during a run.

The algorithm is in `core/checkers/src/register/online.rs`. Only the operations that can still affect the verdict are
kept in memory. The algorithm detects that a key has a violation, but builds no counterexample. The batch checker, which
reads the whole history, then builds a counterexample and confirms the violation by brute force. Incremental and batch
checking therefore report the same anomalies.
"""

from collections.abc import Callable
from typing import Literal

from splitbrain.checkers.common.core_results import refusal
from splitbrain.checkers.common.prefixes import PrefixStream
from splitbrain.harness import native
from splitbrain.harness.contracts.checker import Anomaly, Budget, Checker
from splitbrain.harness.history.history import History


class RegisterChecker(Checker):
    """The checker that a `RegisterStream` uses for whole histories.

    This checker supplies the stream's options, and confirms each violation that the stream finds.
    """

    model: object
    initial: str
    failed_cas: Literal["drop", "assert"]


class RegisterStream:
    """An incremental checker for registers, implementing `harness.contracts.checker.Stream`.

    If the same value is written to a key twice, that key is checked only at the end of the run. Refusals that
    report no value cannot be placed event by event, so they are checked on growing prefixes of the history.
    """

    def __init__(self, checker: RegisterChecker, so_far: Callable[[], History]) -> None:
        self._checker = checker
        self._so_far = so_far
        self._core = native.RegisterStream(
            initial=checker.initial, has_cas=checker.model == "cas-register", failed_cas=checker.failed_cas
        )
        self._prefixes = PrefixStream(checker, None, so_far, Budget(seconds=0.0))
        self._found = False

    @property
    def ops(self) -> int:
        """The number of operations checked so far. A key's operations are not counted if its check was deferred.

        Deferred keys are checked at the end of the run.
        """
        keys = self._core.keys()
        return sum(ops for _, ops, standing in keys if standing != "unknown")

    def feed(self, batch: History) -> Anomaly | None:
        """Checks a batch of new events. Returns the run's first violation when it is detected, and otherwise None."""
        try:
            broken = self._core.feed(batch.core)
        except native.MalformedHistory as malformed:
            raise refusal(malformed) from None
        if self._found:
            return None
        anomaly = None if broken is None else self._proved(broken[0])
        if anomaly is None and self._core.has_mismatch():
            anomaly = self._prefixes.feed(batch)
        self._found = anomaly is not None
        return anomaly

    @property
    def remembered(self) -> int:
        """The number of operations, values and groups of values held in memory."""
        return self._core.remembered()

    def _proved(self, key: str | None) -> Anomaly | None:
        history = self._so_far()
        result = self._checker.check(history if key is None else history.for_key(key), budget=Budget())
        return next(iter(result.anomalies), None)  # an unconfirmed violation is left to the final check
