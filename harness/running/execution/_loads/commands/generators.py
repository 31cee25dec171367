"""Generators with which the test commands of a target can end the load phase or suspend faults."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from splitbrain.harness.contracts.generators.context import Context
from splitbrain.harness.contracts.generators.protocol import Answer, Generator, Pending, node
from splitbrain.harness.contracts.operation import Operation

POLL_NS = 50_000_000


@node
class Until(Generator):
    """A generator that runs `child`, polls `is_over` every `poll_ns`, and ends when `is_over` returns true."""

    is_over: Callable[[], bool]
    child: Generator
    poll_ns: int = POLL_NS

    def op(self, ctx: Context) -> Answer:
        if self.is_over():
            return None, None
        op, child = self.child.op(ctx)
        if isinstance(op, Pending):
            op = Pending(min(op.until, ctx.time + self.poll_ns))
        return op, None if child is None else Until(self.is_over, child, self.poll_ns)

    def update(self, ctx: Context, event: Operation) -> Generator:
        return Until(self.is_over, self.child.update(ctx, event), self.poll_ns)


@node
class Suspendable(Generator):
    """A generator that runs `faults`, but pauses whenever a program requests a period without faults.

    `requests` is a growing list of (time, duration) pairs, and the first `served` of them have been handled. Each pause
    begins by running `heal`. This generator must be polled after each request, as `Until` ensures.
    """

    faults: Generator
    heal: Generator
    requests: Sequence[tuple[int, int]]
    served: int = 0

    def op(self, ctx: Context) -> Answer:
        if len(self.requests) > self.served:
            return _Quiet(self, self.heal, -1).op(ctx)
        op, faults = self.faults.op(ctx)
        return op, None if faults is None else Suspendable(faults, self.heal, self.requests, self.served)

    def update(self, ctx: Context, event: Operation) -> Suspendable:
        return Suspendable(self.faults.update(ctx, event), self.heal, self.requests, self.served)


@node
class _Quiet(Generator):
    """A generator for a fault-free period. It heals the active faults and then waits for the period to end.

    Once the faults are healed, `healing` is None and `healed_ns` is the time of the heal. The requested duration starts
    no earlier than `healed_ns`. The fault schedule later heals its fault a second time, which has no effect.
    """

    outer: Suspendable
    healing: Generator | None
    healed_ns: int

    def op(self, ctx: Context) -> Answer:
        outer = self.outer
        if self.healing is not None:
            op, healing = self.healing.op(ctx)
            following = _Quiet(outer, None if op is None else healing, ctx.time)
            return following.op(ctx) if op is None else (op, following)
        until = max(max(at_ns, self.healed_ns) + lasts_ns for at_ns, lasts_ns in outer.requests[outer.served :])
        if ctx.time < until:
            return Pending(until), self
        return Suspendable(outer.faults, outer.heal, outer.requests, len(outer.requests)).op(ctx)

    def update(self, ctx: Context, event: Operation) -> Generator:
        return _Quiet(self.outer.update(ctx, event), self.healing and self.healing.update(ctx, event), self.healed_ns)
