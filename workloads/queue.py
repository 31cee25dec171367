"""Queues: clients enqueue elements and dequeue them.

Every element is unique, so the history shows whether an element was lost, duplicated or reordered. At the end, every
worker drains every queue. An indeterminate dequeue may have removed an element. `linearizable` models that possibility
exactly, whereas `total-queue` only compares counts.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from random import Random
from typing import Any, ClassVar

from splitbrain.harness.basics.options import integer
from splitbrain.harness.contracts.workload import LOST_WRITES, Key, Probe
from splitbrain.harness.generators import Context, Generator, each_thread
from splitbrain.harness.generators.protocol import PENDING, Answer, Pending, node
from splitbrain.harness.history.operation import CONSUME, WRITE, Operation, Type
from splitbrain.workloads.base import KEYS_MAX, BaseWorkload
from splitbrain.workloads.connected import Connected
from splitbrain.workloads.final_reads import FINAL_PAUSE_S, FINAL_TRIES


class Queue(BaseWorkload):
    """Queues: clients enqueue elements and dequeue them.

    Operations are `enqueue` of an element (an integer), and `dequeue`, which returns an element, or null if the queue
    is empty.

    Args:
        keys: number of queues.
        mix: relative frequency of `enqueue` and `dequeue`; `{enqueue: 1, dequeue: 1}` by default.
    """

    name: ClassVar[str] = "queue"
    blocking: ClassVar[Sequence[str]] = ("dequeue",)
    accepts_stand_ins = True
    model: ClassVar[str] = "queue"
    has_independent_operations: ClassVar[bool] = True
    _effects: ClassVar = {"enqueue": WRITE, "dequeue": CONSUME}
    detects: ClassVar[Sequence[str]] = (LOST_WRITES,)
    expectations: ClassVar[Sequence[str]] = (
        "linearizable",
        "total-queue",
        "availability",
        "recovers",
        "replicas-agree",
        "loss-window",
    )
    revealing: ClassVar[Sequence[Mapping[str, Any]]] = ({"mix": {"enqueue": 1, "dequeue": 0}},)
    """The options with which campaigns try to expose lost elements. These options postpone all dequeues until the end.

    Faults cause dozens of indeterminate dequeues, and the checker must tolerate one missing element for each.
    """

    def __init__(
        self, *, keys: int = 10, rate: float = 100, mix: Mapping[str, int] | None = None, concurrency: int = 10
    ) -> None:
        super().__init__(rate=rate, concurrency=concurrency, mix=mix, default_mix={"enqueue": 1, "dequeue": 1})
        self.keys = integer(self.name, "keys", keys, min=1, max=KEYS_MAX)

    def draw(self, random: Random, fresh: int) -> Operation:
        key = random.randrange(self.keys)
        if self.pick(random) == "enqueue":
            return Operation("enqueue", key, fresh)
        return Operation("dequeue", key)

    def probe(self, key: Key, fresh: Iterator[int]) -> Probe:
        """Dequeues only after its own enqueue, because a dequeue may wait for an element."""
        enqueue = yield Operation("enqueue", key, next(fresh))
        if enqueue.type is not Type.FAIL and self.mix["dequeue"]:
            yield Operation("dequeue", key)

    def final(self) -> Generator:
        """Returns a generator in which every worker drains every queue."""
        return each_thread([Emptied(key, FINAL_TRIES, 0) for key in range(self.keys)])


@node
class Emptied(Generator):
    """A generator that dequeues until the queue is empty or `tries` consecutive attempts have failed.

    `not_before` is the time of the next attempt. A faulty queue may return the same elements forever, so the generator
    also ends when the element `watched` has been returned `FINAL_TRIES` times. Whenever the number of dequeued elements
    (`taken`) reaches a power of two, the latest element becomes `watched`. This detects a cycle of any length (Brent's
    algorithm).
    """

    key: int
    tries: int
    not_before: int
    taken: int = 0
    watched: object = None
    returns: int = 0

    def op(self, ctx: Context) -> Answer:
        if not self.tries:
            return None, None
        if ctx.time < self.not_before:
            return Pending(self.not_before), self
        return (ctx.assign(Operation("dequeue", self.key)), self) if ctx.free else (PENDING, self)

    def update(self, ctx: Context, event: Operation) -> Generator:
        if event.type is Type.INVOKE or event.f != "dequeue" or event.key != self.key:
            return self
        if event.type is not Type.OK:
            return replace(self, tries=self.tries - 1, not_before=event.time + round(FINAL_PAUSE_S * 1e9))
        taken, returns = self.taken + 1, self.returns + (event.value == self.watched)
        if event.value is None or returns == FINAL_TRIES:
            return Emptied(self.key, 0, 0)
        if taken.bit_count() == 1:
            return Emptied(self.key, FINAL_TRIES, 0, taken, event.value)
        return Emptied(self.key, FINAL_TRIES, 0, taken, self.watched, returns)


class QueueClient(Connected):
    """The `queue` client for bundled stores that support transactions. Each queue is stored as a list."""

    async def invoke(self, op: Operation) -> Operation:
        if op.f == "enqueue":
            await self.transact(["append", op.key, op.value])
            return op.ok(op.value)
        [taken] = await self.transact(["pop", op.key, None])
        return op.ok(taken)
