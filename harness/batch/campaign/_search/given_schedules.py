"""The field `schedules` of a search space, through which a program reads or replaces those of replicated groups.

Such a program knows the released type `Schedule`. It is loaded only for them, so a campaign does not depend on it.
"""

from __future__ import annotations

from collections.abc import Sequence
from importlib import import_module
from typing import Any

from splitbrain.harness.batch.campaign._search.schedule import Schedule

_RELEASED = "splitbrain.harness.batch.campaign.schedules"


class UsualSchedules(Sequence[Any]):
    """The default of the field. Its items are the catalogue's schedules for groups, in the released type."""

    def __getitem__(self, index: Any) -> Any:
        return import_module(_RELEASED).SCHEDULES[index]

    def __len__(self) -> int:
        return len(import_module(_RELEASED).SCHEDULES)


def given(schedules: Sequence[Any]) -> list[Schedule] | None:
    """Returns the schedules that a program has put in place of the usual ones, or None if it has not."""
    if isinstance(schedules, UsualSchedules):
        return None
    return [
        schedule if isinstance(schedule, Schedule) else import_module(_RELEASED).as_current(schedule)
        for schedule in schedules
    ]
