"""Schedules faults at the times given in the plan, instead of at times derived from the seed."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from splitbrain.harness.contracts.faults import family_of
from splitbrain.harness.contracts.generators import nemesis as on_nemesis
from splitbrain.harness.contracts.generators.context import Context
from splitbrain.harness.contracts.generators.protocol import PENDING, Answer, Generator, Pending, node
from splitbrain.harness.contracts.nemesis import Nemesis
from splitbrain.harness.contracts.operation import Operation, Type
from splitbrain.harness.contracts.randomness import Streams
from splitbrain.harness.running.execution.failover import failovers, fails_over
from splitbrain.harness.running.execution.handover import handovers, hands_over
from splitbrain.harness.running.execution.pacing import paced
from splitbrain.harness.running.execution.rotation import rotates, rotation
from splitbrain.harness.running.execution.schedule import draw_of, schedule
from splitbrain.harness.running.planning.plan import FaultTime


@dataclass(frozen=True, slots=True)
class _Timed:
    id: str
    draw: Mapping[str, Any]
    at_ns: int
    lasts_ns: int


def faults_of(
    nemesis: Nemesis,
    streams: Streams,
    only: Collection[str],
    times: Mapping[str, FaultTime],
    patience_s: float = 0,
    nodes: Sequence[str] = (),
) -> Generator:
    """Returns the generator of a nemesis's faults.

    If `times` lists faults of the nemesis's family, those faults are injected in time order. If a fault is due while
    the previous fault is still active, the new fault is delayed until the previous fault ends. If `times` lists no
    fault of the family, the seed determines the schedule (`harness.running.execution.schedule`). If `only` is not
    empty, only those faults are injected. If `patience_s` is not 0, a schedule that the seed determines also waits for
    recovery (`harness.running.execution.pacing`). Failovers, handovers and rotations have their own waits.
    `nodes` take part in a rotation.
    """
    own = {id: span for id, span in times.items() if family_of(id) == nemesis.family}
    if not own:
        if hands_over(nemesis, streams):
            return handovers(nemesis, streams, only, patience_s)
        if fails_over(nemesis, streams):
            return failovers(nemesis, streams, only, patience_s)
        if rotates(nemesis, streams):
            return rotation(nemesis, streams, nodes, only, patience_s)
        seeded = schedule(nemesis, streams, only)
        return paced(seeded, nemesis, patience_s) if patience_s else seeded
    timed = [
        _Timed(
            id,
            draw_of(nemesis, streams, int(id.rpartition("-")[2])),
            round(span.at * 1e9),
            round(span.lasts * 1e9),
        )
        for id, span in sorted(own.items(), key=lambda item: (item[1].at, item[0]))
        if not only or id in only
    ]
    return on_nemesis(nemesis.family, _Waiting(nemesis.family, tuple(timed), -1))


@node
class _Waiting(Generator):
    """A generator that waits for the next fault's start. `began` is the load's start time, or -1 if unknown."""

    family: str
    faults: tuple[_Timed, ...]
    began: int

    def op(self, ctx: Context) -> Answer:
        if not self.faults:
            return None, None
        if self.began < 0:
            return _Waiting(self.family, self.faults, ctx.time).op(ctx)
        fault = self.faults[0]
        if ctx.time < self.began + fault.at_ns:
            return Pending(self.began + fault.at_ns), self
        begin = Operation(f"start-{self.family}", value={"fault": fault.id, "draw": fault.draw})
        return begin, _Active(self.family, self.faults, self.began, -1, False)


@node
class _Active(Generator):
    """A generator that waits for the active fault to end. `due` is the end time, or -1 if unknown."""

    family: str
    faults: tuple[_Timed, ...]
    began: int
    due: int
    stopping: bool

    def op(self, ctx: Context) -> Answer:
        if self.due < 0 or self.stopping:
            return PENDING, self
        if ctx.time < self.due:
            return Pending(self.due), self
        end = Operation(f"stop-{self.family}", value={"fault": self.faults[0].id})
        return end, _Active(self.family, self.faults, self.began, self.due, True)

    def update(self, ctx: Context, event: Operation) -> Generator:
        if event.type is Type.INVOKE or event.process is None or event.process >= 0:
            return self
        if not self.stopping and event.f == f"start-{self.family}":
            return _Active(self.family, self.faults, self.began, ctx.time + self.faults[0].lasts_ns, False)
        if self.stopping and event.f == f"stop-{self.family}":
            return _Waiting(self.family, self.faults[1:], self.began)
        return self
