"""A job, which says how to execute one plan, and what a worker does to turn it into a `JudgedRun`."""

import math
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import KW_ONLY, dataclass, replace
from enum import StrEnum
from functools import cache
from math import isfinite
from pathlib import Path
from statistics import fmean
from typing import Any, Protocol, TypeVar

from splitbrain.harness.basics.errors import explaining
from splitbrain.harness.basics.plugins import is_bundled, printed_checker_name
from splitbrain.harness.basics.process import process_cpu_s
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch.evidence import Shown, evidence, objections_of_run
from splitbrain.harness.batch.failure_identity import (
    Judged,
    JudgedRun,
    KnownFailure,
    Violation,
    subject_of,
    without_failures,
)
from splitbrain.harness.batch.longer_runs import Pooled, Sampled, busy_plan, plan_with_enough_time
from splitbrain.harness.batch.pool import spare_task, tell
from splitbrain.harness.contracts.checker import EXCUSED, Anomaly, Claim, Expectation, checker_attributes
from splitbrain.harness.contracts.target import OUTDATED
from splitbrain.harness.documents.run import Finding
from splitbrain.harness.explaining.finding import Findings
from splitbrain.harness.explaining.runs import explain, needs_replay, with_finding
from splitbrain.harness.history.events import CRASH, NO_CRASH
from splitbrain.harness.history.operation import NEMESIS, Operation, Type
from splitbrain.harness.observers.live_checks import Standings
from splitbrain.harness.plans.experiment import Experiment, resolve
from splitbrain.harness.plans.factories import checker_factory
from splitbrain.harness.plans.plan import BEFORE_SETUP, Plan
from splitbrain.harness.running import corrections
from splitbrain.harness.running.assessment import basis_of_failure, warnings_of
from splitbrain.harness.running.cache import reusing_recordings
from splitbrain.harness.running.outcome import Outcome
from splitbrain.harness.running.run import Launch, launch, record_and_judge
from splitbrain.harness.running.withdrawals import RecordedRun
from splitbrain.harness.test_output.logs import causes_of
from splitbrain.harness.test_output.results import TESTS_MARKER
from splitbrain.harness.traffic import recording
from splitbrain.harness.verdicts.crashes import crashes
from splitbrain.harness.verdicts.judge import ClaimVerdict
from splitbrain.harness.verdicts.rule import RunResult
from splitbrain.harness.verdicts.witness import witness

ANOMALIES_MAX = 10
"""The number of violations that are retained per claim and run, not counting later ones that show something new."""

_WITH_REPLAY = 2.5
"""The cost of a run and its replay, in runs. Recording the messages makes the replay slower."""

_TELL_S = 0.25
"""The interval between the progress reports of a run."""

_OUTAGE_S = 10
"""The time for which all requests must have failed before a progress report says so."""

_Failure = tuple[str, str, tuple[str, ...]]
"""The type, the subject and the causes of a violation."""


class Keep(StrEnum):
    """The policy for saving run directories.

    `TELLING` saves runs that did not pass, and runs with any violation, even if the violation was expected. `FAILURES`
    saves runs with a violated claim, an outage or a harness failure.
    """

    ALL = "all"
    TELLING = "telling"
    FAILURES = "failures"
    NONE = "none"

    def wants(self, outcome: Outcome, judged: Sequence[Judged]) -> bool:
        """Returns whether a run's directory should be kept under this policy."""
        match self:
            case Keep.ALL | Keep.NONE:
                return self is Keep.ALL
            case Keep.TELLING:
                kept = any(one.sightings or one.verdict is not Verdict.PASS for one in judged)
            case Keep.FAILURES:
                kept = any(one.verdict in (Verdict.FAIL, Verdict.ERROR) or one.is_outage for one in judged)
        return kept or bool(outcome.problem)


class KeepPolicy(Protocol):
    """Decides whether a run's directory is kept, as `Keep` does."""

    def wants(self, outcome: Outcome, judged: Sequence[Judged]) -> bool: ...


_Seen_co = TypeVar("_Seen_co", covariant=True, default=object)


