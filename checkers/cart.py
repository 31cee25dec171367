"""Shopping carts: at the end, a cart contains exactly the items that were added and not removed.

The key identifies the cart. `add` takes an item that is unique in the history. `remove` takes an item and returns that
item, or null if the item was not in the cart. `read` returns the list of items.

    {process 0, ok, add, 7}   {process 1, ok, remove, 7}   {process 2, ok, read, [7]}     7 has reappeared

A store may lag until the "final" phase, so only the final reads must be up to date. An indeterminate removal may or may
not have taken effect, and a removal that returned null had no effect. No read may contain a duplicate or an item that
was never added.
"""

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any, ClassVar

from splitbrain.checkers.common.collection import count
from splitbrain.checkers.common.findings import Findings, at
from splitbrain.checkers.common.requests import Request, requests
from splitbrain.checkers.losses.elements import Elements, collection
from splitbrain.harness.contracts.checker import Budget, Checker, Loss, Result
from splitbrain.harness.history.operation import Type
from splitbrain.harness.verdicts.failovers import without_former_members

if TYPE_CHECKING:
    from splitbrain.harness.history.history import History


class Cart(Checker):
    """Shopping carts: at the end, a cart contains exactly the items that were added and not removed.

    An item may be `lost`, `doubled` or `unexpected`, or it `came-back` after its removal.
    """

    judges_final_reads = True
    provisional_anomalies = ("lost", "came-back")
    figures: ClassVar[Mapping[str, str]] = {
        "items lost": "lost",
        "items that came back": "came_back",
        "items doubled": "doubled",
    }
    totals: ClassVar[Mapping[str, str]] = {
        "items lost": "added",
        "items that came back": "removed",
        "items doubled": "added",
    }
    measures: ClassVar[Mapping[str, Sequence[str]]] = {"lost_writes": ("lost",)}

    def check(self, history: History, *, budget: Budget) -> Result:
        """Checks the carts. `stats` has `added`, `removed`, `final_reads` and a count per anomaly kind.

        The result is inconclusive if nothing was added, or a cart with items has no final read. Raises `HistoryError`.
        """
        carts = _Carts(without_former_members(history))
        findings = Findings("lost", "came-back", "doubled", "unexpected")
        final: dict[str | None, list[tuple[Request, set[Any]]]] = {}
        for read in carts.reads:
            seen = carts.look_through(read, findings)
            if read.final:
                final.setdefault(read.key, []).append((read, seen))
        for item, add in carts.added.items():
            carts.judge(item, add, final.get(add.key, []), findings)
        reads = sum(map(len, final.values()))
        unread = {add.key for add in carts.added.values() if add.ok and add.key not in final}
        unproven = "" if any(add.ok for add in carts.added.values()) else "no item was added"
        if unread:
            unproven = carts.all.unread(f"{count(len(unread), 'cart')} with items")
        stats = {
            "added": sum(add.ok for add in carts.added.values()),
            "removed": len(carts.taken),
            "final_reads": reads,
        }
        passed = f"{count(reads, 'final read')} found {count(len(carts.added), 'item')} as expected"
        return findings.result("cart", stats, passed=passed, unproven=unproven)

    def _losses(self, history: History, budget: Budget) -> Loss:
        carts = _Carts(history)
        return Elements(history, collection("add"), excused={*carts.taken, *carts.perhaps}).loss()


class _Carts:
    """The cart operations of a history.

    `added` maps each item to its `add` operation. `taken` maps each removed item to its acknowledged `remove`.
    `perhaps` holds the items with an indeterminate removal. `reads` holds the successful reads.
    """

    def __init__(self, history: History) -> None:
        self.added: dict[int, Request] = {}
        self.taken: dict[int, Request] = {}
        self.perhaps: set[int] = set()
        self.reads: list[Request] = []
        self.all = requests(history, "add", "remove", "read")
        for request in self.all:
            if request.f == "read":
                if request.ok:
                    self.reads.append(request)
            elif isinstance(request.asked, bool) or not isinstance(request.asked, int):
                raise request.malformed(f"a cart item must be an integer, got {request.asked!r:.60}")
            elif request.f == "remove":
                self._remove(request)
            elif request.asked in self.added:
                raise request.malformed(f"item {request.asked} was already added; each item must be unique")
            else:
                self.added[request.asked] = request

    def _remove(self, request: Request) -> None:
        item = request.asked
        if request.outcome is Type.INFO:
            self.perhaps.add(item)
        elif request.ok and request.got is not None:
            if request.got != item:
                raise request.malformed("a removal must return the item or null")
            self.taken.setdefault(item, request)

    def look_through(self, read: Request, findings: Findings) -> set[Any]:
        """Returns the items in the cart that a read returned. Records duplicate and unexpected items in `findings`."""
        if not isinstance(read.got, list) or not all(isinstance(item, int) for item in read.got):
            raise read.malformed("a read of a cart must return a list of integers")
        seen: set[Any] = set()
        for item in read.got:
            where = f"item {item} in cart {read.key}"
            add = self.added.get(item)
            if item in seen:
                findings.add("doubled", f"{where} appears twice at {at(read.end_ns)}", [read], read.key, element=item)
            if add is None or add.key != read.key or add.failed or add.start > read.end:
                proof = [read] if add is None else [add, read]
                message = f"{where} appears at {at(read.end_ns)}, but had not been added"
                findings.add("unexpected", message, proof, read.key, element=item)
            seen.add(item)
        return seen

    def judge(self, item: int, add: Request, final: list[tuple[Request, set[Any]]], findings: Findings) -> None:
        """Records an anomaly if a final read contains `item` after its removal, or if a final read has lost `item`.

        Only the first such read is reported.
        """
        taken = self.taken.get(item)
        for read, seen in final:
            where = f"(read on {read.node} at {at(read.end_ns)})"
            if taken and item in seen:
                message = f"item {item} was removed from cart {add.key} at {at(taken.end_ns)}, but is back {where}"
                findings.add("came-back", message, [add, taken, read], add.key)
                return
            if add.ok and item not in seen and not taken and item not in self.perhaps:
                message = f"item {item} was added to cart {add.key} at {at(add.end_ns)}, but is missing {where}"
                findings.add("lost", message, [add, read], add.key)
                return
