"""The released function that paired workloads with fault schedules. The search (`search`) now does that."""

from __future__ import annotations

from splitbrain._compat.campaign.schedules import Schedule
from splitbrain._compat.campaign.search import Search
from splitbrain.harness.batch.campaign._search.search_space import SearchSpace

EXCHANGES = (True, True, True, False)


def paired(menu: SearchSpace, seed: int) -> tuple[str, Schedule]:
    """Returns the workload and the fault schedule for a seed."""
    draft = Search([menu]).draft(seed)
    return draft.workload, draft.schedule
