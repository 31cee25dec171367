"""Combinators that assign generators to threads, processes and keys."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import field

from splitbrain.harness.contracts._load.arrivals import STAND_INS
from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.contracts.generators.context import Context, Crew, members
from splitbrain.harness.contracts.generators.partition import Divided, Layout, Supply
from splitbrain.harness.contracts.generators.protocol import (
    NOTHING,
    PENDING,
    Answer,
    Generator,
    Liftable,
    Pending,
    lift,
    node,
)
from splitbrain.harness.contracts.operation import Operation, Type

AWAKE = Pending(-1)
"""The value of `On.rest` while the child generator is not waiting."""

Selector = Callable[[Crew], int]
"""A function that selects some of the threads of a run and returns their mask."""


def clients(generator: Liftable) -> Generator:
    """Runs `generator` on the client threads only. The generator receives only the events of those threads."""
    return Route("clients", lambda crew: crew.clients, lift(generator))


def nemesis(which: int | str, generator: Liftable) -> Generator:
    """Runs `generator` on the thread of one nemesis. The generator receives only the events of that thread.

    Each nemesis has its own thread, so in `any(nemesis("partition", cuts), nemesis("kill", kills))` a slow partition
    does not delay kills.
    """
    return Route(f"nemesis {which}", lambda crew: crew.nemesis(which), lift(generator))


def on(threads: Iterable[int] | Callable[[int], bool], generator: Liftable) -> Generator:
    """Runs `generator` on selected threads, and passes it only the events of those threads.

    `threads` is a collection of thread numbers or a predicate on them. Like `clients` and `nemesis`, raises
    `UsageError` on the first poll if no thread matches.
    """
    if callable(threads):
        wanted = threads
        return Route("on", lambda crew: sum(1 << t for t in members(crew.threads) if wanted(t)), lift(generator))
    mask = sum(1 << thread for thread in {*threads})
    return Route("on", lambda crew: mask, lift(generator))


def reserve(*ranges: tuple[int, Liftable], default: Liftable = None) -> Generator:
    """Reserves ranges of threads for different generators.

    `reserve((5, writes), (3, cas), default=reads)` gives five threads to `writes`, the next three to `cas`, and the
    rest to `reads`. Use `clients(reserve(...))` to exclude nemesis threads. Raises `UsageError` on the first poll if
    there are too few threads.
    """
    if wrong := [count for count, _ in ranges if count < 1]:
        raise UsageError(f"reserve: each generator needs at least one thread, got {wrong[0]}")
    counts = tuple(count for count, _ in ranges)
    children = (*(lift(generator) for _, generator in ranges), lift(default))
    return Divided(lambda threads, size: _ranges(threads, size, counts), lambda _: children, Supply())


def each_thread(generator: Liftable) -> Generator:
    """Runs an independent copy of `generator` on each thread, until all copies are exhausted."""
    child = lift(generator)
    return Divided(_one_each, lambda layout: (child,) * len(layout.masks), Supply())


def each_process(generator: Liftable) -> Generator:
    """Runs an independent copy of `generator` for each process.

    After an indeterminate operation, the thread has a new process and starts `generator` from the beginning.
    """
    child = lift(generator)
    return each_thread(PerProcess(child, child, None))


def keyed(
    keys: Iterable[str | int], make: Callable[[str | int], Liftable], threads_per_key: int | None = None
) -> Generator:
    """Divides the threads into groups of `threads_per_key`, and lets each group work on one key at a time.

    By default, all threads form one group. Each group runs the generator `make(key)`, and the key is set on all of that
    generator's operations. When the generator is exhausted, the group takes the next unused key. This keeps each key's
    history short enough for expensive checkers.

    For a practically unlimited number of keys, pass a `range`. An iterable that is not a sequence is read in full. Use
    `clients(keyed(...))` to exclude nemesis threads. Raises `UsageError` on the first poll if the threads cannot be
    divided evenly.
    """
    if threads_per_key is not None and threads_per_key < 1:
        raise UsageError(f"keyed: each key needs at least one thread, got threads_per_key={threads_per_key}")
    sequence = keys if isinstance(keys, Sequence) else tuple(keys)
    return Divided(
        lambda threads, size: _groups(threads, size, threads_per_key or max(1, threads.bit_count())),
        lambda layout: (NOTHING,) * len(layout.masks),
        Supply(sequence, lambda key: Tag(key, lift(make(key)))),
    )


@node
class Route(Generator):
    """A generator that selects its threads when it is first polled. It implements `clients`, `nemesis` and `on`."""

    name: str
    select: Selector
    child: Generator

    def op(self, ctx: Context) -> Answer:
        threads = self.select(ctx.crew) & ctx.threads
        if not threads:  # a test that silently omitted its faults would pass for the wrong reason
            raise UsageError(f"{self.name}: the filter excludes all {ctx.threads.bit_count()} available threads")
        return On(threads, self.child, AWAKE).op(ctx)


@node
class On(Generator):
    """A generator that restricts `child` to some of the threads. `child` sees only the events of those threads.

    `rest` caches the `Pending` result of a waiting `child`. That result stays valid until the requested time or the
    next event on `threads`. With half a dozen waiting nemeses and a busy load, the cache halves the cost of an
    operation.
    """

    threads: int
    child: Generator
    rest: Pending

    def op(self, ctx: Context) -> Answer:
        if ctx.time < self.rest.until:
            return self.rest, self
        if not ctx.free & self.threads:
            return PENDING, self
        view = ctx.only(self.threads)
        op, child = self.child.op(view)
        if child is None:
            return (view.assign(op), None) if type(op) is Operation else (None, None)
        if type(op) is Pending:
            return op, On(self.threads, child, op)
        if type(op) is Operation:
            op = view.assign(op)
        return op, self if child is self.child else On(self.threads, child, AWAKE)

    def update(self, ctx: Context, event: Operation) -> Generator:
        process, concurrency = event.process or 0, ctx.crew.concurrency
        thread = process % concurrency if process >= 0 else concurrency - 1 - process
        if not self.threads >> thread & 1:
            return self
        child = self.child.update(ctx.only(self.threads), event)
        return self if child is self.child and self.rest is AWAKE else On(self.threads, child, AWAKE)


@node
class PerProcess(Generator):
    """The generator that implements `each_process` on one thread.

    `child` generates the remaining operations of `process`. Each new process starts again from `origin`. Stand-ins
    run beside `process`, so `stand_ins` holds the remaining operations of each.
    """

    origin: Generator
    child: Generator
    process: int | None
    stand_ins: Mapping[int, Generator] = field(default_factory=dict)

    def op(self, ctx: Context) -> Answer:
        process = ctx.process(ctx.threads.bit_length() - 1)
        if process in STAND_INS:
            op, child = self.stand_ins.get(process, self.origin).op(ctx)
            return op or PENDING, self._with_stand_in(process, child or NOTHING)
        op, child = (self.child if process == self.process else self.origin).op(ctx)
        if op is None:
            return None, None  # an idle thread cannot crash, so no other process will follow
        return op, PerProcess(self.origin, NOTHING if child is None else child, process, self.stand_ins)

    def update(self, ctx: Context, event: Operation) -> Generator:
        if event.process is not None and event.process in self.stand_ins:
            return self._with_stand_in(event.process, self.stand_ins[event.process].update(ctx, event))
        child = self.child.update(ctx, event)
        return self if child is self.child else PerProcess(self.origin, child, self.process, self.stand_ins)

    def _with_stand_in(self, process: int, child: Generator) -> Generator:
        return PerProcess(self.origin, self.child, self.process, {**self.stand_ins, process: child})


@node
class Tag(Generator):
    """A generator that sets `key` on each operation of `child`. Only events with that key are passed to `child`."""

    key: str | int
    child: Generator

    def op(self, ctx: Context) -> Answer:
        op, child = self.child.op(ctx)
        if type(op) is Operation and op.type is Type.INVOKE:
            op = op._replace(key=self.key)
        if child is None:
            return op, None
        return op, self if child is self.child else Tag(self.key, child)

    def update(self, ctx: Context, event: Operation) -> Generator:
        if event.key != self.key:
            return self
        child = self.child.update(ctx, event)
        return self if child is self.child else Tag(self.key, child)


def _one_each(threads: int, size: int) -> Layout:
    places = list(members(threads))
    groups = [-1] * size
    for group, thread in enumerate(places):
        groups[thread] = group
    return Layout(tuple(1 << thread for thread in places), tuple(groups))


def _groups(threads: int, size: int, width: int) -> Layout:
    count = threads.bit_count()
    if count % width:
        raise UsageError(
            f"keyed: {count} threads cannot be divided into groups of {width}; "
            f"set the concurrency to a multiple of {width}"
        )
    return _layout([width] * (count // width), threads, size)


def _ranges(threads: int, size: int, counts: Sequence[int]) -> Layout:
    left = threads.bit_count() - sum(counts)
    if left < 0:
        raise UsageError(f"reserve: {sum(counts)} threads are reserved, but there are only {threads.bit_count()}")
    return _layout([*counts, left], threads, size)


def _layout(counts: Sequence[int], threads: int, size: int) -> Layout:
    places = list(members(threads))
    masks, groups = [], [-1] * size
    for group, count in enumerate(counts):
        mine, places = places[:count], places[count:]
        masks.append(sum(1 << thread for thread in mine))
        for thread in mine:
            groups[thread] = group
    return Layout(tuple(masks), tuple(groups))
