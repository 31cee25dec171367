"""Exclusive inserts: each transaction inserts a row only if the row's key is still unused.

At most one insert per key may succeed. Rows alternate between two tables, and each transaction queries both. No two
transactions write the same row, so only a database that protects predicate reads detects the conflict
(`checkers.adya`). Snapshot isolation does not detect the conflict.
"""

from collections.abc import Iterator, Sequence
from random import Random
from typing import ClassVar

from splitbrain.harness.basics.options import integer
from splitbrain.harness.contracts.workload import Key, Probe
from splitbrain.harness.generators import Generator, lift
from splitbrain.harness.history.operation import WRITE, Operation
from splitbrain.workloads.base import BaseWorkload


class ExclusiveInserts(BaseWorkload):
    """Exclusive inserts: each transaction inserts a row only if the row's key is still unused.

    The operation is `insert` of `[row, null]` into the first of two tables, or of `[null, row]` into the second.

    Args:
        rivals: number of consecutive inserts attempted for each key, from 2 to 1000.
    """

    name: ClassVar[str] = "exclusive-inserts"
    model: ClassVar[str] = "adya-g2"
    has_independent_operations: ClassVar[bool] = True
    _effects: ClassVar = {"insert": WRITE}
    expectations: ClassVar[Sequence[str]] = ("adya-g2", "availability", "recovers", "replicas-agree")

    def __init__(self, *, rate: float = 400, rivals: int = 4, concurrency: int = 10) -> None:
        super().__init__(rate=rate, concurrency=concurrency)
        self.rivals = integer(self.name, "rivals", rivals, min=2, max=1000)

    def draw(self, random: Random, fresh: int) -> Operation:
        return Operation("insert", fresh // self.rivals, [fresh, None] if fresh % 2 else [None, fresh])

    def probe_keys(self) -> Sequence[Key]:
        return [None]

    def probe(self, key: Key, fresh: Iterator[int]) -> Probe:
        row = next(fresh)
        yield Operation("insert", row, [row, None])

    def final(self) -> Generator:
        """Returns no final operations, because the checker needs only the acknowledged inserts."""
        return lift(None)
