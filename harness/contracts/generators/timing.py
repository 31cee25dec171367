"""Combinators that control timing: `stagger`, `delay` and `sleep`. Arguments are in seconds, and stored times are in
nanoseconds."""

from __future__ import annotations

from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.contracts.generators.context import Context
from splitbrain.harness.contracts.generators.protocol import Answer, Generator, Liftable, Pending, lift, node
from splitbrain.harness.contracts.operation import Operation

CATCH_UP_NS = 10_000_000
"""The longest delay that is made up for. If an operation is only this late, the next pause is shortened.

A busy event loop always polls slightly late, and uncorrected lateness would lower the rate. The limit prevents a burst
of overdue operations after a long stall.
"""


def stagger(seconds: float, generator: Liftable) -> Generator:
    """Separates operations by pauses that are uniformly distributed between 0 and twice `seconds`.

    The rate applies to the generator as a whole, not to each thread. The first operation is not delayed.
    """
    return Stagger(_interval("stagger", seconds), -1, lift(generator))


def delay(seconds: float, generator: Liftable) -> Generator:
    """Separates operations by `seconds`, or by more if no thread is free. The first operation is not delayed."""
    return Delay(_interval("delay", seconds), -1, lift(generator))


def sleep(seconds: float) -> Generator:
    """Returns a generator that yields no operation and ends `seconds` after its first poll. It uses no thread.

    In a plain sequence, the pause begins when the previous operation is invoked. Inside `nemesis`, `each_thread` or
    `on`, a generator is polled only while one of its threads is free. With a single thread, the pause therefore begins
    when the previous operation completes.
    """
    return Sleep(_interval("sleep", seconds), -1)


def _interval(name: str, seconds: float) -> int:
    if not seconds >= 0:
        raise UsageError(f"{name}: the time must not be negative, got {seconds}")
    return round(seconds * 1e9)


@node
class Delay(Generator):
    """The generator that implements `delay`. `due` is the time of the next operation, or -1 before the first one."""

    interval_ns: int
    due: int
    child: Generator

    def op(self, ctx: Context) -> Answer:
        time, due = ctx.time, self.due
        if due > time:
            return Pending(due), self
        op, child = self.child.op(ctx)
        if child is None:
            return op, None
        if type(op) is Pending:
            return op, self if child is self.child else type(self)(self.interval_ns, due, child)
        return op, type(self)(self.interval_ns, _base(due, time) + self._pause_ns(ctx), child)

    def update(self, ctx: Context, event: Operation) -> Generator:
        child = self.child.update(ctx, event)
        return self if child is self.child else type(self)(self.interval_ns, self.due, child)

    def _pause_ns(self, ctx: Context) -> int:
        return self.interval_ns


@node
class Stagger(Delay):
    """The generator that implements `stagger`: a `Delay` with random pauses."""

    def _pause_ns(self, ctx: Context) -> int:
        return int(ctx.random.random() * 2 * self.interval_ns)


@node
class Sleep(Generator):
    """The generator that implements `sleep`. `until` is the wake-up time, or -1 before the first poll."""

    duration_ns: int
    until: int

    def op(self, ctx: Context) -> Answer:
        until = self.until if self.until >= 0 else ctx.time + self.duration_ns
        if ctx.time >= until:
            return None, None
        return Pending(until), self if until == self.until else Sleep(self.duration_ns, until)


def _base(due: int, time: int) -> int:
    """Returns the time from which the next pause is measured.

    That time is normally `due`. If the operation is more than `CATCH_UP_NS` late, it is the current `time`.
    """
    return due if due >= 0 and time - due <= CATCH_UP_NS else time
