"""Reads each register after a hit at a crash point, before it is overwritten.

A sweep tries an outcome once. If the next operation on a damaged key were a write, the damage would go unseen.
"""

from __future__ import annotations

from collections.abc import Collection

from splitbrain.harness.contracts._data_effects import READ
from splitbrain.harness.contracts.generators.context import Context
from splitbrain.harness.contracts.generators.protocol import Answer, Generator, node
from splitbrain.harness.contracts.operation import Operation, Type


def rereading(load: Generator, families: Collection[str]) -> Generator:
    """Replaces the updates of a key by reads until one has succeeded since the last fault of `families`."""
    return _Rereading(load, frozenset(f"stop-{family}" for family in families), 0, 0)


@node
class _Rereading(Generator):
    """`written` and `unread` are masks of keys."""

    load: Generator
    heals: frozenset[str]
    written: int
    unread: int

    def op(self, ctx: Context) -> Answer:
        op, load = self.load.op(ctx)
        if isinstance(op, Operation) and self.unread & _mask(op):
            op = op._replace(f="read", value=None)
        return op, None if load is None else _Rereading(load, self.heals, self.written, self.unread)

    def update(self, ctx: Context, event: Operation) -> Generator:
        written, unread = self.written, self.unread
        if event.f in self.heals and event.type is Type.INVOKE:
            unread = written
        elif _mask(event) and ctx.crew.effect_of(event) is not READ:
            written |= _mask(event)
        elif event.type is Type.OK:
            unread &= ~_mask(event)
        return _Rereading(self.load.update(ctx, event), self.heals, written, unread)


def _mask(op: Operation) -> int:
    return 1 << op.key if isinstance(op.key, int) else 0
