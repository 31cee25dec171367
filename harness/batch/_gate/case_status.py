# mypy: disallow-any-explicit
"""The progress of each gate case: its results so far, the number of runs still needed, and its verdict.

A case is one claim for one target under one list of nemeses. A case passes after the required number of clean runs. A
clean run is a run that passed with sufficient coverage. An inconclusive run is counted, and then replaced by a run with
another seed. A case gets at most twice the required number of runs, unless the search's default effort allows more.
Each of its fault families must be in a clean run, and gets further runs for that. A violation that the baseline does
not accept fails the case immediately. Accepted ones fail it in the end if they have become clearly worse (`severity`).

A known limit (`{not: X}`) passes at the first run that violates X. If no run violates X, the case is inconclusive.

A case that expects `assertions` is inconclusive if a required assertion is never hit in any run. A case that expects
`exit-codes` is inconclusive if a test command never exits with 0 in any run.

A case that failed in an earlier gate also runs that plan, and if necessary its variations (`recheck`).

A regression test also fails if a run violates another claim (`_known_failures.objections`).
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from datetime import date

from splitbrain.harness.batch._gate import remembered
from splitbrain.harness.batch._gate.baseline import Accepted
from splitbrain.harness.batch._gate.claims_file import Case
from splitbrain.harness.batch._gate.experiments import Experiments
from splitbrain.harness.batch._gate.recheck import Recheck, State
from splitbrain.harness.batch._gate.reported_tests import TestTally
from splitbrain.harness.batch._gate.runs import PlannedRun, Purpose
from splitbrain.harness.batch._gate.wording import run_name
from splitbrain.harness.batch._judged_runs import severity
from splitbrain.harness.batch._judged_runs.severity import Severity
from splitbrain.harness.batch._known_failures.confidence import bound, sentence
from splitbrain.harness.batch._known_failures.failed_tests import Identification
from splitbrain.harness.batch._known_failures.identity import OUTAGES
from splitbrain.harness.batch._known_failures.objections import missing_test
from splitbrain.harness.batch._known_failures.run_results import Judged, JudgedRun, Violation
from splitbrain.harness.contracts._documents.gate import SearchChoice
from splitbrain.harness.contracts._load.learning import tell_once
from splitbrain.harness.contracts.observations import (
    ASSERTIONS,
    COMMAND,
    CRASH,
    EXIT_CODES,
    FAILED_RESTART,
    Properties,
    Property,
)
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.judging._pass_rule.tally import RunResult, Tally
from splitbrain.harness.judging._test_results.names import spellings
from splitbrain.harness.running._launch.warnings import warn_once
from splitbrain.harness.running.planning import command_line

ERRORS_MAX = 3
"""The number of harness failures after which a case is abandoned."""

_CRASHES = (CRASH, FAILED_RESTART)

_NAMES_MAX = 3
"""The number of further failed tests that fit into the line of a claim. The report has all."""

_TRIES_PER_FAMILY = 2
"""A family gets a second run, like any other run that is inconclusive."""


@dataclass(frozen=True, slots=True)
class Counterexample:
    """A run that found a violation, and the command that replays the run. The case may expect this violation."""

    seed: int
    sighting: Violation
    command: str
    folder: str
    choice: SearchChoice | None = field(default=None, hash=False)
    """See `PlannedRun.choice`."""
    is_replay: bool = False
    """Whether the plan is, or varies, one that failed in an earlier gate."""
    claim: str = ""
    """The claim's ID in the run, if the run has violated other claims too."""
    digest: str = ""
    """See `PlannedRun.digest`."""
    remark: str = ""
    """See `PlannedRun.remark`."""

    def __str__(self) -> str:
        return f"{run_name(self.seed, self.remark)}: {self.sighting.message}"


