# mypy: disallow-any-explicit
"""The results of the runs of one case, and the verdict that follows from them.

A case is one claim for one target under one list of nemeses. It passes after the required number of clean runs, which
are runs that passed with sufficient coverage. Each of its fault families must be in a clean run. A violation that the
baseline does not accept fails the case immediately. Accepted ones fail it in the end if they have become clearly
worse.

A known limit (`{not: X}`) passes at the first run that violates X. If no run violates X, the case is inconclusive.

A case that expects `assertions` is inconclusive if a required assertion is never hit in any run. A case that expects
`exit-codes` is inconclusive if a test command never exits with 0 in any run.
"""

from collections.abc import Sequence
from dataclasses import replace

from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch.evidence import evidence
from splitbrain.harness.batch.failure_identity import Judged, JudgedRun, KnownFailure, Violation
from splitbrain.harness.contracts.target import tell_once
from splitbrain.harness.gate import mishaps
from splitbrain.harness.gate.baseline import Counterexample
from splitbrain.harness.gate.case_runs import CaseRuns, owed_families, runs_wanted
from splitbrain.harness.gate.claims_file import Case
from splitbrain.harness.gate.plans import PlannedRun, Purpose
from splitbrain.harness.gate.reasons import reason_for_verdict
from splitbrain.harness.gate.recheck import Recheck
from splitbrain.harness.gate.wording import run_name
from splitbrain.harness.history.events import (
    ASSERTIONS,
)
from splitbrain.harness.plans import stored
from splitbrain.harness.running.assessment import warn_once
from splitbrain.harness.verdicts.rule import RunResult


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
