"""Counters: clients add to counters and read them.

By default every increment is 1, which lets `linearizable` use a near-linear algorithm.
"""

from collections.abc import Iterator, Mapping, Sequence
from random import Random
from typing import ClassVar

from splitbrain.harness.basics.options import integer
from splitbrain.harness.contracts.workload import LOST_UPDATES, LOST_WRITES, Key, Probe
from splitbrain.harness.history.operation import READ, WRITE, Operation
from splitbrain.workloads.base import KEYS_MAX, BaseWorkload
from splitbrain.workloads.connected import Connected


class Counter(BaseWorkload):
    """Counters: clients add to counters and read them.

    Operations are `add` of an integer, and `read` of the sum.

    Args:
        keys: number of counters.
        most: largest number added at once.
        least: smallest number added at once, which may be negative.
        mix: relative frequency of `add` and `read`; `{add: 1, read: 1}` by default.
    """

    name: ClassVar[str] = "counter"
    model: ClassVar[str] = "counter"
    has_independent_operations: ClassVar[bool] = True
    _effects: ClassVar = {"read": READ, "add": WRITE}
    detects: ClassVar[Sequence[str]] = (LOST_WRITES, LOST_UPDATES)
    expectations: ClassVar[Sequence[str]] = (
        "counter-bounds",
        "counter-final",
        "linearizable",
        "availability",
        "recovers",
        "replicas-agree",
        "converges",
        "loss-window",
    )

    def __init__(
        self,
        *,
        keys: int = 10,
        rate: float = 200,
        most: int = 1,
        least: int = 1,
        mix: Mapping[str, int] | None = None,
        concurrency: int = 10,
    ) -> None:
        super().__init__(rate=rate, concurrency=concurrency, mix=mix, default_mix={"add": 1, "read": 1})
        self.keys = integer(self.name, "keys", keys, min=1, max=KEYS_MAX)
        self.most = integer(self.name, "most", most, min=1, max=1_000_000)
        self.least = integer(self.name, "least", least, min=-1_000_000, max=self.most)

    def probe(self, key: Key, fresh: Iterator[int]) -> Probe:
        if self.mix["add"]:
            yield Operation("add", key, self.most)
        yield Operation("read", key)

    def draw(self, random: Random, fresh: int) -> Operation:
        key = random.randrange(self.keys)
        if self.pick(random) == "add":
            return Operation("add", key, random.randint(self.least, self.most))
        return Operation("read", key)


class CounterClient(Connected):
    """The `counter` client for bundled stores that support transactions."""

    async def invoke(self, op: Operation) -> Operation:
        if op.f == "add":
            await self.transact(["add", op.key, op.value])
            return op.ok(op.value)
        [found] = await self.transact(["r", op.key, None])
        return op.ok(found or 0)