class Observer(Protocol[_Seen_co]):
    """An object that collects data from one run. Its constructor receives the run's `Experiment`.

    The attribute `experiment` is the experiment to execute. The observer may set this attribute to an instrumented copy
    of the original.
    """

    experiment: Experiment

    def seen(self, outcome: Outcome) -> _Seen_co:
        """Returns the observations. Called before the run directory is removed."""
        ...


Observe = Callable[[Experiment], Observer[_Seen_co]]


Study = Callable[[Outcome], Mapping[str, str]]
"""A function that returns what to retain of the nodes' logs, as `JudgedRun.logged`, before the run is removed."""


@dataclass(frozen=True, slots=True, eq=False)
class Job:
    """One plan, and what a command wants from its run. Everything but the `tag` must be picklable.

    Attributes:
        plan: What to run.
        expects: What to check in place of the plan's expectations, as in a claims file. If it is empty, that is the
            target's own claims.
        keeping: Decides whether the run's directory is saved.
        observe: Creates the observer whose result becomes `JudgedRun.seen`.
        study: With a study, the command decides which failed runs to replay.
        subjects: If given, the run may count towards a fix, so its objections are collected. Each item makes one
            expectation a regression test, and is its failure or the subject of that failure.
        overrun_s: The CPU time at which a simulation is ended. It counts, but is inconclusive without a violation.
        may_wait_longer: Whether the user has set no deadline, so that a run with enough time replaces one whose writes
            were only late.
        needs_busy_recovery: Whether a run with more load replaces one whose system recovered only when it was idle.
        pooled: What the earlier runs of a search have shown. A longer run replaces a passing one that adds to a doubt.
        is_measuring: Whether every command repeats the run, so that its recording is cached.
        has_report: Whether a saved run gets its report and its finding. `splitbrain report` can add them later.
        reports_progress: Whether the run tells its phases to `Runner.follow`.
        tag: Whatever the command needs to recognize the job.
    """

    plan: Plan
    expects: Sequence[Any] | None = None
    keeping: KeepPolicy = Keep.NONE
    observe: Observe | None = None
    _: KW_ONLY
    study: Study | None = None
    subjects: Sequence[KnownFailure | str] | None = None
    overrun_s: float = math.inf
    may_wait_longer: bool = False
    needs_busy_recovery: bool = False
    pooled: Pooled | None = None
    is_measuring: bool = False
    has_report: bool = True
    reports_progress: bool = False
    tag: Any = None


def execute(job: Job, runs_root: Path | None = None, cpu_limit_s: float = math.inf) -> JudgedRun:
    """Makes the run of a job in this process. Raises `UsageError` if the plan cannot run on this machine.

    The target's behaviour never causes an exception. A simulation that reaches `cpu_limit_s` is cut off. One that
    leaves too little of it is not replayed.
    """
    if not job.is_measuring:
        return _run_and_judge(job, runs_root, cpu_limit_s)
    with reusing_recordings() as recorded:
        run = _run_and_judge(job, runs_root, cpu_limit_s)
        judged_cpu_s = process_cpu_s()
        has_failed = any(claim.verdict in (Verdict.FAIL, Verdict.ERROR) or claim.is_outage for claim in run.judged)
        if not (has_failed or run.problem or run.unclaimed):
            recorded.keep()
    return replace(run, cpu_s=run.cpu_s + process_cpu_s() - judged_cpu_s, is_cached=recorded.has_reused)


