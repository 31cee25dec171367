# mypy: disallow-any-explicit
"""Follows up the failures of a campaign: writes them up, and later tests whether they are fixed."""

import logging
import math
import shlex
import shutil
import subprocess
import time
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from pathlib import Path

from splitbrain.harness.basics import plugins, process
from splitbrain.harness.basics.errors import SplitbrainError, UsageError
from splitbrain.harness.basics.plugins import printed_checker_name
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch import builds
from splitbrain.harness.batch.attempts import Attempts, workers_for
from splitbrain.harness.batch.budget import Budget
from splitbrain.harness.batch.builds import change_in_words
from splitbrain.harness.batch.evidence import CONFIDENCE, RARER
from splitbrain.harness.batch.failure_identity import KnownFailure
from splitbrain.harness.campaign.isolation import at_level, system_of
from splitbrain.harness.campaign.results import (
    LAST_FAILURE,
    Finding,
    findings,
    has_passed_since,
    may_repeat,
    verdict_of,
)
from splitbrain.harness.campaign.runner import Settings
from splitbrain.harness.documents.campaign import CampaignDocument
from splitbrain.harness.documents.commands import VerifyDocument
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.explaining.finding import Findings
from splitbrain.harness.failures.findings import budget_cpu_s, is_reduction_enabled
from splitbrain.harness.failures.harder_plans import SECOND_FAULTS
from splitbrain.harness.failures.record import FailureRate
from splitbrain.harness.failures.verify import Verification, consequences
from splitbrain.harness.plans.experiment import packages_of, resolve
from splitbrain.harness.plans.loads import default_patience_s
from splitbrain.harness.plans.plan import Plan, PluginSpec, load
from splitbrain.harness.plans.targets import ISOLATION
from splitbrain.harness.search.record import Record
from splitbrain.harness.search.recorded_run import Run
from splitbrain.harness.search.space import SearchSpace
from splitbrain.harness.terminal.progress import Ticker

# Begins `splitbrain test` with its earlier failures, for the system as it is now.
#
# The search goes on with new seeds. Without these runs, repeating the command could pass an unrepaired system.

_SEARCH_SHARE_MIN = 0.5
"""The share of its budget that the search keeps, however long the earlier failures take."""

_log = logging.getLogger("splitbrain")


@dataclass(slots=True)
class EarlierFailures:
    """The tests of the fixes, and the plans that the campaign is to repeat before its search.

    The campaign passes only once it has repeated the recorded plan of each failure. That plan is therefore withheld
    while the failure is not shown to be gone. If its rate is unknown, nothing could show that.
    """

    verifications: list[Verification] = field(default_factory=list)
    plans: list[Plan] = field(default_factory=list)
    interrupt: KeyboardInterrupt | None = None
    """What has ended the tests early. The command then reports them as they stand, and begins no search."""


class _Progress(Ticker):
    verification: Verification | None = None

    def line(self) -> str:
        if (verification := self.verification) is None:
            return "starting"
        passes = f": {verification.passed} of {verification.needed} runs have passed" if verification.old else ""
        progress = verification.progress
        if further := progress.passed_as_recorded + progress.passed_harder + progress.passed_crashing:
            passes += f", and {further} with more faults or a larger load"
        return f"testing whether the earlier failure is gone{passes}"


def retest(
    spaces: Sequence[SearchSpace], record: Record, settings: Settings, began_s: float
) -> tuple[EarlierFailures, Settings]:
    """Tests whether each unresolved failure is gone. Also returns the settings with what the search may use in all."""
    earlier = EarlierFailures()
    try:
        with _Progress() as progress:
            _retest(earlier, spaces, record, settings, progress)
    except KeyboardInterrupt as interrupt:
        earlier.interrupt = interrupt
    if not earlier.verifications:
        return earlier, settings
    return earlier, replace(
        settings,
        budget_s=_with_share_left(settings.budget_s, time.monotonic() - began_s),
        cpu_budget_s=_with_share_left(settings.cpu_budget_s, process.total_cpu_s()),
    )


def _with_share_left(limit_s: float, used_s: float) -> float:
    return max(limit_s, math.ceil(used_s + _SEARCH_SHARE_MIN * limit_s)) if math.isfinite(limit_s) else limit_s


