"""The control run: a run's load once more, without its faults. A fault is blamed only for what that does not show.

It is made only if a verdict depends on it: for a shortfall after the faults, or for a violation that a call which the
simulator refused may explain (`refused_calls`). Its figures are stored with the run, so `check` agrees with the run.
"""

import json
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager
from dataclasses import replace
from math import ceil
from pathlib import Path
from typing import NamedTuple

from splitbrain.harness.basics.errors import HarnessError
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.abilities import NOISE_OPTIONS, is_noisy
from splitbrain.harness.contracts.checker import NO_CLAIM, Expectation
from splitbrain.harness.documents import reading
from splitbrain.harness.documents.run_files import ComparedShortfall, ControlDocument
from splitbrain.harness.history.answers import client_answers
from splitbrain.harness.history.events import WORKS_AGAIN
from splitbrain.harness.history.faults import load_end_ns
from splitbrain.harness.plans.experiment import Experiment
from splitbrain.harness.plans.loads import forms_of
from splitbrain.harness.plans.plan import Plan, PluginSpec
from splitbrain.harness.running import refused_calls
from splitbrain.harness.running.outcome import Outcome
from splitbrain.harness.running.withdrawals import RecordedRun, Verdicts, withdrawn
from splitbrain.harness.verdicts import comparison, recovery
from splitbrain.harness.verdicts.attempts import Reply
from splitbrain.harness.verdicts.comparison import RecordedLoad, Request
from splitbrain.harness.verdicts.judge import ClaimVerdict, is_cut_off
from splitbrain.harness.verdicts.recovery import Shortfall

type Execute = Callable[[Plan], AbstractContextManager[Outcome]]
"""Executes and judges a plan. The run's directory exists within the `with` block."""

_NOT_COMPARED = "the load could not be repeated without faults, so they are not blamed for its shortfall"

_ROUNDING_S = 30
"""The length of a control run is a multiple of this, so that runs with similar lengths share one."""

_START_SHARE = 4
"""The first quarter of a control run is left out, because the system was starting."""

_SHARED_MAX = 4
"""The control runs that a process remembers. Each may have some ten thousand requests."""


class _Control(NamedTuple):
    """`requests` are those of the load after its start. It ended at `end_ns`."""

    requests: Sequence[Request]
    end_ns: int
    refusals: ControlDocument


_shared: dict[tuple[Path, str], _Control] = {}


def is_needed(outcome: Outcome) -> bool:
    return _NOT_COMPARED in outcome.notes or refused_calls.needs_control(outcome)


def record(outcome: Outcome, execute: Execute) -> None:
    """Stores the results of the control runs that a run needs. Raises `HarnessError` or `UsageError`."""
    plan, folder = _without_faults(outcome.experiment.plan), outcome.folder
    if refused_calls.needs_control(outcome):
        refused_calls.store_control(folder, _control(plan, execute).refusals)
    if _NOT_COMPARED in outcome.notes and outcome.history:
        shortfalls = recovery.shortfalls(outcome.history)
        # The system was idle while it waited for a probe, so that time need not be repeated under load.
        ends_ns = (one.at_ns if one.keys is None else plan.time * 1e9 + one.lasted_ns for one in shortfalls.values())
        is_of_load = all(shortfall.keys is None for shortfall in shortfalls.values())
        control = _control(_bare_load(plan, outcome.experiment, plan.time), execute) if is_of_load else None
        if not (control and all(_shows_plainly(control, shortfall) for shortfall in shortfalls.values())):
            control = _control(_bare_load(plan, outcome.experiment, max(ends_ns) / 1e9), execute)
        answers = [_answer(event, shortfall, control) for event, shortfall in shortfalls.items()]
        folder.write(folder.control, json.dumps(answers, indent=1) + "\n")


def _without_faults(plan: Plan) -> Plan:
    return plan.model_copy(update={"nemeses": [], "script": [], "faults": [], "fault_times": {}, "await_failovers": 0})


