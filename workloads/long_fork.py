"""Long fork: transactions write single keys while others read groups of keys.

Keys are written once each, in sequence, while other transactions read groups of adjacent keys. A long fork occurs when
two reads observe two writes in opposite orders (`checkers.long_fork`). Parallel snapshot isolation allows this anomaly,
and snapshot isolation forbids it.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from random import Random
from typing import ClassVar

from splitbrain.harness.contracts._data_effects import effect_of_steps
from splitbrain.harness.contracts._probe import Key, Probe
from splitbrain.harness.contracts.generators import Generator, lift
from splitbrain.harness.contracts.operation import Operation
from splitbrain.harness.contracts.options import integer
from splitbrain.workloads.base import BaseWorkload
from splitbrain.workloads.transactions import LENGTH_MAX


class LongFork(BaseWorkload):
    """Long fork: transactions write single keys while others read groups of keys.

    Operations are `txn`, whose value is one `["w", key, 1]`, or `["r", key, null]` for each key of a group. Half of the
    transactions write.

    Args:
        group: number of keys read in one transaction, from 2 to 64.
    """

    name: ClassVar[str] = "long-fork"
    model: ClassVar[str] = "long-fork"
    expectations: ClassVar[Sequence[str]] = ("long-fork", "availability", "recovers", "replicas-agree")

    def __init__(self, *, rate: float = 200, group: int = 8, concurrency: int = 10) -> None:
        super().__init__(rate=rate, concurrency=concurrency)
        self.group = integer(self.name, "group", group, min=2, max=LENGTH_MAX)

    def draw(self, random: Random, fresh: int) -> Operation:
        if random.random() < 0.5:
            return Operation("txn", None, [["w", fresh, 1]])
        first = max(0, fresh // self.group - random.randrange(2)) * self.group
        return Operation("txn", None, [["r", key, None] for key in range(first, first + self.group)])

    def probe_keys(self) -> Sequence[Key]:
        return [None]

    def probe(self, key: Key, fresh: Iterator[int]) -> Probe:
        """Writes a new key, because no key is written twice, and reads its group."""
        written = next(fresh)
        yield Operation("txn", None, [["w", written, 1]])
        first = written - written % self.group
        yield Operation("txn", None, [["r", member, None] for member in range(first, first + self.group)])

    def effect_of(self, op: Operation) -> str | None:
        return effect_of_steps(op.value) if op.f == "txn" else super().effect_of(op)

    def final(self) -> Generator:
        """Returns no final operations. A final read would see all writes, which reveals nothing about their order."""
        return lift(None)
