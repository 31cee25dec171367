"""The released `Search`, whose plans depend only on their seeds. They are the chooser's if all runs go as planned."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import lru_cache
from typing import Any

from splitbrain._compat.campaign import drafts
from splitbrain._compat.campaign.drafts import Draft
from splitbrain.harness.batch.campaign._profiling.profile import Profile
from splitbrain.harness.batch.campaign._search.candidates import Candidate
from splitbrain.harness.batch.campaign._search.chooser import Chooser
from splitbrain.harness.batch.campaign._search.plans import plan_of
from splitbrain.harness.batch.campaign._search.search_space import SearchSpace
from splitbrain.harness.running.planning.plan import Plan

_PLACES = 200
"""The length after which the sequence of drafts repeats, which limits the work that a large seed needs."""


class Search:
    """The plans of a campaign, whose targets take turns. A target that is not in `profiles` counts as unmeasured."""

    observe = None

    def __init__(self, menus: Sequence[SearchSpace], profiles: Mapping[str, Profile] | None = None) -> None:
        self._targets = [_Sequence(menu, (profiles or {}).get(menu.target.name) or Profile()) for menu in menus]

    def plan(self, seed: int) -> tuple[Plan, None]:
        """Returns the plan for a seed. At least one of the target's claims covers it."""
        target, candidate = self._locate(seed)
        return plan_of(target.space, target.profile, candidate.draft, seed, candidate.depth), None

    def draft(self, seed: int) -> Draft:
        """Returns the draft from which the plan for a seed is made."""
        return drafts.as_released(self._locate(seed)[1].draft)

    def _locate(self, seed: int) -> tuple[_Sequence, Candidate]:
        target = self._targets[seed % len(self._targets)]
        return target, target.at(abs(seed - target.profile.first_seed) // len(self._targets) % _PLACES)

    def needs(self, seed: int) -> int:
        """Returns 0, because no plan depends on an earlier run of the search."""
        return 0

    def learn(self, seed: int, seen: Any) -> None:
        """Ignores what a run showed."""


class _Sequence:
    """The candidates of one target, in the order in which they are chosen."""

    def __init__(self, menu: SearchSpace, profile: Profile) -> None:
        self.space = menu
        self.profile = profile
        self._chooser = Chooser([self.space], {menu.target.name: profile})
        self._chosen: list[Candidate] = []

    def at(self, place: int) -> Candidate:
        for seed in range(len(self._chosen), place + 1):
            self._chooser.plan(seed)
            self._chosen.append(self._chooser.candidate(seed))
        return self._chosen[place]


def draw(menu: SearchSpace, seed: int) -> Plan:
    """Returns the plan for a seed if the target has not been measured."""
    return _unmeasured(menu).plan(seed)[0]


@lru_cache(maxsize=8)
def _unmeasured(menu: SearchSpace) -> Search:
    return Search([menu])