def _bare_load(plan: Plan, experiment: Experiment, load_s: float) -> Plan:
    """Returns a plan that depends only on the system and the load, and lasts at least `load_s`."""
    quiet = {name: value for name, value in plan.cluster.options.items() if name not in NOISE_OPTIONS}
    fields: dict[str, object] = {
        "cluster": PluginSpec(name=plan.cluster.name, options=quiet),
        "statements": forms_of(plan, experiment.target),  # or else the seed would choose others
        "time": _ROUNDING_S * ceil(max(load_s, plan.time) / _ROUNDING_S),
        "expect": [NO_CLAIM],
        "recovery_check": "usual",
        "quotas": plan.quotas.model_copy(update={"cpu": None}),
    }
    fields |= dict.fromkeys(("seed", "warm_up", "extend", "await_recovery", "settle", "patience", "recovery"), 0)
    return plan.model_copy(update=fields | {"load_seed": None, "branch": None, "skip": [], "stop_on_violation": False})


def _control(plan: Plan, execute: Execute) -> _Control:
    key = Path.cwd(), plan.model_dump_json()
    if key not in _shared:
        with execute(plan) as run:
            if run.history is None or is_cut_off(run.history):
                raise HarnessError(run.problem or "it did not reach its end")
            load, end_ns = RecordedLoad(run.history, run.experiment.workload), load_end_ns(run.history)
            requests = load.compared(load.between(end_ns // _START_SHARE, end_ns))
            control = _Control(requests, end_ns, refused_calls.control_document(run))
        if len(_shared) >= _SHARED_MAX:
            del _shared[next(iter(_shared))]
        _shared[key] = control
    return _shared[key]


def _shows_plainly(control: _Control, shortfall: Shortfall) -> bool:
    """A limit that the load exceeds shows in a short control run. Few bad requests there would explain nothing.

    If a node serves none, the run may have ended before a quota was renewed.
    """
    requests = _requests_about(shortfall, control)
    if not _is_served(shortfall, requests):
        return False
    counts = comparison.counts_of(requests, shortfall.slow_ns)
    is_worse = comparison.is_worse(shortfall.counts, counts, is_slow=bool(shortfall.slow_ns))
    return comparison.bad_requests(counts) >= comparison.CLEAR_COUNT and not is_worse


def _answer(event: int, shortfall: Shortfall, control: _Control) -> ComparedShortfall:
    """The control shows a shortfall if it is about as bad in all, or as bad in any period: a restart shifts timers."""
    requests = _requests_about(shortfall, control)
    whole = comparison.counts_of(requests, shortfall.slow_ns)
    periods = (comparison.counts_of(period, shortfall.slow_ns) for period in _periods(requests, shortfall, control))
    if shortfall.keys is not None:
        showing = [one for one in (whole, *periods) if len(comparison.refusing_nodes(one)) >= len(shortfall.counts)]
    elif whole and not comparison.is_worse(shortfall.counts, whole, is_slow=bool(shortfall.slow_ns)):
        showing = [whole]
    else:  # a good period would seem as bad only because it is too short to tell
        bad_periods = (counts for counts in periods if any(bad for bad, _ in counts.values()))
        showing = [counts for counts in bad_periods if not comparison.exceeds_chance(shortfall.counts, counts)]
    figure = comparison.figure_of(showing[0] if showing else whole, shortfall.slow_ns)
    is_served = _is_served(shortfall, requests)
    return {"event": event, "figure": figure, "is_shown": bool(showing), "is_served": is_served}


def _is_served(shortfall: Shortfall, requests: Sequence[Request]) -> bool:
    """A node that stops serving for good is never normal, even if it needs no fault."""
    return comparison.serving_nodes(comparison.counts_of(requests)) >= shortfall.servers


def _requests_about(shortfall: Shortfall, control: _Control) -> list[Request]:
    keys = set(shortfall.keys or ())
    return [
        Request(attempt, attempt.reply is Reply.TIMED_OUT if shortfall.is_timeout else has_failed)
        for attempt, has_failed in control.requests
        if attempt.kind == shortfall.kind and keys.issubset(attempt.keys)
    ]


def _periods(requests: Sequence[Request], shortfall: Shortfall, control: _Control) -> Iterator[list[Request]]:
    """Yields overlapping periods. Each is a quarter shorter than the sample, so that one fits into an equal spell."""
    step_ns = max(shortfall.lasted_ns, control.end_ns // 20) // 4  # the minimum keeps their number small
    for start_ns in range(control.end_ns // _START_SHARE, control.end_ns - 3 * step_ns, step_ns):
        yield [request for request in requests if start_ns <= request.attempt.invoked_ns < start_ns + 3 * step_ns]


# The correction of the verdicts.


def compared(claims: Sequence[ClaimVerdict], run: RecordedRun) -> Verdicts:
    """Judges the run without the shortfalls that are normal for its load, and blames the faults only for the others."""
    shortfalls = recovery.shortfalls(run.history)
    affected = [claim for claim in claims if claim.verdict is not Verdict.PASS and _is_about_recovery(claim)]
    may_pass = all(shortfall.may_be_normal for shortfall in shortfalls.values())
    if not (affected and run.experiment.load.has_clients) or run.experiment.recording.verdicts:
        return Verdicts(claims)
    functions = client_answers(run.history).fs
    if not (recovery.injected_faults(run.history) or is_noisy(run.experiment.plan.cluster.options)):
        return Verdicts([_unblamed(claim, functions, "the run had no faults") for claim in claims])
    if not (shortfalls and (may_pass or any(claim.anomalies for claim in affected))):
        return Verdicts(claims)
    if (stored := reading.read_if_present(list[ComparedShortfall], run.folder.control)) is None:
        return Verdicts([_unblamed(claim, functions, _NOT_COMPARED) for claim in claims], [_NOT_COMPARED])
    answers = [answer for answer in stored if answer["event"] in shortfalls]
    shown = {answer["event"]: shortfalls[answer["event"]] for answer in answers if answer["is_shown"]}
    served = {answer["event"] for answer in answers if answer["is_served"]}
    normal = {event: one for event, one in shown.items() if one.has_ended or (one.may_be_normal and event in served)}
    cleared = {one.f for one in shown.values()} - {one.f for event, one in shortfalls.items() if event not in shown}
    again = {claim.id: claim for claim in _judged_without(normal, affected, run)}
    claims = [_unblamed(again.get(claim.id, claim), cleared, "it does so without faults too") for claim in claims]
    return Verdicts([_with_figures(claim, shortfalls, answers) for claim in claims])


def _is_works_again(claim: ClaimVerdict) -> bool:
    return Expectation.parse(claim.expect).name.replace("_", "-") == WORKS_AGAIN


def _is_about_recovery(claim: ClaimVerdict) -> bool:
    return claim.is_outage or _is_works_again(claim)


def _judged_without(
    normal: Mapping[int, Shortfall], claims: Sequence[ClaimVerdict], run: RecordedRun
) -> Iterator[ClaimVerdict]:
    """A pass names the shortfalls that have remained, as assumptions."""
    if not normal:
        return
    history = run.history.select(row for row, event in enumerate(run.history.column("index")) if event not in normal)
    assumed = [f"the faults are not blamed for {one}" for one in normal.values() if not one.has_ended]
    for claim in run.judged_again(claims, history):
        yield claim.assuming(assumed) if claim.verdict is Verdict.PASS else claim


def _unblamed(claim: ClaimVerdict, functions: Collection[str], reason: str) -> ClaimVerdict:
    """Withdraws the violations of `works-again` that concern these functions of the workload."""
    standing = [anomaly for anomaly in claim.anomalies if anomaly.details.get("operation") not in functions]
    if len(standing) == len(claim.anomalies) or not _is_works_again(claim):
        return claim
    if standing:
        return replace(claim, why=standing[0].message, anomalies=standing)
    advice = "repair the system, or lower the workload's `rate` if it has a limit"
    return replace(withdrawn(claim, f"{claim.why}; {reason}. To change that, {advice}"), is_outage=True)


def _with_figures(
    claim: ClaimVerdict, shortfalls: Mapping[int, Shortfall], answers: Sequence[ComparedShortfall]
) -> ClaimVerdict:
    """Adds the control's figure wherever a verdict quotes a shortfall."""

    def completed(text: str) -> str:
        for answer in answers:
            shortfall = shortfalls[answer["event"]]
            figures = f"{shortfall.subject}: {shortfall.comparison}"
            text = text.replace(f"{figures} (", f"{figures}, {answer['figure']} without faults (")
        return text

    anomalies = [replace(anomaly, message=completed(anomaly.message)) for anomaly in claim.anomalies]
    coverage = claim.coverage.copy()
    if "assumptions" in coverage:
        coverage["assumptions"] = list(map(completed, coverage["assumptions"]))
    return replace(claim, why=completed(claim.why), anomalies=anomalies, coverage=coverage)
