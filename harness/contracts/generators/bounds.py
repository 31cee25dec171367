"""Combinators that repeat or limit a generator by count, time or outcome."""

from __future__ import annotations

from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.contracts.generators.context import Context, Crew, members
from splitbrain.harness.contracts.generators.protocol import NOTHING, Answer, Generator, Liftable, Pending, lift, node
from splitbrain.harness.contracts.operation import Operation, Type


def once(generator: Liftable) -> Generator:
    """Limits `generator` to its first operation."""
    return limit(1, generator)


def limit(count: int, generator: Liftable) -> Generator:
    """Limits `generator` to at most `count` operations."""
    if count < 0:
        raise UsageError(f"limit: the count must not be negative, got {count}")
    return Limit(count, lift(generator)) if count else NOTHING


def repeat(generator: Liftable, times: int | None = None) -> Generator:
    """Repeats the first operation of `generator`. `times` is the number of repetitions, or None to repeat forever.

    Each repetition polls `generator` again in its initial state. Use `cycle` to repeat all operations of a generator.
    """
    return _counted("repeat", times) or Repeat(again := lift(generator), again, times)


def cycle(generator: Liftable, times: int | None = None) -> Generator:
    """Repeats all operations of `generator`. `times` is the number of rounds, or None to repeat forever. Stops early if
    a round yields no operation."""
    return _counted("cycle", times) or Cycle(again := lift(generator), again, times, False)


def time_limit(seconds: float, generator: Liftable) -> Generator:
    """Ends `generator` when `seconds` have passed since the first poll.

    If `generator` asks to wait until after the limit, the full time still elapses, because an event may make an
    operation ready sooner. If `generator` is exhausted before the limit, the returned generator ends at once.
    """
    if not seconds >= 0:
        raise UsageError(f"time_limit: the time must not be negative, got {seconds}")
    return TimeLimit(round(seconds * 1e9), -1, lift(generator))


def until_ok(generator: Liftable) -> Generator:
    """Runs `generator` until one of its operations completes with `ok`."""
    return UntilOk(lift(generator), frozenset())


def process_limit(count: int, generator: Liftable) -> Generator:
    """Runs `generator` until its threads have used more than `count` distinct process numbers.

    Each poll counts the current processes of all threads that the generator may use. A thread starts a new process
    after each indeterminate operation. The limit therefore bounds the number of indeterminate operations, and thus the
    cost of the checker's search.
    """
    if count < 0:
        raise UsageError(f"process_limit: the count must not be negative, got {count}")
    return ProcessLimit(count, None, frozenset(), lift(generator))


def _counted(name: str, times: int | None) -> Generator | None:
    if times is not None and times < 0:
        raise UsageError(f"{name}: the number of repetitions must not be negative, got {times}")
    return NOTHING if times == 0 else None


@node
class Limit(Generator):
    left: int
    child: Generator

    def op(self, ctx: Context) -> Answer:
        op, child = self.child.op(ctx)
        if child is None:
            return op, None
        if type(op) is not Pending:
            return op, Limit(self.left - 1, child) if self.left > 1 else None
        return op, self if child is self.child else Limit(self.left, child)

    def update(self, ctx: Context, event: Operation) -> Generator:
        child = self.child.update(ctx, event)
        return self if child is self.child else Limit(self.left, child)


@node
class Repeat(Generator):
    """The generator that implements `repeat`.

    `origin` is the generator to repeat, and `child` is polled next. The two differ only while `child` is waiting.
    """

    origin: Generator
    child: Generator
    left: int | None

    def op(self, ctx: Context) -> Answer:
        op, child = self.child.op(ctx)
        if op is None:
            return None, None
        if type(op) is Pending and child is not None:
            return op, self if child is self.child else Repeat(self.origin, child, self.left)
        if self.left is None:
            return op, self if self.child is self.origin else Repeat(self.origin, self.origin, None)
        return op, Repeat(self.origin, self.origin, self.left - 1) if self.left > 1 else None

    def update(self, ctx: Context, event: Operation) -> Generator:
        origin = self.origin.update(ctx, event)
        child = origin if self.child is self.origin else self.child.update(ctx, event)
        return self if child is self.child and origin is self.origin else Repeat(origin, child, self.left)


