"""Pairs the workloads of a campaign with its fault schedules.

Workloads take turns, and so do schedules, so that even a short campaign tries each of them. A schedule is wasted on a
workload that cannot detect its typical symptom: for example, a lock workload has no reads that could be stale. Nearby
runs therefore exchange their workloads, which leaves the share of each workload unchanged.
"""

from __future__ import annotations

from collections.abc import Sequence
from itertools import permutations

from splitbrain.harness.batch.campaign.schedules import Schedule
from splitbrain.harness.batch.campaign.search_space import SearchSpace
from splitbrain.harness.contracts.randomness import dealt

EXCHANGES = (True, True, True, False)
"""Whether a group of runs exchanges workloads. Some groups do not, so that every pair occurs in a long campaign."""


def paired(menu: SearchSpace, seed: int) -> tuple[str, Schedule]:
    """Returns the workload and the fault schedule for a seed."""
    names = sorted(menu.regimes)
    group, place = divmod(seed - 1, len(names))
    turns = range(seed - place, seed - place + len(names))
    workloads = [dealt("workloads", names, turn) for turn in turns]
    schedules = [dealt("schedules", _fitting(menu, one), turn) for one, turn in zip(workloads, turns, strict=True)]

    def suits(workload: int, schedule: int) -> bool:
        name, one = workloads[workload], schedules[schedule]
        return any(map(one.fits, menu.regimes[name])) and one.symptom in (None, *menu.detects.get(name, ()))

    if dealt("exchanges", EXCHANGES, group + 1):
        for one, other in permutations(range(len(names)), 2):
            if not suits(one, one) and suits(other, one) and suits(one, other):
                workloads[one], workloads[other] = workloads[other], workloads[one]
    return workloads[place], schedules[place]


def _fitting(menu: SearchSpace, workload: str) -> Sequence[Schedule]:
    return [one for one in menu.schedules if any(map(one.fits, menu.regimes[workload]))]
