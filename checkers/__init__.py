"""Checkers that judge histories. To check a history from Python, import `History` and `check`:

    >>> from splitbrain import History, check
    >>> result = check(History.read("history.edn"), "cas-register")        # doctest: +SKIP
    >>> result.verdict, result.why                                         # doctest: +SKIP

Each module describes the anomalies that its checker finds and the operations that the checker accepts.
"""

from typing import Any

from splitbrain.checkers.model import ILLEGAL, UNKNOWN, Model, Steps, Table
from splitbrain.harness.basics.errors import HistoryError, UsageError
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.checker import Anomaly, Budget, Result
from splitbrain.harness.history.history import History

__all__ = [
    "ILLEGAL",
    "UNKNOWN",
    "Anomaly",
    "Budget",
    "History",
    "HistoryError",
    "Model",
    "Result",
    "Steps",
    "Table",
    "UsageError",
    "Verdict",
    "check",
]


def check(
    history: History,
    model: str | Model,
    *,
    level: str | None = None,
    independent: bool | None = None,
    budget: Budget | None = None,
    **options: Any,
) -> Result:
    """Judges a history as `splitbrain check` does.

    `model` is a data type (`register`, `cas-register`, `multi-register`, `kv`, `set`, `counter`, `mutex`, `semaphore`,
    `queue`, `priority-queue`, `stack`), the name of a checker (`list-append`, `rw-register`, `set-full`, `bank`, ...),
    or your own `Model`. `level` is the consistency level: `linearizable` (the default), `sequential`, `causal`, ... for
    registers, or any of `checkers.levels.LEVELS` for transactions. `options` are passed to the checker, such as
    `failed_cas="assert"`.

    With `independent`, values are `[key, value]` tuples and each key is a separate object. By default, `independent` is
    true only if the values fit no other interpretation. `budget` defaults to 60 s and 4 GiB. If the budget is exceeded,
    the verdict is `inconclusive`.

    Raises `UsageError` for an unknown model, level or option, and `HistoryError` if the history does not fit `model`.
    """
    from splitbrain.harness.verdicts import models

    checker = models.checker_for(model, level, options)
    return checker.check(models.independent(history, model, independent), budget=budget or Budget())
