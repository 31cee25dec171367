# mypy: disallow-any-explicit
"""What the runs of one case have shown so far, and how many further runs it needs."""

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field
from datetime import date

from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch.evidence import rate_bound
from splitbrain.harness.gate.baseline import Acceptance, Accepted, Counterexample
from splitbrain.harness.gate.claims_file import Case
from splitbrain.harness.gate.plans import PlannedRun, Purpose
from splitbrain.harness.gate.recheck import Recheck
from splitbrain.harness.gate.tried import Experiments, TestTally
from splitbrain.harness.history.events import (
    ASSERTIONS,
    COMMAND,
    EXIT_CODES,
    Properties,
    Property,
)
from splitbrain.harness.verdicts.rule import Tally


@dataclass(slots=True)
class CaseRuns:
    """What the runs of a case have shown so far."""

    case: Case
    accepted: Sequence[Accepted]
    today: date
    clean: int = 0
    tried: int = 0
    ops: int = 0
    wall_s: float = 0.0
    unsure: list[tuple[int, str]] = field(default_factory=list)
    errors: list[tuple[int, str]] = field(default_factory=list)
    shown: Counterexample | None = None
    known: dict[Accepted, Counterexample] = field(default_factory=dict)
    given_up: str = ""
    properties: Properties = field(default_factory=Properties)
    outages: list[tuple[int, str]] = field(default_factory=list)
    collects: bool = False
    """Whether the case has the runs that it would have if the baseline accepted all violations."""
    unclaimed: dict[object, Counterexample] = field(default_factory=dict)
    """One example of each violation of a default claim, such as a crash."""
    experiments: Experiments = field(default_factory=Experiments)
    uncounted: int = 0
    """The number of runs besides `tried`, such as measuring runs."""
    runs_for_families: int = 0
    """The number of runs that were made for `owed_families`."""
    virtual_s: float = 0.0
    rechecks: Sequence[Recheck] = ()
    """The tests of the failures that earlier gates have found."""
    executed: set[int] = field(default_factory=set)
    """Identifies the runs that have ended, counted or not. Cases that share a run have the same number for it."""
    passed_replays: set[tuple[int, str]] = field(default_factory=set)
    """The seed and the digest of each plan of an earlier failure that has passed, and is not one of the clean runs.

    The short plans of measuring runs are left out.
    """
    is_interrupted: bool = False
    """Whether the gate was interrupted before the case was decided."""
    has_untried_failure: bool = False
    """Whether the budget ended before the plan of an earlier failure. The case must not pass while that may fail."""
    refusals: str = ""
    """The first run's refusals that no fault explains, with its seed."""
    tests: TestTally = field(default_factory=TestTally)
    remarks: dict[tuple[int, str], str] = field(default_factory=dict)
    """The `PlannedRun.remark` of each run in the `tally`."""
    has_other_runs: bool = False
    """See `scheduler.Settings`."""
    example_runs: dict[Verdict, str] = field(default_factory=dict)
    """For each verdict, the directory of a counted run that was saved, and did not violate the claim."""
    acceptance: Acceptance = field(init=False)

    def __post_init__(self) -> None:
        entries = [entry for entry in self.accepted if entry.claim == self.case.name and not entry.expired(self.today)]
        self.acceptance = Acceptance(self.case.name, entries, self.known, has_other_runs=self.has_other_runs)

    @property
    def fails_at_any_violation(self) -> bool:
        return not self.collects and all(entry.claim != self.case.name for entry in self.accepted)

    @property
    def tally(self) -> Tally[tuple[int, str]]:
        """The runs, each as its seed and its reason. The tally shares its lists with the fields above."""
        count = Counter({Verdict.PASS: self.clean, Verdict.ERROR: len(self.errors)})
        if self.shown and not self.case.expect.negated:
            count[Verdict.FAIL] = 1
        count[Verdict.INCONCLUSIVE] = self.tried - count.total()
        return Tally(count, self.errors, self.unsure, self.outages)

    def counts(self, run: PlannedRun) -> bool:
        """Returns whether a run can be one of the clean runs that the case needs."""
        return run.purpose is Purpose.WRITTEN or (run.purpose is Purpose.SEARCHED and not self.case.is_sampled)

    @property
    def stand_ins_max(self) -> int:
        """How many plans of earlier failures may take the place of clean runs, so that a fix needs no larger budget.

        The written plan keeps its place, if there are several. A confidence and a baseline refer to all usual runs.
        """
        needs_usual_runs = self.case.is_sampled or self.collects or self.acceptance.entries
        return 0 if needs_usual_runs else max(self.case.wanted - 1, 1)

    @property
    def stand_ins(self) -> int:
        """A plan stands in only for a run that is yet to be made, and not for one that was inconclusive."""
        return min(len(self.passed_replays), self.stand_ins_max, self._usual_tries_left)

    @property
    def _usual_tries_left(self) -> int:
        return max(2 * self.case.wanted - self.tried, 0)

    @property
    def tries_left(self) -> int:
        """Once a run has passed, each schedule may cost another try: a correct system serves nothing under some."""
        if not self.clean or self.case.is_sampled:
            return self._usual_tries_left
        return max(2 * self.case.wanted + len(self.experiments.schedules) - self.tried, 0)

    @property
    def bound(self) -> float | None:
        """The upper bound on the share of violating runs, if all clean runs are samples of one plan."""
        is_supported = self.clean > 0 and (self.case.is_sampled or not self.experiments.searched)
        if self.case.expect.negated or self.shown or self.known or not is_supported:
            return None
        return rate_bound(self.clean, self.case.confidence)

    @property
    def untested_families(self) -> list[str]:
        """The fault families that were in no clean run."""
        if self.clean and not self.experiments.searched:  # every other run has all of them
            return []
        return [family for family in self.case.plan.families if family not in self.experiments.families]

    @property
    def missed(self) -> list[Property]:
        """The assertions or test commands that must be hit, but that no run of this gate case has hit yet."""
        expect = self.case.expect
        if expect.name not in (ASSERTIONS, EXIT_CODES) or not expect.options.get("require_hits", True):
            return []
        missed = [one for one in self.properties.missed if (one.kind == COMMAND) == (expect.name == EXIT_CODES)]
        return [one for one in missed if not (one.kind == COMMAND and one.message in self.known_subjects)]

    @property
    def known_subjects(self) -> set[str]:
        """The test commands and assertions that have failed in a way that the baseline accepts."""
        return {example.sighting.subject for example in self.known.values()}

    @property
    def verdict(self) -> Verdict:
        if self.case.expect.negated:
            return Verdict.PASS if self.shown else self.tally.verdict(is_enough=False)
        has_passes = self.clean + self.stand_ins >= self.case.wanted
        is_untried = self.missed or self.untested_families or self.experiments.missing
        has_gaps = is_untried or self.case.obstacle or self.acceptance.is_rate_in_doubt
        is_cut_short = self.is_interrupted or self.has_untried_failure
        return self.tally.verdict(is_enough=has_passes and not has_gaps and not is_cut_short)


