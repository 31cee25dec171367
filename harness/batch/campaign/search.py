"""The sequence of a campaign's plans: breadth first, and then deeper.

The search proceeds in rounds, each of which runs every schedule that suits the target once. The first round is ordered
so that its first dozen or so runs try every kind of fault and check every claim, and its runs are short. Later rounds
are shuffled, and have other values and more operations. A plan depends only on the profile and its seed.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import lru_cache
from random import Random
from typing import Any

from splitbrain.harness.batch.campaign.derived_schedules import tracks
from splitbrain.harness.batch.campaign.drafts import Draft, draft_of
from splitbrain.harness.batch.campaign.profile import Profile
from splitbrain.harness.batch.campaign.scheduled_plan import plan_of
from splitbrain.harness.batch.campaign.schedules import SWARM, Schedule, swarmed
from splitbrain.harness.batch.campaign.search_space import SearchSpace, nodes_min
from splitbrain.harness.contracts.claims import Claim
from splitbrain.harness.contracts.randomness import Streams
from splitbrain.harness.running.planning.plan import Plan

_PROMISING = 7
"""The number of runs that go to the most promising schedules, before those that only widen the coverage."""

_UNTRIED_MAX = 3
"""The number of untried fault families that share one run."""


class Search:
    """The plans of a campaign, whose targets take turns. A target that is not in `profiles` counts as unmeasured."""

    observe = None

    def __init__(self, menus: Sequence[SearchSpace], profiles: Mapping[str, Profile] | None = None) -> None:
        self._targets = [_Rounds(menu, (profiles or {}).get(menu.target.name) or Profile()) for menu in menus]

    def plan(self, seed: int) -> tuple[Plan, None]:
        """Returns the plan for a seed. At least one of the target's claims covers it."""
        rounds, depth, draft = self._locate(seed)
        return plan_of(rounds.menu, rounds.profile, draft, seed, depth), None

    def draft(self, seed: int) -> Draft:
        """Returns the draft from which the plan for a seed is made."""
        return self._locate(seed)[2]

    def _locate(self, seed: int) -> tuple[_Rounds, int, Draft]:
        rounds = self._targets[seed % len(self._targets)]
        return rounds, *rounds.at(abs(seed - rounds.profile.first_seed) // len(self._targets))

    def needs(self, seed: int) -> int:
        """Returns 0, because no plan depends on an earlier run of the search."""
        return 0

    def learn(self, seed: int, seen: Any) -> None:
        """Ignores what a run showed."""


def draw(menu: SearchSpace, seed: int) -> Plan:
    """Returns the plan for a seed if the target has not been measured."""
    return _unmeasured(menu).plan(seed)[0]


@lru_cache(maxsize=8)
def _unmeasured(menu: SearchSpace) -> Search:
    return Search([menu])


class _Rounds:
    """The rounds of one target. All have the length of the first."""

    def __init__(self, menu: SearchSpace, profile: Profile) -> None:
        self.profile = profile
        self.menu = menu
        self._latest = 0, self._round(0)
        self._length = len(self._latest[1])

    def at(self, place: int) -> tuple[int, Draft]:
        """Returns the number of the round, and the draft, at a place in the sequence."""
        number, place = divmod(place, self._length)
        if number != self._latest[0]:
            self._latest = number, self._round(number)
        drafts = self._latest[1]
        return number, drafts[place % len(drafts)]

    def _round(self, number: int) -> list[Draft]:
        menu, random = self.menu, Streams(self.profile.first_seed).stream(f"round/{number}")
        drafted = [_drafted(menu, track, random) for track in tracks(menu, self.profile, number, random)]
        placed = [(place / len(track), one) for track in drafted for place, one in enumerate(track)]
        drafts = _widened(menu, [one for _, one in sorted(placed, key=lambda pair: pair[0])], random)
        return random.sample(drafts, len(drafts)) if number else drafts


def _drafted(menu: SearchSpace, schedules: Sequence[Schedule], random: Random) -> list[Draft]:
    """Gives each schedule the least used workload that it fits, preferring one that detects the schedule's symptom."""
    uses: Counter[str] = Counter()
    drafts = []
    for schedule in schedules:
        workloads = random.sample(sorted(menu.regimes), len(menu.regimes))
        workloads.sort(key=lambda one: uses[one] - 1.5 * (schedule.symptom in menu.detects.get(one, ())))
        if draft := next(filter(None, (draft_of(menu, schedule, one, random) for one in workloads)), None):
            uses[draft.workload] += 1
            drafts.append(draft)
    return drafts


def _widened(menu: SearchSpace, drafts: Sequence[Draft], random: Random) -> list[Draft]:
    """Moves the drafts that cover something new to the front, and adds drafts for what remains uncovered."""
    front = list(drafts[:_PROMISING])
    covered = {item for one in front for item in _coverage(one)}

    def add(draft: Draft | None) -> bool:
        if draft is None or _coverage(draft) <= covered:
            return False
        front.append(draft)
        covered.update(_coverage(draft))
        return True

    back = [one for one in drafts[_PROMISING:] if not add(one)]
    for claim in menu.claims:
        regime = sorted(
            {f for one in menu.regimes[claim.workload] for f in one if claim.speaks_for(claim.workload, [f])}
        )
        for _ in regime:
            if untried := [family for family in regime if family not in covered][:_UNTRIED_MAX]:
                schedule = Schedule("untried", [[swarmed(family, random)] for family in untried], others=0)
                size = max(3, *map(nodes_min, untried))
                add(draft_of(menu, replace(schedule, nodes=(size,)), claim.workload, random))
                covered.update(untried)
        if _key(claim) not in covered:
            add(draft_of(replace(menu, claims=[claim]), replace(SWARM, is_harsh=False), claim.workload, random))
    return [_with_all_claims(menu, one) for one in (*front, *back)]


def _with_all_claims(menu: SearchSpace, draft: Draft) -> Draft:
    """Completes a draft that was made for one claim, so that its conditions also suit the others."""
    claims = [one for one in menu.claims if one.speaks_for(draft.workload, draft.families)]
    return replace(draft, checked=[one for one in claims if one not in draft.skipped])


def _coverage(draft: Draft) -> set[object]:
    return {*draft.families, *map(_key, draft.checked)}


def _key(claim: Claim) -> tuple[str, str]:
    return claim.workload, claim.id
