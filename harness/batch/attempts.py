# mypy: disallow-any-explicit
"""Observes what runs say about a known failure, for the reduction, `shrink`, `explain` and `verify`."""

import logging
from collections.abc import Callable, Generator, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from typing import cast

from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.basics.json_types import Json
from splitbrain.harness.basics.plugins import printed_checker_name
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch import error_texts
from splitbrain.harness.batch.evidence import (
    OTHER_WAY,
    RunTimes,
    Shown,
    about_absence,
    about_recurrence,
    evidence,
    has_other_text,
    is_of_command,
    lacks_loss,
    objections_of_run,
)
from splitbrain.harness.batch.failure_identity import Judged, JudgedRun, KnownFailure
from splitbrain.harness.batch.judged_run import Job, execute
from splitbrain.harness.batch.machines import choose_pool
from splitbrain.harness.batch.pool import Pool
from splitbrain.harness.batch.runner import Runner
from splitbrain.harness.batch.sent_load import SentLoad, sent_load
from splitbrain.harness.contracts import nemesis
from splitbrain.harness.contracts.abilities import Series
from splitbrain.harness.explaining.cause import noise_of
from splitbrain.harness.history.faults import FaultDocument, Status
from splitbrain.harness.plans.experiment import Experiment
from splitbrain.harness.plans.inputs import Inputs
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.running.outcome import Outcome

_log = logging.getLogger("splitbrain")


@dataclass(frozen=True, slots=True)
class Attempt:
    """What the observer of one run has seen of a known failure.

    A run that has neither `failed` in the known way nor `passed` is undecided, and `why` gives the reason. `faults`
    holds the entries of faults.jsonl. `patterns` holds the patterns of its log lines and errors, if they were wanted.
    """

    plan: Plan
    verdict: Verdict
    failed: bool = False
    why: str = ""
    faults: Sequence[FaultDocument] = ()
    patterns: frozenset[str] = field(default_factory=frozenset)
    is_valid: bool = True
    """False if the plan was refused before it ran."""
    is_covered: bool = True
    """False if the run tested too little to have passed, had it not failed."""
    lacks_only_success_in_faults: bool = False
    """True if the run lacks nothing for that but an operation that succeeded during the faults.

    It is false for the failure of a test command or an assertion, which may itself be why nothing succeeded.
    """
    violated: Json = None
    """The expectation of a claim that the run violated, if the run did not fail in the known way."""
    is_outage: bool = False
    """True if the run is inconclusive because the system did not work again, or the test command hung."""
    cpu_s: float = 0.0
    """The CPU time of the worker and its child processes, which include the nodes only in a simulation."""
    assumptions: Sequence[str] = ()
    """What the verdicts on the claims rest on, such as a check that the plan has turned off."""
    times: RunTimes = field(default_factory=RunTimes)
    """When the load ran, and when the known failure became visible."""
    anomalies: frozenset[str] = frozenset()
    """The types of anomaly by which the known failure has shown."""
    files: Mapping[str, str] = field(default_factory=dict)
    """The hashes of the files that simulated programs have read, if the run may count towards a fix."""
    calls_hash: str = ""
    """The hash of their system calls."""
    doubt: str = ""
    """Why the run says nothing about the cause of the known failure, if so (`evidence`)."""
    noise: Mapping[str, Series] = field(default_factory=dict)
    """The stalls and the splits of a run with noise."""
    load: SentLoad | None = None
    """The operations of a run that has failed."""

    @property
    def passed(self) -> bool:
        return self.verdict is Verdict.PASS

    @property
    def shows_failure(self) -> bool:
        """Whether the run has failed, and nothing suggests that this is another defect than the known one."""
        return self.failed and not self.doubt

    @property
    def shows_absence(self) -> bool:
        """Whether the run would have shown the known failure, and did not."""
        return not (self.failed or self.doubt or self.verdict is Verdict.ERROR)

    @property
    def injected(self) -> list[str]:
        return [span["id"] for span in self.faults if span["status"] != Status.SKIPPED.value]


@dataclass(slots=True)
class _Observer:
    """Without `failure`, any violation counts as the failure.

    If `others` is given, the run passes only if it is `evidence` of a fix. `others` are the expectations that must hold
    besides the claims of the target.
    """

    plan: Plan
    failure: KnownFailure | None
    with_patterns: bool
    others: Sequence[Json] | None
    experiment: Experiment

    def seen(self, outcome: Outcome) -> Attempt:
        patterns = error_texts.patterns_of_run(outcome.folder, outcome.history) if self.with_patterns else ()
        attempt = _attempt(self.plan, outcome)
        if self.failure:
            attempt = _with_evidence(attempt, outcome, self.failure, self.others)
        simulated = outcome.folder.simulated() if self.others is not None else None
        if simulated and (inputs := Inputs.read(outcome.folder)):
            attempt = replace(attempt, files=inputs.hashes, calls_hash=simulated["hash"])
        return replace(attempt, violated=None if attempt.failed else attempt.violated, patterns=frozenset(patterns))


def try_plan(
    plan: Plan, failure: KnownFailure | None = None, with_patterns: bool = False, others: Sequence[Json] | None = None
) -> Attempt:
    """Makes one attempt in this process."""
    try:
        return _seen_in(execute(Job(plan, observe=partial(_Observer, plan, failure, with_patterns, others))))
    except UsageError as problem:
        return _refused(plan, problem)


