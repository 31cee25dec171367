"""Base class for the chat, timeline and orders workloads, which append entries to feeds and read whole feeds.

Every entry is unique, so the history shows whether an entry was lost or duplicated, and in which order the entries
appeared. A read transfers a whole feed, so use more `keys` for long runs.
"""

from collections.abc import Iterator, Mapping
from random import Random
from typing import ClassVar

from splitbrain.harness.basics.options import integer
from splitbrain.harness.contracts.workload import Key, Probe
from splitbrain.harness.history.operation import Operation
from splitbrain.workloads.base import KEYS_MAX, BaseWorkload
from splitbrain.workloads.connected import Connected


class Feeds(BaseWorkload):
    """Feeds: clients add entries one by one, and read whole feeds.

    A subclass sets `add` to the name of its add operation.

    Args:
        keys: number of feeds.
        mix: relative frequency of additions and reads, keyed by operation name; equal by default.
    """

    has_independent_operations: ClassVar[bool] = True
    add: ClassVar[str]

    def __init__(
        self, *, keys: int = 10, rate: float = 100, mix: Mapping[str, int] | None = None, concurrency: int = 10
    ) -> None:
        super().__init__(rate=rate, concurrency=concurrency, mix=mix, default_mix={self.add: 1, "read": 1})
        self.keys = integer(self.name, "keys", keys, min=1, max=KEYS_MAX)

    def probe(self, key: Key, fresh: Iterator[int]) -> Probe:
        if self.mix[self.add]:
            yield Operation(self.add, key, next(fresh))
        yield Operation("read", key)

    def draw(self, random: Random, fresh: int) -> Operation:
        key = random.randrange(self.keys)
        if self.pick(random) == self.add:
            return Operation(self.add, key, fresh)
        return Operation("read", key)


class FeedClient(Connected):
    """The feed client for bundled stores that support transactions. Each feed is stored as a list."""

    async def invoke(self, op: Operation) -> Operation:
        """Executes a `read` of a whole feed, or appends the operation's value to a feed.

        Raises `Failed` or `Indeterminate` on error.
        """
        if op.f == "read":
            [found] = await self.transact(["r", op.key, None])
            return op.ok(found or [])
        await self.transact(["append", op.key, op.value])
        return op.ok(op.value)
