"""Generators that control the phases after the load. They may delay or skip a phase if faults are still active."""

from __future__ import annotations

from collections.abc import Sequence

from splitbrain.harness.contracts.generators.context import Context
from splitbrain.harness.contracts.generators.protocol import PENDING, Answer, Generator, node
from splitbrain.harness.running.execution._faults.injector import FaultInjector


@node
class AfterLoad(Generator):
    """A generator that waits for all operations of the load to complete, and then runs `child`.

    This generator does not wait for heals in progress or for the nemesis threads in `unless`. Those threads may be
    starting a node that cannot come up until another fault is healed.
    """

    injectors: Sequence[FaultInjector]
    unless: Sequence[str]
    child: Generator

    def op(self, ctx: Context) -> Answer:
        names = [*self.unless, *(one.nemesis.family for one in self.injectors if one.is_healing)]
        awaited = ctx.only(~sum(map(ctx.crew.nemesis, names)))
        return self.child.op(ctx) if awaited.free == awaited.threads else (PENDING, self)


@node
class IfConnected(Generator):
    """Runs `child` only if all network faults are healed, because partitioned nodes cannot be expected to converge."""

    injectors: Sequence[FaultInjector]
    child: Generator

    def op(self, ctx: Context) -> Answer:
        if any(one.in_force and one.affects_network for one in self.injectors):
            return None, None
        return self.child.op(ctx)
