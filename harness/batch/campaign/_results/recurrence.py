"""Estimates how easily the failure of a run recurs with other seeds. `explain` and `verify` need fewer runs if it does.

The estimate comes from the record alone, and costs no run.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Hashable, Iterable, Sequence

from splitbrain.harness.batch.campaign._recording.run import Run
from splitbrain.harness.contracts.verdict import Verdict

_RATE_IF_EXACT, _RATE_IF_TIMED = 0.9, 0.2
"""The expected share of a failing run's variations that fail too.

The hit of a sweep finds its moment again, whereas a fault at a fixed time meets it only by luck. The bug of the guide
recurred in 12 of 12 variations of the former, and in 12 of 75 of the latter.
"""

_EXPECTATION_RUNS = 3
"""The number of runs that weigh as much as the expected rate. One lucky run then does not outweigh it."""


class Recurrence:
    """The passing runs of a campaign, counted by their kind of plan."""

    def __init__(self, runs: Iterable[Run] = ()) -> None:
        self._passed = Counter(_kind_of_plan(run) for run in runs if run.verdict is Verdict.PASS)

    def easiest_first(self, failed: Sequence[Run]) -> list[Run]:
        """Sorts the runs of one failure. Among equals, the one with the fewest operations is the easiest to read."""
        failures = Counter(map(_kind_of_plan, failed))

        def rate(run: Run) -> float:
            kind = _kind_of_plan(run)
            expected = _RATE_IF_TIMED if _depends_on_timing(run) else _RATE_IF_EXACT
            runs = failures[kind] + self._passed[kind]
            return (failures[kind] + expected * _EXPECTATION_RUNS) / (runs + _EXPECTATION_RUNS)

        return sorted(failed, key=lambda run: (-rate(run), run.ops, run.seed))


def _kind_of_plan(run: Run) -> Hashable:
    return run.target, run.workload, run.schedule, run.attempt.part if run.attempt else 0


def _depends_on_timing(run: Run) -> bool:
    """Returns whether a run had a fault that no sweep has placed."""
    counts = run.attempt.faults if run.attempt else ()
    swept = {count.family for count in counts if count.times and count.disturbance.place.is_swept}
    return not swept.issuperset(run.applied)
