"""The released functions that derived schedules from a profile."""

from __future__ import annotations

from random import Random

from splitbrain._compat.campaign.schedules import Schedule, as_released
from splitbrain.harness.batch.campaign import _schedules
from splitbrain.harness.batch.campaign._profiling.profile import Profile
from splitbrain.harness.batch.campaign._search.search_space import SearchSpace


def tracks(menu: SearchSpace, profile: Profile, depth: int, random: Random) -> list[list[Schedule]]:
    """Returns the schedules that suit the target, and its trials."""
    derived = _schedules.catalogue(menu, profile, depth, random)
    return [list(map(as_released, derived)), [Schedule("trial", (), trial=trial) for trial in menu.trials]]


def probe(menu: SearchSpace, profile: Profile) -> Schedule:
    """Returns the schedule of the measuring run that finds out when callers give up, and how long recovery takes."""
    return as_released(_schedules.probe(menu, profile))


def groups_of(menu: SearchSpace, profile: Profile) -> list[tuple[str, ...]]:
    """Returns the roles of each replicated group."""
    return _schedules.groups_of(menu, profile)
