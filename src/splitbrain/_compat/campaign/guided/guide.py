"""Guided search, which derives a campaign's plans from earlier runs that showed rare behaviour.

The plan for a seed depends only on the runs of earlier seeds, excluding the most recent runs (see `distance`). Runs can
therefore execute in parallel. Neither the number of workers nor an interruption of the campaign changes the generated
plans.
"""

from __future__ import annotations

from collections import Counter, deque
from collections.abc import Container, Mapping, Sequence
from random import Random
from typing import Protocol

from splitbrain._compat.campaign.guided.features import Features
from splitbrain._compat.campaign.guided.mutate import Parent, again, made_of, vary
from splitbrain._compat.campaign.random_plan import draw, draw_or_try, round_of_trials
from splitbrain._compat.campaign.schedules import SCHEDULES
from splitbrain.harness.batch._judged_runs.judged_run import Observe
from splitbrain.harness.batch.campaign._recording.observations import REMEMBERED, Derivation, Observations
from splitbrain.harness.batch.campaign._search.search_space import SearchSpace
from splitbrain.harness.contracts.randomness import Streams
from splitbrain.harness.running.planning.plan import Plan

DISTANCE_MIN, DISTANCE_MAX = 8, 256

OPENING = 6
"""A campaign begins with this many random runs of each target.

Random runs find a frequent defect sooner than guided runs do.
"""

UNGUIDED = 2 * len(SCHEDULES)
"""The number of initial random runs for a target that has no predefined tests. Each fault schedule runs twice."""

CANDIDATES = 8
"""To choose a run to mutate, the campaign samples this many earlier runs and takes the one with the rarest features."""


def distance(place: int) -> int:
    """Returns how many earlier runs may still be unfinished when the campaign generates plan number `place`."""
    return min(max(DISTANCE_MIN, place // 4), DISTANCE_MAX)


class Corpus:
    """The most recent runs of one target, with the frequency of each feature."""

    def __init__(self) -> None:
        self._runs: deque[Parent] = deque()
        self._count: Counter[int] = Counter()

    def __len__(self) -> int:
        return len(self._runs)

    def add(self, run: Parent) -> None:
        self._runs.append(run)
        self._count.update(run.seen.features)

    def forget(self, before: int) -> None:
        """Removes the runs whose seeds are less than `before`."""
        while self._runs and self._runs[0].seed < before:
            self._count.subtract(self._runs.popleft().seen.features)

    def pick(self, random: Random) -> Parent:
        """Returns a random run, preferring runs with rare features."""
        return max(random.choices(self._runs, k=CANDIDATES), key=self._rarity)

    def _rarity(self, run: Parent) -> float:
        return sum(1 / self._count[feature] for feature in run.seen.features)


class Choice(Protocol):
    """A strategy for choosing the plans of a campaign."""

    @property
    def observe(self) -> Observe[Observations | None] | None:
        """A function that creates an observer for each run. None if the strategy needs no observations."""
        ...

    def needs(self, seed: int) -> int:
        """Returns a seed `n` such that every run with a seed below `n` must finish before `plan(seed)` is called."""
        ...

    def plan(self, seed: int) -> tuple[Plan, Derivation | None]:
        """Returns the plan for a seed, and a `Derivation` if the plan is based on another plan.

        Must be called with seeds in increasing order.
        """
        ...

    def learn(self, seed: int, seen: Observations | None) -> None:
        """Records the observations of a finished run."""
        ...


class Blind:
    """A strategy that generates every plan at random, using only the plan's seed."""

    observe: Observe[Observations | None] | None = None

    def __init__(self, menus: Sequence[SearchSpace]) -> None:
        self._menus = menus

    def needs(self, seed: int) -> int:
        """Returns 0, because no plan depends on an earlier run."""
        return 0

    def plan(self, seed: int) -> tuple[Plan, Derivation | None]:
        return draw(self._menus[seed % len(self._menus)], seed), None

    def learn(self, seed: int, seen: Observations | None) -> None:
        """Ignores the observations."""


class Guided:
    """A campaign strategy that builds new plans from the earlier runs that showed rare behaviour.

    Each target starts with `OPENING` random runs, and then runs each of its predefined tests once (`round_of_trials`).
    A target without such tests starts with `UNGUIDED` random runs. After that, half of the plans are random, a quarter
    repeat an earlier plan with a new seed, and a quarter mutate an earlier run's faults. A mutation fixes the times of
    the faults, so they no longer wait for recovery. Real programs would then serve too few requests, so they get a
    random plan instead.

    `done` holds the seeds that are already in the campaign record. `seen` maps those seeds to the observations of their
    runs.
    """

    observe: Observe[Observations | None] | None = Features

    def __init__(
        self, menus: Sequence[SearchSpace], first: int, done: Container[int], seen: Mapping[int, Observations]
    ) -> None:
        self._menus = menus
        self._first = first
        while self._first - 1 in done:
            self._first -= 1
        self._seen = dict(seen)
        self._next = self._opened = self._first + OPENING * len(menus)
        self._corpora = [Corpus() for _ in menus]
        self._rounds = [round_of_trials(menu, self._opened) for menu in menus]

    def needs(self, seed: int) -> int:
        """Returns the lowest seed whose run may still be unfinished when `plan(seed)` is called. See `distance`."""
        place = seed - self._first
        return self._first + max(place - distance(place), 0)

    def learn(self, seed: int, seen: Observations | None) -> None:
        if seen:
            self._seen[seed] = seen

    def plan(self, seed: int) -> tuple[Plan, Derivation | None]:
        """Returns the plan for a seed. Only runs with seeds below `needs(seed)` influence the plan."""
        self._remember(self.needs(seed))
        at = seed % len(self._menus)
        menu, corpus = self._menus[at], self._corpora[at]
        if seed < self._opened:
            return draw(menu, seed), None
        place = (seed - self._opened) // len(self._menus)
        if place < len(self._rounds[at]):
            varied = Derivation(self._rounds[at][place], (), seed, seed)
            return made_of(menu, varied), varied
        random = Streams(seed).stream("guide")
        is_opening = not menu.trials and OPENING + place < UNGUIDED
        if is_opening or not len(corpus) or random.randrange(2):
            return draw_or_try(menu, seed), None
        parent = corpus.pick(random)
        if random.randrange(2):
            return again(menu, parent, seed)
        if menu.runs_programs and not menu.trials:
            return draw(menu, seed), None
        return vary(menu, parent, corpus.pick(random), seed, random)

    def _remember(self, until: int) -> None:
        for seed in range(self._next, until):
            if seen := self._seen.pop(seed, None):
                self._corpora[seed % len(self._menus)].add(Parent(seed, seen))
        self._next = max(self._next, until)
        for corpus in self._corpora:
            corpus.forget(until - REMEMBERED)
