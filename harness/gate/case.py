# mypy: disallow-any-explicit
"""Records the runs of one case, and decides its verdict and how many further runs it needs."""

from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field, replace
from datetime import date

from splitbrain.harness.basics.plugins import printed_checker_name
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch import judged_run
from splitbrain.harness.batch.error_texts import describes, without_codes
from splitbrain.harness.batch.evidence import bound_in_words, evidence, rate_bound
from splitbrain.harness.batch.failure_identity import Judged, JudgedRun, KnownFailure, Violation
from splitbrain.harness.campaign.coverage import counted_points, one_line, points_in_words
from splitbrain.harness.contracts.target import tell_once
from splitbrain.harness.documents.campaign import CrashPoints
from splitbrain.harness.documents.gate import ReportedTest, TestResult
from splitbrain.harness.gate import mishaps
from splitbrain.harness.gate.baseline import Acceptance, Accepted, Counterexample
from splitbrain.harness.gate.claims_file import Case
from splitbrain.harness.gate.plans import PlannedRun, Purpose
from splitbrain.harness.gate.recheck import Recheck
from splitbrain.harness.gate.wording import contrasted, run_name
from splitbrain.harness.history.events import (
    ASSERTIONS,
    COMMAND,
    CRASH,
    EXIT_CODES,
    FAILED_RESTART,
    Properties,
    Property,
)
from splitbrain.harness.plans import stored
from splitbrain.harness.running.assessment import warn_once
from splitbrain.harness.running.refused_calls import doubt_in
from splitbrain.harness.search.experiments import Disturbance
from splitbrain.harness.search.record import Essential
from splitbrain.harness.search.recorded_run import Run
from splitbrain.harness.test_output.failure_text import says_nothing
from splitbrain.harness.verdicts.crashes import blame_for_error
from splitbrain.harness.verdicts.rule import RunResult, Tally

# What the runs of one case have tried, and what they have not.

_NO_FAULTS = "no-faults"


@dataclass(slots=True)
class Experiments:
    """The clean runs of a case.

    Attributes:
        schedules: The schedules that suit the case.
        unsearchable: The reason why the search cannot make plans for the case, if any.
        searched: The schedule of each clean run of the search.
        whole: The schedules of those runs, without the ones that lacked the failover on which they depend.
        no_failover: What the measuring runs have to say if they saw no failover.
        families: The fault families of the clean runs.
        test_faults: The kinds of fault that the tests themselves have applied, in any run.
        effort: The share of the default effort that the runs have made.
        sweep_hits: What the sweeps of all runs have seen, with the hits of the clean ones.
        short_runs: The runs for the checklist, clean or not.
        missing: The essentials that they have not done.
    """

    schedules: Sequence[str] = ()
    unsearchable: str = ""
    searched: list[str] = field(default_factory=list)
    whole: set[str] = field(default_factory=set)
    no_failover: str = ""
    families: set[str] = field(default_factory=set)
    effort: float = 0.0
    test_faults: set[str] = field(default_factory=set)
    sweep_hits: Counter[Disturbance] = field(default_factory=Counter)
    short_runs: list[Run] = field(default_factory=list)
    missing: Sequence[Essential] = ()

    @property
    def has_ended(self) -> bool:
        return self.effort >= 1

    @property
    def crash_outcomes(self) -> CrashPoints | None:
        return counted_points(self.sweep_hits)

    def add_seen(self, run: PlannedRun) -> None:
        self.sweep_hits.update(dict.fromkeys(run.sweep_hits, 0))

    def add_short(self, run: Run, result: RunResult, *, is_excused: bool) -> None:
        claims = dict.fromkeys(run.claims, result.verdict)
        excused = tuple(claims) if is_excused else ()
        self.short_runs.append(replace(run, verdict=result.verdict, claims=claims, excused=excused, doubt=result.why))

    def add_clean(self, run: PlannedRun) -> None:
        self.sweep_hits.update(run.sweep_hits)
        self.families.update(run.plan.families)
        if run.purpose is Purpose.SEARCHED:
            self.searched.append(run.schedule)
            if not run.lacks_failover:
                self.whole.add(run.schedule)

    @property
    def tried(self) -> list[str]:
        return [name for name in dict.fromkeys(self.searched) if name in self.schedules and name in self.whole]

    @property
    def untried(self) -> list[str]:
        return [name for name in self.schedules if name not in self.whole]

    def clauses(self, *, has_faults: bool) -> list[str]:
        """Returns the parts of the gate's line that describe the search. Only the JSON names the schedules.

        `has_faults` is whether the claim names any faults. Without them, its schedules are no ways to inject any.
        """
        if self.unsearchable:
            return [f"not searched: {self.unsearchable}"]
        if self.searched and not self.schedules:
            return ["tried only the stated faults, under several loads"]
        clauses = ["tried the tests' faults alone"] if self.test_faults and _NO_FAULTS in self.tried else []
        with_faults = set(self.schedules) - {_NO_FAULTS}
        if has_faults and with_faults:
            clauses.append(_ways(len(with_faults.intersection(self.tried)), len(with_faults)))
        if outcomes := self.crash_outcomes:
            clauses.append(points_in_words(outcomes))
        if self.no_failover:
            clauses.append(self.no_failover)
        return clauses


