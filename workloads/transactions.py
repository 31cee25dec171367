"""Base class for transactional workloads: their common options and final reads."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, ClassVar

from splitbrain.harness.basics.options import integer
from splitbrain.harness.contracts.workload import Key, Probe
from splitbrain.harness.generators import Context, Generator
from splitbrain.harness.generators.protocol import PENDING, Answer, node
from splitbrain.harness.history.operation import Operation, effect_of_steps
from splitbrain.workloads.base import KEYS_MAX, BaseWorkload
from splitbrain.workloads.final_reads import SharedReads
from splitbrain.workloads.renewed_keys import Late, Newest, RenewedKeys

LENGTH_MAX = 64
"""Maximum number of steps in a transaction. By default etcd allows 128 operations, and a step may need two."""

WRITES_MAX = 1_000_000


class Transactions(BaseWorkload):
    """A workload of `txn` operations. Each is a list of reads (`["r", key, null]`) and writes of unique values.

    Args:
        keys: number of objects.
        rate: transactions per second, over all clients; from 0.001 to 1,000,000.
        length: maximum number of steps in a transaction, up to 64; lengths are uniformly distributed.
        mix: relative frequency of read and write steps, keyed by step name; equal by default.
        writes_per_key: number of writes to any one key after which all keys are replaced; unlimited by default.
    """

    has_independent_operations: ClassVar[bool] = True
    writing: ClassVar[str]
    """The name of the write step, such as `w` or `append`."""
    revealing: ClassVar[Sequence[Mapping[str, Any]]] = ({"writes_per_key": 4},)
    """The options with which campaigns try to expose races between inserts. Such races occur only on new keys."""

    shards = 1
    """The keys of one transaction are equal modulo this number. A target with separate shards sets it."""

    def __init__(
        self,
        *,
        keys: int = 20,
        rate: float = 100,
        length: int = 4,
        mix: Mapping[str, int] | None = None,
        writes_per_key: int | None = None,
        concurrency: int = 10,
    ) -> None:
        super().__init__(rate=rate, concurrency=concurrency, mix=mix, default_mix={"r": 1, self.writing: 1})
        self.keys = integer(self.name, "keys", keys, min=1, max=KEYS_MAX)
        self.length = integer(self.name, "length", length, min=1, max=LENGTH_MAX)
        self.writes_per_key = (
            None
            if writes_per_key is None
            else integer(self.name, "writes_per_key", writes_per_key, min=1, max=WRITES_MAX)
        )
        self._newest = Newest(self.keys - 1)

    def operations(self) -> Generator:
        load = Load(self.keys, self.length, self.mix["r"] / sum(self.mix.values()), 1, self.shards, self.writing)
        self._newest = Newest(self.keys - 1)
        if self.writes_per_key is None:
            return load
        return RenewedKeys(load, self.keys, self.writes_per_key, self._newest, 0, {})

    def final(self) -> Generator:
        """Returns a generator in which every client reads every key.

        If `writes_per_key` is set, there are about as many keys as transactions, so the clients share the reads.
        """
        return super().final() if self.writes_per_key is None else Late(lambda: SharedReads(tuple(self.reads())))

    def probe(self, key: Key, fresh: Iterator[int]) -> Probe:
        if self.mix[self.writing]:
            yield Operation("txn", None, [[self.writing, key, next(fresh)]])
        yield Operation("txn", None, [["r", key, None]])

    def effect_of(self, op: Operation) -> str | None:
        return effect_of_steps(op.value) if op.f == "txn" else super().effect_of(op)

    def reads(self) -> Iterable[Operation]:
        """Returns read-only transactions that together cover every key.

        Each transaction reads one key, or up to `length` keys if `writes_per_key` is set and there is one shard.
        """
        size = 1 if self.writes_per_key is None or self.shards > 1 else self.length
        keys = range(self._newest.key + 1)
        parts = (keys[place : place + size] for place in range(0, len(keys), size))
        return (Operation("txn", None, [["r", key, None] for key in part]) for part in parts)


@node
class Load(Generator):
    """A generator of transactions, in which no register is written twice.

    `reads` is the fraction of read steps, `fresh` is the next unused value, and `writing` is the name of a write step.
    """

    keys: int
    length: int
    reads: float
    fresh: int
    shards: int = 1
    writing: str = "append"

    def op(self, ctx: Context) -> Answer:
        if not ctx.free:
            return PENDING, self
        random, fresh = ctx.random.random, self.fresh
        steps: list[list[Any]] = []
        for _ in range(1 + int(random() * self.length)):
            key = self._key(random(), steps[0][1] if steps else None)
            if random() < self.reads or any(step[:2] == ["w", key] for step in steps):
                steps.append(["r", key, None])
            else:
                steps.append([self.writing, key, fresh])
                fresh += 1
        later = Load(self.keys, self.length, self.reads, fresh, self.shards, self.writing)
        return ctx.assign(Operation("txn", None, steps)), later

    def _key(self, draw: float, first: int | None) -> int:
        """Returns a key in the same shard as the transaction's first one."""
        keys = range(self.keys) if first is None else range(first % self.shards, self.keys, self.shards)
        return keys[int(draw * len(keys))]
