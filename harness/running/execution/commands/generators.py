"""Generators that let test commands, which run outside the interpreter, end the load and suspend its faults."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from splitbrain.harness.contracts.generators.context import Context
from splitbrain.harness.contracts.generators.protocol import Answer, Generator, Pending, node
from splitbrain.harness.contracts.operation import Operation

POLL_NS = 50_000_000


@node
class Until(Generator):
    """Runs `child` until `is_over` returns true, which is polled regularly."""

    is_over: Callable[[], bool]
    child: Generator

    def op(self, ctx: Context) -> Answer:
        if self.is_over():
            return None, None
        op, child = self.child.op(ctx)
        if isinstance(op, Pending):
            op = Pending(min(op.until, ctx.time + POLL_NS))
        return op, None if child is None else Until(self.is_over, child)

    def update(self, ctx: Context, event: Operation) -> Generator:
        return Until(self.is_over, self.child.update(ctx, event))


@node
class Suspendable(Generator):
    """Runs `faults`, except during quiet periods. Must be polled regularly, as `Until` does.

    `requests` is a growing list of the times and durations of requests for a quiet period, of which `served` have been
    handled. A quiet period begins with the generator `heal`.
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
    """A quiet period. `healing` is None once the faults have been healed, which happened at `healed_ns`.

    A request counts from that time at the earliest. A schedule later stops its fault again, which has no effect.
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