def _ways(tried: int, possible: int) -> str:
    """The written plan is none of the search's schedules, but it has injected the faults too."""
    if not tried:
        return "tried the faults only as the claim states them"
    return f"tried {tried} of {possible} {'way' if possible == 1 else 'ways'} to inject the faults"


# The results of the tests that the runs of a case have reported.


@dataclass(slots=True)
class TestTally:
    """The results of each test over the runs of a case, and the message of its first failure."""

    counts: dict[tuple[str, str], Counter[str]] = field(default_factory=dict)
    messages: dict[tuple[str, str], str] = field(default_factory=dict)

    def add(self, judged: Judged) -> None:
        for command, own in judged.tests.items():
            for name, counts in own.items():
                self.counts.setdefault((command, name), Counter()).update(counts)
        for violation in judged.sightings:
            for name in violation.identification.names if violation.identification else ():
                self.messages.setdefault((violation.subject, name), violation.message)

    def to_json(self, unaccepted: Iterable[tuple[str, str]]) -> list[ReportedTest]:
        """Lists the tests. A failed one is `known` unless it is among the `unaccepted`."""
        failed = set(unaccepted)
        listed: list[ReportedTest] = []
        for (command, name), counts in self.counts.items():
            result: TestResult = "failed" if counts["failed"] else "passed" if counts["passed"] else "skipped"
            if result == "failed" and (command, name) not in failed:
                result = "known"
            listed.append({"command": command, "name": name, "result": result})
            if (command, name) in self.messages:
                listed[-1]["message"] = self.messages[command, name]
        return listed


# The results of the runs of one case, and the verdict that follows from them.
#
# A case is one claim for one target under one list of nemeses. It passes after the required number of clean runs, which
# are runs that passed with sufficient coverage. Each of its fault families must be in a clean run. A violation that the
# baseline does not accept fails the case immediately. Accepted ones fail it in the end if they have become clearly
# worse.
#
# A known limit (`{not: X}`) passes at the first run that violates X. If no run violates X, the case is inconclusive.
#
# A case that expects `assertions` is inconclusive if a required assertion is never hit in any run. A case that expects
# `exit-codes` is inconclusive if a test command never exits with 0 in any run.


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