@dataclass(slots=True)
class CaseStatus:
    """The progress of one gate case. `note` records the result of each run, and `conclude` follows the last."""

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
    new: dict[tuple[str, str, str], Counterexample] = field(default_factory=dict)
    """The violations that the baseline does not accept, by anomaly, subject and cause."""
    unclaimed: dict[object, Counterexample] = field(default_factory=dict)
    """One example of each violation of a default claim, such as a crash."""
    experiments: Experiments = field(default_factory=Experiments)
    uncounted: int = 0
    """The number of runs besides `tried`, such as measuring runs."""
    runs_for_families: int = 0
    """The number of runs that were made for the `owed_families`."""
    severities: list[Severity] = field(default_factory=list)
    virtual_s: float = 0.0
    rechecks: Sequence[Recheck] = ()
    """The tests of the failures that earlier gates have found."""
    executed: set[int] = field(default_factory=set)
    """Identifies the runs that have ended, counted or not. Cases that share a run have the same number for it."""
    is_interrupted: bool = False
    """Whether the gate was interrupted before the case was decided."""
    refusals: str = ""
    """The first run's refusals that no fault explains, with its seed."""
    tests: TestTally = field(default_factory=TestTally)
    vague: set[Accepted] = field(default_factory=set)
    """The baseline entries that seem to be meant for a failed test command, but could stand for other failures too."""
    remarks: dict[tuple[int, str], str] = field(default_factory=dict)
    """The `PlannedRun.remark` of each run in the `tally`."""

    @property
    def tally(self) -> Tally[tuple[int, str]]:
        """The runs, each as its seed and its reason. The tally shares its lists with the fields above."""
        count = Counter({Verdict.PASS: self.clean, Verdict.ERROR: len(self.errors)})
        if self.shown and not self.case.expect.negated:
            count[Verdict.FAIL] = 1
        count[Verdict.INCONCLUSIVE] = self.tried - count.total()
        return Tally(count, self.errors, self.unsure, self.outages)

    @property
    def wants(self) -> int:
        """The number of further runs that this gate case needs to reach a verdict."""
        return 0 if self.has_ended_early else self.wants_for_claim + sum(recheck.wants for recheck in self.rechecks)

    @property
    def has_ended_early(self) -> bool:
        return self.shown is not None or len(self.errors) >= ERRORS_MAX

    @property
    def wants_for_claim(self) -> int:
        """The number of further runs that the case needs, apart from the variations of earlier failures."""
        if self.has_ended_early:
            return 0
        if self.case.expect.negated:
            return max(self.case.wanted - self.tried, int(self.is_searching))
        needed = max(self.case.wanted - self.clean, bool(self.missed))
        return max(min(needed, 2 * self.case.wanted - self.tried), int(self.is_searching), bool(self.owed_families))

    @property
    def is_cut_short(self) -> bool:
        """Whether the case lacks runs without which it proves less. Later gates make up for missing variations."""
        return self.wants_for_claim > 0 or self._has_untried_failure

    @property
    def _has_untried_failure(self) -> bool:
        return not self.has_ended_early and any(recheck.is_untried for recheck in self.rechecks)

    @property
    def fails_at_any_violation(self) -> bool:
        return not self.collects and all(entry.claim != self.case.name for entry in self.accepted)

    @property
    def is_searching(self) -> bool:
        """Whether the case waits for the search to make its default effort."""
        return self.case.has_default_effort and not (self.experiments.has_ended or self.experiments.unsearchable)

    def counts(self, run: PlannedRun) -> bool:
        """Returns whether a run can be one of the clean runs that the case needs."""
        return run.purpose is Purpose.WRITTEN or (run.purpose is Purpose.SEARCHED and not self.case.is_sampled)

    @property
    def bound(self) -> float | None:
        """The upper bound on the share of violating runs, if all clean runs are samples of one plan."""
        is_supported = self.clean > 0 and (self.case.is_sampled or not self.experiments.searched)
        if self.case.expect.negated or self.shown or self.known or not is_supported:
            return None
        return bound(self.clean, self.case.confidence)

    @property
    def severity(self) -> dict[str, float]:
        return severity.mean(self.severities)

    @property
    def untested_families(self) -> list[str]:
        """The fault families that were in no clean run."""
        if self.clean and not self.experiments.searched:  # every other run has all of them
            return []
        return [family for family in self.case.plan.families if family not in self.experiments.families]

    @property
    def owed_families(self) -> list[str]:
        """The untested families, once the case has enough other runs. The next run is made for them."""
        has_passes = self.clean >= self.case.wanted and not self.is_searching
        has_tries = self.runs_for_families < _TRIES_PER_FAMILY * len(self.case.plan.families)
        return self.untested_families if has_passes and has_tries else []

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

    def note(
        self, trial: JudgedRun, judged: Judged | None, run: PlannedRun | None = None, varied: Recheck | None = None
    ) -> None:
        """Records a finished run. `judged` is the result of checking this case's claim, or None if no check ran.

        `varied` has the earlier failure of whose plan the run is a variation, if it is one.
        """
        run = run or PlannedRun(Purpose.WRITTEN, trial.seed, self.case.plan_of(trial.seed))
        judged = judged or Judged(self.case.claim, False, Verdict.ERROR, "the run recorded nothing")
        judged = self._requiring_test(judged)
        warn_once(trial.warnings)
        self.runs_for_families += bool(self.owed_families) and not varied
        self.ops += trial.ops
        self.wall_s += trial.wall_s
        self.virtual_s += trial.virtual_s
        self.experiments.effort = max(self.experiments.effort, run.effort)
        if run.purpose is Purpose.TRIAL:
            self.uncounted += 1
            return
        tell_once(judged.outdated)
        if judged.refusals and not self.refusals:
            self.refusals = f"{run_name(trial.seed, run.remark)}: {judged.refusals}"
        self.properties.add(*trial.properties)
        self.tests.add(judged.tests)
        self.experiments.test_faults.update(trial.test_faults)
        for violation in trial.unclaimed:
            identity = violation.anomaly, violation.subject, violation.causes
            self.unclaimed.setdefault(identity, self._example(trial, run, violation))
        if self.counts(run) and judged.verdict in (Verdict.PASS, Verdict.FAIL):
            self.severities.append(judged.severity)
        result = trial.result_for([self._without_accepted(trial, judged, run)])
        if not self._matters(run, result):
            self.uncounted += 1
        else:
            self._count(trial, judged, run, result)
        if result.verdict is Verdict.PASS and not (run.purpose.measures or varied):
            self.experiments.add_clean(run)
        for recheck in [varied] if varied else [recheck for recheck in self.rechecks if recheck.is_replayed_by(run)]:
            if recurrence := self._recurrence(recheck, judged):
                recheck.note_recurrence(recurrence, is_accepted=self._is_accepted(recurrence))
            elif varied:
                recheck.note_variation(result, judged.tests)
            else:
                recheck.note_replay(result, trial.seen)

    def _requiring_test(self, judged: Judged) -> Judged:
        """Withholds the pass of a regression test if the test that had failed was skipped or removed."""
        if not self.case.test or judged.verdict is not Verdict.PASS:
            return judged
        why = missing_test(judged.tests.get(self.case.subject, {}), self.case.test)
        return replace(judged, verdict=Verdict.INCONCLUSIVE, why=why) if why else judged

    def _recurrence(self, recheck: Recheck, judged: Judged) -> Violation | None:
        """Returns the violation by which a run shows an earlier failure again, if any.

        An accepted violation counts only if the earlier one is accepted too. Otherwise it is another defect.
        """
        violations = self._sightings(judged) if judged.verdict is Verdict.FAIL else ()
        violations = sorted(violations, key=lambda shown: remembered.is_of_another_test(recheck.failure, shown))
        unaccepted = (violation for violation in violations if not self._is_accepted(violation))
        earlier = remembered.violation(recheck.failure)
        return next(unaccepted, earlier if violations and self._is_accepted(earlier) else None)

    def _is_accepted(self, violation: Violation) -> bool:
        return all(self._accepting(violation, cause) for cause in _causes(violation))

    def awaits_proof_of_fix(self, entry: Accepted) -> bool:
        """Returns whether a baseline entry accepts an earlier failure that is unseen, but not known to be gone."""
        unseen = [remembered.violation(recheck.failure) for recheck in self.rechecks if recheck.is_open]
        return any(
            self._accepting(violation, cause) is entry for violation in unseen for cause in violation.causes or ("",)
        )

    def _matters(self, run: PlannedRun, result: RunResult) -> bool:
        """Returns whether a run enters the tally. One that does not count towards a pass can still decide the case."""
        if self.counts(run) or result.verdict is Verdict.FAIL:
            return True
        shows_limit = self.case.expect.negated and result.verdict is Verdict.PASS
        return not run.purpose.measures and (shows_limit or result.is_outage or result.verdict is Verdict.ERROR)

    def _count(self, trial: JudgedRun, judged: Judged, run: PlannedRun, result: RunResult) -> None:
        tally = self.tally
        tally.add((trial.seed, result.why), result)
        self.remarks.setdefault((trial.seed, result.why), run.remark)
        self.clean, self.tried = tally.passes, tally.runs
        if result.verdict is Verdict.FAIL:
            self.shown = next(iter(self.new.values()))
        elif self.case.expect.negated and result.verdict is Verdict.PASS:
            self.shown = self._example(trial, run, self._sightings(judged)[0])

    def _without_accepted(self, trial: JudgedRun, judged: Judged, run: PlannedRun) -> Judged:
        """Records a run's violations. If all are accepted, returns the result that the run has without them."""
        if judged.verdict is not Verdict.FAIL:
            return judged
        for sighting in self._sightings(judged):
            self._note_violation(self._example(trial, run, sighting))
        if self.new and not self.collects:
            return judged
        lacking = judged.lacking
        is_known_outage = any(sighting.anomaly in OUTAGES for sighting in judged.sightings)
        if lacking is None or (lacking.is_outage and is_known_outage):
            return replace(judged, verdict=Verdict.PASS)
        return replace(judged, verdict=lacking.verdict, why=lacking.why, is_outage=lacking.is_outage)

    def _note_violation(self, example: Counterexample) -> None:
        sighting = example.sighting
        entries = {cause: self._accepting(sighting, cause) for cause in _causes(sighting)}
        if sighting.identification:
            self._note_failed_command(sighting, sighting.identification, is_new=None in entries.values())
        new_causes = [cause for cause, entry in entries.items() if entry is None]
        new_example = replace(example, sighting=replace(sighting, causes=tuple(filter(None, new_causes))))
        for cause in new_causes:
            self.new.setdefault((sighting.anomaly, sighting.subject, cause), new_example)
        for entry in filter(None, entries.values()):
            self.known.setdefault(entry, example)

    def _note_failed_command(self, sighting: Violation, identification: Identification, *, is_new: bool) -> None:
        for name in identification.names:
            self.tests.messages.setdefault((sighting.subject, name), sighting.message)
        for entry in self.accepted if is_new else ():
            is_about_it = entry.covers(self.case.name, sighting.anomaly, self.today, sighting.subject, entry.cause)
            if is_about_it and identification.is_guessed_by(entry.cause):
                self.vague.add(entry)

    def conclude(self, *, has_other_runs: bool = False) -> None:
        """Decides what depends on all runs together."""
        self._judge_collected_violations(has_other_runs=has_other_runs)
        verdict = self.verdict
        for recheck in self.rechecks:
            recheck.conclude(verdict)

    def _judge_collected_violations(self, *, has_other_runs: bool) -> None:
        """Fails the case for a violation that was only collected, or for accepted ones that have become worse."""
        self.shown = self.shown or next(iter(self.new.values()), None)
        if self.shown or self.given_up:  # the mean of some of the runs cannot be compared with that of all
            return
        for entry, example in self.known.items():
            expected = severity.widened(entry.severity) if has_other_runs else entry.severity
            if severity.worsened(expected, self.severity):
                change = f"{severity.text(self.severity)}, where the baseline has {severity.text(entry.severity)}"
                message = f"a known violation has become worse ({change}): {example.sighting.message}"
                self.shown = replace(example, sighting=replace(example.sighting, message=message))
                return

    def _accepting(self, sighting: Violation, cause: str) -> Accepted | None:
        identification = sighting.identification
        for entry in self.accepted:
            if identification and not (entry.cause and identification.is_named_by(entry.cause, cause)):
                continue
            for name in (entry.cause,) if identification else spellings(cause):
                if entry.covers(self.case.name, sighting.anomaly, self.today, sighting.subject, name):
                    return entry
        return None

    def _sightings(self, judged: Judged) -> Sequence[Violation]:
        """Returns a run's violations.

        If the checker reported no anomaly, returns one violation whose message is the reason for the verdict.
        """
        return judged.sightings or (Violation(self.case.expect.name, judged.why, ()),)

    def _example(self, trial: JudgedRun, run: PlannedRun, sighting: Violation) -> Counterexample:
        again = run.plan.model_copy(update={"expect": [self.case.expect.to_json()]})
        command = command_line.command(again, trial.folder)
        is_replay = run.purpose in (Purpose.REPLAY, Purpose.VARIATION)
        violated = [judged for judged in trial.judged if judged.verdict is Verdict.FAIL]
        claim = next((judged.claim for judged in violated if sighting in judged.sightings), "") if violated[1:] else ""
        return Counterexample(
            trial.seed, sighting, command, trial.folder, run.choice, is_replay, claim, run.digest, run.remark
        )

    @property
    def verdict(self) -> Verdict:
        if self.case.expect.negated:
            return Verdict.PASS if self.shown else self.tally.verdict(is_enough=False)
        has_passes = self.clean >= self.case.wanted
        has_gaps = self.missed or self.untested_families or self.case.obstacle
        is_unfinished = self.is_interrupted or self._has_untried_failure
        return self.tally.verdict(is_enough=has_passes and not has_gaps and not is_unfinished)

    @property
    def why(self) -> str:
        """The reason for the verdict, as one sentence."""
        anomalies = dict.fromkeys(example.sighting.anomaly for example in self.unclaimed.values())
        clauses = [_reason(self)]
        if anomalies:
            clauses.append(f"also found, outside the claim: {', '.join(anomalies)}")
        if self.verdict is Verdict.PASS and any(recheck.state is State.UNSEEN for recheck in self.rechecks):
            clauses.append("the fix of an earlier failure is not confirmed yet")
        return "; ".join(clauses)


