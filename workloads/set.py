"""Sets that only grow: clients add elements, and read whole sets.

Every element is unique, so the history shows when an element became visible, whether the element was lost after being
acknowledged, and how long reads were stale (`checkers.set_full`). A read transfers a whole set, so keep reads
infrequent.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import ClassVar

from splitbrain.harness.basics.options import integer
from splitbrain.harness.contracts.workload import LOST_WRITES, Key, Probe
from splitbrain.harness.generators import Context, Generator
from splitbrain.harness.generators.protocol import PENDING, Answer, node
from splitbrain.harness.history.operation import READ, WRITE, Operation
from splitbrain.workloads.base import KEYS_MAX, BaseWorkload
from splitbrain.workloads.connected import Connected


class Set(BaseWorkload):
    """Sets that only grow: clients add elements, and read whole sets.

    Operations are `add` of an element (an integer), and `read`, which returns all elements in any order.

    Args:
        keys: number of sets.
        mix: relative frequency of `add` and `read`; `{add: 4, read: 1}` by default.
    """

    name: ClassVar[str] = "set"
    model: ClassVar[str] = "set"
    has_independent_operations: ClassVar[bool] = True
    _effects: ClassVar = {"read": READ, "add": WRITE}
    detects: ClassVar[Sequence[str]] = (LOST_WRITES,)
    expectations: ClassVar[Sequence[str]] = (
        "set-full",
        "set-final",
        "linearizable",
        "availability",
        "recovers",
        "replicas-agree",
        "converges",
        "catches_up",
        "loss-window",
        "fresh-reads",
    )

    def __init__(
        self, *, keys: int = 10, rate: float = 200, mix: Mapping[str, int] | None = None, concurrency: int = 10
    ) -> None:
        super().__init__(rate=rate, concurrency=concurrency, mix=mix, default_mix={"add": 4, "read": 1})
        self.keys = integer(self.name, "keys", keys, min=1, max=KEYS_MAX)
        self.keys_to_write = self.keys if self.mix["add"] else 0  # the check of an empty set is inconclusive

    def probe(self, key: Key, fresh: Iterator[int]) -> Probe:
        if self.mix["add"]:
            yield Operation("add", key, next(fresh))
        yield Operation("read", key)

    def operations(self) -> Generator:
        return Load(self.keys, self.mix["add"] / sum(self.mix.values()), 1)


@node
class Load(Generator):
    """A generator of set operations. `adds` is the fraction of additions, and `fresh` is the next unused element."""

    keys: int
    adds: float
    fresh: int

    def op(self, ctx: Context) -> Answer:
        if not ctx.free:
            return PENDING, self
        key = int(ctx.random.random() * self.keys)
        if ctx.random.random() < self.adds:
            return ctx.assign(Operation("add", key, self.fresh)), Load(self.keys, self.adds, self.fresh + 1)
        return ctx.assign(Operation("read", key)), self


class SetClient(Connected):
    """The `set` client for bundled stores that support transactions. Each set is stored as a list.

    Reads are sorted, so that the `converges` checker sees equal sets as equal.
    """

    async def invoke(self, op: Operation) -> Operation:
        if op.f == "add":
            await self.transact(["append", op.key, op.value])
            return op.ok(op.value)
        [found] = await self.transact(["r", op.key, None])
        return op.ok(sorted(found or [], key=str))
