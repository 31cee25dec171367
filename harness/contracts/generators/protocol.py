"""The generator protocol, and the conversion of plain values to generators."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any, Protocol, TypeAlias, TypeVar, cast, dataclass_transform

from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.contracts.generators.context import NEVER, Context
from splitbrain.harness.contracts.operation import Operation, Type

_T = TypeVar("_T")


@dataclass_transform(frozen_default=True)
def node(cls: type[_T]) -> type[_T]:
    """Makes a generator class a dataclass with slots.

    The class is frozen for the type checker, but not at run time. A frozen dataclass assigns its fields through
    `object.__setattr__`, which triples the cost of construction. Each operation creates one object per combinator, so
    construction would then take a third of the time of an operation.
    """
    return dataclass(slots=True, eq=False)(cls)


@node
class Pending:
    """A generator's request to be polled again after the next event.

    If no event occurs, the generator is polled at the time `until`, in nanoseconds.
    """

    until: int = NEVER


PENDING = Pending()
"""A generator's request to be polled again after the next invocation or completion."""

Answer: TypeAlias = "tuple[Operation | Pending | None, Generator | None]"
"""The result of polling a generator: a pair of (action, next generator).

If either element is None, the generator is exhausted.
"""


class Generator(Protocol):
    """An immutable description of future operations. See `harness.contracts.generators`."""

    __slots__ = ()

    def op(self, ctx: Context) -> Answer:
        """Polls the generator. Returns an action, such as an operation to invoke, and the generator's next state.

        A returned operation is invoked immediately by the process in its `process` field. If that field is None, any
        free thread in `ctx` may invoke the operation.

        A caller that performs the action must continue with the returned generator. A caller that discards an operation
        may keep the old generator. After `Pending`, the caller must always continue with the returned generator. The
        method must be pure, apart from its use of `ctx.random`.
        """
        ...

    def update(self, ctx: Context, event: Operation) -> Generator:
        """Handles an event on one of the generator's threads. Returns the updated generator, or `self` if nothing
        changes."""
        return self


Liftable: TypeAlias = "Generator | Operation | Sequence[Any] | Callable[[Context], Any] | None"
"""A generator, or a plain value that `lift` can convert to a generator."""


@node
class Nothing(Generator):
    def op(self, ctx: Context) -> Answer:
        return None, None


NOTHING = Nothing()


@node
class Single(Generator):
    """A generator that yields exactly one operation.

    The generator waits for the operation's `time` and for a free thread. If the operation names a process, the
    generator waits until that process is free.
    """

    operation: Operation

    def op(self, ctx: Context) -> Answer:
        op = self.operation
        if op.time > ctx.time:
            return Pending(op.time), self
        if op.type is not Type.INVOKE:  # a log message needs no thread
            return op, None
        if not (ctx.free if op.process is None else ctx.is_free(op.process)):
            return PENDING, self
        return op, None


@node
class Function(Generator):
    """A generator that gets its operations by calling `function` whenever a thread is free.

    The generator ends when `function` returns None or an empty generator.
    """

    function: Callable[[Context], Any]

    def op(self, ctx: Context) -> Answer:
        if not ctx.free:
            return PENDING, self
        made = self.function(ctx)
        if type(made) is Operation and made.process is None and made.time <= ctx.time:
            return made, self
        if made is None:
            return None, None
        if type(made) is Pending:
            return made, self
        op, following = lift(made).op(ctx)
        if op is None or following is None:
            return op, None if op is None else self
        return op, Concat(following, (self,), 0)


@node
class Concat(Generator):
    """A sequence of generators, each of which runs until it is exhausted."""

    head: Generator
    rest: Sequence[Any]
    place: int

    def op(self, ctx: Context) -> Answer:
        head, place = self.head, self.place
        while True:
            op, following = head.op(ctx)
            if op is not None:
                if following is head and place == self.place:
                    return op, self
                if following is None:
                    if place == len(self.rest):
                        return op, None
                    following, place = lift(self.rest[place]), place + 1
                return op, Concat(following, self.rest, place)
            if place == len(self.rest):
                return None, None
            head, place = lift(self.rest[place]), place + 1

    def update(self, ctx: Context, event: Operation) -> Generator:
        head = self.head.update(ctx, event)
        return self if head is self.head else Concat(head, self.rest, self.place)


def lift(value: Liftable) -> Generator:
    """Converts a plain value to a generator. Raises `UsageError` for an unsupported value.

    An `Operation` is yielded once. The members of a sequence are converted to generators and run in order. A function
    is called repeatedly with the context, until the function returns None. Each result of the function is converted to
    a generator and runs to its end before the next call. None becomes the empty generator.
    """
    if type(value) is Operation:
        return Single(value)
    if value is None:
        return NOTHING
    if hasattr(value, "op") and hasattr(value, "update"):
        return cast("Generator", value)  # checking the whole protocol at run time would cost microseconds
    if isinstance(value, Sequence) and not isinstance(value, str | bytes):
        return Concat(lift(value[0]), value, 1) if len(value) else NOTHING
    if callable(value):
        return Function(value)
    raise UsageError(
        f"not a generator: {value!r}; expected an Operation, a sequence, a function of the context or None"
    )