@node
class Cycle(Generator):
    """The generator that implements `cycle`. `fruitful` is true once the current round has yielded an operation."""

    origin: Generator
    child: Generator
    left: int | None
    fruitful: bool

    def op(self, ctx: Context) -> Answer:
        op, child = self.child.op(ctx)
        if op is None:
            return self._over().op(ctx) if self.fruitful else (None, None)
        fruitful = self.fruitful or type(op) is not Pending
        if child is None:
            return op, self._over()
        if child is self.child and fruitful == self.fruitful:
            return op, self
        return op, Cycle(self.origin, child, self.left, fruitful)

    def _over(self) -> Generator:
        left = None if self.left is None else self.left - 1
        return NOTHING if left == 0 else Cycle(self.origin, self.origin, left, False)

    def update(self, ctx: Context, event: Operation) -> Generator:
        child = self.child.update(ctx, event)
        return self if child is self.child else Cycle(self.origin, child, self.left, self.fruitful)


@node
class TimeLimit(Generator):
    """The generator that implements `time_limit`. `cutoff` is the deadline, or -1 before the first poll."""

    limit_ns: int
    cutoff: int
    child: Generator

    def op(self, ctx: Context) -> Answer:
        cutoff = self.cutoff if self.cutoff >= 0 else ctx.time + self.limit_ns
        if ctx.time >= cutoff:
            return None, None
        op, child = self.child.op(ctx)
        if child is None:
            return op, None
        if type(op) is Pending and op.until > cutoff:
            op = Pending(cutoff)
        if child is self.child and cutoff == self.cutoff:
            return op, self
        return op, TimeLimit(self.limit_ns, cutoff, child)

    def update(self, ctx: Context, event: Operation) -> Generator:
        child = self.child.update(ctx, event)
        return self if child is self.child else TimeLimit(self.limit_ns, self.cutoff, child)


@node
class UntilOk(Generator):
    """The generator that implements `until_ok`. `mine` is the set of processes with an operation in flight."""

    child: Generator
    mine: frozenset[int]

    def op(self, ctx: Context) -> Answer:
        op, child = self.child.op(ctx)
        if child is None and type(op) is not Operation:
            return None, None
        after = NOTHING if child is None else child
        if type(op) is not Operation or op.type is not Type.INVOKE:
            return op, UntilOk(after, self.mine)
        op = ctx.assign(op)
        assert op.process is not None, "assign gives a process to every invocation"
        return op, UntilOk(after, self.mine | {op.process})

    def update(self, ctx: Context, event: Operation) -> Generator:
        child, mine = self.child.update(ctx, event), self.mine
        if event.type is not Type.INVOKE and event.process in mine:
            if event.type is Type.OK:
                return NOTHING
            mine = mine - {event.process}
        return self if child is self.child and mine is self.mine else UntilOk(child, mine)


@node
class ProcessLimit(Generator):
    """The generator that implements `process_limit`.

    `seen` holds every process counted so far. `crew` is the assignment of processes to threads at the last poll.
    """

    count: int
    crew: Crew | None
    seen: frozenset[int]
    child: Generator

    def op(self, ctx: Context) -> Answer:
        seen = self.seen
        if ctx.crew is not self.crew:  # processes change only after an indeterminate operation
            seen = seen.union(map(ctx.process, members(ctx.threads)))
        if len(seen) > self.count:
            return None, None
        op, child = self.child.op(ctx)
        if child is None:
            return op, None
        if child is self.child and ctx.crew is self.crew:
            return op, self
        return op, ProcessLimit(self.count, ctx.crew, seen, child)

    def update(self, ctx: Context, event: Operation) -> Generator:
        child = self.child.update(ctx, event)
        return self if child is self.child else ProcessLimit(self.count, self.crew, self.seen, child)
