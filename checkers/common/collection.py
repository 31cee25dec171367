"""The base class of the collection checkers (sets, queues, logs and others), which run in the Rust core.

The class converts the core's report into a result. These checkers run without holding the GIL. All but `log` make one
pass, so they need no budget. An unknown `f` or a malformed value raises a `HistoryError` that names the event. Each key
is a separate object, and operations without a key share one object. A failed operation had no effect, and an
indeterminate operation may or may not have taken effect. An anomaly's `ops` are a minimal counterexample.
"""

import time
from collections.abc import Callable, Collection, Mapping
from typing import TYPE_CHECKING, Any, ClassVar

from splitbrain.checkers.common.core_results import refusal
from splitbrain.checkers.common.prefixes import PrefixStream
from splitbrain.checkers.common.unconfirmed import defect
from splitbrain.harness import native
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.checker import Anomaly, Budget, Checker, Result

if TYPE_CHECKING:
    from splitbrain.harness.history.history import History

ANOMALIES_MAX = 100
"""Maximum number of anomalies listed in a result. The statistics also count unlisted anomalies."""

REASONS_MAX = 3
"""Maximum number of keys named in the explanation of an inconclusive result."""


class CollectionChecker(Checker):
    """A checker implemented in the Rust core. Subclasses define `name`, `kinds`, `report` and `passed`."""

    name: ClassVar[str]
    kinds: ClassVar[tuple[str, ...]]
    final: ClassVar[Collection[str]] = ()
    """The anomaly kinds that can be reported during a run, because later events cannot undo them."""

    def report(self, history: History) -> native.CollectionReport:
        """Checks the history in the Rust core, and returns the core's report."""
        raise NotImplementedError(f"{self.name} does not implement report()")

    def passed(self, stats: Mapping[str, Any]) -> str:
        raise NotImplementedError(f"{self.name} does not implement passed()")

    def check(self, history: History, *, budget: Budget) -> Result:
        """Checks the history. Raises `HistoryError` if it is malformed. See `collected` and `report` for `stats`."""
        return collected(self.name, lambda: self.report(history), self.kinds, self.passed)

    def stream(self, so_far: Callable[[], History]) -> PrefixStream | None:
        """Returns an incremental checker for a live run, or None if no anomaly kind can be reported early."""
        return PrefixStream(self, self.final, so_far) if self.final else None


def collected(
    model: str,
    check: Callable[[], native.CollectionReport],
    kinds: tuple[str, ...],
    passed: Callable[[Mapping[str, Any]], str],
) -> Result:
    """Runs a check in the Rust core and converts the report into a result.

    `kinds` lists the anomaly kinds that the check can find, and `passed` explains a pass.

    `stats` has `keys`, `ops`, `seconds`, the counts in the report, and a count for every anomaly kind. Hyphens in the
    names of anomaly kinds become underscores. Raises `HistoryError`.
    """
    began = time.monotonic()
    try:
        report = check()
    except native.MalformedHistory as malformed:
        raise refusal(malformed) from None
    stats = _stats(report, kinds) | {"seconds": round(time.monotonic() - began, 6)}
    anomalies = [
        Anomaly(kind, message, tuple(events), key) for kind, key, message, events in report["findings"][:ANOMALIES_MAX]
    ]
    if anomalies:
        counts = ", ".join(f"{number:,} {kind}" for kind, number in report["found"].items())
        why = f"{counts}; {_sentence(anomalies[0])}"
        if report["unconfirmed"]:
            why = f"{why}; {defect(report['unconfirmed'])}"
        return Result(Verdict.FAIL, model, anomalies, stats, why)
    if report["unconfirmed"]:
        return Result(Verdict.ERROR, model, (), stats, defect(report["unconfirmed"]))
    if report["ops"] == 0:
        return Result(Verdict.INCONCLUSIVE, model, (), stats, "there is no operation to judge")
    if report["unproven"]:
        return Result(Verdict.INCONCLUSIVE, model, (), stats, _reasons(report["unproven"]))
    return Result(Verdict.PASS, model, (), stats, passed(stats))


def count(number: int, noun: str) -> str:
    """Formats a number with a singular or plural noun: `1 read`, `2 reads`."""
    return f"{number:,} {noun}{'' if number == 1 else 's'}"


def _stats(report: native.CollectionReport, kinds: tuple[str, ...]) -> dict[str, Any]:
    found = {kind.replace("-", "_"): report["found"].get(kind, 0) for kind in kinds}
    durations = {
        name: {f"{fraction:g}": value for fraction, value in quantiles}
        for name, quantiles in report["durations_ms"].items()
    }
    worst = [{"ms": ms, "message": message, "ops": events} for ms, message, events in report["worst"]]
    counts = {"keys": report["keys"], "ops": report["ops"], **report["counts"], **found}
    return counts | durations | dict(report["notes"]) | ({"worst_stale": worst} if worst else {})


def _reasons(unproven: list[tuple[str | None, str]]) -> str:
    reasons = [why if key is None else f"key {key}: {why}" for key, why in unproven[:REASONS_MAX]]
    more = len(unproven) - len(reasons)
    return "; ".join(reasons) + (f" (and {more:,} more)" if more else "")


def _sentence(anomaly: Anomaly) -> str:
    return anomaly.message if anomaly.key is None else f"key {anomaly.key}: {anomaly.message}"
