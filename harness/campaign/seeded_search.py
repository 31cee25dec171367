# mypy: disallow-any-explicit
"""The goal that spends a campaign's seeds on the plans of the chooser."""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace
from typing import Protocol

from splitbrain.harness.campaign.results import undecided_faults
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.search.effects import Effects
from splitbrain.harness.search.goals import Errand, Goal, Seeds
from splitbrain.harness.search.recorded_run import Run

_REPLACEMENTS_MAX = 3
"""The number of runs by which a campaign may exceed its number of seeds. More would hardly meet a fault that works."""


class Choice(Protocol):
    """A strategy for choosing plans. `Chooser` describes the methods."""

    def needs(self, seed: int) -> int: ...

    def plan(self, seed: int, families: Collection[str] = ()) -> Plan: ...

    def accounted(self, run: Run, effects: Effects) -> Run: ...


class SeededSearch(Goal):
    """One run for each seed. `ended` has the runs of the invocation, as they end.

    If it `may_replace` them, the runs that decided nothing do not count against the number of seeds.
    """

    def __init__(self, choice: Choice, seeds: Seeds, ended: Sequence[Run], *, may_replace: bool = True) -> None:
        self._choice = choice
        self._seeds = seeds
        self._ended = ended
        self._replacements_left = _REPLACEMENTS_MAX if may_replace else 0
        self._taken: dict[Errand, int] = {}
        """The seed that each run in progress has used up. A plan that replays an earlier run has that run's seed."""

    def due(self, running: Sequence[Errand]) -> Iterator[Errand]:
        """After the last seed, a fault with only undecided runs is repeated: a correct system may serve in others."""
        families = undecided_faults(self._ended) if self._seeds.left < 1 and not running else set()
        if families:
            self._allow_replacement()
        if self._seeds.left < 1:
            return
        needed = self._choice.needs(self._seeds.next)
        if not any(errand.takes_seed and self._taken.get(errand, errand.plan.seed) < needed for errand in running):
            yield Errand(self._choice.plan(self._seeds.next, families), takes_seed=True, may_fill_table=False)

    def begin(self, errand: Errand) -> None:
        self._taken[errand] = self._seeds.take()

    def end(self, errand: Errand, run: Run, effects: Effects) -> Run:
        run = self._choice.accounted(replace(run, seed=self._taken.pop(errand)), effects)
        if run.is_in_vain:
            self._allow_replacement()
        return run

    def _allow_replacement(self) -> None:
        if self._replacements_left:
            self._replacements_left -= 1
            self._seeds.left += 1