class CaseStatus(CaseRuns):
    """The progress of one gate case. `note` records the result of each run, and `conclude` follows the last."""

    @property
    def wants(self) -> int:
        """The number of further runs that this gate case needs to reach a verdict."""
        return runs_wanted(self)

    @property
    def lacks_example(self) -> bool:
        """Whether the case may yet pass without a saved run to show for it."""
        has_proof = self.known or Verdict.PASS in self.example_runs
        return not has_proof and not self.case.expect.negated and self.wants > 0

    @property
    def why(self) -> str:
        """The reason for the verdict, as one sentence."""
        return reason_for_verdict(self)

    def note(
        self,
        trial: JudgedRun,
        judged: Judged | None,
        run: PlannedRun | None = None,
        varied: Recheck | None = None,
        reported: Sequence[Case] = (),
    ) -> None:
        """Records a finished run. `judged` is the result of checking this case's claim, or None if no check ran.

        `varied` has the earlier failure of whose plan the run is a variation, if it is one. `reported` are the cases
        that share the run, and report its violations of their own claims.
        """
        run = run or PlannedRun(Purpose.WRITTEN, trial.seed, self.case.plan_of(trial.seed))
        judged = judged or Judged(self.case.claim, False, Verdict.ERROR, "the run recorded nothing")
        if judged.verdict is Verdict.FAIL:
            judged = replace(judged, sightings=self._sightings(judged))
        for mishap in mishaps.in_run(trial, self.case, reported):
            judged = self._with_mishap(judged, mishap)
        warn_once(trial.warnings)
        self.runs_for_families += bool(owed_families(self)) and not varied
        self.ops += trial.ops
        self.wall_s += trial.wall_s
        self.virtual_s += trial.virtual_s
        self.experiments.effort = max(self.experiments.effort, run.effort)
        if run.purpose in (Purpose.TRIAL, Purpose.SAMPLE):
            self.uncounted += 1
        else:
            self._note_observations(trial, judged, run)
            self._note_result(trial, judged, run)
        if run.purpose is not Purpose.TRIAL:
            for recheck in [varied] if varied else self.rechecks:
                self._note_evidence(recheck, trial, judged, run)

    def _with_mishap(self, judged: Judged, mishap: Judged) -> Judged:
        """Returns the result of the claim in a run that also had a crash, a crash loop or a false assertion."""
        if mishap.verdict is not Verdict.FAIL:
            return judged.with_result(mishap.result) if judged.verdict is Verdict.PASS else judged
        violations = tuple(violation for violation in mishap.sightings if not self._is_accepted_elsewhere(violation))
        if not violations:
            return judged
        if judged.verdict is Verdict.FAIL:
            return replace(judged, sightings=judged.sightings + violations)
        lacking = None if judged.verdict is Verdict.PASS else judged.result
        return replace(judged.with_result(mishap.result), sightings=violations, lacking=lacking)

    def _is_accepted_elsewhere(self, violation: Violation) -> bool:
        """Returns whether the baseline accepts a mishap for a case that claims its absence, and not for this one."""
        names = self.case.stated_mishaps.cases
        entries = [entry for entry in self.accepted if entry.claim in names and not entry.expired(self.today)]
        return not self.acceptance.accepts(violation) and all(
            any(entry.names(replace(failure, claim=entry.claim)) for entry in entries)
            for failure in KnownFailure.all_in(self.case.name, violation)
        )

    def _note_observations(self, trial: JudgedRun, judged: Judged, run: PlannedRun) -> None:
        tell_once(judged.outdated)
        if judged.refusals and not self.refusals:
            self.refusals = f"{run_name(trial.seed, run.remark)}: {judged.refusals}"
        self.properties.add(*trial.properties)
        self.tests.add(judged)
        self.experiments.test_faults.update(trial.test_faults)
        for violation in trial.unclaimed:
            identity = violation.anomaly, violation.subject, violation.causes
            if violation not in judged.sightings:
                self.unclaimed.setdefault(identity, self._example(trial, run, violation))

    def _note_result(self, trial: JudgedRun, judged: Judged, run: PlannedRun) -> None:
        if self.counts(run) and judged.verdict in (Verdict.PASS, Verdict.FAIL):
            self.acceptance.severities.append(judged.severity)
        violations = judged.sightings if judged.verdict is Verdict.FAIL else ()
        examples = [replace(self._example(trial, run, violation), basis=judged.basis) for violation in violations]
        is_own_run = not run.purpose.rechecks and judged.verdict is not Verdict.ERROR
        self.acceptance.note(examples, is_own_run=is_own_run, measures=run.purpose.measures)
        if violations and (self.collects or not self.acceptance.new):
            judged = judged.without_violations()
        result = trial.result_for([judged])
        if run.recorded:
            self.experiments.add_short(run.recorded, result, is_excused=judged.is_excused)
        if not self._matters(run, result):
            self.uncounted += 1
        else:
            self._count(trial, judged, run, result)
            if trial.folder and not violations and not judged.sightings:
                self.example_runs.setdefault(result.verdict, trial.folder)
        if result.verdict is Verdict.PASS and not (run.purpose.measures or run.purpose is Purpose.VARIATION):
            self.experiments.add_clean(run)
            self._note_passed_plan(run)

    def _note_passed_plan(self, run: PlannedRun) -> None:
        """A plan counts once, even if the claim's own runs repeat that of an earlier failure."""
        plan = run.plan.seed, run.digest
        if self.counts(run):
            self.passed_replays.discard(plan)
        elif run.purpose is Purpose.REPLAY and not run.has_measuring_plan:
            self.passed_replays.add(plan)

    def _note_evidence(self, recheck: Recheck, trial: JudgedRun, judged: Judged, run: PlannedRun) -> None:
        """An accepted violation is another defect, unless the baseline accepts the earlier failure too."""
        failure, accepts = recheck.known, self.acceptance.accepts
        if judged.verdict is Verdict.FAIL:
            violations = [violation for violation in judged.sightings if not accepts(violation)]
            if entry := self.acceptance.entry_for(failure):
                failure = replace(failure, message=entry.message)  # the entry says which of its words vary
                violations += filter(failure.is_shown_by, judged.sightings)
            judged = replace(judged, sightings=tuple(violations)) if violations else judged.without_violations()
        proof = evidence(failure, trial, judged)
        recheck.note(run, trial, proof, is_accepted=proof.violation is not None and accepts(proof.violation))

    def _matters(self, run: PlannedRun, result: RunResult) -> bool:
        """Returns whether a run enters the tally. One that does not count towards a pass can still decide the case."""
        if self.counts(run) or result.verdict is Verdict.FAIL:
            return True
        if run.purpose.measures:  # without it, the essentials are unknown
            return result.verdict is Verdict.ERROR and bool(self.experiments.missing)
        shows_limit = self.case.expect.negated and result.verdict is Verdict.PASS
        return shows_limit or result.is_outage or result.verdict is Verdict.ERROR

    def _count(self, trial: JudgedRun, judged: Judged, run: PlannedRun, result: RunResult) -> None:
        tally = self.tally
        tally.add((trial.seed, result.why), result)
        self.remarks.setdefault((trial.seed, result.why), run.remark)
        self.clean, self.tried = tally.passes, tally.runs
        if result.verdict is Verdict.FAIL:
            self.shown = next(iter(self.acceptance.new.values()))
        elif self.case.expect.negated and result.verdict is Verdict.PASS:
            self.shown = self._example(trial, run, self._sightings(judged)[0])

    def conclude(self, *, ending: str = "") -> None:
        """Decides what depends on all runs together. `ending` is the reason why runs may be missing."""
        self.shown = (
            self.shown
            or next(iter(self.acceptance.new.values()), None)
            or self.acceptance.worsened(has_all_runs=not self.given_up)
        )
        verdict = self.verdict
        for recheck in self.rechecks:
            recheck.conclude(verdict, ending)

    def _sightings(self, judged: Judged) -> tuple[Violation, ...]:
        """Returns a run's violations.

        If the checker reported no anomaly, returns one violation whose message is the reason for the verdict.
        """
        return judged.sightings or (Violation(self.case.expect.name, judged.why, ()),)

    def _example(self, trial: JudgedRun, run: PlannedRun, sighting: Violation) -> Counterexample:
        mishap = next((result for result in mishaps.in_run(trial, self.case) if sighting in result.sightings), None)
        again = run.plan.model_copy(update={"expect": [mishap.expect if mishap else self.case.expect.to_json()]})
        command = stored.command_line(again, trial.folder)
        if mishap and mishap not in trial.judged:  # the stored plan does not expect it
            command += f" --expect {ASSERTIONS}"
        is_replay = run.purpose.rechecks
        violated = [judged for judged in trial.judged if judged.verdict is Verdict.FAIL]
        claim = next((judged.claim for judged in violated if sighting in judged.sightings), "") if violated[1:] else ""
        return Counterexample(
            trial.seed, sighting, command, trial.folder, run.choice, is_replay, claim, run.digest, run.remark
        )


