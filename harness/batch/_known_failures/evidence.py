# mypy: disallow-any-explicit
"""What one run shows about one failure. Nothing else may count a run towards a fix."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from enum import Enum, auto

from splitbrain.harness.batch._known_failures.identity import COMMAND_FAILED
from splitbrain.harness.batch._known_failures.known_failure import KnownFailure
from splitbrain.harness.batch._known_failures.run_results import Judged, JudgedRun, Objections, Violation
from splitbrain.harness.contracts._checker_names import printed
from splitbrain.harness.contracts.claims import Expectation
from splitbrain.harness.contracts.observations import COMMAND, EXIT_CODES
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.judging._pass_rule.tally import RunResult
from splitbrain.harness.judging._test_results.names import is_part_of, spellings
from splitbrain.harness.judging._test_results.results import Status


class Shown(Enum):
    RECURRED = auto()
    CHANGED = auto()
    """The run has violated the claim in another way, or has violated another claim."""
    PASSED = auto()
    """The run has exercised what had failed, and nothing went wrong."""
    ABSENT = auto()
    """The run does not know the test or the test command that had failed."""
    UNDECIDED = auto()


@dataclass(frozen=True, slots=True)
class Evidence:
    """What a run shows, and the `result` with which it enters a tally.

    A failed run has a `violation` of the failure's own claim, or else an `other_claim` that it violated.
    """

    shown: Shown
    result: RunResult
    violation: Violation | None = None
    other_claim: Judged | None = None


def evidence(failure: KnownFailure, run: JudgedRun, judged: Judged) -> Evidence:
    """Returns what a run shows about a failure. `judged` is the run's result for the claim that had failed."""
    result = run.result_for([judged])
    if violation := failure.violation_in(judged):
        return Evidence(Shown.RECURRED, result, violation)
    if result.verdict is Verdict.FAIL:
        return Evidence(Shown.CHANGED, result, next(iter(judged.sightings), None))
    for other in run.objections.claims:
        if other.verdict is Verdict.FAIL:
            result = RunResult(Verdict.FAIL, f"{printed(other.claim)}: {other.why}")
            return Evidence(Shown.CHANGED, result, other_claim=other)
    if result.verdict is not Verdict.ERROR and (outage := _outage(failure, run.objections)):
        return Evidence(Shown.UNDECIDED, RunResult(Verdict.INCONCLUSIVE, outage, is_outage=True))
    if result.verdict is not Verdict.PASS:
        return Evidence(Shown.UNDECIDED, result)
    return _unexercised(failure, run, judged) or _doubted(run.objections) or Evidence(Shown.PASSED, result)


def _outage(failure: KnownFailure, objections: Objections) -> str:
    """A hang counts as an outage, for which other runs cannot make up: another seed would only avoid the failure."""
    hangs = objections.hangs if is_of_command(failure) else {}
    outages = [why for command, why in hangs.items() if failure.subject in ("", command)]
    outages += [f"{printed(other.claim)}: {other.why}" for other in objections.claims if other.is_outage]
    return next(iter(outages), objections.outage)


def _doubted(objections: Objections) -> Evidence | None:
    why = next((f"{printed(other.claim)}: {other.why}" for other in objections.claims), objections.unserved)
    return _withheld(why) if why else None


def _unexercised(failure: KnownFailure, run: JudgedRun, judged: Judged) -> Evidence | None:
    if not failure.subject:
        return None
    if not is_of_command(failure):
        return _unreached_assertion(failure, run)
    command = {known.message: known for known in run.properties if known.kind == COMMAND}.get(failure.subject)
    if command is None:
        return _withheld(f"the test command {failure.subject} did not run", Shown.ABSENT)
    if why := run.objections.unproven.get(failure.subject):
        return _withheld(why)
    if failure.is_test and not command.hit and failure.subject not in judged.tests:
        return _withheld(f"the test command {failure.subject} did not exit with 0")
    return missing_test(judged.tests.get(failure.subject, {}), failure.cause) if failure.is_test else None


def _unreached_assertion(failure: KnownFailure, run: JudgedRun) -> Evidence | None:
    """Without a catalogue, a missed assertion leaves no trace. It may still exist, so it is never called absent."""
    own = [known for known in run.properties if known.kind != COMMAND and known.message == failure.subject]
    is_required = failure.must_be_reached or any(assertion.is_missed for assertion in own)
    if is_required and not any(assertion.hit for assertion in own):
        return _withheld(f"the assertion {failure.subject!r} was not reached")
    return None


def missing_test(tests: Mapping[str, Mapping[str, int]], test: str) -> Evidence | None:
    """Says what became of a test, if a command has reported results, and no pass of that test is among them."""
    names = spellings(test)
    exact = [tests[name] for name in names if name in tests]
    own = exact[:1] or [counts for name, counts in tests.items() if any(is_part_of(name, whole) for whole in names)]
    if not tests or any(counts.get(Status.PASSED) for counts in own):
        return None
    # A test that is skipped or fails early does not list its subtests.
    own += [counts for name, counts in tests.items() if is_part_of(test, name) and not counts.get(Status.PASSED)]
    if not own:
        return _withheld(f"the test {test} did not run", Shown.ABSENT)
    has_failed = any(counts.get(Status.FAILED) for counts in own)
    return _withheld(f"the test {test} {'did not pass' if has_failed else 'was skipped'}")


def is_of_command(failure: KnownFailure) -> bool:
    if failure.anomaly:
        return failure.anomaly == COMMAND_FAILED
    return Expectation.parse(failure.expect).name == EXIT_CODES


def _withheld(why: str, shown: Shown = Shown.UNDECIDED) -> Evidence:
    return Evidence(shown, RunResult(Verdict.INCONCLUSIVE, why))
