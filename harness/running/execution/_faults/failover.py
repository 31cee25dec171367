"""A fault schedule that forces one failover after another.

Each round isolates the current leader and reconnects the previous one. Every election therefore includes a deposed
leader that still has uncommitted entries, and every new leader serves clients while its predecessor may still do so.
An ordinary schedule heals the network between faults, which lets the nodes repair their logs first.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence

from splitbrain.harness.contracts.generators.protocol import Generator
from splitbrain.harness.contracts.nemesis import Nemesis
from splitbrain.harness.contracts.operation import Operation
from splitbrain.harness.contracts.randomness import Streams
from splitbrain.harness.running.execution._faults.pacing import number_of, paced
from splitbrain.harness.running.execution._faults.schedule import draw_of
from splitbrain.harness.running.execution._faults.series import Step, series


def failovers(nemesis: Nemesis, streams: Streams, only: Collection[str] = (), patience_s: float = 0) -> Generator:
    """Returns an endless generator of faults, each of which targets the current leader until the next fault starts.

    If `only` is not empty, only the faults that it lists are injected. Each new leader gets up to `patience_s` seconds
    to serve requests, and then leads for 0 to 2 intervals.
    """

    def steps_of(previous: int) -> Sequence[Step]:
        number = previous + 1
        leads_s = nemesis.interval_s * streams.stream(f"failover/{nemesis.family}/{number}").uniform(0, 2)
        return [Step(leads_s, number, draw_of(nemesis, streams, number)), *([Step(0, previous)] if previous else ())]

    rounds = series(nemesis.family, steps_of, only, nemesis)
    return paced(rounds, nemesis, patience_s, _ends_round) if patience_s else rounds


def _ends_round(op: Operation) -> bool:
    return op.f.startswith("stop") or number_of(op) == 1