# The reason for the verdict of a case, in words.

_CRASHES = (CRASH, FAILED_RESTART)

_NAMES_MAX = 3
"""The number of further failed tests that fit into the line of a claim. The report has all."""


def reason_for_verdict(standing: CaseRuns) -> str:
    anomalies = dict.fromkeys(example.sighting.anomaly for example in standing.unclaimed.values())
    clauses = [_reason(standing)]
    if anomalies:
        clauses.append(f"also found, outside the claim: {', '.join(anomalies)}")
    unseen = dict.fromkeys(
        recheck.known.name or "an earlier failure" for recheck in standing.rechecks if recheck.is_open
    )
    if standing.verdict is Verdict.PASS and unseen:
        clauses.append(f"the fix of {_listed(list(unseen))} is not confirmed yet")
    return "; ".join(clauses)


def _reason(standing: CaseRuns) -> str:
    tally = standing.tally
    if standing.verdict is Verdict.ERROR:
        return _why_error(standing)
    if standing.case.expect.negated:
        return _why_limit(standing)
    if standing.shown:
        return f"{standing.shown}{_beyond_baseline(standing) or _other_tests(standing, standing.shown)}"
    if outages := [(seed, reason) for seed, reason in tally.outages if not doubt_in(reason)]:
        return f"the system did not work again in {_runs(len(outages))}: {_first(standing, outages)}"
    if tally.outages:
        return f"a refused call left {_runs(len(tally.outages))} undecided: {_first(standing, tally.outages)}"
    if standing.case.obstacle:
        return standing.case.obstacle
    evidence = _evidence(standing)
    unsure = f"{_runs(len(tally.inconclusive))} inconclusive"
    reason = standing.given_up or f"{unsure}: {_first(standing, tally.inconclusive)}"
    if standing.acceptance.is_rate_in_doubt:
        reason += "; a known violation was in every run, and may have become worse"
    if tally.passes < standing.case.wanted:
        stand_ins = f", and {_runs(standing.stand_ins)} that had failed before" if standing.stand_ins else ""
        return f"{tally.passes} of {standing.case.wanted} passing runs{stand_ins}; {reason}; {evidence}"
    if missed := standing.missed:
        return f"never hit: {missed[0]}" + (f" and {len(missed) - 1} more" if missed[1:] else "") + f"; {evidence}"
    if untested := standing.untested_families:
        return f"no passing run had {', '.join(untested)}; {reason}; {evidence}"
    if missing := standing.experiments.missing:
        names = one_line((essential.text, essential.role) for essential in missing)
        return "; ".join(
            filter(None, (f"no passing run had {names}", missing[0].obstacle or standing.given_up, evidence))
        )
    if standing.verdict is Verdict.INCONCLUSIVE:
        return f"{reason}; {evidence}"
    if standing.given_up:
        evidence += "; the budget ended the search early"
    if tally.inconclusive:
        evidence += f" ({unsure}, repeated with other seeds)"
    return f"{evidence}; {standing.refusals}" if standing.refusals else evidence


