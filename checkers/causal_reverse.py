"""Causal reverse: if write A was acknowledged before write B began, no read shows B without A.

Strict serializability guarantees this property, but serializability does not. Operations follow Jepsen's causal-reverse
workload: `write` (or `add`) takes a unique value, and `read` returns the list of all values.

    {process 0, invoke, write, 1}   {process 0, ok, write, 1}
    {process 0, invoke, write, 2}   {process 0, ok, write, 2}
    {process 1, invoke, read}       {process 1, ok, read, [2]}      2 without 1
"""

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, ClassVar

from splitbrain.checkers.common.collection import CollectionChecker, count
from splitbrain.harness import native

if TYPE_CHECKING:
    from splitbrain.harness.history.history import History

KINDS = ("causal-reverse", "thin-air", "aborted-read")


class CausalReverse(CollectionChecker):
    """Causal reverse: if write A was acknowledged before write B began, every read that shows B also shows A."""

    name: ClassVar[str] = "causal-reverse"
    kinds: ClassVar[tuple[str, ...]] = KINDS
    final: ClassVar[tuple[str, ...]] = ("causal-reverse", "aborted-read")

    def report(self, history: History) -> native.CollectionReport:
        """Checks the history. `stats` has `acknowledged`, `reads` and a count per anomaly kind.

        The result is inconclusive without a read or an acknowledged write. Raises `HistoryError` for a malformed
        history, including a value written twice.
        """
        return native.check_causal_reverse(history.core)

    def passed(self, stats: Mapping[str, Any]) -> str:
        writes = count(stats["acknowledged"], "acknowledged write")
        return f"none of {count(stats['reads'], 'read')} contradicts the order of {writes}"
