"""Leaves a register alone while reads miss one of its acknowledged writes.

A later read then shows that they were only stale, or the final reads prove the loss. Another write would hide which.
The load of a system whose reads miss nothing stays the same.
"""

from __future__ import annotations

from splitbrain.harness.contracts.generators.context import Context
from splitbrain.harness.contracts.generators.protocol import Answer, Generator, node
from splitbrain.harness.contracts.operation import Operation
from splitbrain.harness.judging._impact.missed_writes import MissedWrites


def holding(load: Generator) -> Generator:
    """Replaces the updates of a key by reads for as long as one of its writes is missing."""
    return _Holding(load, MissedWrites())


@node
class _Holding(Generator):
    """All states share `missed`. Only `update` changes it, because an answer of `op` may be discarded."""

    load: Generator
    missed: MissedWrites

    def op(self, ctx: Context) -> Answer:
        op, load = self.load.op(ctx)
        if isinstance(op, Operation) and self.missed.is_missing(op.key):
            op = op._replace(f="read", value=None)
        return op, None if load is None else _Holding(load, self.missed)

    def update(self, ctx: Context, event: Operation) -> Generator:
        self.missed.observe(event)
        return _Holding(self.load.update(ctx, event), self.missed)
