"""The loads through which a sweep of crash points goes. A store treats pages, megabytes and small records differently.

Each load is as short as its purpose allows, so that the first minute has room for all of them.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from math import ceil
from typing import NamedTuple

from splitbrain.harness.batch.campaign._search.schedule import RandomSchedule
from splitbrain.harness.batch.campaign._search.value_sizes import HUNDREDS, MEGABYTES, PAGES, SIZES, TENS


class CrashLoad(NamedTuple):
    """The load of one run.

    Attributes:
        size: The position of its values in `SIZES`, or None for integers.
        operations: The most operations that it plans.
        overflows: Whether it is enlarged until it fills the largest usual write buffers.
    """

    size: int | None
    operations: int
    overflows: bool = False

    def applied_to(self, schedule: RandomSchedule) -> RandomSchedule:
        """Returns a schedule with this load. One of the usual duration keeps its operations, for the slow timers."""
        load = schedule.load
        if schedule.time_s:
            load = replace(load, rates=[min(rate, ceil(self.operations / schedule.time_s)) for rate in load.rates])
        return replace(schedule, load=load if self.size is None else replace(load, sizes=SIZES[self.size]))


_INTEGERS = CrashLoad(None, 2400)

_LOADS = (
    CrashLoad(TENS, 2400),  # enough for a checkpoint after every thousand writes
    CrashLoad(HUNDREDS, 1000),
    CrashLoad(PAGES, 700),  # a few megabytes
    CrashLoad(MEGABYTES, 500),
)

OVERFLOWING = _LOADS[MEGABYTES]._replace(overflows=True)


def in_turn(accepted: range, first: int) -> Sequence[CrashLoad]:
    """Returns a load for each accepted size of value. They begin with the size `first`, or else with the largest."""
    if not accepted:
        return [_INTEGERS]
    start = min(first, accepted[-1])
    return [_LOADS[(start + step) % len(accepted)] for step in accepted]
