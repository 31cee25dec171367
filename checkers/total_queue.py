"""An unordered queue: every acknowledged element is dequeued once, and no other element is dequeued.

Operations follow Jepsen's queue workloads. `enqueue` takes a value, `dequeue` returns a value, and `drain` returns all
remaining values. A dequeue on an empty queue returns null, or fails with the error "empty" or "exhausted".

    {process 0, invoke, enqueue, 7}   {process 0, ok, enqueue, 7}
    {process 1, invoke, drain}        {process 1, ok, drain, []}      7 is lost

A value that was never dequeued counts as lost in two cases: the queue was found empty after the value's enqueue was
acknowledged, or the option `drained` is set. The value is not lost if an indeterminate dequeue could have taken it. A
dequeue whose error has `unacknowledged: true` could not, because the broker must deliver its message again.
"""

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Annotated, Any, ClassVar

from splitbrain.checkers.common.collection import CollectionChecker, count
from splitbrain.checkers.losses import consumed
from splitbrain.checkers.losses.lag import JudgesEveryNode
from splitbrain.harness import native
from splitbrain.harness.basics.options import FLAG, Takes, declared
from splitbrain.harness.contracts.checker import Budget, Loss
from splitbrain.harness.history.faults import phase_marks
from splitbrain.harness.history.operation import UNACKNOWLEDGED, Operation, Type, rows_with_error

if TYPE_CHECKING:
    from splitbrain.harness.history.history import History

KINDS = ("lost", "unexpected", "duplicate")


class TotalQueue(CollectionChecker, JudgesEveryNode):
    """An unordered queue: every acknowledged element is dequeued once, and no other element is dequeued.

    Args:
        drained: whether the queue is known to be empty at the end of the history.
        redelivery: whether an element may be dequeued more than once, as with at-least-once delivery.
    """

    judges_final_reads = True
    provisional_anomalies = ("lost",)
    name: ClassVar[str] = "total-queue"
    kinds: ClassVar[tuple[str, ...]] = KINDS
    figures: ClassVar[Mapping[str, str]] = {"elements lost": "lost", "elements that came out twice": "duplicate"}
    totals: ClassVar[Mapping[str, str]] = {"elements lost": "acknowledged", "elements that came out twice": "dequeued"}
    measures: ClassVar[Mapping[str, Sequence[str]]] = {"lost_writes": ("lost",)}

    @declared("total-queue")
    def __init__(
        self, *, drained: Annotated[bool, Takes(FLAG)] = False, redelivery: Annotated[bool, Takes(FLAG)] = False
    ) -> None:
        self.drained = drained
        self.redelivery = redelivery

    def report(self, history: History) -> native.CollectionReport:
        """Checks the queue.

        `stats` has `attempted`, `acknowledged`, `dequeued`, `recovered`, `dequeues_of_unknown_outcome`, `maybe_taken`,
        `not_seen_again` and a count per anomaly kind. `recovered` counts dequeued values whose enqueue was
        indeterminate.

        The result is inconclusive if nothing was acknowledged or dequeued. The result is also inconclusive if a missing
        value may still be in the queue, or may have been taken by an indeterminate drain. Each indeterminate dequeue
        explains one missing value, unless it is unacknowledged. Raises `HistoryError`.
        """
        judged = history if self._excuses_lag else _without_unacknowledged(history)
        report = native.check_total_queue(judged.core, drained=self.drained)
        if self.redelivery:
            report["counts"]["redelivered"] = report["found"].pop("duplicate", 0)
            report["findings"] = [finding for finding in report["findings"] if finding[0] != "duplicate"]
        return report

    def _losses(self, history: History, budget: Budget) -> Loss:
        result = self.check(history, budget=budget)
        unsure = result.stats.get("maybe_taken", 0) + result.stats.get("not_seen_again", 0)
        return consumed.loss(history, result, unsure=unsure)

    def passed(self, stats: Mapping[str, Any]) -> str:
        more = f", and {stats['recovered']:,} more that were not acknowledged" if stats["recovered"] else ""
        once = "at least once" if self.redelivery else "once"
        if not (taken := stats["maybe_taken"]):
            return f"all {stats['acknowledged']:,} acknowledged values were dequeued {once}{more}"
        unknown = count(stats["dequeues_of_unknown_outcome"], "indeterminate dequeue")
        return (
            f"{stats['acknowledged'] - taken:,} of {stats['acknowledged']:,} acknowledged values were dequeued "
            f"{once}{more}; the other {taken:,} may have been taken by {unknown}"
        )


def _without_unacknowledged(history: History) -> History:
    """Omits the unacknowledged dequeues that a final read of the empty queue follows.

    A queue also looks empty while its message is reserved, so an earlier read does not show that the message is gone.
    """
    marked = rows_with_error(history, UNACKNOWLEDGED, lambda error: error.get(UNACKNOWLEDGED) is True)
    completions = [row for row in marked if history[row].type is Type.INFO and history[row].f != "enqueue"]
    if not completions:
        return history
    emptied = _emptied_at_the_end(history)
    released = [row for row in completions if row < emptied.get(history[row].key, 0)]
    omitted = {*released, *map(history.invocation, released)}
    return history.select(row for row in range(len(history)) if row not in omitted)


def _emptied_at_the_end(history: History) -> dict[Any, int]:
    """Maps each queue to the invocation's row of the last final read that left it empty."""
    final = phase_marks(history).get("final")
    return {
        op.key: history.invocation(row) or 0
        for row, op in enumerate(history)
        if (final is None or op.index > final.index) and _leaves_empty(op)
    }


def _leaves_empty(op: Operation) -> bool:
    return op.type is Type.OK and (op.f == "drain" or (op.f == "dequeue" and op.value is None))
