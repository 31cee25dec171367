"""Broadcast: each client sends values to one node, and reads which values have reached that node.

The values form one set. Every client reads the whole set from its own node, both during the run and at the end. The
history therefore shows when each value became stable on all nodes, and whether the value was lost
(`checkers.set_full`).
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from random import Random
from typing import ClassVar

from splitbrain.harness.contracts.workload import LOST_WRITES, Key, Probe
from splitbrain.harness.history.operation import READ, WRITE, Operation
from splitbrain.workloads.base import BaseWorkload


class Broadcast(BaseWorkload):
    """Broadcast: each client sends values to one node, and reads which values have reached that node.

    Operations are `add` of an integer, and `read`, which returns all values that have reached the node, in any order.

    Args:
        mix: relative frequency of `add` and `read`; `{add: 1, read: 1}` by default.
    """

    name: ClassVar[str] = "broadcast"
    model: ClassVar[str] = "set-full"
    has_independent_operations: ClassVar[bool] = True
    _effects: ClassVar = {"read": READ, "add": WRITE}
    detects: ClassVar[Sequence[str]] = (LOST_WRITES,)
    expectations: ClassVar[Sequence[str]] = (
        "set-full",
        "set-final",
        "availability",
        "recovers",
        "replicas-agree",
        "converges",
        "catches_up",
    )

    def __init__(self, *, rate: float = 50, mix: Mapping[str, int] | None = None, concurrency: int = 10) -> None:
        super().__init__(rate=rate, concurrency=concurrency, mix=mix, default_mix={"add": 1, "read": 1})

    def draw(self, random: Random, fresh: int) -> Operation:
        return Operation("add", "all", fresh) if self.pick(random) == "add" else Operation("read", "all")

    def probe_keys(self) -> Sequence[Key]:
        return ["all"]

    def probe(self, key: Key, fresh: Iterator[int]) -> Probe:
        if self.mix["add"]:
            yield Operation("add", key, next(fresh))
        yield Operation("read", key)

    def reads(self) -> Iterable[Operation]:
        return [Operation("read", "all")]
