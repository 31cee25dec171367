"""Delays faults until clients can see that the system has recovered from the previous fault.

A system that is disrupted again before it has recovered serves nothing, so the run tests little. Yet some defects need
exactly that, such as a crash during recovery. Faults therefore come in pairs:

- The duration of the first fault is counted from when the system serves requests again, for example after a failover.
  This does not apply to faults that restart nodes, which show their effect afterwards.
- The second fault follows on schedule, whether or not the system has recovered.
- The pause before the next pair starts only when the system serves requests again.

A fault that is aimed at an event, such as a sync, needs a working system, so every such fault waits for recovery.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

from splitbrain.harness.contracts._abilities.simulated_disks import AIMED_FAULTS
from splitbrain.harness.contracts._data_effects import WRITE
from splitbrain.harness.contracts.faults.description import Effect, description_of
from splitbrain.harness.contracts.generators.context import Context
from splitbrain.harness.contracts.generators.protocol import Answer, Generator, Pending, node
from splitbrain.harness.contracts.nemesis import Nemesis
from splitbrain.harness.contracts.operation import Operation, Type

SERVED = 3
"""The number of writes that must succeed before the system counts as recovered.

Reads do not count, because replicas may serve them while nothing can be written.
"""


def paced(
    schedule: Generator, nemesis: Nemesis, patience_s: float, is_awaited: Callable[[Operation], bool] | None = None
) -> Generator:
    """Makes a fault schedule wait for the system to recover. Each wait lasts at most `patience_s` seconds.

    `is_awaited` selects the operations after which the schedule waits. By default, faults come in pairs.
    """
    return _Paced(schedule, nemesis.family, is_awaited or partial(_in_pairs, nemesis), round(patience_s * 1e9), False)


def number_of(op: Operation) -> int:
    """Returns the number of the fault that a nemesis operation injects or heals."""
    return int(op.value["fault"].rpartition("-")[2])


def _in_pairs(nemesis: Nemesis, op: Operation) -> bool:
    is_first = number_of(op) % 2 == 1
    if op.f.startswith("start"):
        return is_first and not description_of(nemesis, op.value["draw"]).has(Effect.RESTARTS)
    return not is_first or AIMED_FAULTS in nemesis.needs


@node
class _Paced(Generator):
    """A running fault schedule. If `waits` is true, the system must recover before the next operation."""

    schedule: Generator
    family: str
    is_awaited: Callable[[Operation], bool]
    patience_ns: int
    waits: bool

    def op(self, ctx: Context) -> Answer:
        op, schedule = self.schedule.op(ctx)
        if schedule is None:
            return op, None
        waits = self.is_awaited(op) if isinstance(op, Operation) else self.waits
        if schedule is self.schedule and waits == self.waits:
            return op, self
        return op, _Paced(schedule, self.family, self.is_awaited, self.patience_ns, waits)

    def update(self, ctx: Context, event: Operation) -> Generator:
        if event.process is None or event.process >= 0 or event.f.partition("-")[2] != self.family:
            return self
        if self.waits and event.type is not Type.INVOKE:
            return _Awaiting(self, event, ctx.time + self.patience_ns, frozenset(), SERVED)
        return self.after(ctx, event)

    def after(self, ctx: Context, event: Operation) -> Generator:
        """Passes an event of the nemesis to the schedule."""
        return _Paced(self.schedule.update(ctx, event), self.family, self.is_awaited, self.patience_ns, self.waits)


@node
class _Awaiting(Generator):
    """A fault schedule that is waiting for recovery.

    The schedule does not start its next timer until it receives `completion`.
    The wait ends at `deadline`, or after `needed` more successes. Only the processes in `asking` count, because they
    invoked their writes after the wait began.
    """

    paced: _Paced
    completion: Operation
    deadline: int
    asking: frozenset[int]
    needed: int

    def op(self, ctx: Context) -> Answer:
        if self.needed > 0 and ctx.time < self.deadline:
            return Pending(self.deadline), self
        return self.paced.after(ctx, self.completion).op(ctx)

    def update(self, ctx: Context, event: Operation) -> Generator:
        if event.process is None or event.process < 0:
            return self
        if event.type is Type.INVOKE:
            if ctx.crew.effect_of(event) is not WRITE:
                return self
            return _Awaiting(self.paced, self.completion, self.deadline, self.asking | {event.process}, self.needed)
        needed = self.needed - (event.type is Type.OK and event.process in self.asking)
        return _Awaiting(self.paced, self.completion, self.deadline, self.asking - {event.process}, needed)
