"""Fault schedules written as explicit steps. Unlike ordinary schedules, they let faults overlap."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from splitbrain.harness.contracts.generators import nemesis as on_nemesis
from splitbrain.harness.contracts.generators.context import Context
from splitbrain.harness.contracts.generators.protocol import PENDING, Answer, Generator, Pending, node
from splitbrain.harness.contracts.operation import Operation, Type


@dataclass(frozen=True, slots=True)
class Step:
    """A step that injects or heals fault `number` after `delay_s`.

    `draw` holds the parameters of the fault to inject. If `draw` is None, the step heals the fault.
    """

    delay_s: float
    number: int
    draw: Mapping[str, Any] | None = None


def series(family: str, steps_of: Callable[[int], Sequence[Step]], only: Collection[str] = ()) -> Generator:
    """Returns an endless generator of the operations in `steps_of(0)`, `steps_of(1)`, and so on.

    If `only` is not empty, only those faults are injected. The steps of the other faults still take their time.
    """
    return on_nemesis(family, _Series(family, steps_of, frozenset(only), 0, (), None, False))


@node
class _Series(Generator):
    """A generator that executes the remaining steps of a fault series.

    `begun` counts the series. `due` is the start time of the next step. `busy` is true while that step is in progress.
    """

    family: str
    steps_of: Callable[[int], Sequence[Step]]
    only: frozenset[str]
    begun: int
    steps: Sequence[Step]
    due: int | None
    busy: bool

    def op(self, ctx: Context) -> Answer:
        if self.busy:
            return PENDING, self
        if not self.steps:
            steps = self.steps_of(self.begun)
            return _Series(self.family, self.steps_of, self.only, self.begun + 1, steps, None, False).op(ctx)
        due = ctx.time + round(self.steps[0].delay_s * 1e9) if self.due is None else self.due
        if ctx.time < due:
            return Pending(due), self._with(self.steps, due)
        operation = self._operation()
        return (operation, self._with(self.steps, busy=True)) if operation else self._with(self.steps[1:]).op(ctx)

    def update(self, ctx: Context, event: Operation) -> Generator:
        begun = self._operation() if self.busy and event.type is not Type.INVOKE else None
        return self._with(self.steps[1:]) if begun and event.f == begun.f else self

    def _with(self, steps: Sequence[Step], due: int | None = None, busy: bool = False) -> _Series:
        return _Series(self.family, self.steps_of, self.only, self.begun, steps, due, busy)

    def _operation(self) -> Operation | None:
        step = self.steps[0]
        id = f"{self.family}-{step.number}"
        if self.only and id not in self.only:
            return None
        if step.draw is None:
            return Operation(f"stop-{self.family}", value={"fault": id})
        return Operation(f"start-{self.family}", value={"fault": id, "draw": step.draw})
