"""Schedules faults in series of three. Each fault targets the node that is the leader at that moment.

The first fault targets the current leader. The second fault targets its successor immediately, so the successor's
entries reach no other node. The first fault is then healed, and a third leader has time to replicate the first leader's
remaining entries while clients send nothing. When the third leader is targeted, the second leader returns with entries
of a newer term, and may overwrite the replicated entries.

Randomly timed faults rarely produce this sequence, which is figure 8 of Ongaro and Ousterhout, "In Search of an
Understandable Consensus Algorithm" (2014).
"""

from __future__ import annotations

from collections.abc import Collection, Sequence

from splitbrain.harness.contracts.generators.context import Context
from splitbrain.harness.contracts.generators.protocol import PENDING, Answer, Generator, node
from splitbrain.harness.contracts.nemesis import Nemesis
from splitbrain.harness.contracts.operation import Operation, Type
from splitbrain.harness.contracts.randomness import Streams
from splitbrain.harness.running.execution._faults.pacing import number_of, paced
from splitbrain.harness.running.execution._faults.schedule import draw_of
from splitbrain.harness.running.execution._faults.series import Step, series

SERIES = 3
"""The number of consecutive faults that each target a new leader."""


def quiet_in_handovers(load: Generator) -> Generator:
    """Returns a generator that pauses `load` while the nemesis is waiting for the election of a new leader.

    A write would let the second leader replicate an entry before it is targeted. It would also give the third leader an
    entry of its own term, with which it could commit the older entries safely. Either would hide the defect.
    """
    return _Quiet(load, False)


def handovers(nemesis: Nemesis, streams: Streams, only: Collection[str] = (), patience_s: float = 0) -> Generator:
    """Returns an endless generator of faults that target each new leader.

    If `only` is not empty, only the faults that it lists are injected. The last fault of a series is extended by up to
    `patience_s` seconds, until the system serves requests.
    """
    interval_s = nemesis.interval_s

    def steps_of(number: int) -> Sequence[Step]:
        first, second, third = range(number * SERIES + 1, (number + 1) * SERIES + 1)
        return (
            Step(interval_s, first, draw_of(nemesis, streams, first)),
            Step(interval_s / 5, second, {**draw_of(nemesis, streams, second), "reign_s": 0}),
            Step(interval_s / 2, first),
            Step(0, third, {**draw_of(nemesis, streams, third), "reign_s": interval_s}),
            Step(0, second),
            Step((1 if patience_s else 4) * interval_s, third),  # time to repair the logs, and to serve clients
        )

    endless = series(nemesis.family, steps_of, only, nemesis)
    return paced(endless, nemesis, patience_s, _heals_second) if patience_s else endless


def _heals_second(op: Operation) -> bool:
    return op.f.startswith("stop") and number_of(op) % SERIES == 2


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
        is_waiting = is_fault and "reign_s" in event.value.get("draw", {})
        is_quiet = event.type is Type.INVOKE if is_waiting else self.is_quiet
        return _Quiet(self.load.update(ctx, event), is_quiet)
