"""Order processing: once a site accepts an order, the head office counts that order exactly once.

The key identifies a city. `order` takes an id, and `read` returns the ids that the head office has received (see
`checkers.feed`).

    {process 0, ok, order, key 3, 7}     {process 1, ok, read, key 3, [7, 7]}    delivered twice
"""

from collections.abc import Mapping, Sequence
from typing import ClassVar

from splitbrain.checkers.feed import NothingLost


class ExactlyOnce(NothingLost):
    """Order processing: once a site accepts an order, the head office counts that order exactly once."""

    name: ClassVar[str] = "exactly_once"
    noun: ClassVar[str] = "order"
    provisional_anomalies = ("lost-order",)
    add: ClassVar[str] = "order"
    figures: ClassVar[Mapping[str, str]] = {
        "acknowledged orders lost": "lost_order",
        "orders doubled": "doubled_order",
    }
    measures: ClassVar[Mapping[str, Sequence[str]]] = {"lost_writes": ("lost_order",)}
    totals: ClassVar[Mapping[str, str]] = {"acknowledged orders lost": "acknowledged", "orders doubled": "entries"}
