"""A counter with concurrent reads: every read lies between the smallest and the largest possible sum.

Operations follow Jepsen's counter workload: `add` takes an integer, possibly negative, and `read` returns the sum.
A read of null, as of a key that does not exist, counts as the initial value.

    {process 0, invoke, add, 5}   {process 0, ok, add, 5}
    {process 1, invoke, add, 2}                                 pending: may or may not count
    {process 2, invoke, read}     {process 2, ok, read, 4}      below 5: violation

If all additions are positive, the lower bound is the sum of the additions acknowledged before the read was invoked. The
upper bound is the sum of the additions invoked before the read returned. If some additions are negative, the bounds are
the lowest and highest sums that were possible at any time during the read.
"""

from collections.abc import Mapping
from typing import TYPE_CHECKING, Annotated, Any, ClassVar

from splitbrain.checkers.common.collection import CollectionChecker, count
from splitbrain.checkers.data_types import SUMMAND
from splitbrain.harness import native
from splitbrain.harness.basics.options import Takes, declared

if TYPE_CHECKING:
    from splitbrain.harness.history.history import History

KINDS = ("below-bounds", "above-bounds")


class CounterBounds(CollectionChecker):
    """A counter with concurrent reads: every read lies between the smallest and the largest possible sum.

    Args:
        initial: value before the first addition.
    """

    name: ClassVar[str] = "counter-bounds"
    kinds: ClassVar[tuple[str, ...]] = KINDS
    final: ClassVar[tuple[str, ...]] = KINDS
    figures: ClassVar[Mapping[str, str]] = {"reads that missed additions": "below_bounds"}
    totals: ClassVar[Mapping[str, str]] = {"reads that missed additions": "reads"}

    @declared("counter-bounds")
    def __init__(self, *, initial: Annotated[int, Takes(SUMMAND)] = 0) -> None:
        self.initial = initial

    def report(self, history: History) -> native.CollectionReport:
        """Checks every read. `stats` has `adds`, `reads` and a count per anomaly kind.

        The result is inconclusive without a read. Raises `HistoryError`.
        """
        return native.check_counter(history.core, initial=self.initial)

    def passed(self, stats: Mapping[str, Any]) -> str:
        return f"the values of {count(stats['reads'], 'read')} lie within the bounds of {count(stats['adds'], 'add')}"
