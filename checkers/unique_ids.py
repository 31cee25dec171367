"""Unique identifiers: no identifier is issued twice.

{process 0, invoke, generate}   {process 0, ok, generate, "a-1"}
{process 1, invoke, generate}   {process 1, ok, generate, "a-1"}    duplicate
"""

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, ClassVar

from splitbrain.checkers.common.collection import CollectionChecker
from splitbrain.harness import native

if TYPE_CHECKING:
    from splitbrain.harness.history.history import History

KINDS = ("duplicate",)


class UniqueIds(CollectionChecker):
    """Unique identifiers: no identifier is issued twice."""

    name: ClassVar[str] = "unique-ids"
    kinds: ClassVar[tuple[str, ...]] = KINDS
    final: ClassVar[tuple[str, ...]] = KINDS
    figures: ClassVar[Mapping[str, str]] = {"identifiers given twice": "duplicate"}
    totals: ClassVar[Mapping[str, str]] = {"identifiers given twice": "acknowledged"}

    def report(self, history: History) -> native.CollectionReport:
        """Checks for duplicates. `stats` has `attempted`, `acknowledged`, `duplicate` and `range` (of integer ids).

        The result is inconclusive with fewer than two identifiers. Raises `HistoryError`.
        """
        return native.check_unique_ids(history.core)

    def passed(self, stats: Mapping[str, Any]) -> str:
        return f"{stats['acknowledged']:,} identifiers were issued, each once"
