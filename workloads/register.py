"""Registers: clients read, write, and compare-and-set independent keys.

Every write and successful compare-and-set stores a unique value, so each read identifies the operation that it
observed, and linearizability can be checked in near-linear time. A compare-and-set expects the last value that its
worker saw for the key, so compare-and-sets often succeed and form chains. A rejected compare-and-set reports the
current value, which counts as a read. If a worker has not yet seen a value for the key, it executes a read instead of
the compare-and-set.

A delete is a write of null. A worker still remembers the old value after a delete. A later compare-and-set may
therefore expect the deleted value, and must then fail.
"""

from collections.abc import Iterator, Mapping, Sequence
from itertools import accumulate
from typing import ClassVar

from splitbrain.harness.basics.options import flag, integer
from splitbrain.harness.contracts.client import Failed
from splitbrain.harness.contracts.workload import STALE_READS, Key, Probe
from splitbrain.harness.generators import Context, Generator
from splitbrain.harness.generators.protocol import Answer, Table, node
from splitbrain.harness.history.operation import READ, WRITE, Operation, Type
from splitbrain.workloads.base import KEYS_MAX, BaseWorkload
from splitbrain.workloads.connected import Connected, part
from splitbrain.workloads.keyed_load import KeyedLoad
from splitbrain.workloads.ledgers import Registers

FUNCTIONS = ("read", "write", "cas", "delete")

_KEYS_IN_USE = 8
"""The keys that a load with `writes_per_key` uses at a time. So few are soon read again after a crash."""

_WRITES_MAX = 1_000_000_000

Seen = Table[Table[int | None]]
"""For each thread and key, the last value that the thread saw, or None."""


class Register(BaseWorkload):
    """Registers: clients read, write, and compare-and-set independent keys.

    Operations are `read`, `write` of an integer, and `cas` (compare-and-set) of `[from, to]`. A `write` of null deletes
    the key.

    Args:
        keys: number of registers.
        mix: relative frequency of `read`, `write`, `cas` and `delete`; `{read: 5, write: 4, cas: 1}` by default.
        writes_per_key: if set, the load uses eight keys at a time, and replaces the oldest after this many writes.
        cas_from_latest: whether a `cas` expects the latest value that any client saw, instead of its own client's.
    """

    name: ClassVar[str] = "register"
    model: ClassVar[str] = "cas-register"
    has_independent_operations: ClassVar[bool] = True
    _effects: ClassVar = {"read": READ, "write": WRITE, "cas": WRITE}
    detects: ClassVar[Sequence[str]] = (STALE_READS,)
    _racing: ClassVar[Sequence[Mapping[str, object]]] = (
        {"keys": 2, "mix": {"read": 3, "write": 1, "cas": 4}, "cas_from_latest": True},
        {"keys": 2},
    )
    """The options with which requests race most, the best first. A `cas` reads and then writes, in one step."""
    expectations: ClassVar[Sequence[str]] = (
        "linearizable",
        "sequential",
        "causal",
        "pram",
        "read-your-writes",
        "monotonic-reads",
        "monotonic-writes",
        "writes-follow-reads",
        "availability",
        "contained",
        "recovers",
        "replicas-agree",
        "converges",
        "catches_up",
        "staleness",
        "lost_writes",
        "loss-window",
    )

    def __init__(
        self,
        *,
        keys: int = 20,
        rate: float = 200,
        mix: Mapping[str, int] | None = None,
        writes_per_key: int | None = None,
        cas_from_latest: bool = False,
        concurrency: int = 10,
    ) -> None:
        usual = {"read": 5, "write": 4, "cas": 1, "delete": 0}
        super().__init__(rate=rate, concurrency=concurrency, mix=mix, default_mix=usual)
        self.keys = integer(self.name, "keys", keys, min=1, max=KEYS_MAX)
        self._cas_from_latest = flag(self.name, "cas_from_latest", cas_from_latest)
        self._writes_per_key = 0
        if writes_per_key is not None:
            self._writes_per_key = integer(self.name, "writes_per_key", writes_per_key, min=1, max=_WRITES_MAX)

    @property
    def deletes(self) -> bool:
        """Whether the operation mix includes deletes."""
        return self.mix["delete"] > 0

    def probe(self, key: Key, fresh: Iterator[int]) -> Probe:
        """Writes, reads, and compares and sets from the value read, or else from the value written."""
        write = (yield Operation("write", key, next(fresh))) if self.mix["write"] else None
        read = yield Operation("read", key)
        known = [seen_by(event) for event in (read, write) if event and self.mix["cas"]]
        for expected in dict.fromkeys(value for value in known if value is not None):
            swap = yield Operation("cas", key, [expected, next(fresh)])
            if swap.type is Type.OK:
                return

    def _ledger_of_conditions(self) -> Registers:
        return Registers()

    def operations(self) -> Generator:
        shares = tuple(accumulate(self.mix[f] for f in FUNCTIONS))
        nothing: Table[int | None] = Table.of([None] * self.keys)
        seen = Table.of([nothing] * self.concurrency)
        return Load(shares, self.keys, 1, seen, self._writes_per_key, self._cas_from_latest)


