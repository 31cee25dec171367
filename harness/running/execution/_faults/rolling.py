"""The fault schedules that visit one node after another, as in a rolling restart. Each visit is one fault."""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence

from splitbrain.harness.contracts.generators.protocol import Generator
from splitbrain.harness.contracts.nemesis import Nemesis
from splitbrain.harness.contracts.optional_attributes import OfNemesis
from splitbrain.harness.contracts.randomness import Streams
from splitbrain.harness.running.execution._faults.pacing import paced
from splitbrain.harness.running.execution._faults.schedule import draw_of, first_start_s
from splitbrain.harness.running.execution._faults.series import Step, series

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

    return _after_recovery(nemesis, steps_of, only, patience_s)


def in_order(nemesis: Nemesis, streams: Streams, only: Collection[str] = (), patience_s: float = 0) -> Generator:
    """Returns a generator of short faults, about one interval apart. The arguments are those of `rolling`.

    The generator ends after the number of faults in the nemesis's optional attribute `faults_max`.
    """

    def steps_of(count: int) -> Sequence[Step]:
        if count == OfNemesis(nemesis).faults_max:
            return ()
        number, interval_s = count + 1, nemesis.interval_s
        random = streams.stream(f"in-order/{nemesis.family}/{number}")
        pause_s = interval_s * random.uniform(0.5, 1.5) if count else first_start_s(nemesis, streams)
        down_s = random.uniform(0, _DOWN_SHARE * interval_s)
        return [Step(pause_s, number, draw_of(nemesis, streams, number)), Step(down_s, number)]

    return _after_recovery(nemesis, steps_of, only, patience_s)


def _after_recovery(
    nemesis: Nemesis, steps_of: Callable[[int], Sequence[Step]], only: Collection[str], patience_s: float
) -> Generator:
    faults = series(nemesis.family, steps_of, only, nemesis)
    return paced(faults, nemesis, max(patience_s, nemesis.interval_s), lambda op: op.f.startswith("stop"))