def _run_and_judge(job: Job, runs_root: Path | None, cpu_limit_s: float) -> JudgedRun:
    began, began_cpu_s = time.monotonic(), process_cpu_s()
    subjects, study = job.subjects, job.study
    with _executed(job, runs_root, min(cpu_limit_s, job.overrun_s)) as (run, observer, outcome, is_cut_off):
        if is_cut_off and job.overrun_s < cpu_limit_s:
            outcome, is_cut_off = ended_early(outcome, job.overrun_s), False
        is_abandoned = is_cut_off and outcome.verdict is not Verdict.FAIL
        if outcome.verdict is Verdict.FAIL:
            spare_task()
        negated = {claim.id: claim.expect.negated for claim in run.experiment.claims}
        seen = observer.seen(outcome) if observer else None
        judged = tuple(_judged(claim, negated.get(claim.id, False), outcome) for claim in outcome.claims)
        result = JudgedRun.of(outcome, judged)
        if subjects is not None:
            against, objecting = objections_of_run(outcome, job.plan.expect)
            result = replace(result, objections=against)
            if subjects:
                outcome, judged = _as_regression(outcome, result, subjects, objecting)
        logged = study(outcome) if study else {}
        others = () if subjects else _unclaimed(outcome)
        unexpected = [Judged("", False, Verdict.FAIL, "", others)] if others else []
        is_wanted = not is_abandoned and job.keeping.wants(outcome, [*judged, *unexpected])
        if is_wanted and not job.has_report:
            outcome = run.keep(outcome, with_report=False)
        elif is_wanted:
            has_time_to_replay = _WITH_REPLAY * (time.monotonic() - began) < cpu_limit_s
            outcome = _saved(run, outcome, replays=study is None and has_time_to_replay)
            judged = _explained(judged, outcome)
            if study is None:  # a campaign has its own order of failures
                judged = tuple(_led_by(outcome.finding, claim) for claim in judged)
    return replace(
        result,
        judged=judged,
        problem=outcome.problem or "",
        folder=str(run.folder.path) if run.is_kept else "",
        wall_s=time.monotonic() - began,
        seen=seen,
        cpu_s=process_cpu_s() - began_cpu_s,
        logged=logged,
        is_abandoned=is_abandoned,
        is_cut_off=is_cut_off,
        unclaimed=others,
        warnings=warnings_of(outcome),
        sampled=Sampled.of(outcome) if job.pooled else None,
    )


@contextmanager
def _executed(
    job: Job, runs_root: Path | None, cpu_limit_s: float
) -> Iterator[tuple[Launch, Observer | None, Outcome, bool]]:
    """Yields a finished run, as `_limited` describes it. A run is repeated if it was spoiled, or too short."""
    expects = job.plan.expect if job.expects is None else job.expects
    attempt: Plan | None = job.plan.model_copy(update={"expect": list(expects)})
    may_wait_longer = job.may_wait_longer
    while attempt:
        with launch(resolve(attempt), runs_root) as run:
            observer = job.observe(run.experiment) if job.observe else None
            if observer:
                run.experiment = observer.experiment
            outcome, is_cut_off = _limited(run, cpu_limit_s, _Reporter() if job.reports_progress else None)
            attempt = _corrected(attempt, outcome)
            if not attempt and may_wait_longer:
                attempt = plan_with_enough_time(outcome)
                may_wait_longer = not attempt
            if not attempt and job.needs_busy_recovery:
                attempt = busy_plan(outcome)
            if not attempt and job.pooled:
                attempt = job.pooled.longer_plan(outcome)
            if not attempt:
                yield run, observer, outcome, is_cut_off


def _corrected(plan: Plan, outcome: Outcome) -> Plan | None:
    """Returns the plan without a shortcut that has spoiled its run, or None if the run stands.

    A wrong suspicion may have stopped the run. Or the system did not start from reused disks, which nobody promised.
    """
    stopped = outcome.stats.get("stopped")
    if plan.stop_on_violation and stopped and stopped.get("unconfirmed") and not outcome.problem:
        return plan.model_copy(update={"stop_on_violation": False})
    has_failed_to_start = outcome.problem and outcome.folder.epoch() is None and "quota" not in outcome.stats
    if plan.reuse_disks == BEFORE_SETUP and has_failed_to_start:
        return plan.model_copy(update={"reuse_disks": False})
    return None


def _limited(run: Launch, cpu_limit_s: float, progress: _Reporter | None) -> tuple[Outcome, bool]:
    """Executes a run with a CPU quota that its stored plan does not have. Also returns whether it used that up."""
    experiment = run.experiment
    if cpu_limit_s >= (experiment.plan.quotas_of_run.cpu or math.inf):
        return record_and_judge(experiment, run.folder, progress), False
    limited = replace(experiment, plan=experiment.plan.with_quotas({"cpu": max(round(cpu_limit_s, 3), 0.001)}))
    outcome = replace(record_and_judge(limited, run.folder, progress), experiment=experiment)
    return outcome, outcome.stats.get("quota", {}).get("name") == "cpu"


