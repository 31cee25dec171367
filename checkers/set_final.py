"""A set that is read at the end: it contains every acknowledged element, and no element that was never added.

Operations follow Jepsen's set workload: `add` takes any JSON value, and `read` returns the list of all elements.

    {process 0, invoke, add, 7}   {process 0, ok, add, 7}      7 must be in the final read
    {process 1, invoke, add, 8}   {process 1, info, add, 8}    8 may be in it, and is then "recovered"
    {process 2, invoke, read}     {process 2, ok, read, [7]}

Final reads are those invoked in the "final" phase, and each must contain every acknowledged element. In a history
without that phase, the last successful read is the final read.
"""

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, ClassVar

from splitbrain.checkers.common.collection import CollectionChecker
from splitbrain.harness import native
from splitbrain.harness.verdicts.failovers import without_former_members

if TYPE_CHECKING:
    from splitbrain.harness.history.history import History

KINDS = ("lost", "unexpected", "duplicate")


class SetFinal(CollectionChecker):
    """A set that is read at the end: it contains every acknowledged element, and no element that was never added.

    An element may be `lost`, `unexpected` or a `duplicate`.
    """

    judges_final_reads = True
    name: ClassVar[str] = "set-final"
    kinds: ClassVar[tuple[str, ...]] = KINDS

    def report(self, history: History) -> native.CollectionReport:
        """Checks the final reads.

        `stats` has `attempted`, `acknowledged`, `recovered`, `acknowledged_too_late`, `final_reads` and a count per
        anomaly kind. The result is inconclusive without a final read, or if no `add` was acknowledged before the final
        reads. Raises `HistoryError`.
        """
        return native.check_set(without_former_members(history).core)

    def passed(self, stats: Mapping[str, Any]) -> str:
        judged = stats["acknowledged"] - stats["acknowledged_too_late"]
        return f"all {judged:,} elements acknowledged before the final reads ({stats['final_reads']:,}) are in them"
