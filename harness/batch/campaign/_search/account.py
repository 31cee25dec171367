"""The account of a campaign: which experiments were tried, which failed, and which are still untried.

An experiment counts only if its fault took effect and its claim was judged, in the same run. If its schedule is about
failovers, the primary must have changed too. A tried experiment may still hide a bug. A failed one is not necessarily
the cause, because most runs have several faults.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from enum import StrEnum
from itertools import product

from splitbrain.harness.batch.campaign._recording.record import Record
from splitbrain.harness.batch.campaign._recording.run import Run
from splitbrain.harness.batch.campaign._search.experiments import Disturbance, Experiment, Place
from splitbrain.harness.batch.campaign._search.stored import Impossible
from splitbrain.harness.contracts.observations import DEFAULT_CLAIMS
from splitbrain.harness.contracts.verdict import Verdict


class State(StrEnum):
    FAILED = "failed"
    TRIED = "tried"
    UNTRIED = "untried"


class Outcome(StrEnum):
    """What became of an experiment in one run."""

    PASSED = "passed"
    FAILED = "failed"
    NO_EFFECT = "the fault did not take effect"
    NO_FAILOVER = "no change of the primary was seen"
    UNJUDGED = "the claim was not judged"
    NOT_REACHED = "no run has reached it"


@dataclass(slots=True)
class Tally:
    """The runs of one experiment, by outcome. `failures` has the fingerprints of what they showed (`Failure`)."""

    passed: int = 0
    failed: int = 0
    no_effect: int = 0
    unjudged: int = 0
    failures: set[str] = field(default_factory=set)
    no_failover: int = 0

    @property
    def state(self) -> State:
        if self.failed:
            return State.FAILED
        return State.TRIED if self.passed else State.UNTRIED

    @property
    def why_untried(self) -> str:
        """The reason why the experiment is untried, or "" if it is not."""
        if self.state is not State.UNTRIED:
            return ""
        if self.unjudged:
            return Outcome.UNJUDGED.value
        if self.no_failover:
            return Outcome.NO_FAILOVER.value
        return Outcome.NO_EFFECT.value if self.no_effect else Outcome.NOT_REACHED.value


@dataclass(slots=True)
class Account:
    """The experiments of one target, over all invocations of a campaign.

    `unaccounted_runs` is the number of runs that did not record their experiments, such as those of version 0.3.0.
    """

    target: str
    experiments: dict[Experiment, Tally] = field(default_factory=dict)
    impossible: tuple[Impossible, ...] = ()
    unaccounted_runs: int = 0

    def by_place(self) -> dict[Place, dict[Experiment, Tally]]:
        """Returns the experiments of each place. `Place.contains` relates the places to each other."""
        places: dict[Place, dict[Experiment, Tally]] = {}
        for experiment, tally in self.experiments.items():
            places.setdefault(experiment.disturbance.place, {})[experiment] = tally
        return places

    def add(self, run: Run) -> None:
        """Counts a run of this target. Without a fault, one that only measures counts just where it failed."""
        if run.attempt is None and not (run.is_measuring or run.schedule):
            self.unaccounted_runs += 1
        for experiment, outcome in outcomes(run):
            if not (run.searches or run.attempt is None or outcome is Outcome.FAILED):
                continue
            tally = self.experiments.setdefault(experiment, Tally())
            tally.passed += outcome is Outcome.PASSED
            tally.no_effect += outcome is Outcome.NO_EFFECT
            tally.no_failover += outcome is Outcome.NO_FAILOVER
            tally.unjudged += outcome is Outcome.UNJUDGED
            if outcome is Outcome.FAILED:
                tally.failed += 1
                tally.failures |= {failure.fingerprint for failure in run.failures if failure.claim == experiment.claim}


def accounts(record: Record) -> dict[str, Account]:
    """Returns the account of each target of a campaign, by the target's name."""
    by_target = {}
    for target, scope in record.scopes.items():
        untried = {experiment: Tally() for planned in scope.planned for experiment in planned.experiments}
        by_target[target] = Account(target, untried, scope.impossible)
    for run in record.runs:
        by_target.setdefault(run.target, Account(run.target)).add(run)
    return by_target


def outcomes(run: Run) -> Iterator[tuple[Experiment, Outcome]]:
    """Yields the experiments that a run made, aimed at or revealed."""
    if run.attempt is None:
        yield from _outcomes_outside_the_search(run)
        return
    judged = _judged(run, run.attempt.claims)
    in_vain = Outcome.NO_FAILOVER if run.attempt.lacks_failover else Outcome.NO_EFFECT
    for count in run.attempt.faults:
        disturbance = count.disturbance
        if count.times:
            by_claim = judged
        else:
            by_claim = dict.fromkeys(run.attempt.claims, in_vain if count.is_aimed else Outcome.NOT_REACHED)
        for claim, outcome in by_claim.items():
            yield Experiment(run.workload, claim, disturbance), outcome


def has_held(run: Run) -> bool:
    """Returns whether a run has made an experiment whose claim held."""
    return any(outcome is Outcome.PASSED for _, outcome in outcomes(run))


def _outcomes_outside_the_search(run: Run) -> Iterator[tuple[Experiment, Outcome]]:
    """Yields what has held in a run for a table, or in the repetition of a failure. Its faults have no places."""
    if run.schedule and run.verdict is Verdict.PASS:
        held = [claim for claim in run.claims if claim not in (*DEFAULT_CLAIMS, *run.excused)]
        for family, claim in product(run.applied, held):
            yield Experiment(run.workload, claim, Disturbance(family, run.schedule, Place())), Outcome.PASSED


def _judged(run: Run, claims: Iterable[str]) -> dict[str, Outcome]:
    """Returns the outcome for each of `claims`, and for each other claim that the run violated.

    A pass for which indeterminate operations had to excuse missing data is no judgement. Neither is one in a run that
    does not bear on the verdict.
    """
    verdicts = run.verdicts
    passed = {claim for claim, verdict in verdicts.items() if verdict is Verdict.PASS} - set(run.excused)
    if run.is_in_vain or not run.is_evidence:
        passed.clear()
    intended = {claim: Outcome.PASSED if claim in passed else Outcome.UNJUDGED for claim in claims}
    return intended | {claim: Outcome.FAILED for claim, verdict in verdicts.items() if verdict is Verdict.FAIL}
