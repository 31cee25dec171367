# mypy: disallow-any-explicit
"""The reason for the verdict of a case, in words."""

from collections.abc import Sequence
from dataclasses import replace

from splitbrain.harness.basics.plugins import printed_checker_name
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch import judged_run
from splitbrain.harness.batch.error_texts import describes, without_codes
from splitbrain.harness.batch.evidence import bound_in_words
from splitbrain.harness.batch.failure_identity import KnownFailure
from splitbrain.harness.campaign.coverage import one_line
from splitbrain.harness.gate.baseline import Counterexample
from splitbrain.harness.gate.case_runs import CaseRuns
from splitbrain.harness.gate.wording import contrasted, run_name
from splitbrain.harness.history.events import (
    CRASH,
    FAILED_RESTART,
)
from splitbrain.harness.running.refused_calls import doubt_in
from splitbrain.harness.test_output.failure_text import says_nothing
from splitbrain.harness.verdicts.crashes import blame_for_error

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
