"""The clock of a plan's `time` and of its faults. It stands still while a fault waits for a failover.

The clients keep the real time, but send only a few requests during a long wait.
"""

from __future__ import annotations

from splitbrain.harness.contracts._data_effects import READ
from splitbrain.harness.contracts.generators.context import NEVER, Context
from splitbrain.harness.contracts.generators.protocol import Answer, Generator, Pending, node
from splitbrain.harness.contracts.operation import Operation
from splitbrain.harness.running.execution._faults.takeover import Takeovers

THIN_RATE = 5
"""The writes a second during a wait. They measure the outage, and are those that a failover can lose."""

_THIN_READ_RATE = 50
"""Reads follow each other faster, or a load that mostly reads would seldom try a write."""

FULL_LOAD_S = 1.0
"""The first part of a wait, which has the plan's whole load. A thin one would miss a fast failover."""

_LOOK_NS = 50_000_000
"""The longest time by which the end of a wait is noticed late."""


class PlanClock:
    """The time that the waits have taken: `held_ns` in all, and `waited_ns` for the current one."""

    def __init__(self, takeovers: Takeovers) -> None:
        self.takeovers = takeovers
        self.held_ns = self.waited_ns = 0
        self.is_stopped = False
        self._latest_ns = 0

    def advance(self, time_ns: int) -> None:
        elapsed_ns = max(time_ns - self._latest_ns, 0) if self.is_stopped else 0
        self._latest_ns = max(time_ns, self._latest_ns)
        self.is_stopped = self.takeovers.is_waiting
        self.held_ns += elapsed_ns
        self.waited_ns = self.waited_ns + elapsed_ns if self.is_stopped else 0


@node
class OnPlanClock(Generator):
    """A generator that runs the whole load phase. Its `child` sees the plan's time."""

    clock: PlanClock
    child: Generator

    def op(self, ctx: Context) -> Answer:
        self.clock.advance(ctx.time)
        op, child = polled(self.child, ctx, -self.clock.held_ns)
        return op, None if child is None else OnPlanClock(self.clock, child)

    def update(self, ctx: Context, event: Operation) -> Generator:
        self.clock.advance(ctx.time)
        self.clock.takeovers.writes.follow(event)
        return OnPlanClock(self.clock, self.child.update(shifted(ctx, -self.clock.held_ns), event))


@node
class HeldFaults(Generator):
    """A generator within `OnPlanClock` that starts and heals no fault during a wait."""

    clock: PlanClock
    child: Generator

    def op(self, ctx: Context) -> Answer:
        if self.clock.is_stopped:
            return Pending(ctx.time + _LOOK_NS), self
        op, child = self.child.op(ctx)
        return op, None if child is None else HeldFaults(self.clock, child)

    def update(self, ctx: Context, event: Operation) -> Generator:
        return HeldFaults(self.clock, self.child.update(ctx, event))


@node
class Requests(Generator):
    """A generator within `OnPlanClock` whose `child` sees the real time. `due_ns` is that of its next thin request.

    If it `thins`, a long wait has at most `THIN_RATE` writes a second.
    """

    clock: PlanClock
    child: Generator
    thins: bool
    due_ns: int = 0

    def op(self, ctx: Context) -> Answer:
        held_ns = self.clock.held_ns
        due_ns = self.due_ns - held_ns
        if self.thins and self.clock.waited_ns > FULL_LOAD_S * 1e9 and ctx.time < due_ns:
            return Pending(due_ns), self
        op, child = polled(self.child, ctx, held_ns)
        if child is None:
            return op, None
        if not (isinstance(op, Operation) and self.clock.is_stopped):
            return op, Requests(self.clock, child, self.thins, self.due_ns)
        rate = _THIN_READ_RATE if ctx.crew.effect_of(op) is READ else THIN_RATE
        return op, Requests(self.clock, child, self.thins, ctx.time + held_ns + round(1e9 / rate))

    def update(self, ctx: Context, event: Operation) -> Generator:
        child = self.child.update(shifted(ctx, self.clock.held_ns), event)
        return Requests(self.clock, child, self.thins, self.due_ns)


def shifted(ctx: Context, offset_ns: int) -> Context:
    return Context(ctx.time + offset_ns, ctx.free, ctx.threads, ctx.random, ctx.crew)


def polled(child: Generator, ctx: Context, offset_ns: int) -> Answer:
    """Polls a generator whose clock is `offset_ns` ahead."""
    op, following = child.op(shifted(ctx, offset_ns))
    if isinstance(op, Pending) and op.until != NEVER:
        op = Pending(op.until - offset_ns)
    return op, following
