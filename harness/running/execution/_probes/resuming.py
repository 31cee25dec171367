"""Remembers the state of a workload, so that it can go on after the load has ended."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field

from splitbrain.harness.contracts.generators import Answer, Context, Generator
from splitbrain.harness.contracts.generators.protocol import NOTHING, Liftable, lift, node
from splitbrain.harness.contracts.operation import Operation, Type
from splitbrain.harness.judging.answers import refused


@dataclass(slots=True)
class Load:
    """The latest state of the workload, and the invocations whose completions it has not seen, by process."""

    generator: Generator = NOTHING
    open: dict[int | None, Operation] = field(default_factory=dict)

    def resumed(self, ctx: Context) -> Generator:
        """Returns the workload, after telling it that the operations which were in flight are indeterminate."""
        for invoked in self.open.values():
            self.generator = self.generator.update(ctx, invoked._replace(type=Type.INFO))
        self.open.clear()
        return self.generator


@node
class Remembering(Generator):
    """A generator that runs `child`, and stores its state in `load`. Unlike a poll, an update is never discarded."""

    load: Load
    child: Generator

    def op(self, ctx: Context) -> Answer:
        op, child = self.child.op(ctx)
        return op, None if child is None else self if child is self.child else Remembering(self.load, child)

    def update(self, ctx: Context, event: Operation) -> Generator:
        if event.type is Type.INVOKE:
            self.load.open[event.process] = event
        else:
            self.load.open.pop(event.process, None)
        self.load.generator = child = self.child.update(ctx, event)
        return self if child is self.child else Remembering(self.load, child)

    def remember(self) -> None:
        """Stores the state after an operation that causes no update, so that its unique values are not used again."""
        self.load.generator = self.child


@node
class UntilServed(Generator):
    """A generator that runs `child` until an operation of each of `kinds` has been served."""

    kinds: frozenset[str]
    child: Generator

    def op(self, ctx: Context) -> Answer:
        if not self.kinds:
            return None, None
        op, child = self.child.op(ctx)
        return op, None if child is None else UntilServed(self.kinds, child)

    def update(self, ctx: Context, event: Operation) -> Generator:
        is_served = event.type is Type.OK or refused(event.error)
        return UntilServed(self.kinds - {event.f} if is_served else self.kinds, self.child.update(ctx, event))


@node
class Deferred(Generator):
    """A generator that is created by calling `make` at its first poll."""

    make: Callable[[Context], Liftable]

    def op(self, ctx: Context) -> Answer:
        return lift(self.make(ctx)).op(ctx)
