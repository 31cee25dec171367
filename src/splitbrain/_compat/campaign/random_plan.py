"""The released functions that gave the plan for a seed. One generator (`search`) now makes all plans."""

from __future__ import annotations

from splitbrain._compat.campaign.scheduled_plan import CLIENTS as CLIENTS
from splitbrain._compat.campaign.scheduled_plan import ROOM as ROOM
from splitbrain._compat.campaign.scheduled_plan import TIME_S as TIME_S
from splitbrain._compat.campaign.schedules import FAMILIES_MAX as FAMILIES_MAX
from splitbrain._compat.campaign.search import Search
from splitbrain._compat.campaign.search import draw as draw
from splitbrain.harness.batch.campaign._search.search_space import SearchSpace

INTERVALS_MS = (500, 1000, 2000, 3000, 5000, 8000)
NODES = (3, 5)
RATES = (50, 100, 200)
PACES = (1, 1, 2, 4)
BLIND_SHARE = 4
DRAWS_PER_TRIAL = 80

draw_or_try = draw


def round_of_trials(menu: SearchSpace, first: int) -> list[int]:
    """Returns, for each usable trial, the first seed from `first` on for which `draw` selects it."""
    search, found = Search([menu]), dict[int, int]()
    for seed in range(first, first + DRAWS_PER_TRIAL * len(menu.trials)):
        if trial := search.draft(seed).schedule.trial:
            found.setdefault(menu.trials.index(trial), seed)
    return list(found.values())