def _why_error(standing: CaseRuns) -> str:
    seed, problem = standing.errors[0]
    crashed = {example.seed for example in standing.unclaimed.values() if example.sighting.anomaly in _CRASHES}
    culprit, details = ("a node crashed", problem) if seed in crashed else blame_for_error(problem)
    run = run_name(seed, standing.remarks.get((seed, problem), ""))
    return f"{culprit} in {_runs(len(standing.errors))}: {run}: {details}"


def _other_tests(standing: CaseRuns, shown: Counterexample) -> str:
    """Names the tests that have failed besides the one in the counterexample."""
    names = dict.fromkeys(
        failure.cause
        for failure, example in standing.acceptance.new.items()
        if (failure.subject, failure.cause) in standing.tests.counts and example is not shown
    )
    return f"; also failed: {_listed(list(names))}" if names else ""


def _listed(names: Sequence[str]) -> str:
    more = f" and {len(names) - _NAMES_MAX} more" if names[_NAMES_MAX:] else ""
    return ", ".join(names[:_NAMES_MAX]) + more


def _beyond_baseline(standing: CaseRuns) -> str:
    """Says why the baseline does not accept a failed test command, if that is not evident."""
    if standing.fails_at_any_violation:
        return ""
    for failure in standing.acceptance.new:
        command, cause, identification = failure.subject, failure.cause, failure.identification
        if entries := [entry for entry in standing.acceptance.entries if entry.names(replace(failure, message=""))]:
            unused = [entry for entry in entries if entry not in standing.known]
            return _other_message((unused or entries)[0].message, failure)
        if identification and identification.doubt:
            return f"; a baseline cannot tell this failure of {command} from others, because {identification.doubt}"
        if identification and not standing.collects and standing.shown and cause not in standing.shown.sighting.message:
            return f"; not in the baseline: {cause}"
    return ""


