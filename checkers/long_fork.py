"""Long fork: all reads see two independent writes in the same order. Snapshot isolation requires this.

Operations follow Jepsen's long-fork workload. `write`, `read` and `txn` each take a list of `["w", key, value]` and
`["r", key, value]` steps, where null means not yet written. Every key is written at most once.

    {process 0, ok, write, [["w", 1, 1]]}     {process 2, ok, read, [["r", 1, 1], ["r", 2, null]]}
    {process 1, ok, write, [["w", 2, 1]]}     {process 3, ok, read, [["r", 1, null], ["r", 2, 1]]}     fork
"""

from collections.abc import Mapping
from dataclasses import replace
from typing import TYPE_CHECKING, Any, ClassVar

from splitbrain.checkers.common.collection import CollectionChecker
from splitbrain.harness import native
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.checker import Budget, Result

if TYPE_CHECKING:
    from splitbrain.harness.history.history import History

KINDS = ("long-fork", "thin-air", "aborted-read")


class LongFork(CollectionChecker):
    """Long fork: all reads see two independent writes in the same order."""

    name: ClassVar[str] = "long-fork"
    kinds: ClassVar[tuple[str, ...]] = KINDS
    final: ClassVar[tuple[str, ...]] = ("long-fork", "aborted-read")

    def check(self, history: History, *, budget: Budget) -> Result:
        """Checks the history. Only a read that saw some writes and not others can show a fork."""
        result = super().check(history, budget=budget)
        if result.verdict is Verdict.PASS and not _partial_reads(result.stats):
            why = "no read saw some of the writes and not others: raise `time` or the workload's `rate`"
            return replace(result, verdict=Verdict.INCONCLUSIVE, why=why)
        return result

    def report(self, history: History) -> native.CollectionReport:
        """Checks the history for long forks.

        `stats` has `writes`, `reads_of_several_keys`, `reads_before_all_writes`, `reads_after_all_writes` and a count
        per anomaly kind. The result is inconclusive if no multi-key read returned. Raises `HistoryError` for a
        malformed history, including a key written twice.
        """
        return native.check_long_fork(history.core)

    def passed(self, stats: Mapping[str, Any]) -> str:
        reads, some = stats["reads_of_several_keys"], _partial_reads(stats)
        return f"{reads:,} reads agree on the order of writes; {some:,} of them saw some of the writes and not others"


def _partial_reads(stats: Mapping[str, int]) -> int:
    return stats["reads_of_several_keys"] - stats["reads_before_all_writes"] - stats["reads_after_all_writes"]
