"""A fault schedule in which only a bare majority of the nodes is running. Each round uses a different majority.

Any two majorities have a node in common, and replication protocols rely on that node to remember what the first
majority did. With all nodes running, other nodes make up for what it forgets or ignores. Here they cannot: each round
stops all running nodes, and then continues with a majority that shares as few nodes with them as possible.

A round consists of two faults. The first stops the nodes that both majorities share, and may be aimed at an event. The
second stops the other running nodes, which stay down until the next round.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from functools import cache

from splitbrain.harness.contracts.generators.protocol import Generator
from splitbrain.harness.contracts.nemesis import Nemesis
from splitbrain.harness.contracts.operation import Operation
from splitbrain.harness.contracts.randomness import Streams
from splitbrain.harness.running.execution._faults.pacing import number_of, paced
from splitbrain.harness.running.execution._faults.schedule import draw_of
from splitbrain.harness.running.execution._faults.series import Step, series

GRACE_S = 0.1
"""The delay between the two faults of a round.

During this delay, the running nodes process the last messages from the nodes that were stopped.
"""


def rotation(
    nemesis: Nemesis, streams: Streams, nodes: Sequence[str], only: Collection[str] = (), patience_s: float = 0
) -> Generator:
    """Returns an endless generator of faults. In each round, the faults leave a different majority of `nodes` running.

    If `only` is not empty, only the faults that it lists are injected. Each new majority gets up to `patience_s`
    seconds to serve requests, and then runs for about one interval.
    """

    @cache
    def absent(number: int) -> Sequence[str]:
        """Returns the nodes that stay down after round `number`."""
        if number < 0:
            return ()
        running = [node for node in nodes if node not in absent(number - 1)]
        return streams.stream(f"rotation/{nemesis.family}/{number}").sample(running, (len(nodes) - 1) // 2)

    def steps_of(number: int) -> Sequence[Step]:
        first, second = 2 * number + 1, 2 * number + 2
        returning, leaving = absent(number - 1), absent(number)
        shared = [node for node in nodes if node not in (*returning, *leaving)]
        unaimed = {name: value for name, value in draw_of(nemesis, streams, second).items() if name != "aim"}
        runs_s = nemesis.interval_s * streams.stream(f"faults/{nemesis.family}/{first}").uniform(0.5, 1.5)
        return [
            Step(runs_s, first, {**draw_of(nemesis, streams, first), "targets": shared}),
            *([Step(GRACE_S, second, {**unaimed, "targets": leaving})] if leaving else ()),
            *([Step(0, second - 2)] if returning else ()),
            Step(GRACE_S, first),
        ]

    rounds = series(nemesis.family, steps_of, only, nemesis)
    return paced(rounds, nemesis, patience_s, _ends_round) if patience_s else rounds


def _ends_round(op: Operation) -> bool:
    return op.f.startswith("stop") and number_of(op) % 2 == 1
