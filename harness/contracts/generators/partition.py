"""Groups of threads with one generator per group. `each_thread`, `reserve` and `keyed` are built on this module.

With a thousand groups, polling every group would cost a thousand polls per operation. A group whose generator is
waiting therefore *sleeps*: the group is not polled until the requested time, or until an event occurs on one of the
group's threads. Nothing else can change the generator's result. The other groups are polled in random order until some
group yields an operation.
"""

from __future__ import annotations

from bisect import bisect
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from typing import TypeAlias

from splitbrain.harness.contracts.generators.context import Context, pick
from splitbrain.harness.contracts.generators.protocol import NOTHING, PENDING, Answer, Generator, Pending, node
from splitbrain.harness.contracts.generators.table import Table
from splitbrain.harness.contracts.operation import Operation

Naps: TypeAlias = "tuple[tuple[int, int], ...]"
"""The waiting thread groups, as (wake-up time, group) pairs sorted by time."""


@dataclass(frozen=True, slots=True)
class Layout:
    """A division of threads into disjoint groups.

    `masks[group]` is the thread mask of a group. `groups[thread]` is the group of a thread, or -1 for no group.
    """

    masks: tuple[int, ...]
    groups: tuple[int, ...]


@dataclass(frozen=True, slots=True)
class Supply:
    """A source of new generators for thread groups that have finished their work.

    The next generator is `make(keys[place])`. The default supply is empty.
    """

    keys: Sequence[str | int] = ()
    make: Callable[[str | int], Generator] = lambda _: NOTHING
    place: int = 0

    def take(self) -> tuple[Generator | None, Supply]:
        """Returns the next generator and the remaining supply. An empty supply gives None as the generator."""
        if self.place >= len(self.keys):
            return None, self
        return self.make(self.keys[self.place]), replace(self, place=self.place + 1)


@node
class Divided(Generator):
    """A generator that waits for its first poll to divide the threads into groups. It then becomes a `Partition`."""

    divide: Callable[[int, int], Layout]
    populate: Callable[[Layout], Sequence[Generator]]
    supply: Supply

    def op(self, ctx: Context) -> Answer:
        layout = self.divide(ctx.threads, len(ctx.crew.processes))
        children = Table.of(self.populate(layout))
        return Partition(layout, children, ctx.threads, (), 0, self.supply).op(ctx)


@node
class Partition(Generator):
    """A generator that runs a separate child generator for each group of threads.

    `live` is the thread mask of the groups whose generators are not exhausted. `asleep` is the thread mask of the
    groups whose generators are waiting. `naps` holds the time at which to poll each waiting group again.
    """

    layout: Layout
    children: Table[Generator]
    live: int
    naps: Naps
    asleep: int
    supply: Supply

    def op(self, ctx: Context) -> Answer:
        layout, children, live, supply = self.layout, self.children, self.live, self.supply
        naps, asleep = self._woken(ctx.time)
        awake = ctx.free & live & ~asleep
        while awake:
            group = layout.groups[pick(awake, ctx.random)]
            mask = layout.masks[group]
            view = ctx.only(mask)
            op, child = children[group].op(view)
            while child is None and type(op) is not Operation:  # exhausted: take the next generator
                fresh, supply = supply.take()
                if fresh is None:
                    break
                op, child = fresh.op(view)
            if child is not children[group]:
                children = children.put(group, NOTHING if child is None else child)
            if type(op) is Operation:
                op = view.assign(op)
                if children is self.children and naps is self.naps and live == self.live:
                    return op, self
                return op, Partition(layout, children, live, naps, asleep, supply)
            if type(op) is Pending and child is not None:
                naps, asleep = _put_to_sleep(naps, op.until, group), asleep | mask
            else:
                live &= ~mask
            awake &= ~mask
        if not live:
            return None, None
        return Pending(naps[0][0]) if naps else PENDING, Partition(layout, children, live, naps, asleep, supply)

    def _woken(self, time: int) -> tuple[Naps, int]:
        """Wakes the groups that are due at `time`. Returns the new values of `naps` and `asleep`."""
        naps, asleep = self.naps, self.asleep
        if naps and naps[0][0] <= time:
            over = bisect(naps, time, key=lambda nap: nap[0])
            for _, group in naps[:over]:
                asleep &= ~self.layout.masks[group]
            naps = naps[over:]
        return naps, asleep

    def update(self, ctx: Context, event: Operation) -> Generator:
        assert event.process is not None, "an event has a process"
        group = self.layout.groups[ctx.crew.thread(event.process)]
        mask = self.layout.masks[group] if group >= 0 else 0
        if not mask & self.live:
            return self
        before = self.children[group]
        child = before.update(ctx.only(mask), event)
        children = self.children if child is before else self.children.put(group, child)
        if mask & self.asleep:
            naps = tuple(nap for nap in self.naps if nap[1] != group)
            return Partition(self.layout, children, self.live, naps, self.asleep & ~mask, self.supply)
        if child is before:
            return self
        return Partition(self.layout, children, self.live, self.naps, self.asleep, self.supply)


def _put_to_sleep(naps: Naps, until: int, group: int) -> Naps:
    place = bisect(naps, (until, group))
    return (*naps[:place], (until, group), *naps[place:])
