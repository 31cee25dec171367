"""Combinators that run generators in sequence: `concat`, `then`, `phases` and `synchronize`."""

from __future__ import annotations

from splitbrain.harness.contracts.generators.context import Context
from splitbrain.harness.contracts.generators.protocol import PENDING, Answer, Generator, Liftable, lift, node


def concat(*generators: Liftable) -> Generator:
    """Runs the generators in sequence. A generator may start while operations of the previous generator are still in
    flight."""
    return lift(generators)


def then(first: Liftable, second: Liftable) -> Generator:
    """Runs `first` until it is exhausted, waits until every thread is free, and then runs `second`."""
    return concat(first, synchronize(second))


def phases(*generators: Liftable) -> Generator:
    """Runs the generators in sequence without overlap. Each generator starts only when all threads are free."""
    return concat(*(synchronize(generator) for generator in generators))


def synchronize(generator: Liftable) -> Generator:
    """Waits until all threads available to `generator` are idle, and then runs `generator`."""
    return Synchronize(lift(generator))


@node
class Synchronize(Generator):
    """The generator that implements `synchronize`. It continues as `child` once all threads are idle."""

    child: Generator

    def op(self, ctx: Context) -> Answer:
        is_idle = ctx.free == ctx.threads and not ctx.crew.shared & ctx.threads
        return self.child.op(ctx) if is_idle else (PENDING, self)
