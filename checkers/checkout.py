"""Shop checkout: sales never exceed the stock, and no order is lost.

The key identifies the item. `order` has the value `{"id", "units"}`, with a unique id. `read` returns
`{"left": units, "orders": [[id, units], ...]}`, which lists the orders that the shop has recorded.

    {process 0, ok, order, key 3, {"id": 7, "units": 2}}        the stock is 3
    {process 1, ok, order, key 3, {"id": 8, "units": 2}}        oversold: 4 units were sold

An order counts as sold if it was acknowledged or a read returned it. An indeterminate order that no read returned does
not count.
"""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from functools import partial
from itertools import accumulate
from typing import TYPE_CHECKING, Annotated, Any, ClassVar

from splitbrain.checkers.common.collection import count
from splitbrain.checkers.common.findings import Findings, at
from splitbrain.checkers.common.requests import Request, requests
from splitbrain.checkers.losses.elements import Dialect, Elements
from splitbrain.checkers.losses.lag import JudgesEveryNode
from splitbrain.checkers.refusals import of_item, with_refusals
from splitbrain.checkers.vanished import vanished
from splitbrain.harness.basics.options import COUNT, Takes, declared
from splitbrain.harness.contracts.checker import Budget, Checker, Loss, Result
from splitbrain.harness.verdicts.failovers import without_former_members

if TYPE_CHECKING:
    from splitbrain.harness.history.history import History

Order = tuple[Any, int]
"""An order's id and number of units."""

_ORDERS = Dialect(
    "order",
    "read",
    written=lambda order: [(str(order.key), order.value["id"])],
    shown=lambda read: [(str(read.key), [id for id, _ in read.value["orders"]])],
)


class NoOversell(Checker):
    """Shop checkout: the sales of an item never exceed its stock.

    Args:
        stock: number of units of each item.
    """

    figures: ClassVar[Mapping[str, str]] = {"units oversold": "units_oversold"}
    totals: ClassVar[Mapping[str, str]] = {"units oversold": "units_sold"}

    @declared("no-oversell")
    def __init__(self, *, stock: Annotated[int, Takes(COUNT)]) -> None:
        self.stock = stock

    def check(self, history: History, *, budget: Budget) -> Result:
        """Checks each item's sales and refusals against the stock.

        `stats` has `items`, `orders`, `acknowledged`, `sold_out`, `turned_away`, `units_sold`, `units_oversold` and
        `oversold` (items). `sold_out` counts the orders refused for lack of stock, and `turned_away` all other unsold
        orders. The result is inconclusive if nothing was sold. Raises `HistoryError`.
        """
        books = _Books(history)
        findings = Findings("oversold")
        units_sold = oversold = 0
        for item, sold in books.sold().items():
            units = sum(order.asked["units"] for order in sold)
            units_sold += units
            if units <= self.stock:
                continue
            oversold += units - self.stock
            message = (
                f"item {item}: {count(units, 'unit')} were sold in {count(len(sold), 'order')}, but there were only "
                f"{self.stock:,}; {count(units - self.stock, 'unit')} cannot be delivered"
            )
            findings.add("oversold", message, books.proof(_enough(sold, self.stock)), item)
        sold_out = sum(order.refused for order in books.orders.values())
        stats = {
            "items": len(books.items),
            "orders": len(books.orders),
            "acknowledged": sum(order.ok for order in books.orders.values()),
            "sold_out": sold_out,
            "turned_away": len(books.orders) - sold_out - sum(map(len, books.sold().values())),
            "units_sold": units_sold,
            "units_oversold": oversold,
        }
        passed = (
            f"{count(units_sold, 'unit')} of {count(len(books.items), 'item')} were sold, and none beyond the stock"
        )
        result = findings.result("no_oversell", stats, passed=passed, unproven="" if units_sold else "nothing was sold")
        return with_refusals(result, history, partial(of_item, stock=self.stock))

    def _excesses(self, history: History) -> Mapping[str, set[int]]:
        """The stock goes to the orders that were acknowledged first."""
        found = set()
        for sold in _Books(history).sold().values():
            orders = sorted(sold, key=lambda order: order.end_ns)
            units = accumulate(order.asked["units"] for order in orders)
            found |= {order.ops[0] for order, so_far in zip(orders, units, strict=True) if so_far > self.stock}
        return {"oversold": found}