class _Reporter:
    """Tells the controller of the start of each phase of a run, and within a phase, of the virtual time.

    It tells of a long outage instead, because the wait for its end can take far longer than the planned run.
    """

    def __init__(self) -> None:
        self._phase = "starting"
        self._told_at = 0.0
        self._failing_since_ns: int | None = None
        self._outage_s = 0.0
        self._watch: Standings | None = None
        self.event: Callable[[Operation], None] | None = self._event

    def phase(self, name: str) -> None:
        self._phase = name
        if name == "load":  # a control run follows its run
            self._failing_since_ns, self._outage_s = None, 0.0
        self._tell(0.0)

    def watch(self, watch: Standings) -> None:
        self._watch = watch

    def _event(self, op: Operation) -> None:
        if op.type is not Type.INVOKE and op.process is not None and op.process > NEMESIS:
            since_ns = self._failing_since_ns or op.time
            self._failing_since_ns = None if op.type is Type.OK else since_ns
            self._outage_s = (op.time - (self._failing_since_ns or op.time)) / 1e9
        if time.monotonic() - self._told_at >= _TELL_S:
            self._tell(op.time / 1e9)

    def _tell(self, now_s: float) -> None:
        self._told_at = time.monotonic()
        broken = [one.claim for one in self._watch.standings if one.broken] if self._watch else []
        if broken:
            tell((f"{self._phase}, {', '.join(broken)} VIOLATED", now_s))
        elif self._outage_s >= _OUTAGE_S:
            tell(("no request has succeeded for", self._outage_s))
        else:
            tell((self._phase, now_s))


def _as_regression(
    outcome: Outcome, run: JudgedRun, subjects: Sequence[KnownFailure | str], objecting: Sequence[ClaimVerdict]
) -> tuple[Outcome, tuple[Judged, ...]]:
    """Gives the run's first claims the results of their evidence, and appends the claims that object."""
    verdicts = [*outcome.claims, *objecting]
    judged = [*run.judged, *(_judged(claim, False, outcome) for claim in objecting)]
    for place, (test, subject) in enumerate(zip(run.judged, subjects, strict=False)):
        if test.negated:
            continue
        failure = KnownFailure(test.claim, test.expect, subject) if isinstance(subject, str) else subject
        proof = evidence(failure, run, test)
        if proof.other_claim:
            judged[place] = _violating(objecting[0], test, outcome)
        elif proof.shown is Shown.CHANGED:  # a baseline may accept the other failure, which is no evidence either
            remaining = evidence(failure, run, test.without_violations()).result
            judged[place] = replace(test, lacking=remaining) if remaining.verdict is Verdict.INCONCLUSIVE else test
        elif proof.result.verdict is Verdict.INCONCLUSIVE:
            judged[place] = test.with_result(proof.result)
            verdicts[place] = replace(verdicts[place], **proof.result._asdict())
    return replace(outcome, claims=verdicts), tuple(judged)


def _violating(violated: ClaimVerdict, test: Judged, outcome: Outcome) -> Judged:
    """Returns the result of a regression test for a run that violated another claim."""
    result = _judged(violated, False, outcome)
    name = printed_checker_name(violated.id)
    sightings = (replace(one, message=f"{name} was violated: {one.message}") for one in result.sightings)
    return replace(result, claim=test.claim, why=f"{name}: {result.why}", sightings=tuple(sightings))


def _saved(run: Launch, outcome: Outcome, *, replays: bool) -> Outcome:
    if not replays and needs_replay(outcome):
        why = "this run was not replayed; `splitbrain report --exchanges RUN` adds the messages"
        outcome.folder.write(outcome.folder.messages, "".join(recording.stored_lines([], why)))
    outcome = run.keep(outcome)
    return explain(outcome) if replays else with_finding(outcome)