def _retest(
    earlier: EarlierFailures, spaces: Sequence[SearchSpace], record: Record, settings: Settings, progress: _Progress
) -> None:
    """A mere delay is only run again, if the user now allows more time."""
    named = spaces[0].bounds.families
    second_faults = [family for family in SECOND_FAULTS if named is None or family in named]
    recovery_s = settings.recovery_s or default_patience_s(spaces[0].recovery_s)
    for run, plan in earlier_failure_plans(spaces, record, settings.runs_root):
        folder, is_owed = RunFolder(settings.runs_root / run.folder), not has_passed_since(run, record.runs)
        if recovery_s > plan.recovery and _is_only_late(run, folder):
            earlier.plans += [plan.model_copy(update={"recovery": recovery_s})] if is_owed else []
            continue
        verifications = _verifications(run, folder, plan)
        for verification in verifications:
            verification.second_faults = second_faults
            progress.verification = verification
            earlier.verifications.append(verification)
            _test(verification, settings)
            if verification.failing:
                earlier.plans.insert(0, _failing_plan(verification, verification.failing))
                return
        is_gone = all(verification.verdict is Verdict.PASS for verification in verifications if verification.old)
        if is_gone and is_owed:
            earlier.plans.append(verifications[0].passable(plan) if verifications else plan)


def _is_only_late(run: Run, folder: RunFolder) -> bool:
    """Returns whether the smallest run of each failure has passed with a longer wait.

    The recorded run may have a loss besides. Repeating its plan with the new deadline shows that.
    """
    try:
        findings = Findings.read(folder)
    except SplitbrainError:
        return False
    told = (findings.leading(failure.claim, failure.matches) for failure in run.failures)
    return all(finding and "delay" in finding["cause"] for finding in told)


def _test(verification: Verification, settings: Settings) -> None:
    """Each failure may take as much CPU time as its reduction, or as the whole search if that is more."""
    failure, build = verification.failure, verification.build
    search_cpu_s = min(settings.cpu_budget_s, settings.budget_s * settings.workers)
    with Attempts(workers_for(build, settings.workers), failure, others=failure.others_in(build)) as pool:
        pool.budget = Budget(cpu_s=max(budget_cpu_s(), search_cpu_s), may_include_start=False)
        verification.test_new_build(pool)


def _failing_plan(verification: Verification, failing: Plan) -> Plan:
    """Returns the plan whose run the campaign is to show. That of an unchanged build needs no further reduction."""
    if verification.has_changed:
        return failing.model_copy(update={"expect": verification.build.expect})
    return load(verification.folder.plan)


def _verifications(run: Run, folder: RunFolder, build: Plan) -> list[Verification]:
    """Returns one verification for each failure of a run. Where failures are not reduced, one needs a stored rate."""
    verifications: dict[object, Verification] = {}
    try:
        findings = Findings.read(folder)
        for named in (KnownFailure.named(one.claim, one.anomaly, one.subject, one.cause) for one in run.failures):
            finding = findings.leading(named.claim, named.matches)
            failure = KnownFailure.of(folder, named.claim, "verify", finding=finding)
            rate = _rate(folder, failure)
            if rate or is_reduction_enabled(build):
                verification = Verification(folder, failure, build, CONFIDENCE, old=rate, found_by=build)
                verifications[failure.claim, failure.identity] = verification
    except SplitbrainError as problem:
        _log.warning("warning: the plan of an earlier failure is only repeated once: %s", problem)
        return []
    return list(verifications.values())


def _rate(folder: RunFolder, failure: KnownFailure) -> FailureRate | None:
    try:
        return FailureRate.read(folder, failure)
    except UsageError as problem:
        _log.warning("warning: %s", problem)
        return None


# Says whether the earlier failures are gone.

_FIXED, _STILL_FAILING, _UNDECIDED = "fixed", "still failing", "not enough evidence"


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


# Turns a distinct failure of a campaign into a Markdown report.


def saved_run(finding: Finding, runs_root: Path) -> RunFolder:
    """Returns the best run of a failure that is still saved below `runs_root`. Raises `UsageError`."""
    for run in (finding.best, *finding.recurrence.easiest_first(finding.runs)):
        folder = RunFolder(runs_root / run.folder)
        if run.folder and folder.path.resolve().is_relative_to(runs_root.resolve()) and folder.plan.is_file():
            return folder
    raise UsageError(f"none of its runs is saved in {runs_root}")


def write_up(finding: Finding, folder: RunFolder) -> Path:
    """Writes the Markdown report of a failure into the directory of one of its runs, and returns its path."""
    write = plugins.load("reports", "markdown")
    return Path(write(folder.path, versions=_versions(load(folder.plan)), wanted=finding.failure.matches))


def _versions(plan: Plan) -> dict[str, str]:
    """Identifies the installed programs that a plan tests. A downloaded release needs no further identification."""
    target = resolve(plan).target
    if packages_of(plan, target):
        return {}
    versions: dict[str, str] = {}
    owners = []
    for (kind, name), identity in builds.parts_of([(plan.target.name, target)]).items():
        if identity and kind == builds.PROGRAM:
            owners.append(debian_package(name))
            versions[Path(name).name] = f"{owners[-1] or 'as installed'} {identity}"
        elif identity and name != "splitbrain":
            versions[name] = f"as installed, {identity}"
    # The program may be only a runtime, such as Java. The system itself is then in another of the service's packages.
    for package in getattr(getattr(target, "service", None), "packages", ()) if all(owners) else ():
        if version := _dpkg_query("--show", "--showformat=${Version}", package):
            versions.setdefault(package, version)
    return versions