@node
class Load(KeyedLoad[int | None]):
    """A generator of `read`, `write` and `cas` operations on registers."""

    writes_per_key: int = 0
    cas_from_latest: bool = False

    def _row(self, thread: int) -> int:
        """Returns the row of `seen` that a thread uses."""
        return 0 if self.cas_from_latest else thread

    def _key(self, fraction: float) -> int:
        if not self.writes_per_key:
            return int(fraction * self.keys)
        oldest = min(self.fresh // self.writes_per_key, max(self.keys - _KEYS_IN_USE, 0))
        return (oldest + int(fraction * _KEYS_IN_USE)) % self.keys

    def _with(self, fresh: int, seen: Seen) -> Load:
        return Load(self.shares, self.keys, fresh, seen, self.writes_per_key, self.cas_from_latest)

    def _operation(self, draw: int, key: int, thread: int, process: int) -> Answer:
        reads, writes, swaps, _ = self.shares
        if draw < reads:
            return Operation("read", key, None, process), self
        fresh = self.fresh
        if draw < writes:
            return Operation("write", key, fresh, process), self._with(fresh + 1, self.seen)
        if draw >= swaps:
            return Operation("write", key, None, process), self
        seen = self.seen[self._row(thread)][key]
        if seen is None:
            return Operation("read", key, None, process), self
        return Operation("cas", key, [seen, fresh], process), self._with(fresh + 1, self.seen)

    def update(self, ctx: Context, event: Operation) -> Generator:
        if event.type is Type.INVOKE or event.type is Type.INFO:
            return self
        value = seen_by(event)
        if value is None:
            return self
        thread, key = self._row(ctx.crew.thread(event.process or 0)), int(event.key or 0)
        row = self.seen[thread]
        if row[key] == value:
            return self
        return self._with(self.fresh, self.seen.put(thread, row.put(key, value)))


def seen_by(event: Operation) -> int | None:
    """Returns the value that a completed operation read from the register or wrote to it.

    Returns None if the value is null, or if the operation failed without reporting the current value.
    """
    if event.type is Type.OK:
        value = event.value[1] if event.f == "cas" else event.value
    elif event.type is Type.FAIL and event.f == "cas" and isinstance(event.error, Mapping):
        value = event.error.get("current")
    else:
        return None
    return value if isinstance(value, int) else None


class RegisterClient(Connected):
    """The `register` client for stores that use the bundled protocol."""

    async def invoke(self, op: Operation) -> Operation:
        """Executes a `read`, a `write`, or a `cas` of `[from, to]`.

        If a `cas` is rejected, the field `current` of the error holds the actual value.
        """
        if op.f == "read":
            answer = await self.ask({"type": "read", "key": op.key})
            return op.ok(part(answer, "value"))
        if op.f == "write":
            await self.ask({"type": "write", "key": op.key, "value": op.value})
            return op.ok(op.value)
        if op.f != "cas":
            raise Failed({"text": f"a register has no operation {op.f!r}"})
        old, new = op.value
        await self.ask({"type": "cas", "key": op.key, "from": old, "to": new})
        return op.ok(op.value)