def _explained(judged: tuple[Judged, ...], outcome: Outcome) -> tuple[Judged, ...]:
    """Gives each violation the finding of its failure. Violations of the same type, subject and causes share one."""
    if outcome.history is None:
        return judged
    findings = Findings.of_outcome(outcome, outcome.history)

    @cache
    def finding_of(claim: str, failure: _Failure) -> Finding | None:
        return findings.leading(claim, lambda anomaly: _failure(Violation.of(anomaly)) == failure)

    def explained(claim: str, violation: Violation) -> Violation:
        errors: list[str] = []
        with explaining("the failure cannot be explained", errors.append):
            violation = replace(violation, finding=finding_of(claim, _failure(violation)))
        return replace(violation, witness=(*violation.witness, *errors))

    return tuple(
        replace(claim, sightings=tuple(explained(claim.claim, violation) for violation in claim.sightings))
        for claim in judged
    )


def _led_by(finding: Finding | None, claim: Judged) -> Judged:
    """Puts the violations that the findings describe first, so that a gate shows the same one as the run's report."""
    if claim.sightings and not (finding and finding["claim"] == claim.claim):
        finding = claim.sightings[0].finding

    def is_described(violation: Violation) -> tuple[bool, ...]:
        return tuple(bool(by and violation.message.endswith(by["message"])) for by in (finding, violation.finding))

    return replace(claim, sightings=tuple(sorted(claim.sightings, key=is_described, reverse=True)))


def _failure(violation: Violation) -> _Failure:
    return violation.anomaly, violation.subject, violation.causes


def _judged(claim: ClaimVerdict, negated: bool, outcome: Outcome) -> Judged:
    sightings = tuple(_violation(anomaly, outcome) for anomaly in _retained(claim.anomalies))
    is_excused = claim.verdict is Verdict.PASS and bool(claim.stats.get(EXCUSED))
    outdated = claim.stats.get(OUTDATED, "")
    lacking = _lacking_tests(claim, outcome) if _are_identified(sightings) else _lacking(claim)
    return Judged(
        claim.id,
        negated,
        claim.verdict,
        claim.why,
        sightings,
        is_excused,
        claim.is_outage,
        outdated,
        lacking=lacking or _withheld(claim, outcome),
        severity=severity_of_run(claim, outcome),
        refusals=_caveats(claim),
        tests=claim.stats.get(TESTS_MARKER, {}),
        expect=claim.expect,
        basis=basis_of_failure(outcome.experiment, [claim]),
    )


def _caveats(claim: ClaimVerdict) -> str:
    """Returns the refusals and the assumptions that a gate repeats beside a pass."""
    caveats = [claim.coverage.get("refusals"), *claim.coverage.get("assumptions", ())]
    return "; ".join(filter(None, caveats))


def _unclaimed(outcome: Outcome) -> tuple[Violation, ...]:
    """Returns one violation for each node and cause."""
    distinct: dict[object, Violation] = {}
    for anomaly in unclaimed_anomalies(outcome):
        subject = subject_of(anomaly.details) or str(anomaly.details.get("node", ""))
        causes = causes_of(anomaly.details)
        violation = Violation(anomaly.type, anomaly.message, (), subject, causes)
        distinct.setdefault((anomaly.type, subject, causes), violation)
    return tuple(distinct.values())


def _are_identified(sightings: Sequence[Violation]) -> bool:
    return bool(sightings) and all(sighting.identification and sighting.identification.names for sighting in sightings)


def _lacking_tests(claim: ClaimVerdict, outcome: Outcome) -> RunResult | None:
    """A command that fails in a known way has still run, so it counts as evidence."""
    remaining = without_failures(claim, outcome)
    return remaining.result if remaining.verdict is Verdict.INCONCLUSIVE else _lacking(remaining)


def _lacking(claim: ClaimVerdict) -> RunResult | None:
    if claim.coverage.get("complete", True):
        return None
    why = f"too little was tested: {claim.coverage['why']}"
    return RunResult(Verdict.INCONCLUSIVE, why, is_outage=bool(claim.coverage.get("outage")))


def _withheld(claim: ClaimVerdict, outcome: Outcome) -> RunResult | None:
    """A run that allows no pass gets none from a baseline either."""
    if claim.verdict is not Verdict.FAIL or outcome.history is None:
        return None
    return corrections.instead_of_pass(RecordedRun.of(outcome))


