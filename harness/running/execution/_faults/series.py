"""Turns the steps of a fault schedule into the operations that inject and heal faults."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any, Literal

from splitbrain.harness.contracts.faults.description import description_of, implied
from splitbrain.harness.contracts.generators import nemesis as on_nemesis
from splitbrain.harness.contracts.generators.context import Context
from splitbrain.harness.contracts.generators.protocol import PENDING, Answer, Generator, Pending, node
from splitbrain.harness.contracts.nemesis import Nemesis
from splitbrain.harness.contracts.operation import Operation, Type


@dataclass(frozen=True, slots=True)
class Step:
    """A step that injects or heals fault `number` after `delay_s`.

    `draw` holds the parameters of the fault to inject. If `draw` is None, the step heals the fault.

    `since` is the moment from which the delay counts: the `completion` of the previous step, the time at which the
    previous step was `due`, or the `start` of the schedule.
    """

    delay_s: float
    number: int
    draw: Mapping[str, Any] | None = None
    since: Literal["completion", "due", "start"] = "completion"


def series(
    family: str, steps_of: Callable[[int], Sequence[Step]], only: Collection[str] = (), nemesis: Nemesis | None = None
) -> Generator:
    """Returns a generator of the operations in `steps_of(0)`, `steps_of(1)`, and so on, until a result is empty.

    If `only` is not empty, only those faults are injected. The steps of the other faults still take their time. Each
    fault is recorded with the description that `nemesis` gives it.
    """
    return on_nemesis(family, _Series(family, steps_of, frozenset(only), nemesis))


@node
class _Series(Generator):
    """A generator that executes the remaining steps of a fault series.

    `begun` counts the series. `due` is the start time of the next step, if known, and `was_due` that of the previous
    step. `busy` is the name of the operation in progress, if any.
    """

    family: str
    steps_of: Callable[[int], Sequence[Step]]
    only: frozenset[str]
    nemesis: Nemesis | None
    begun: int = 0
    steps: Sequence[Step] = ()
    started: int = 0
    was_due: int = 0
    due: int | None = None
    busy: str = ""

    def op(self, ctx: Context) -> Answer:
        if self.busy:
            return PENDING, self
        if not self.steps:
            if not (steps := self.steps_of(self.begun)):
                return None, None
            started = self.started if self.begun else ctx.time
            return replace(self, begun=self.begun + 1, steps=steps, started=started).op(ctx)
        step = self.steps[0]
        if self.due is None:
            since = {"completion": ctx.time, "due": self.was_due, "start": self.started}[step.since]
            return replace(self, due=since + round(step.delay_s * 1e9)).op(ctx)
        if ctx.time < self.due:
            return Pending(self.due), self
        rest = replace(self, steps=self.steps[1:], was_due=self.due, due=None)
        operation = self._operation(step)
        return (operation, replace(rest, busy=operation.f)) if operation else rest.op(ctx)

    def update(self, ctx: Context, event: Operation) -> Generator:
        return replace(self, busy="") if event.f == self.busy and event.type is not Type.INVOKE else self

    def _operation(self, step: Step) -> Operation | None:
        id = f"{self.family}-{step.number}"
        if self.only and id not in self.only:
            return None
        if step.draw is None:
            return Operation(f"stop-{self.family}", value={"fault": id})
        value = {"fault": id, "draw": step.draw}
        description = description_of(self.nemesis, step.draw).to_json()
        if self.nemesis and description != implied(self.family, step.draw).to_json():
            value["description"] = description
        return Operation(f"start-{self.family}", value=value)
