"""Siblings: registers that retain all concurrent writes until a client replaces them.

Every write has a unique value. A write or removal carries the context that the worker's last read of the key returned.
An occasional blind write carries no context. Each operation records the values that were read (`over`), so the history
shows which values the operation should replace. `checkers.siblings` checks that no other value is lost.

    read    -> {"values": [3, 7], "context": {...}}
    write      {"value": 9, "over": [3, 7], "context": {...}}
    remove     {"over": [9], "context": {...}}
"""

from collections.abc import Iterator, Mapping, Sequence
from itertools import accumulate
from typing import Any, ClassVar

from splitbrain.harness.basics.options import integer
from splitbrain.harness.contracts.client import Failed
from splitbrain.harness.contracts.workload import Key, Probe
from splitbrain.harness.generators import Context, Generator
from splitbrain.harness.generators.protocol import Answer, Table, node
from splitbrain.harness.history.operation import READ, WRITE, Operation, Type
from splitbrain.workloads.base import KEYS_MAX, BaseWorkload
from splitbrain.workloads.connected import Connected, part
from splitbrain.workloads.keyed_load import KeyedLoad

FUNCTIONS = ("read", "write", "blind", "remove")

UNREAD: Mapping[str, Any] = {"values": [], "context": {}}


class Siblings(BaseWorkload):
    """Siblings: registers that retain all concurrent writes until a client replaces them.

    Operations are `read` of all siblings, and `write` and `remove`, which replace what the client has read.

    Args:
        keys: number of registers.
        mix: relative frequency of `read`, `write`, `blind` (a write that replaces nothing) and `remove`;
            `{read: 8, write: 5, blind: 1, remove: 1}` by default.
    """

    name: ClassVar[str] = "siblings"
    model: ClassVar[str] = "siblings"
    _effects: ClassVar = {"read": READ, "write": WRITE, "remove": WRITE}
    expectations: ClassVar[Sequence[str]] = (
        "siblings",
        "availability",
        "recovers",
        "replicas-agree",
        "converges",
        "catches_up",
    )

    def __init__(
        self, *, keys: int = 10, rate: float = 100, mix: Mapping[str, int] | None = None, concurrency: int = 10
    ) -> None:
        default_mix = {"read": 8, "write": 5, "blind": 1, "remove": 1}
        super().__init__(rate=rate, concurrency=concurrency, mix=mix, default_mix=default_mix)
        self.keys = integer(self.name, "keys", keys, min=1, max=KEYS_MAX)

    def probe(self, key: Key, fresh: Iterator[int]) -> Probe:
        """Replaces the values that it has read, and then removes those that it reads next."""
        for f in ("write", "remove"):
            read = yield Operation("read", key)
            seen = read.value if read.type is Type.OK else UNREAD
            what = {"over": seen["values"], "context": seen["context"]}
            if f == "write" and (self.mix["write"] or self.mix["blind"]):
                yield Operation(f, key, {"value": next(fresh), **what})
            elif f == "remove" and self.mix["remove"] and seen["values"]:
                yield Operation(f, key, what)

    def operations(self) -> Generator:
        shares = tuple(accumulate(self.mix[f] for f in FUNCTIONS))
        nothing: Table[Mapping[str, Any]] = Table.of([UNREAD] * self.keys)
        return Load(shares, self.keys, 1, Table.of([nothing] * self.concurrency))


@node
class Load(KeyedLoad[Mapping[str, Any]]):
    """A generator of operations for the `siblings` workload."""

    def _operation(self, draw: int, key: int, thread: int, process: int) -> Answer:
        reads, writes, blinds, _ = self.shares
        seen = self.seen[thread][key]
        if draw < reads or (draw >= blinds and not seen["values"]):
            return Operation("read", key, None, process), self
        if writes <= draw < blinds:
            seen = UNREAD
        what = {"over": seen["values"], "context": seen["context"]}
        if draw >= blinds:
            return Operation("remove", key, what, process), self
        write = Operation("write", key, {"value": self.fresh, **what}, process)
        return write, Load(self.shares, self.keys, self.fresh + 1, self.seen)

    def update(self, ctx: Context, event: Operation) -> Generator:
        if event.type is not Type.OK or event.f != "read":
            return self
        thread, key = ctx.crew.thread(event.process or 0), int(event.key or 0)
        row = self.seen[thread].put(key, event.value)
        return Load(self.shares, self.keys, self.fresh, self.seen.put(thread, row))


class SiblingsClient(Connected):
    """The `siblings` client for bundled stores. The client treats the context of a read as an opaque value."""

    async def invoke(self, op: Operation) -> Operation:
        if op.f == "read":
            answer = await self.ask({"type": "read", "key": op.key})
            return op.ok({"values": part(answer, "values"), "context": part(answer, "context")})
        if op.f not in ("write", "remove"):
            raise Failed({"text": f"siblings have no operation {op.f!r}"})
        value = {"value": op.value["value"]} if op.f == "write" else {}
        await self.ask({"type": op.f, "key": op.key, "context": op.value["context"], **value})
        return op.ok(op.value)