def _violation(anomaly: Anomaly, outcome: Outcome) -> Violation:
    return replace(
        Violation.of(anomaly),
        witness=_witness(outcome, anomaly),
        complete_s=_complete_s(outcome, anomaly),
    )


def _complete_s(outcome: Outcome, anomaly: Anomaly) -> float | None:
    history = outcome.history
    if history is None:
        return None
    return max((history[row].time / 1e9 for row in anomaly.ops if 0 <= row < len(history)), default=None)


def _retained(anomalies: Sequence[Anomaly]) -> list[Anomaly]:
    """Returns the first anomalies, and each later one that differs, so that a frequent failure cannot hide another."""
    seen = set()
    retained = []
    for place, anomaly in enumerate(anomalies):
        shown = _failure(Violation.of(anomaly))
        is_of_command = "command" in anomaly.details  # they are distinct already, and a baseline must see each
        if place < ANOMALIES_MAX or shown not in seen or is_of_command:
            retained.append(anomaly)
        seen.add(shown)
    return retained


def _witness(outcome: Outcome, anomaly: Anomaly) -> tuple[str, ...]:
    lines: list[str] = []
    with explaining("the operations cannot be listed", lines.append):
        lines += witness(outcome.history, anomaly) if outcome.history else ()
    return tuple(lines)


# How bad the violations of a claim are. Each figure is a mean over the claim's runs, and higher is worse.

Severity = Mapping[str, float]

_UNAVAILABLE, VIOLATIONS, _STALE_READS = "unavailable", "violations", "stale_reads"

_SHARE_NOISE = 0.02
"""The share of the requests that a fault costs if it ends a moment later."""

_DURATION_FACTOR = 2
"""Durations follow from the system's timers, so they vary little between seeds."""

_COUNT_FACTOR = 3
"""Counts depend on how many requests meet a fault, which can double between seeds."""


def severity_of_run(claim: ClaimVerdict, outcome: Outcome) -> dict[str, float]:
    """Returns the figures that the claim's checker declares, or else the number of violations that it reported."""
    if (served := _number(claim.stats, ("judged", "share"))) is not None:
        return {_UNAVAILABLE: 1 - served}
    if not (paths := _declared(Expectation.parse(claim.expect).name)):
        return {VIOLATIONS: len(claim.anomalies), **_stale_reads(claim, outcome)}
    return {name: value for name, path in paths.items() if (value := _number(claim.stats, path)) is not None}


def severity_names_for(checker: str) -> list[str]:
    """Returns the names of the figures that `severity_of_run` may return for a claim of a checker."""
    names = list(_declared(checker)) or [VIOLATIONS, _STALE_READS]
    may_report_a_share = checker == "availability" or not is_bundled(checker_factory(checker))
    return [_UNAVAILABLE, *names] if may_report_a_share else names


def _declared(checker: str) -> Mapping[str, Sequence[str]]:
    """Returns the figures that a checker declares, each with its path in the checker's statistics."""
    declared = checker_attributes(checker)
    return {key: (key,) for key in declared.figures.values()} or declared.measures


def _stale_reads(claim: ClaimVerdict, outcome: Outcome) -> dict[str, float]:
    """Counts the stale reads behind a violation. A checker of registers reports only one for each key."""
    experiment = outcome.experiment
    has_registers = "staleness" in experiment.workload.expectations
    if not (has_registers and experiment.plan.expect):
        return {}
    if claim.verdict is not Verdict.FAIL or all(anomaly.key is None for anomaly in claim.anomalies):
        return {_STALE_READS: 0}
    counting = Claim.of(_STALE_READS, _STALE_READS, workload=experiment.plan.workload.name)
    [counted] = replace(experiment, claims=[counting]).judge(outcome.history)
    return {_STALE_READS: counted.stats["stale"]} if "stale" in counted.stats else {}


def _number(stats: Any, path: Sequence[str]) -> float | None:
    for key in path:
        stats = stats.get(key) if isinstance(stats, Mapping) else None
    return float(stats) if isinstance(stats, int | float) and isfinite(stats) else None