def _causes(violation: Violation) -> tuple[str, ...]:
    """Returns the causes for each of which a baseline needs an entry."""
    return (violation.identification.names if violation.identification else violation.causes) or ("",)


def _reason(standing: CaseStatus) -> str:
    tally = standing.tally
    if standing.verdict is Verdict.ERROR:
        crashed = {example.seed for example in standing.unclaimed.values() if example.sighting.anomaly in _CRASHES}
        culprit = "a node crashed" if tally.errors and tally.errors[0][0] in crashed else "the harness failed"
        return f"{culprit} in {_runs(len(tally.errors))}: {_first(standing, tally.errors)}"
    if standing.case.expect.negated:
        return _why_limit(standing)
    if standing.shown:
        return f"{standing.shown}{_beyond_baseline(standing) or _other_tests(standing, standing.shown)}"
    if tally.outages:
        return f"the system did not work again in {_runs(len(tally.outages))}: {_first(standing, tally.outages)}"
    if standing.case.obstacle:
        return standing.case.obstacle
    evidence = _evidence(standing)
    unsure = f"{_runs(len(tally.inconclusive))} inconclusive"
    reason = standing.given_up or f"{unsure}: {_first(standing, tally.inconclusive)}"
    if tally.passes < standing.case.wanted:
        return f"{tally.passes} of {standing.case.wanted} passing runs; {reason}; {evidence}"
    if missed := standing.missed:
        return f"never hit: {missed[0]}" + (f" and {len(missed) - 1} more" if missed[1:] else "") + f"; {evidence}"
    if untested := standing.untested_families:
        return f"no passing run had {', '.join(untested)}; {reason}; {evidence}"
    if standing.verdict is Verdict.INCONCLUSIVE:
        return f"{reason}; {evidence}"
    if standing.given_up:
        evidence += "; the budget ended the search early"
    if tally.inconclusive:
        evidence += f" ({unsure}, repeated with other seeds)"
    return f"{evidence}; {standing.refusals}" if standing.refusals else evidence