def _other_message(accepted: str, failure: KnownFailure) -> str:
    """Release 0.7 stored only a test's headline, which is no evidence that the whole text is the same."""
    known, new = contrasted(accepted, failure.reading or failure.message)
    clause = f"; the baseline accepts {failure.cause} with the message {known}, but not {new}"
    if describes(without_codes(accepted), failure.message):  # only a number differs
        return clause
    if says_nothing(accepted) or describes(f"#{{any}}{accepted.removesuffix('...')}#{{any}}", failure.message):
        clause += "; an entry needs the whole text, so if this is the same failure, run the gate with --update-baseline"
    return clause


def _evidence(standing: CaseRuns) -> str:
    if standing.known and standing.clean:
        known = ", ".join(sorted({entry.anomaly for entry in standing.known}))
        figures = judged_run.severity_in_words(standing.acceptance.severity)
        clauses = [f"only known violations ({known}) in {_runs(standing.clean)}", figures]
    elif standing.clean and (standing.bound is None or standing.clean == 1):  # one run bounds nothing
        clauses = [_runs(standing.clean, "passing run")]
    else:
        clauses = [bound_in_words(standing.clean, standing.case.confidence)]
    clauses += standing.experiments.clauses(has_faults=bool(standing.case.plan.families))
    return "; ".join(filter(None, clauses))


def _why_limit(standing: CaseRuns) -> str:
    name = printed_checker_name(standing.case.expect.name)
    if standing.shown:
        return f"{name} was violated, as expected: {standing.shown}"
    if not standing.tried:
        return standing.given_up or "the case was not run"
    return f"expected a violation of {name}, but found none in {_runs(standing.tried)}"


def _runs(count: int, noun: str = "run") -> str:
    return f"1 {noun}" if count == 1 else f"{count} {noun}s"


def _first(standing: CaseRuns, reasons: Sequence[tuple[int, str]]) -> str:
    if not reasons:
        return "no run was executed"
    seed, reason = reasons[0]
    return f"{run_name(seed, standing.remarks.get((seed, reason), ''))}: {reason}"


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