def mean_severity(runs: Sequence[Severity]) -> dict[str, float]:
    names = dict.fromkeys(name for run in runs for name in run)
    return {name: round(fmean(run[name] for run in runs if name in run), 3) for name in names}


def worsened_figures(before: Severity, now: Severity) -> list[str]:
    """Returns the names of the figures that are clearly worse."""
    return [name for name, value in now.items() if name in before and value > tolerated_severity(name, before[name])]


def widened_severity(severity: Severity) -> dict[str, float]:
    """Returns the worst figures that other seeds or another cluster may give for an unchanged system."""
    return {name: tolerated_severity(name, value) for name, value in severity.items()}


def tolerated_severity(name: str, value: float) -> float:
    """Returns the worst that a figure may become by chance."""
    if name == _UNAVAILABLE:  # half as many requests more are lost, or half of the served ones
        return value + min(value, 1 - value) / 2 + _SHARE_NOISE
    if name.endswith(("_s", "_ms")):
        return _DURATION_FACTOR * value
    return _COUNT_FACTOR * value + 1


def severity_in_words(severity: Severity) -> str:
    """Formats the figures, as in `20 % unavailable` or `lost_writes: 4.5 per run`."""
    return ", ".join(
        f"{100 * value:.3g} % unavailable" if name == _UNAVAILABLE else f"{name}: {value:g} per run"
        for name, value in severity.items()
        if value
    )


# Finds what went wrong in a run besides its expectations, so that a gate does not pass a crash in silence.


def unclaimed_anomalies(outcome: Outcome) -> list[Anomaly]:
    """Returns the violations of the default claims that the plan's own expectations have replaced."""
    experiment, history = outcome.experiment, outcome.history
    if not (history and experiment.plan.expect and outcome.claims):
        return []
    defaults = list(map(_under_any_fault, corrections.applicable_default_claims(experiment, history)))
    if not outcome.notes:  # any other violation has left a note, and judging again takes time
        defaults = [claim for claim in defaults if claim.id == NO_CRASH]
    run = RecordedRun.of(outcome)
    verdicts = corrections.judged_further(defaults, run)
    judged = {claim.expect.name for claim in (*experiment.claims, *defaults)}
    if NO_CRASH not in {*judged, *experiment.target.dropped_claims}:
        verdicts = [*verdicts, *_seen_by_watchdog(run)]
    return [anomaly for verdict in verdicts for anomaly in verdict.anomalies]


def _seen_by_watchdog(run: RecordedRun) -> Sequence[ClaimVerdict]:
    anomalies = [Anomaly(CRASH, str(crash), details={"node": crash.node}) for crash in crashes(run.history)]
    if not anomalies:
        return []
    return corrections.corrected_further([ClaimVerdict(NO_CRASH, NO_CRASH, Verdict.FAIL, "", {}, anomalies)], run)


def _under_any_fault(claim: Claim) -> Claim:
    """The gate's claim names the faults to tolerate, whichever ones the target's own claims name."""
    options = {name: value for name, value in claim.expect.options.items() if name != "faults"}
    return replace(claim, expect=replace(claim.expect, options=options))


# Judges a run that was ended because it cost far more CPU time than its estimate.


def ended_early(outcome: Outcome, limit_s: float) -> Outcome:
    """Returns the outcome with the violations in what was recorded. Every other claim is inconclusive.

    A system that is stuck in a loop may be the cause, so the result is an outage, for which no other run can make up.
    """
    why = (
        f"the run was ended after {limit_s:.0f} CPU seconds, far more than its estimate, and "
        f"{outcome.stats['quota']['node']} used the most: look for a busy loop in the logs, or allow more with "
        f"--quota cpu={2 * limit_s:.0f}s"
    )
    if not outcome.claims:  # the system was still starting
        return replace(outcome, problem=why)
    return replace(outcome, claims=[_undecided(claim, why) for claim in outcome.claims], problem=None)


def _undecided(claim: ClaimVerdict, why: str) -> ClaimVerdict:
    if claim.verdict is Verdict.FAIL or claim.anomalies:
        return claim
    return replace(claim, verdict=Verdict.INCONCLUSIVE, why=why, is_outage=True)
