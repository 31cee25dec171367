# mypy: disallow-any-explicit
"""States the measurements of a verification and its conclusion, in words and as JSON."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING

from splitbrain.harness.batch._known_failures.rates import RARER
from splitbrain.harness.batch._reducing import builds
from splitbrain.harness.batch._reducing.failure_rate import FAILURES_ENOUGH
from splitbrain.harness.contracts._documents.failures import VerifyDocument
from splitbrain.harness.contracts.verdict import Verdict

if TYPE_CHECKING:
    from splitbrain.harness.batch._verify.verification import Verification


def lines(verification: Verification) -> Iterator[str]:
    """Yields the measurements, and what follows from them."""
    yield from _measurements(verification)
    yield from consequences(verification)
    yield from verification.notes


def _measurements(verification: Verification) -> Iterator[str]:
    old = verification.old
    failed, runs = (old.failed, old.runs) if old else (0, 0)
    tried, undecided = verification.tried, verification.undecided
    if failed:
        build = "old" if tried or not verification.failing else "this"
        yield f"{build} build: {failed} of {runs} runs failed, with the same faults and other seeds"
    elif verification.changed_files:
        change = builds.change_in_words(verification.changed_files)
        yield f"{change} since the run, so the old build's failure rate is unknown"
    else:
        yield f"none of {runs} runs with other seeds failed, so the old build's failure rate is unknown"
        undecided += old.tried - runs if old else 0
    if verification.violation:
        yield f"new build: run {tried} violated {verification.violation}"
    elif decided := tried - verification.undecided:
        yield f"new build: {decided - verification.passed} of {decided} runs failed"
    elif verification.stage == "new build" and not tried:
        yield "new build: no run has ended"
    if verification.has_substitutes:
        yield "the new build did not always make the call that a fault was aimed at, so the fault also hit other calls"
    if passes := verification.passes_of_larger_plans:
        yield f"new build: {passes} more passed with more faults or a larger load"
    if undecided:
        which = f"new build: {undecided} of {tried} runs" if tried else f"{undecided} more"
        why = verification.why_undecided  # it may quote the last lines of a log
        yield from f"{which} neither passed nor failed; the last: {why}".splitlines()


def consequences(verification: Verification) -> Iterator[str]:
    """Yields what follows from the measurements, or what is missing for a conclusion."""
    confidence = f"{verification.confidence * 100:g} % confidence"
    if verification.verdict is Verdict.PASS:
        yield f"at {confidence}, the failure is gone, or at least {RARER} times rarer"
        yield from (f"in a passing run: {sentence}" for sentence in dict.fromkeys(verification.assumptions))
    elif verification.failing:
        if not verification.tried:
            yield "these counts are stored; fix the system, and run this command again"
    elif verification.obstacle:
        yield verification.obstacle
    elif verification.old is None or not verification.old.failed:
        remedy = "restore the old build" if verification.changed_files else "give it a larger budget"
        yield f"to measure the old build, {remedy} and run this command again"
    elif verification.excess_undecided:
        yield "more runs are inconclusive than with the old build, and they may hide the failure"
        yield f"{verification.needed} runs must therefore pass for {confidence}"
    else:
        yield f"{verification.needed} runs must pass for {confidence}"
        if verification.old.failed < FAILURES_ENOUGH:
            yield "fewer will do once the old build has failed more often: verify it with a larger budget"


def to_json(verification: Verification) -> VerifyDocument:
    """Returns the object that `verify --json` prints."""
    old = verification.old
    return {
        "conclusion": verification.conclusion,
        "exit_code": verification.verdict.exit_code,
        "claim": verification.failure.claim,
        "confidence": verification.confidence,
        "old": {"failed": old.failed if old else 0, "runs": old.runs if old else 0},
        "new": {"tried": verification.tried, "passed": verification.passed, "needed": verification.needed},
        "lines": list(lines(verification)),
        "run": str(verification.folder.path),
    }