class NoLostOrder(JudgesEveryNode):
    """Shop checkout: every acknowledged order is eventually recorded, exactly once and unchanged.

    An order that was refused, changed or never placed is unwanted.
    """

    judges_final_reads = True
    provisional_anomalies = ("lost-order",)
    figures: ClassVar[Mapping[str, str]] = {
        "acknowledged orders lost": "lost_order",
        "orders doubled": "doubled_order",
    }
    totals: ClassVar[Mapping[str, str]] = {"acknowledged orders lost": "acknowledged", "orders doubled": "orders"}
    measures: ClassVar[Mapping[str, Sequence[str]]] = {"lost_writes": ("lost_order",)}

    def check(self, history: History, *, budget: Budget) -> Result:
        """Checks the recorded orders. `stats` has `orders`, `acknowledged`, `final_reads` and a count per anomaly kind.

        The result is inconclusive if no order was acknowledged, or an ordered item has no final read. Raises
        `HistoryError`.
        """
        books = _Books(without_former_members(history))
        findings = Findings("lost-order", "doubled-order", "unwanted-order")
        final: dict[str | None, list[tuple[Request, set[Any]]]] = defaultdict(list)
        for read, listed in books.reads:
            seen: set[Any] = set()
            for entry in listed:
                _look(entry, entry[0] in seen, books.orders.get(entry[0]), read, findings)
                seen.add(entry[0])
            if read.final:
                final[read.key].append((read, seen))
        acknowledged = {id: order for id, order in books.orders.items() if order.ok}
        may_lag = self._may_lag(history)
        for id, order in acknowledged.items():
            if lacking := vanished(id, final[order.key], may_lag=may_lag):
                message = (
                    f"order {id} of item {order.key} was acknowledged at {at(order.end_ns)}, but is missing from the "
                    f"books in the end (read on {lacking.node} at {at(lacking.end_ns)})"
                )
                findings.add("lost-order", message, [order, lacking], order.key)
        reads = sum(map(len, final.values()))
        stats = {"orders": len(books.orders), "acknowledged": len(acknowledged), "final_reads": reads}
        unread = {order.key for order in acknowledged.values() if not final[order.key]}
        unproven = "" if acknowledged else "no order was acknowledged"
        if unread:
            unproven = books.all.unread(f"{count(len(unread), 'item')} with acknowledged orders")
        orders = count(len(acknowledged), "acknowledged order")
        passed = f"{count(reads, 'final read')} found each of {orders} in the books once"
        return findings.result("no_lost_order", stats, passed=passed, unproven=unproven)

    def _losses(self, history: History, budget: Budget) -> Loss:
        _Books(history)  # refuses malformed orders and reads
        return Elements(history, _ORDERS).loss()


def _look(order: Order, again: bool, placed: Request | None, read: Request, findings: Findings) -> None:
    """Records an anomaly if `read` returned an order twice, or returned an order that differs from what was placed."""
    id, units = order
    where = f"order {id} of item {read.key}"
    if again:
        message = f"{where} appears twice in the books (read at {at(read.end_ns)})"
        findings.add("doubled-order", message, [read], read.key, element=id)
    if placed is None or placed.key != read.key or placed.start > read.end:
        message = f"{where} is in the books at {at(read.end_ns)}, but had not been placed"
        findings.add("unwanted-order", message, [read], read.key, element=id)
    elif placed.failed:
        message = f"{where} was refused at {at(placed.end_ns)}, but is in the books at {at(read.end_ns)}"
        findings.add("unwanted-order", message, [placed, read], read.key, element=id)
    elif placed.asked["units"] != units:
        message = f"{where} was placed for {placed.asked['units']} units, but the books have {units}"
        findings.add("unwanted-order", message, [placed, read], read.key, element=id)


class _Books:
    """The shop operations of a history.

    `orders` holds the orders by id. `reads` pairs each successful read with the orders in its response.
    """

    def __init__(self, history: History) -> None:
        self.orders: dict[Any, Request] = {}
        self.reads: list[tuple[Request, list[Order]]] = []
        self.items: set[str | None] = set()
        self._sold: dict[str | None, list[Request]] | None = None
        self._seen: dict[Any, Request] = {}
        self.all = requests(history, "order", "read")
        for request in self.all:
            self.items.add(request.key)
            if request.f == "order":
                self._place(request)
            elif request.ok:
                self.reads.append((request, _listed(request)))
        for read, listed in self.reads:
            for id, _ in listed:
                self._seen.setdefault(id, read)

    def _place(self, request: Request) -> None:
        asked = request.asked
        if not isinstance(asked, dict) or not _is_order([asked.get("id"), asked.get("units")]):
            raise request.malformed('the value of an order must be an object with the fields "id" and "units"')
        if asked["id"] in self.orders:
            raise request.malformed(f"order {asked['id']} was already placed; each order id must be unique")
        self.orders[asked["id"]] = request

    def sold(self) -> dict[str | None, list[Request]]:
        """Returns, for each item, the orders that count as sold.

        An acknowledged order is sold. An indeterminate order is sold if a read returned that order.
        """
        if self._sold is None:
            self._sold = defaultdict(list)
            for id, order in self.orders.items():
                if order.ok or (not order.failed and id in self._seen):
                    self._sold[order.key].append(order)
        return self._sold

    def proof(self, orders: list[Request]) -> list[Request]:
        """Returns the operations that prove that `orders` were sold.

        These are the orders themselves and, for each indeterminate order, a read that returned that order.
        """
        return orders + [self._seen[order.asked["id"]] for order in orders if not order.ok]


def _enough(orders: list[Request], stock: int) -> list[Request]:
    """Returns a smallest set of orders whose total number of units exceeds the stock."""
    chosen: list[Request] = []
    units = 0
    for order in sorted(orders, key=lambda order: (-order.asked["units"], order.start)):
        if units > stock:
            break
        chosen.append(order)
        units += order.asked["units"]
    return chosen


def _listed(read: Request) -> list[Order]:
    got = read.got.get("orders") if isinstance(read.got, dict) else None
    if not isinstance(got, list) or not all(isinstance(order, list) and _is_order(order) for order in got):
        raise read.malformed('a read in the shop workload must return {"left": units, "orders": [[id, units], ...]}')
    return [(id, units) for id, units in got]


def _is_order(order: list[Any]) -> bool:
    return (
        len(order) == 2
        and isinstance(order[0], str | int)
        and isinstance(order[1], int)
        and not isinstance(order[1], bool)
        and order[1] >= 0
    )