# How many further runs a case needs.
#
# An inconclusive run is replaced by a run with another seed. A case gets no more than its `tries_left`, unless the
# search's default effort allows more, a fault family is untested, a known failure may have become constant, or a word
# in the message of a new entry of the baseline may be random.

ERRORS_MAX = 3
"""The number of harness failures after which a case is abandoned."""

_TRIES_PER_FAMILY = 2
"""A family gets a second run, like any other run that is inconclusive."""


def runs_wanted(runs: CaseRuns) -> int:
    return 0 if has_ended_early(runs) else runs_wanted_for_claim(runs) + sum(recheck.wants for recheck in runs.rechecks)


def runs_wanted_for_claim(runs: CaseRuns) -> int:
    """Returns the number of further runs, apart from the variations of earlier failures."""
    if has_ended_early(runs):
        return 0
    wanted = runs.case.wanted
    if runs.case.expect.negated:
        return max(wanted - runs.tried, int(is_searching(runs)))
    needed = min(max(wanted - runs.clean, bool(runs.missed)), runs.tries_left)
    needs_another = is_searching(runs) or bool(owed_families(runs)) or runs.acceptance.is_rate_in_doubt
    needs_another = needs_another or (runs.collects and runs.acceptance.may_have_varying_words)
    return max(needed, int(needs_another))


def has_ended_early(runs: CaseRuns) -> bool:
    return runs.shown is not None or len(runs.errors) >= ERRORS_MAX


def awaits_verdict(runs: CaseRuns) -> bool:
    """Returns whether the verdict depends on further runs of the claim. A baseline's figures refer to all of them."""
    return runs_wanted_for_claim(runs) > 0 and (runs.verdict is not Verdict.PASS or bool(runs.acceptance.occurrences))


def is_searching(runs: CaseRuns) -> bool:
    """Returns whether the case waits for the search to make its default effort."""
    return runs.case.has_default_effort and not (runs.experiments.has_ended or runs.experiments.unsearchable)


def owed_families(runs: CaseRuns) -> list[str]:
    """Returns the untested families, once the case has enough other runs. The next run is made for them."""
    has_passes = runs.clean >= runs.case.wanted and not is_searching(runs)
    has_tries = runs.runs_for_families < _TRIES_PER_FAMILY * len(runs.case.plan.families)
    return runs.untested_families if has_passes and has_tries else []