def debian_package(program: str) -> str | None:
    """Returns the name and version of the Debian package that installed a program, or None if no package did."""
    path = Path(shutil.which(program) or program).resolve()
    # A package may list a file of /usr/bin under /bin, which is a link to that directory.
    owners = _dpkg_query("--search", str(path)) or _dpkg_query("--search", str(path).removeprefix("/usr"))
    return _dpkg_query("--show", "--showformat=${Package} ${Version}", owners.partition(": ")[0]) if owners else None


def _dpkg_query(*arguments: str) -> str | None:
    try:
        done = subprocess.run(["dpkg-query", *arguments], capture_output=True, text=True, check=True, timeout=60)
    except OSError, subprocess.SubprocessError:
        return None
    return done.stdout


# The plans of earlier failures, with which `splitbrain test` begins.


def earlier_failure_plans(spaces: Sequence[SearchSpace], record: Record, runs_root: Path) -> Iterator[tuple[Run, Plan]]:
    """Yields the run of each unsettled failure, and the plan that had found it, for the target as it is now.

    That run may only have varied a reduced plan. The plan of the search has more faults, which half a fix cannot pass.
    """
    for space in spaces:
        for run in _unsettled_failures(space, record):
            for found_by in (*_runs_of_search(run, record), run):
                with suppress(UsageError, OSError):  # the run was deleted, or its faults name nodes that are gone
                    yield run, _for_today(load(RunFolder(runs_root / found_by.folder).plan), found_by, space)
                    break


def unresolved_failures(space: SearchSpace, record: Record) -> list[Run]:
    """Returns the runs of the unsettled failures whose plans have yet to pass."""
    return [run for run in _unsettled_failures(space, record) if not has_passed_since(run, record.runs)]


def _unsettled_failures(space: SearchSpace, record: Record) -> list[Run]:
    """Returns the run that was shown last for each failure, if the options allow it and it is not settled."""
    shown = (_shown_last(finding, record) for finding in findings(record.runs))
    latest = {run.folder: run for run in shown}
    allowed = (run for run in latest.values() if run.folder and _is_within(run, space, record))
    return [run for run in allowed if not _is_settled(run, record)]


def _is_settled(failed: Run, record: Record) -> bool:
    """Returns whether a failure's plan has passed, and an invocation has come to a verdict since.

    If a budget has ended the search before that, it is the next command that says whether the failure is fixed.
    """
    later = range(failed.call + 1, len(record.calls))
    decided = [call for call in later if verdict_of(record, call) in (Verdict.PASS, Verdict.FAIL)]
    return bool(decided) and has_passed_since(failed, (run for run in record.runs if run.call <= decided[-1]))


def _shown_last(finding: Finding, record: Record) -> Run:
    """A campaign may have shown a run of an earlier invocation, but only a pass after the latest one counts."""
    latest = finding.runs[-1]
    shown = finding.shown(record, latest.call)
    return shown if shown.call == latest.call else latest


def _runs_of_search(repeat: Run, record: Record) -> list[Run]:
    """Returns the failed runs that a run has repeated or varied, the latest first."""
    if repeat.schedule != LAST_FAILURE:
        return []
    failed = (run for run in reversed(record.runs) if run.failures and run.folder and run.schedule != LAST_FAILURE)
    return [run for run in failed if run.call < repeat.call and may_repeat(run, repeat)]


def _is_within(run: Run, space: SearchSpace, record: Record) -> bool:
    """Returns whether the options of this invocation allow the run."""
    named = space.bounds.families
    usable = {family for families in space.regimes.get(run.workload, ()) for family in families}
    has_allowed_faults = named is None or usable.issuperset(run.nemeses)
    has_allowed_size = space.bounds.nodes in (None, run.nodes)
    cluster = record.calls[run.call].bounds.get("cluster", "sim") if record.calls else "sim"
    is_same_test = (system_of(run), cluster) == (space.target.name, space.bounds.cluster)
    return is_same_test and run.workload in space.regimes and has_allowed_faults and has_allowed_size


def _for_today(plan: Plan, run: Run, space: SearchSpace) -> Plan:
    """Raises `UsageError` if the plan no longer suits the target."""
    varied = {name for options in (*space.variants, *(trial.options for trial in space.trials)) for name in options}
    chosen_by_search = {name: value for name, value in plan.target.options.items() if name in varied}
    target = PluginSpec(name=space.target.name, options={**chosen_by_search, **space.target.options})
    if run.target != system_of(run):
        target = at_level(target, plan.target.options[ISOLATION])
    plan = plan.model_copy(update={"target": target})
    resolve(plan)
    return plan
