# mypy: disallow-any-explicit
"""Tests the earlier failures of `splitbrain test` with a progress line, and says whether they are gone."""

import math
import shlex
import time
from collections.abc import Iterator, Sequence
from dataclasses import replace

from splitbrain.harness.basics import process
from splitbrain.harness.basics.plugins import printed_checker_name
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch.builds import change_in_words
from splitbrain.harness.batch.evidence import RARER
from splitbrain.harness.batch.failure_identity import KnownFailure
from splitbrain.harness.campaign.fixes import EarlierFailures, retest
from splitbrain.harness.campaign.runner import Settings
from splitbrain.harness.documents.campaign import CampaignDocument
from splitbrain.harness.documents.commands import VerifyDocument
from splitbrain.harness.failures import findings
from splitbrain.harness.failures.verify import Verification, consequences
from splitbrain.harness.search.record import Record
from splitbrain.harness.search.space import SearchSpace
from splitbrain.harness.terminal.progress import Ticker

_SEARCH_SHARE_MIN = 0.5
"""The share of its budget that the search keeps, however long the earlier failures take."""

_FIXED, _STILL_FAILING, _UNDECIDED = "fixed", "still failing", "not enough evidence"


class _Progress(Ticker):
    def __init__(self) -> None:
        super().__init__()
        self._verification: Verification | None = None

    def follow(self, verification: Verification) -> None:
        self._verification = verification

    def line(self) -> str:
        if (verification := self._verification) is None:
            return "starting"
        passes = f": {verification.passed} of {verification.needed} runs have passed" if verification.old else ""
        return f"testing whether the earlier failure is gone{passes}"


def retest_with_progress(
    spaces: Sequence[SearchSpace], record: Record, settings: Settings, began_s: float
) -> tuple[EarlierFailures, Settings]:
    """Tests the earlier failures. Returns their results, and the settings with what the search may use in all.

    Each failure may take as much CPU time as its reduction, or as the whole search if that is more.
    """
    search_cpu_s = min(settings.cpu_budget_s, settings.budget_s * settings.workers)
    cpu_budget_s = max(findings.budget_cpu_s(), search_cpu_s)
    with _Progress() as progress:
        runs_root, jobs, recovery_s = settings.runs_root, settings.workers, settings.recovery_s or 0
        earlier = retest(spaces, record, runs_root, jobs, cpu_budget_s, progress.follow, recovery_s)
    if not earlier.verifications:
        return earlier, settings
    return earlier, replace(
        settings,
        budget_s=_with_share_left(settings.budget_s, time.monotonic() - began_s),
        cpu_budget_s=_with_share_left(settings.cpu_budget_s, process.total_cpu_s()),
    )


def _with_share_left(limit_s: float, used_s: float) -> float:
    return max(limit_s, math.ceil(used_s + _SEARCH_SHARE_MIN * limit_s)) if math.isfinite(limit_s) else limit_s


def with_results(found: CampaignDocument, verifications: Sequence[Verification]) -> CampaignDocument:
    """Adds the tests of the earlier failures to an answer. A violation in one of them fails the command."""
    if not verifications:
        return found
    found = {**found, "fixes": [_result(verification, found) for verification in verifications]}
    if any(verification.failing for verification in verifications):
        return {**found, "verdict": Verdict.FAIL.value, "exit_code": Verdict.FAIL.exit_code}
    return found


def _result(verification: Verification, found: CampaignDocument) -> VerifyDocument:
    """A failure is not fixed if the search that followed its variations has found it again."""
    document = verification.to_json()
    if verification.failing is None and _is_found_again(verification.failure, found):
        return {**document, "conclusion": _STILL_FAILING, "exit_code": Verdict.FAIL.exit_code}
    return document


def _is_found_again(failure: KnownFailure, found: CampaignDocument) -> bool:
    """Another claim may have shown the same defect, so only the names of a test or an error can tell two apart."""
    here = (other for other in found["failures"] if other["here"])
    return any(other["claim"] == failure.claim or not failure.name for other in here)


def retest_outcome(found: CampaignDocument, of_search: str) -> str:
    """Returns the clause for the first line. `of_search` is the clause about the search alone."""
    conclusions = [fix["conclusion"] for fix in found.get("fixes", ())]
    subject = "the earlier failure is" if len(conclusions) == 1 else "the earlier failures are"
    if not conclusions:
        return of_search
    if set(conclusions) != {_FIXED}:
        unfixed = f"{subject} not shown to be fixed"
        return f"{unfixed}, but {of_search}" if found["verdict"] == Verdict.PASS.value else unfixed
    if found["verdict"] == Verdict.PASS.value:
        return f"{subject} fixed, and {of_search}"
    return f"no earlier failure recurred, but {of_search}"


def retest_rows(
    found: CampaignDocument, verifications: Sequence[Verification], target: str
) -> Iterator[tuple[str, str]]:
    """Yields a label and a text for each line about the earlier failures: the counts before and after the change.

    `target` is the argument of the command.
    """
    for fix, verification in zip(found.get("fixes", ()), verifications, strict=True):
        yield "before", _before(fix)
        yield "now", _now(verification, fix["conclusion"], has_failed=found["verdict"] == Verdict.FAIL.value)
        if fix["conclusion"] == _UNDECIDED and verification.old:
            yield from (("", line) for line in consequences(verification))
        elif fix["conclusion"] == _FIXED and found["verdict"] == Verdict.PASS.value:
            claim = ["--claim", printed_checker_name(fix["claim"])] if len(verifications) > 1 else []
            command = ["splitbrain", "verify", str(verification.folder.path), target, *claim]
            yield "keep", shlex.join([*command, "--add-to", "claims.yaml"])


def _before(fix: VerifyDocument) -> str:
    old, claim = fix["old"], printed_checker_name(fix["claim"])
    if not old["failed"]:
        return f"a run violated {claim}; how often such runs did is unknown, so no number of passes can show a fix"
    return f"{old['failed']} of {old['runs']} runs of the reduced plan violated {claim}"


def _now(verification: Verification, conclusion: str, *, has_failed: bool) -> str:
    decided = verification.tried - verification.undecided
    text = f"{decided - verification.passed} of {decided} did"
    if verification.undecided:
        undecided = f"{verification.undecided} could not be judged: {verification.why_undecided}"
        text = f"{text}, and {undecided}" if decided else f"all {undecided}"
    if verification.has_only_failed_larger_plan:
        text = f"0 of {verification.passed} did, but a run with more faults or a larger load did"
    if verification.violation:
        text = f"run {verification.tried} violated {verification.violation}"
    if verification.changed_files:
        text += f" ({change_in_words(verification.changed_files)})"
    if verification.has_substitutes:
        text += "; the program did not always reach the same moment, so the faults also came at others"
    if conclusion == _STILL_FAILING:
        return f"{text}, {'so it is not fixed' if verification.failing else 'but the search then found a violation'}"
    if conclusion == _FIXED and not has_failed:
        confidence = f"{verification.confidence * 100:g} % confidence"
        return f"{text}; at {confidence}, the failure is gone, or at least {RARER} times rarer"
    return text