def _other_tests(standing: CaseStatus, shown: Counterexample) -> str:
    """Names the tests that have failed besides the one in the counterexample."""
    names = [
        name
        for (_, command, name), example in standing.new.items()
        if (command, name) in standing.tests.counts and example is not shown
    ]
    more = f" and {len(names) - _NAMES_MAX} more" if names[_NAMES_MAX:] else ""
    return f"; also failed: {', '.join(names[:_NAMES_MAX])}{more}" if names else ""


def _beyond_baseline(standing: CaseStatus) -> str:
    """Says why the baseline does not accept a failed test command, if that is not evident."""
    if standing.fails_at_any_violation:
        return ""
    for (_, command, cause), example in standing.new.items():
        identification = example.sighting.identification
        if identification and identification.doubt:
            return f"; a baseline cannot tell this failure of {command} from others, because {identification.doubt}"
        if identification and not standing.collects and standing.shown and cause not in standing.shown.sighting.message:
            return f"; not in the baseline: {cause}"
    return ""


def _evidence(standing: CaseStatus) -> str:
    if standing.known and standing.clean:
        known = ", ".join(sorted({entry.anomaly for entry in standing.known}))
        clauses = [f"only known violations ({known}) in {_runs(standing.clean)}", severity.text(standing.severity)]
    elif standing.clean and (standing.bound is None or standing.clean == 1):  # one run bounds nothing
        clauses = [_runs(standing.clean, "passing run")]
    else:
        clauses = [sentence(standing.clean, standing.case.confidence)]
    clauses += standing.experiments.clauses(has_faults=bool(standing.case.plan.families))
    return "; ".join(filter(None, clauses))


def _why_limit(standing: CaseStatus) -> str:
    name = standing.case.expect.name
    if standing.shown:
        return f"{name} was violated, as expected: {standing.shown}"
    if not standing.tried:
        return standing.given_up or "the case was not run"
    return f"expected a violation of {name}, but found none in {_runs(standing.tried)}"


def _runs(count: int, noun: str = "run") -> str:
    return f"1 {noun}" if count == 1 else f"{count} {noun}s"


def _first(standing: CaseStatus, reasons: Sequence[tuple[int, str]]) -> str:
    if not reasons:
        return "no run was executed"
    seed, why = reasons[0]
    return f"{run_name(seed, standing.remarks.get((seed, why), ''))}: {why}"
