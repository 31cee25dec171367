"""Incremental linearizability checking of registers during a run.

The algorithm is in `core/checkers/src/register/online.rs`. Only the operations that can still affect the verdict are
kept in memory. The algorithm detects that a key has a violation, but builds no counterexample. The batch checker, which
reads the whole history, then builds a counterexample and confirms the violation by brute force. Incremental and batch
checking therefore report the same anomalies.
"""

import time
from collections.abc import Callable
from typing import Literal

from splitbrain.checkers.common.core_results import linearizable, refusal
from splitbrain.checkers.common.prefixes import PrefixStream
from splitbrain.harness import native
from splitbrain.harness.contracts.checker import Anomaly, Budget, Checker, Result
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
        self._refused = False
        self._seconds = 0.0

    @property
    def ops(self) -> int:
        """The number of operations checked so far. A key's operations are not counted if its check was deferred.

        Deferred keys are checked at the end of the run.
        """
        keys = self._core.keys()
        return sum(ops for _, ops, standing in keys if standing != "unknown")

    def feed(self, batch: History) -> Anomaly | None:
        """Checks a batch of new events. Returns the run's first violation when it is detected, and otherwise None."""
        began = time.monotonic()
        try:
            broken = self._core.feed(batch.core)
        except native.MalformedHistory as malformed:
            self._refused = True
            raise refusal(malformed) from None
        finally:
            self._seconds += time.monotonic() - began
        if self._found:
            return None
        anomaly = None if broken is None else self._proved(broken[0])
        if anomaly is None and self._core.has_mismatch():
            anomaly = self._prefixes.feed(batch)
        self._found = anomaly is not None
        return anomaly

    def finish(self, *, budget: Budget | None = None) -> Result:
        """Returns the final result. Checks the whole history again unless every key has been proved linearizable."""
        history = None
        if not self._refused:
            began = time.monotonic()
            keys = self._core.keys()
            self._seconds += time.monotonic() - began
            history = self._so_far()
            is_judged = history.is_answered and not history.problems(limit=1)
            if keys and is_judged and all(standing == "linearizable" for _, _, standing in keys):
                ops = {key: ops for key, ops, _ in keys}
                return linearizable(ops, str(self._checker.model), seconds=self._seconds)
        return self._checker.check(history or self._so_far(), budget=budget or Budget())

    @property
    def remembered(self) -> int:
        """The number of operations, values and groups of values held in memory."""
        return self._core.remembered()

    def _proved(self, key: str | None) -> Anomaly | None:
        history = self._so_far()
        result = self._checker.check(history if key is None else history.for_key(key), budget=Budget())
        return next(iter(result.anomalies), None)  # an unconfirmed violation is left to the final check
