"""Schedules series of three faults, each of which targets the newly elected leader.

The first fault targets the current leader. The second fault targets its successor immediately, so the successor's
entries reach no other node. The first fault is then healed, and a third leader has time to replicate the first leader's
remaining entries while clients send nothing. When the third leader is targeted, the second leader returns with entries
of a newer term, and may overwrite the replicated entries.

Randomly timed faults rarely produce this sequence, which is figure 8 of Ongaro and Ousterhout, "In Search of an
Understandable Consensus Algorithm" (2014).
"""

from __future__ import annotations

from collections.abc import Collection
from typing import Any

from splitbrain.harness.contracts.generators import nemesis as on_nemesis
from splitbrain.harness.contracts.generators.context import Context
from splitbrain.harness.contracts.generators.protocol import PENDING, Answer, Generator, Pending, node
from splitbrain.harness.contracts.nemesis import Nemesis
from splitbrain.harness.contracts.operation import Operation, Type
from splitbrain.harness.contracts.randomness import Streams
from splitbrain.harness.running.execution.schedule import HANDOVER, draw_of

SERIES = 3
"""The number of faults in a series."""

_Step = tuple[int, Operation | None]
"""A step of a series: a delay in nanoseconds, and the operation to perform after the delay."""


def hands_over(nemesis: Nemesis, streams: Streams) -> bool:
    """Returns whether a nemesis injects handover series, in which three consecutive faults each target a new leader."""
    return HANDOVER in draw_of(nemesis, streams, 2).values()


def quiet_in_handovers(load: Generator) -> Generator:
    """Returns a generator that pauses `load` just before the third fault of each handover series.

    A client write would give the third leader an entry of its own term. That entry would let the leader commit the
    older entries safely, and the defect would stay hidden.
    """
    return _Quiet(load, False)


def handovers(nemesis: Nemesis, streams: Streams, only: Collection[str] = ()) -> Generator:
    """Returns an endless generator of handover series. If `only` is not empty, only those faults are injected."""
    return on_nemesis(nemesis.family, _Series(nemesis, streams, frozenset(only), 0, (), None, False))


@node
class _Series(Generator):
    """The remaining steps of one handover series.

    `number` counts the series. `due` is the start time of the next step. `busy` is true while that step is in progress.
    """

    nemesis: Nemesis
    streams: Streams
    only: frozenset[str]
    number: int
    steps: tuple[_Step, ...]
    due: int | None
    busy: bool

    def op(self, ctx: Context) -> Answer:
        if self.busy:
            return PENDING, self
        if not self.steps:
            return _Series(self.nemesis, self.streams, self.only, self.number + 1, self._next(), None, False).op(ctx)
        wait_ns, operation = self.steps[0]
        due = ctx.time + wait_ns if self.due is None else self.due
        if ctx.time < due:
            return Pending(due), self._with(self.steps, due)
        return (operation, self._with(self.steps, busy=True)) if operation else self._with(self.steps[1:]).op(ctx)

    def update(self, ctx: Context, event: Operation) -> Generator:
        begun = self.steps[0][1] if self.busy else None
        return self._with(self.steps[1:]) if begun and event.type is not Type.INVOKE and event.f == begun.f else self

    def _with(self, steps: tuple[_Step, ...], due: int | None = None, busy: bool = False) -> _Series:
        return _Series(self.nemesis, self.streams, self.only, self.number, steps, due, busy)

    def _next(self) -> tuple[_Step, ...]:
        first, second, third = range(self.number * SERIES + 1, (self.number + 1) * SERIES + 1)
        interval_ns = max(round(self.nemesis.interval_s * 1e9), 1)
        return (
            (interval_ns, self._start(first)),
            (0, self._start(second, reign_s=0)),
            (interval_ns // 2, self._step("stop", first)),
            (0, self._start(third, reign_s=self.nemesis.interval_s)),
            (0, self._step("stop", second)),
            (4 * interval_ns, self._step("stop", third)),  # time to repair the logs, and to serve clients
        )

    def _start(self, number: int, **timing: float) -> Operation | None:
        return self._step("start", number, draw={**draw_of(self.nemesis, self.streams, number), **timing})

    def _step(self, step: str, number: int, **value: Any) -> Operation | None:
        id = f"{self.nemesis.family}-{number}"
        if self.only and id not in self.only:
            return None
        return Operation(f"{step}-{self.nemesis.family}", value={"fault": id, **value})


@node
class _Quiet(Generator):
    """A generator that produces the operations of `load`, except while `is_quiet` is true."""

    load: Generator
    is_quiet: bool

    def op(self, ctx: Context) -> Answer:
        if self.is_quiet:
            return PENDING, self
        op, load = self.load.op(ctx)
        return op, None if load is None else _Quiet(load, False)

    def update(self, ctx: Context, event: Operation) -> Generator:
        is_fault = (event.process or 0) < 0 and isinstance(event.value, dict)
        is_third = is_fault and event.value.get("draw", {}).get("reign_s")
        is_quiet = event.type is Type.INVOKE if is_third else self.is_quiet
        return _Quiet(self.load.update(ctx, event), is_quiet)
