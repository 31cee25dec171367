"""Long fork: transactions write single keys while others read groups of keys.

Keys are written once each, in sequence, while other transactions read groups of adjacent keys. A long fork occurs when
two reads observe two writes in opposite orders (`checkers.long_fork`). Parallel snapshot isolation allows this anomaly,
and snapshot isolation forbids it. The final reads show whether every acknowledged write was kept.
"""

from collections.abc import Iterator, Mapping, Sequence
from random import Random
from typing import Any, ClassVar

from splitbrain.harness.basics.options import integer
from splitbrain.harness.contracts.workload import Key, Probe
from splitbrain.harness.generators import Generator
from splitbrain.harness.history.operation import Operation, effect_of_steps
from splitbrain.workloads.base import BaseWorkload
from splitbrain.workloads.final_reads import SharedReads
from splitbrain.workloads.renewed_keys import Late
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
    has_independent_operations: ClassVar[bool] = True
    expectations: ClassVar[Sequence[str]] = ("long-fork", "lost_writes", "availability", "recovers", "replicas-agree")

    def __init__(self, *, rate: float = 200, group: int = 8, concurrency: int = 10) -> None:
        super().__init__(rate=rate, concurrency=concurrency)
        self.group = integer(self.name, "group", group, min=2, max=LENGTH_MAX)
        self._written_groups: set[int] = set()

    def operations(self) -> Generator:
        self._written_groups = set()
        return super().operations()

    def draw(self, random: Random, fresh: int) -> Operation:
        if random.random() < 0.5:
            return self._write(fresh)
        return self._read(max(0, fresh // self.group - random.randrange(2)))

    def _write(self, key: int) -> Operation:
        """Notes the key's group for the final reads. If the write is never sent, they only read one group more."""
        self._written_groups.add(key // self.group)
        return Operation("txn", None, [["w", key, 1]])

    def _read(self, group: int) -> Operation:
        return Operation("txn", None, [["r", key, None] for key in range(group * self.group, (group + 1) * self.group)])

    def probe_keys(self) -> Sequence[Key]:
        return [None]

    def probe(self, key: Key, fresh: Iterator[int]) -> Probe:
        """Writes a new key, because no key is written twice, and reads its group."""
        written = next(fresh)
        yield self._write(written)
        yield self._read(written // self.group)

    def effect_of(self, op: Operation) -> str | None:
        return effect_of_steps(op.value) if op.f == "txn" else super().effect_of(op)

    def final(self) -> Generator:
        """Returns a read of each group. There are as many keys as transactions, so the clients share the reads."""
        return Late(lambda: SharedReads(tuple(map(self._read, sorted(self._written_groups)))))

    def checker_options(self, expectation: str) -> Mapping[str, Any]:
        return {"model": "rw-register"} if expectation == "lost_writes" else {}