def _seen_in(run: JudgedRun) -> Attempt:
    return replace(cast("Attempt", run.seen), cpu_s=run.cpu_s)


def _refused(plan: Plan, problem: UsageError) -> Attempt:
    """The plan has become too small: it has more replicas than nodes, or no node to isolate."""
    return Attempt(plan, Verdict.ERROR, why=str(problem), is_valid=False)


def _attempt(plan: Plan, outcome: Outcome) -> Attempt:
    return Attempt(
        plan,
        outcome.verdict,
        failed=outcome.verdict is Verdict.FAIL and not outcome.problem,
        why=_why(outcome),
        faults=nemesis.planned_faults(outcome.faults),
        is_covered=all(claim.coverage.get("complete", True) for claim in outcome.claims),
        lacks_only_success_in_faults=_lacks_only_success_in_faults(outcome),
        violated=next((claim.expect for claim in outcome.claims if claim.verdict is Verdict.FAIL), None),
        is_outage=outcome.result.is_outage,
        assumptions=[sentence for claim in outcome.claims for sentence in claim.coverage.get("assumptions", ())],
    )


def _lacks_only_success_in_faults(outcome: Outcome) -> bool:
    incomplete = [claim.coverage for claim in outcome.claims if not claim.coverage.get("complete", True)]
    return bool(incomplete) and all(coverage.get("lacks_only_success_in_faults") for coverage in incomplete)


def _with_evidence(attempt: Attempt, outcome: Outcome, failure: KnownFailure, others: Sequence[Json] | None) -> Attempt:
    run = JudgedRun.of(outcome, tuple(map(Judged.of, outcome.claims)))
    own = list(filter(failure.is_about, run.judged))
    attempt = replace(attempt, failed=any(evidence(failure, run, judged).shown is Shown.RECURRED for judged in own))
    if failure.subject or is_of_command(failure):
        attempt = replace(attempt, lacks_only_success_in_faults=False)
    if outcome.history:
        claims = (claim for claim in outcome.claims if failure.is_about(Judged.of(claim)))
        violations = [anomaly for claim in claims for anomaly in claim.anomalies if failure.matches(anomaly)]
        types = frozenset(anomaly.type for anomaly in violations)
        attempt = replace(attempt, times=RunTimes.of(outcome.history, violations), anomalies=types)
        attempt = replace(attempt, noise=noise_of(outcome.history))
        if attempt.failed:
            attempt = replace(attempt, load=sent_load(outcome.experiment, outcome.history, violations, failure.anomaly))
    if not attempt.failed:
        attempt = replace(attempt, doubt=about_absence(failure, outcome))
    elif has_other_text(failure, outcome) or lacks_loss(failure, outcome):
        attempt = replace(attempt, doubt=OTHER_WAY)
    elif not attempt.injected:
        attempt = replace(attempt, doubt=about_recurrence(failure, outcome))
    if others is None or attempt.verdict is Verdict.FAIL or not run.judged:
        return attempt
    judged = (own or run.judged)[0]
    against, _ = objections_of_run(outcome, others)
    proof = evidence(failure, replace(run, objections=against), judged)
    verdict, why, is_outage = proof.result
    if proof.other_claim:
        return replace(attempt, verdict=verdict, why=why, is_outage=False, violated=proof.other_claim.expect)
    if verdict is Verdict.INCONCLUSIVE:
        return replace(
            attempt, verdict=verdict, why=f"{printed_checker_name(judged.claim)}: {why}", is_outage=is_outage
        )
    return attempt


def _why(outcome: Outcome) -> str:
    unmet = (
        f"{printed_checker_name(claim.id)}: {claim.why}" for claim in outcome.claims if claim.verdict is outcome.verdict
    )
    return "" if outcome.verdict is Verdict.PASS else outcome.problem or next(unmet, "no claim was checked")


def workers_for(plan: Plan, jobs: int | None = None, ray: str | None = None) -> Pool:
    """Returns the workers for the options `--jobs` and `--ray`. Runs on a real cluster would disturb each other."""
    count, pool = choose_pool(ray, jobs, [plan])
    if plan.cluster.name == "sim":
        return pool(count)
    if jobs and jobs > 1:
        _log.warning("note: --jobs applies only to simulated runs; runs on %s execute one at a time", plan.cluster.name)
    return pool(1)


class Attempts(Runner):
    """A runner that tries plans for one failure. `begun` receives each plan before it runs."""

    def __init__(
        self,
        pool: Pool,
        failure: KnownFailure | None,
        begun: Callable[[Plan], object] = lambda plan: None,
        *,
        with_patterns: bool = False,
        others: Sequence[Json] | None = None,
    ) -> None:
        super().__init__(pool)
        self._arguments = (failure, with_patterns, others)
        self._begun = begun

    def of(self, plans: Iterable[Plan]) -> Generator[Attempt]:
        """Works like `results`. The error of a job, such as `WorkerDied`, is raised."""
        for job, run in self.results(map(self._job, plans)):
            if isinstance(run.error, UsageError):
                yield _refused(job.plan, run.error)
            elif run.error:
                raise run.error
            else:
                yield _seen_in(run)

    def _job(self, plan: Plan) -> Job:
        self._begun(plan)
        return Job(plan, observe=partial(_Observer, plan, *self._arguments))

    def first_failure(self, plans: Iterable[Plan]) -> Attempt | None:
        return next((one for one in self.of(plans) if one.failed), None)
