"""Counts what the runs of one target have tried, in the form that the choice of the next plan needs."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable, Sequence
from math import fsum

from splitbrain.harness.batch.campaign._recording.run import Run
from splitbrain.harness.batch.campaign._search.account import Outcome, outcomes
from splitbrain.harness.batch.campaign._search.experiments import Disturbance, Experiment
from splitbrain.harness.batch.campaign._search.stored import Attempt
from splitbrain.harness.batch.campaign._search.sweeping import within_reach

_WEIGHTS = {
    Outcome.PASSED: 1.0,
    Outcome.FAILED: 1.0,
    # An experiment that came to nothing is repeated sooner than one that was made, but not forever.
    Outcome.NO_EFFECT: 0.25,
    Outcome.NO_FAILOVER: 0.25,
    Outcome.UNJUDGED: 0.25,
    Outcome.NOT_REACHED: 0.0,
}
"""How much of a try each outcome is. The sums of these values are exact, so they do not depend on their order."""

_OTHER_CLAIMS_MAX = 2.0
"""The number of tries with other claims that count. Without a limit, they would put off an untried claim for ever."""


class Ledger:
    """The tries of each experiment. A run is presumed to make those at which it aims, until it is settled."""

    def __init__(self) -> None:
        self.runs_of_schedule: Counter[str] = Counter()
        self.runs_of_part: Counter[tuple[str, int]] = Counter()
        self.runs_of_family: Counter[str] = Counter()
        """The number of runs that have aimed at each fault family."""
        self._runs_with_family: Counter[tuple[str, str]] = Counter()
        self.sweep_hits: Counter[Disturbance] = Counter()
        """How often a sweep has hit each kind of request and each crash point with each action, or 0."""
        self._of_experiment: dict[Experiment, float] = {}
        self._of_disturbance: dict[Disturbance, float] = {}

    def begin(self, schedule: str, workload: str, attempt: Attempt) -> None:
        """Counts a run whose result must not be used yet."""
        self.runs_of_schedule[schedule] += 1
        self.runs_of_part[schedule, attempt.part] += 1
        families = {count.family for count in attempt.faults if count.is_aimed}
        self.runs_of_family.update(families)
        self._runs_with_family.update((workload, family) for family in families)
        self._add(_presumed(workload, attempt, 1.0))

    def settle(self, run: Run) -> None:
        """Replaces what was presumed of a run with what it did."""
        assert run.attempt is not None, "only runs that were begun are settled"
        self._add(_presumed(run.workload, run.attempt, -1.0))
        self._add((experiment, _WEIGHTS[outcome]) for experiment, outcome in outcomes(run))
        for count in run.attempt.faults:
            if count.disturbance.place.is_swept:
                self.sweep_hits[count.disturbance] += count.times

    def exposure(self, workload: str, families: Iterable[str]) -> int:
        """Returns how many runs of a workload have aimed at the one of these fault families that it has met least."""
        return min((self._runs_with_family[workload, family] for family in families), default=0)

    def novelty(self, workload: str, claims: Sequence[str], aims: Collection[Disturbance]) -> float:
        """Returns how new the experiments of a run would be: 1 if all are untried, and 1/(n+1) after n tries of each.

        Each disturbance is as new as it is for the claim that has had it least.
        """
        disturbances = [*aims, *within_reach(aims, self.sweep_hits)]
        tries = [min(self._tries(workload, claim, disturbance) for claim in claims) for disturbance in disturbances]
        return fsum(1 / (1 + count) for count in tries) / len(tries)

    def _tries(self, workload: str, claim: str, disturbance: Disturbance) -> float:
        """Returns the tries of an experiment. One with another claim counts half: many bugs show under several."""
        with_this_claim = self._of_experiment.get(Experiment(workload, claim, disturbance), 0.0)
        with_others = self._of_disturbance.get(disturbance, 0.0) - with_this_claim
        return with_this_claim + min(with_others, _OTHER_CLAIMS_MAX) / 2

    def _add(self, weighted: Iterable[tuple[Experiment, float]]) -> None:
        """Adds the experiments of one run."""
        of_disturbance: dict[Disturbance, float] = {}
        for experiment, weight in weighted:
            self._of_experiment[experiment] = self._of_experiment.get(experiment, 0.0) + weight
            disturbance = experiment.disturbance
            of_disturbance[disturbance] = max(of_disturbance.get(disturbance, weight), weight)
        for disturbance, weight in of_disturbance.items():
            self._of_disturbance[disturbance] = self._of_disturbance.get(disturbance, 0.0) + weight


def _presumed(workload: str, attempt: Attempt, weight: float) -> list[tuple[Experiment, float]]:
    aims = [count.disturbance for count in attempt.faults if count.is_aimed]
    return [(Experiment(workload, claim, aim), weight) for aim in aims for claim in attempt.claims]
