"""Combinators that log, trace and react to events: `log`, `on_update` and `trace`."""

from __future__ import annotations

from collections.abc import Callable

from splitbrain.harness.contracts.generators.context import Context
from splitbrain.harness.contracts.generators.protocol import NOTHING, Answer, Generator, Liftable, Single, lift, node
from splitbrain.harness.contracts.operation import Operation, Type

LOG = "log"
"""The function name (`f`) of a pseudo-operation that only carries a log message.

Such an operation has the type `info` and needs no thread. The interpreter logs the message instead of recording the
operation in the history.
"""

Handler = Callable[[Generator, Context, Operation], Liftable]
"""A function that takes a generator, the context and an event, and returns the generator to continue with."""


def log(message: str) -> Generator:
    """Returns a generator that logs `message` once, as in `phases(log("load"), load, log("final"), reads)`."""
    return Single(Operation(LOG, value=message, type=Type.INFO))


def on_update(handler: Handler, generator: Liftable) -> Generator:
    """Calls `handler(generator, ctx, event)` on each event, and continues with the generator that the handler returns.

    The handler receives the generator's state from before the event. To proceed normally, return
    `generator.update(ctx, event)`. To hide the event, return `generator`. To change the schedule, return another
    generator.
    """
    return OnUpdate(handler, lift(generator))


def trace(name: str, generator: Liftable, write: Callable[[str], object]) -> Generator:
    """Wraps `generator` for debugging. Calls `write` with one line of text for each poll and each event."""
    return Trace(name, lift(generator), write)


@node
class OnUpdate(Generator):
    handler: Handler
    child: Generator

    def op(self, ctx: Context) -> Answer:
        op, child = self.child.op(ctx)
        if op is None:
            return None, None
        if child is self.child:
            return op, self
        return op, OnUpdate(
            self.handler, NOTHING if child is None else child
        )  # an event may still replace an exhausted child

    def update(self, ctx: Context, event: Operation) -> Generator:
        child = lift(self.handler(self.child, ctx, event))
        return self if child is self.child else OnUpdate(self.handler, child)


@node
class Trace(Generator):
    name: str
    child: Generator
    write: Callable[[str], object]

    def op(self, ctx: Context) -> Answer:
        op, child = self.child.op(ctx)
        self.write(f"{self.name} at {ctx.time} ns, free {ctx.free:b}: {op}")
        if child is None:
            return op, None
        return op, self if child is self.child else Trace(self.name, child, self.write)

    def update(self, ctx: Context, event: Operation) -> Generator:
        self.write(f"{self.name} sees {event}")
        child = self.child.update(ctx, event)
        return self if child is self.child else Trace(self.name, child, self.write)
