"""A fault schedule that visits every node in turn, as a rolling restart does. Each visit is one fault."""

from __future__ import annotations

from collections.abc import Collection, Sequence

from splitbrain.harness.contracts.generators.protocol import Generator
from splitbrain.harness.contracts.nemesis import Nemesis
from splitbrain.harness.contracts.randomness import Streams
from splitbrain.harness.running.execution.faults.pacing import paced
from splitbrain.harness.running.execution.faults.schedule import draw_of, first_start_s
from splitbrain.harness.running.execution.faults.series import Step, series

_DOWN_SHARE = 0.1
"""The longest time for which a node stays down, as a share of the interval."""


def rolling(
    nemesis: Nemesis, streams: Streams, nodes: Sequence[str], only: Collection[str] = (), patience_s: float = 0
) -> Generator:
    """Returns an endless generator of rounds, about one interval apart. Each round visits `nodes` in a random order.

    The next node follows once the heal has completed and the system serves requests. That wait lasts at most
    `patience_s` seconds or one interval, whichever is longer. If `only` is not empty, only those faults are injected.
    """

    def steps_of(count: int) -> Sequence[Step]:
        random, interval_s = streams.stream(f"rolling/{nemesis.family}/{count}"), nemesis.interval_s
        pause_s = interval_s * random.uniform(0.5, 1.5) if count else first_start_s(nemesis, streams)
        steps: list[Step] = []
        for number, node in enumerate(random.sample(nodes, len(nodes)), count * len(nodes) + 1):
            steps.append(
                Step(0 if steps else pause_s, number, {**draw_of(nemesis, streams, number), "targets": [node]})
            )
            steps.append(Step(random.uniform(0, _DOWN_SHARE * interval_s), number))
        return steps

    rounds = series(nemesis.family, steps_of, only, nemesis)
    return paced(rounds, nemesis, max(patience_s, nemesis.interval_s), lambda op: op.f.startswith("stop"))
