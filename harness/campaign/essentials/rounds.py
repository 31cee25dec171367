# mypy: disallow-any-explicit
"""Goes through the essentials in rounds, for a campaign or a gate. Each round is planned from all earlier runs."""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from random import Random
from typing import NamedTuple

from splitbrain.harness.campaign.essentials.checklist import checklist
from splitbrain.harness.campaign.essentials.plans import plans_for_missing
from splitbrain.harness.documents.campaign_record import ITEMS_MAX
from splitbrain.harness.search.evidence import hits_needed, is_done
from splitbrain.harness.search.measuring import FirstPlan
from splitbrain.harness.search.profile import Profile
from splitbrain.harness.search.record import FIRST_RUNS, Essential
from splitbrain.harness.search.recorded_run import Run
from splitbrain.harness.search.scripts import Subject
from splitbrain.harness.search.space import SearchSpace

_TRIES = 3
"""The number of rounds in a row without a new hit after which the rest is given up. Each has other seeds."""


class Round(NamedTuple):
    """The list as it stands, and the plans whose runs must end before the next round."""

    essentials: Sequence[Essential]
    missing: Sequence[Essential]
    plans: Sequence[FirstPlan] = ()


def rounds(space: SearchSpace, profile: Profile, counted_runs: Callable[[], Sequence[Run]]) -> Iterator[Round]:
    """Yields rounds until the list is done or makes no progress. In the latter case, the last has the obstacles."""
    subject = Subject(space, profile, 0, Random(profile.first_seed))
    needed, tries = None, 0
    while True:  # each round lowers the number of needed hits, or uses up a try
        runs = counted_runs()
        essentials = checklist(space, profile, runs)[:ITEMS_MAX]
        missing = [essential for essential in essentials if not is_done(essential, runs)]
        still_needed = sum(hits_needed(essential, runs) for essential in missing)
        needed, tries = still_needed, tries + 1 if still_needed == needed else 0
        if tries == _TRIES:
            essentials = [_with_obstacle(one, runs) if one in missing else one for one in essentials]
            missing = [essential for essential in essentials if essential.obstacle]
        if not missing or tries == _TRIES or FIRST_RUNS in missing:
            yield Round(essentials, missing)
            return
        yield Round(essentials, missing, plans_for_missing(subject, _next_hits(missing, runs, tries), runs))


def _next_hits(missing: Sequence[Essential], runs: Sequence[Run], tries: int) -> list[Essential]:
    """Returns what a round aims at. After one without a hit, that is a single hit, which fits into any load."""
    if tries:
        return [replace(missing[(tries - 1) % len(missing)], times=1)]
    return [replace(essential, times=hits_needed(essential, runs)) for essential in missing]


def _with_obstacle(essential: Essential, runs: Sequence[Run]) -> Essential:
    attempts = [run for run in runs if essential.family in (run.nemeses or ("",))]
    doubt = next((run.doubt for run in reversed(attempts) if run.doubt), "")
    return replace(essential, obstacle=doubt or "it took effect in no run that could be judged")
