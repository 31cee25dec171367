"""Schedules faults at the times given in the plan, instead of at times derived from the seed."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence

from splitbrain.harness.contracts.faults import family_of
from splitbrain.harness.contracts.generators.protocol import Generator
from splitbrain.harness.contracts.nemesis import Nemesis
from splitbrain.harness.contracts.randomness import Streams
from splitbrain.harness.running.execution._faults.schedule import draw_of, when_of
from splitbrain.harness.running.execution._faults.series import Step, series
from splitbrain.harness.running.execution._faults.timing import timing_of
from splitbrain.harness.running.planning.plan import FaultTime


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
    fault of the family, the nemesis's timing determines the schedule (`timing`). If `only` is not empty, only those
    faults are injected. If `patience_s` is not 0, such a schedule also waits for recovery (`pacing`). `nodes` take part
    in a rotation.
    """
    own = {id: span for id, span in times.items() if family_of(id) == nemesis.family}
    if not own:
        return timing_of(when_of(nemesis, streams)).faults(nemesis, streams, nodes, only, patience_s)
    steps = []
    for id, span in sorted(own.items(), key=lambda item: (item[1].at, item[0])):
        if not only or id in only:
            number = int(id.rpartition("-")[2])
            steps += [Step(span.at, number, draw_of(nemesis, streams, number), since="start"), Step(span.lasts, number)]
    return series(nemesis.family, lambda count: () if count else steps, nemesis=nemesis)
