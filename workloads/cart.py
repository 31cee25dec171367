"""Shopping carts: clients add items, remove them, and read whole carts.

A cart is a set that supports removal. Every item is added only once, so an item that reappears after its removal was
resurrected. A removal picks a recent item from any client, and returns null if the item is not in the cart.
"""

from collections.abc import Iterator, Mapping, Sequence
from random import Random
from typing import ClassVar

from splitbrain.harness.basics.options import integer
from splitbrain.harness.contracts.workload import Key, Probe
from splitbrain.harness.history.operation import READ, WRITE, Operation
from splitbrain.workloads.base import KEYS_MAX, BaseWorkload
from splitbrain.workloads.connected import Connected

RECENT = 100
"""The number of recent operations from which a `remove` picks its item."""


class Cart(BaseWorkload):
    """Shopping carts: clients add items, remove them, and read whole carts.

    Operations are `add` of an item (an integer); `remove` of an item, which returns null if the item was absent; and
    `read`, which returns all items in any order.

    Args:
        keys: number of carts.
        mix: relative frequency of `add`, `remove` and `read`; `{add: 4, remove: 4, read: 2}` by default.
    """

    name: ClassVar[str] = "cart"
    model: ClassVar[str] = "cart"
    has_independent_operations: ClassVar[bool] = True
    _effects: ClassVar = {"read": READ, "add": WRITE, "remove": WRITE}
    asks_for: ClassVar[Mapping[str, str]] = {"add": "additions", "remove": "removals"}
    invariants: ClassVar[Mapping[str, str]] = {"cart": "no item is lost, doubled or brought back"}
    expectations: ClassVar[Sequence[str]] = (
        "cart",
        "availability",
        "recovers",
        "replicas-agree",
        "converges",
        "catches_up",
        "loss-window",
        "fresh-reads",
    )

    def __init__(
        self, *, keys: int = 10, rate: float = 100, mix: Mapping[str, int] | None = None, concurrency: int = 10
    ) -> None:
        super().__init__(rate=rate, concurrency=concurrency, mix=mix, default_mix={"add": 4, "remove": 4, "read": 2})
        self.keys = integer(self.name, "keys", keys, min=1, max=KEYS_MAX)

    def probe(self, key: Key, fresh: Iterator[int]) -> Probe:
        item = next(fresh)
        for f in ("add", "remove"):
            if self.mix[f]:
                yield Operation(f, key, item)
        yield Operation("read", key)

    def draw(self, random: Random, fresh: int) -> Operation:
        f = self.pick(random)
        if f == "add":
            return Operation("add", fresh % self.keys, fresh)
        if f == "remove":
            item = max(1, fresh - 1 - random.randrange(RECENT))
            return Operation("remove", item % self.keys, item)
        return Operation("read", random.randrange(self.keys))


class CartClient(Connected):
    """The `cart` client for bundled stores that support transactions."""

    async def invoke(self, op: Operation) -> Operation:
        match op.f:
            case "add":
                await self.transact(["put", op.key, op.value])
                return op.ok(op.value)
            case "remove":
                [was_there] = await self.transact(["drop", op.key, op.value])
                return op.ok(op.value if was_there else None)
            case _:
                [found] = await self.transact(["r", op.key, None])
                return op.ok(found or [])
