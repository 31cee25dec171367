"""Shop checkout: customers order items whose stock is limited.

During a partition, a store must either reject orders or risk overselling. A consistent store rejects orders while it
cannot reach a majority, whereas an always available store sells the same stock on both sides (`checkers.checkout`).
Rejecting an order for insufficient stock is a valid response and does not count as unavailability.

A few items are on sale at a time. Demand is about 1.5 times the stock, so each item sells out before the next item goes
on sale. The last item is kept for the probes, which thus tell a shop that has sold out from one that only says so.
After the others, the workload returns to the first item, which is sold out. All orders are then rejected, so choose
`items` to suit the length of the run. Items are not restocked, because a counterexample would then grow with every
delivery.

The store holds only the difference from each item's initial `STOCK`, so there is no initial delivery that a fault could
lose.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from random import Random
from typing import Any, ClassVar

from splitbrain.harness.basics.options import integer
from splitbrain.harness.contracts.workload import Key, Probe
from splitbrain.harness.history.operation import READ, WRITE, Operation
from splitbrain.workloads.base import KEYS_MAX, BaseWorkload
from splitbrain.workloads.connected import Connected
from splitbrain.workloads.ledgers import Stock

STOCK = 40
"""Initial number of units of each item."""

UNITS_MAX = 5
"""Maximum number of units in one order."""

ON_SALE = 5
"""Number of items on sale at a time."""

PER_ITEM = 20
"""A new item goes on sale after this many operations. The value is chosen so that demand is 1.5 times the stock."""


class Checkout(BaseWorkload):
    """Shop checkout: customers order items whose stock is limited.

    `order` takes `{"id", "units"}` and buys units of one item. `read` returns an item's `{"left", "orders"}`.

    Args:
        items: number of items, at least 5; there are 40 units of each.
        mix: relative frequency of `order` and `read`; `{order: 9, read: 1}` by default.
    """

    name: ClassVar[str] = "checkout"
    model: ClassVar[str] = "no_oversell"
    has_independent_operations: ClassVar[bool] = True
    _effects: ClassVar = {"read": READ, "order": WRITE}
    asks_for: ClassVar[Mapping[str, str]] = {"order": "orders", "read": "stock checks"}
    invariants: ClassVar[Mapping[str, str]] = {
        "no_oversell": "nothing is oversold",
        "no_lost_order": "no order is lost or doubled",
    }
    expectations: ClassVar[Sequence[str]] = (
        "no_oversell",
        "no_lost_order",
        "availability",
        "recovers",
        "replicas-agree",
        "converges",
    )

    def __init__(
        self, *, items: int = 100, rate: float = 50, mix: Mapping[str, int] | None = None, concurrency: int = 10
    ) -> None:
        super().__init__(rate=rate, concurrency=concurrency, mix=mix, default_mix={"order": 9, "read": 1})
        self.items = integer(self.name, "items", items, min=ON_SALE, max=KEYS_MAX)

    def draw(self, random: Random, fresh: int) -> Operation:
        item = (fresh // PER_ITEM + random.randrange(ON_SALE)) % (self.items - 1)
        if self.pick(random) == "order":
            return Operation("order", item, {"id": fresh, "units": 1 + random.randrange(UNITS_MAX)})
        return Operation("read", item)

    def probe_keys(self) -> Sequence[Key]:
        """Begins with the item that the load never orders."""
        return [self.items - 1, *range(self.items - 1)]

    def probe(self, key: Key, fresh: Iterator[int]) -> Probe:
        if self.mix["order"]:
            yield Operation("order", key, {"id": next(fresh), "units": 1})
        yield Operation("read", key)

    def _ledger_of_conditions(self) -> Stock:
        return Stock(STOCK)

    def reads(self) -> Iterable[Operation]:
        return (Operation("read", item) for item in range(self.items))

    def checker_options(self, expectation: str) -> Mapping[str, Any]:
        return {"stock": STOCK} if expectation == "no_oversell" else {}


class CheckoutClient(Connected):
    """The `checkout` client for bundled stores that support transactions."""

    async def invoke(self, op: Operation) -> Operation:
        """Executes an `order` or `read`. Raises `Failed` or `Indeterminate` on error.

        If too few units are left, the error's `current` field holds the number of units left minus `STOCK`.
        """
        stock, orders = f"stock/{op.key}", f"orders/{op.key}"
        if op.f == "read":
            change, taken = await self.transact(["r", stock, None], ["r", orders, None])
            return op.ok({"left": STOCK + (change or 0), "orders": taken or []})
        id, units = op.value["id"], op.value["units"]
        await self.transact(["least", stock, units - STOCK], ["add", stock, -units], ["append", orders, [id, units]])
        return op.ok(op.value)
