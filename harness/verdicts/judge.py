"""Judges claims against a history: runs the checkers, gathers the evidence, and applies the `rule`."""

import json
import math
import time
import traceback
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import TYPE_CHECKING, Any, Protocol

from splitbrain.harness.basics import options, plugins
from splitbrain.harness.basics.errors import SplitbrainError, UnknownName, UsageError
from splitbrain.harness.basics.plugins import adapted, printed_checker_name
from splitbrain.harness.basics.text import did_you_mean
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.checker import (
    TIMED,
    Anomaly,
    Budget,
    Checker,
    Claim,
    Expectation,
    Result,
    checker_attributes,
)
from splitbrain.harness.contracts.workload import FLOW_OPTION, Workload, select_flow, separate_flow
from splitbrain.harness.history.answers import CHARS_MAX, Answers, client_answers, error_text, most_common_error
from splitbrain.harness.history.events import (
    ASSERTIONS,
    EXIT_CODES,
    HEALTHY,
    NO_CRASH,
    PROBE,
    REQUESTS,
    WORKS_AGAIN,
    command_requests,
    markers,
)
from splitbrain.harness.history.faults import Effect, Status, fault_spans, nemesis_ops, phase_marks
from splitbrain.harness.history.operation import PHASE, READ, REPLICAS, RIVAL, WRONG_ANSWER, Operation, rows_with_error
from splitbrain.harness.verdicts import recovery, rule
from splitbrain.harness.verdicts.coverage import (
    CountsTrueRefusals,
    coverage,
    describe_denials,
    describe_few_successes,
    errors_outside_faults,
    missing_failovers,
)
from splitbrain.harness.verdicts.rule import Coverage, Planned, RunResult

if TYPE_CHECKING:
    from splitbrain.harness.basics.json_types import Json
    from splitbrain.harness.documents.run import ClaimDocument, CoverageDocument
    from splitbrain.harness.history.history import History


# Judging of claims against the recorded history of a run.
#
# - `harness.verdicts.rule` turns a checker's result into the verdict.
# - A claim `{not: X}` passes if a violation of X is found. Otherwise it is inconclusive, and it never fails.
# - A run that was cut off keeps only some violations (`harness.verdicts.judge`).
# - A checker that crashes causes an `error` only for its own claims.

Lookup = Callable[[str], Callable[..., Checker]]
"""A function that returns a checker's factory by name, or raises `UnknownName`."""

type _PluginData = Any

_STRONGEST = "strongest"
"""The statistic with the strongest isolation levels that are not refuted. Too little evidence refutes nothing."""

RESERVED_SHARE = 0.05
"""The fraction of the time budget that is reserved for each remaining check.

At most half of the budget is reserved in total.
"""


@dataclass(frozen=True, slots=True)
class ClaimVerdict:
    """The verdict on one claim.

    `expect` has the syntax of a claims file.
    `anomalies` lists the violations found, even if a negated claim expected them and passed. `stats` holds the
    checker's statistics. `traceback` is meant for the log, and is set only if the checker crashed.
    """

    id: str
    expect: _PluginData
    verdict: Verdict
    why: str
    coverage: CoverageDocument
    anomalies: Sequence[Anomaly] = ()
    stats: Mapping[str, _PluginData] = field(default_factory=dict)
    traceback: str = ""
    is_outage: bool = False
    """True if the claim is inconclusive because the system did not work again. JSON has it in `coverage`."""

    def __post_init__(self) -> None:
        if self.is_outage:
            object.__setattr__(self, "coverage", {**self.coverage, "outage": True})

    @property
    def result(self) -> RunResult:
        return RunResult(self.verdict, self.why, self.is_outage)

    def assuming(self, assumed: Sequence[str]) -> ClaimVerdict:
        """Returns the verdict with further assumptions, which gates and `verify` repeat."""
        if not assumed:
            return self
        coverage = self.coverage.copy()
        coverage["assumptions"] = [*coverage.get("assumptions", ()), *assumed]
        return replace(self, why="; ".join([self.why, *assumed]), coverage=coverage)

    def to_json(self) -> ClaimDocument:
        """Returns the verdict as JSON, for the `claims` list in verdict.json."""
        return {
            "id": self.id,
            "expect": self.expect,
            "verdict": self.verdict.value,
            "why": self.why,
            "coverage": {**self.coverage},
            "anomalies": [anomaly.to_json() for anomaly in self.anomalies],
            "stats": dict(self.stats),
        }


class Judged(Protocol):
    """Any object that holds the verdict and the anomalies of a claim."""

    @property
    def verdict(self) -> Verdict: ...

    @property
    def anomalies(self) -> Sequence[Anomaly]: ...


def violations[J: Judged](claims: Sequence[J]) -> list[tuple[J, Anomaly]]:
    """Returns a (claim, violation) pair for each distinct violation. Failed claims come first."""
    found: dict[tuple[str, str | None, tuple[int, ...]], tuple[J, Anomaly]] = {}
    for claim in sorted(claims, key=lambda claim: claim.verdict is not Verdict.FAIL):
        for anomaly in claim.anomalies:
            found.setdefault((anomaly.type, anomaly.key, anomaly.ops), (claim, anomaly))
    return list(found.values())


type _Choices = Callable[[], Sequence[str]]
"""Returns the expectations to offer in place of an unknown one. By default, they are those of the workload."""


def validate(claims: Sequence[Claim], workload: Workload, lookup: Lookup, choices: _Choices | None = None) -> None:
    """Instantiates every checker, so that invalid claims are reported before the run starts.

    Raises `UnknownName` for an expectation without a checker, and `UsageError` for invalid checker options.
    """
    for claim in claims:
        _checker(claim.expect, workload, lookup, choices=choices)


def judge(
    history: History,
    claims: Sequence[Claim],
    *,
    workload: Workload,
    families: Collection[str],
    checkers: Lookup,
    budget: Budget,
    logs: Path | None = None,
    planned: Planned | None = None,
) -> list[ClaimVerdict]:
    """Judges the claims against a history, in order.

    `families` lists the fault families of the plan. All checks share `budget`. `logs` is the directory of the nodes'
    logs. Claims with the same checker and options share one check, even if some of the claims are negated. Raises the
    same errors as `validate`. Also raises `HistoryError` if the faults in the history cannot be read.
    """
    planned = planned or Planned()
    made = [
        (_key(claim.expect, workload), claim, *_checker(claim.expect, workload, checkers, logs)) for claim in claims
    ]
    selected = {flow: select_flow(history, flow) for flow in {flow for _, _, flow, _ in made}}
    tested = {flow: run_evidence(part, families, planned, history) for flow, part in selected.items()}
    waiting = {key: (claim.expect.name, flow, checker) for key, claim, flow, checker in made}
    deadline = time.monotonic() + budget.seconds
    checks: dict[str, _Check] = {}
    for place, (key, (name, flow, checker)) in enumerate(waiting.items(), 1):
        reserved = budget.seconds * min(0.5, RESERVED_SHARE * (len(waiting) - place))
        judging = checker if planned.awaits_every_node else checker._excusing_lag()
        if tested[flow].is_cut_short:
            judging = CutOff(name, judging)
        elif checker.judges_final_reads and checker.provisional_anomalies:
            judging = _Settled(judging)
        checks[key] = _check(judging, selected[flow], budget, deadline - time.monotonic() - reserved)
    return [_verdict(claim, checker, checks[key], tested[flow]) for key, claim, flow, checker in made]


@dataclass(frozen=True, slots=True)
class _Check:
    result: Result
    traceback: str = ""


def _key(expect: Expectation, workload: Workload) -> str:
    return json.dumps([expect.name, _options(expect, workload)], sort_keys=True, default=repr)


def _options(expect: Expectation, workload: Workload) -> dict[str, Json]:
    return {**workload.checker_options(expect.name), **expect.options}


def _checker(
    expect: Expectation, workload: Workload, lookup: Lookup, logs: Path | None = None, choices: _Choices | None = None
) -> tuple[str | None, Checker]:
    """Returns a claim's flow and checker. The flow is None if the claim covers the whole history."""
    try:
        factory = lookup(expect.name)
    except UnknownName as problem:
        if ":" in expect.name:  # a reference to the user's own class, whose error says why it does not load
            raise
        names = [printed_checker_name(name) for name in (choices() if choices else sorted(workload.expectations))]
        raise UnknownName(
            f"there is no expectation {expect.name!r} for workload {workload.name}: "
            f"{did_you_mean(expect.name, names)}expected one of {', '.join(names)}"
        ) from problem
    flow, given = separate_flow(_options(expect, workload), workload)
    if why := options.why_options_misfit(printed_checker_name(expect.name), factory, (), given):
        raise UsageError(why)
    checker = adapted(factory(**given), Checker)._for_workload(workload)
    return flow, checker.with_logs(logs) if logs is not None and checker.with_logs else checker


def _check(checker: Checker, history: History, budget: Budget, seconds: float) -> _Check:
    if seconds <= 0:
        why = f"the budget of {budget.seconds:g} s was used up by earlier checks"
        return _Check(Result(Verdict.INCONCLUSIVE, "", why=why))
    try:
        return _Check(checker.check(history, budget=Budget(seconds, budget.memory_bytes)))
    except SplitbrainError as problem:
        return _Check(Result(Verdict.ERROR, "", why=str(problem)), traceback.format_exc())
    except Exception as problem:
        why = f"the checker crashed: {type(problem).__name__}: {problem}"
        return _Check(Result(Verdict.ERROR, "", why=why), traceback.format_exc())


def _verdict(claim: Claim, checker: Checker, check: _Check, tested: Coverage) -> ClaimVerdict:
    result = check.result
    verdict, why = result.verdict, result.why or _reason(result)
    if claim.expect.negated:
        verdict, why = _opposite(printed_checker_name(claim.expect.name), verdict, why)
    needs_service = not (claim.expect.negated or checker.covered_by_invocations)
    if not (claim.expect.negated and verdict is Verdict.PASS):  # the violation is all the evidence that it needs
        verdict, why = rule.decide(verdict, why, tested, needs_service=needs_service)
    if flow := claim.expect.options.get(FLOW_OPTION):
        why = f"{flow}: {why}"
    covered = tested.to_json(answered=needs_service)
    has_stopped = result.is_outage or (needs_service and tested.is_outage)
    is_outage = verdict is Verdict.INCONCLUSIVE and has_stopped
    expect = claim.expect.to_json()
    stats = result.stats
    if _STRONGEST in stats and (verdict is Verdict.INCONCLUSIVE or not covered["complete"]):
        stats = {**stats, _STRONGEST: []}
    return ClaimVerdict(claim.id, expect, verdict, why, covered, result.anomalies, stats, check.traceback, is_outage)


def _opposite(name: str, verdict: Verdict, why: str) -> tuple[Verdict, str]:
    if verdict is Verdict.FAIL:
        return Verdict.PASS, f"{name} was violated, as the claim expects: {why}"
    if verdict is Verdict.PASS:
        return Verdict.INCONCLUSIVE, f"no violation of {name} was found in this run, which does not prove its absence"
    return verdict, why


def _reason(result: Result) -> str:
    if result.anomalies:
        more = len(result.anomalies) - 1
        return result.anomalies[0].message + (f" (and {more} more)" if more else "")
    return "no violation was found" if result.verdict is Verdict.PASS else "the checker gave no reason"


# Measures everything in a history that the rule for a pass asks about.


def load_evidence(history: History, answers: Answers, families: Collection[str], planned: Planned) -> Coverage:
    """Returns the evidence that only the load can supply. The load may still be running."""
    return coverage(answers, fault_spans(history), families, command_requests(history), planned, _unconnected(history))


def run_evidence(
    history: History, families: Collection[str], planned: Planned, whole: History | None = None
) -> Coverage:
    """Returns all evidence of a run, or of one flow of the `whole` run.

    A loss in any flow counts for all, because the probes end at the first.
    """
    answers = client_answers(history)
    tested = load_evidence(history, answers, families, planned)
    operations = rule.latest_of_operations(history, answers)
    latest = operations | rule.latest_of_commands(history)
    faults, marks = fault_spans(history), phase_marks(history)
    lapsed = rule.lapsed_kinds(latest, faults)
    stops = recovery.service_stops(history, faults, marks)
    server_errors = errors_outside_faults(history)
    unserved = [*tested.vain, *({*lapsed, *stops} & operations.keys()), *([] if tested.ok_ops else [None])]
    starts_ns = {fault.id: fault.start_ns for fault in faults}
    since_ns: dict[str | None, int] = {kind: starts_ns[id] for kind, id in lapsed.items() if kind not in tested.vain}
    has_lapsed = "final" in marks and any(latest[kind].tried_ns >= marks["final"].time for kind in lapsed)
    losses = recovery.lasting_shortfalls(whole or history)
    if planned.recorded_outage and not (has_lapsed or stops):
        losses = [planned.recorded_outage]
    is_cut_short = planned.marks_end and is_cut_off(history)
    return replace(
        tested,
        errors={kind: _error(history, kind, since_ns.get(kind)) for kind in unserved},
        vain_commands=rule.vain_commands(history),
        lapsed=lapsed,
        losses=losses,
        stops=stops,
        unserved_reads=recovery.unserved_reads(history, marks),
        uncommitted_updates=recovery.uncommitted_updates(history),
        unlike_node=recovery.extra_read_objection(whole or history),
        refusals=str(server_errors),
        is_mostly_refused=2 * server_errors.errors > server_errors.requests,
        denials=describe_denials(history),
        few_successes=describe_few_successes(history, planned),
        not_compared=recovery.recorded_recovery(whole or history).assumptions,
        missing_failovers=list(missing_failovers(whole or history, planned.awaiting_failovers)),
        is_outage=bool(has_lapsed or losses or stops) and not is_cut_short,
        is_cut_short=is_cut_short,
    )


def _error(history: History, f: str | None, lapsed_ns: int | None) -> str:
    """Quotes the error that remains if a function has lapsed, because earlier errors may be those of a fault."""
    if lapsed_ns is None:
        return most_common_error(history, f)
    failed = [probe.value for probe in markers(history, PROBE) if probe.value.get("f") == f]
    if failed := [probe for probe in failed if not probe.get("served")]:
        return f"the last error is {error_text(failed[-1].get('error'))[:CHARS_MAX]}"
    healed_ns = max(fault.end_ns for fault in fault_spans(history))
    return most_common_error(history, f, since_ns=healed_ns) or most_common_error(history, f, since_ns=lapsed_ns)


def _unconnected(history: History) -> list[tuple[int, int]]:
    """Returns the time and the number of the connection attempts of test commands that failed, for each period."""
    return [
        (at_ms * 1_000_000, count)
        for op in markers(history, REQUESTS)
        for at_ms, count in zip(op.value.get("at_ms", ()), op.value.get("unconnected", ()), strict=False)
    ]


# Judges the replies that clients could not accept as results, and that checkers therefore take for lost ones.
#
# A wrong answer violates every claim about data, because no consistency model allows it.
#
# Other unusable replies may come from a proxy, or from a connection that broke. They are assumed to be errors, and a
# pass says so. So are wrong answers after a fault has damaged files, which only the checkers judge.

_ABOUT_PROCESSES = (NO_CRASH, HEALTHY, ASSERTIONS, EXIT_CODES, "log-files")
_ABOUT_AVAILABILITY = ("availability", "outage", "contained", "recovers")

_UNUSABLE = (WRONG_ANSWER, "malformed", "malformed answer")

_PARSING_ERRORS = ("ValueError", "TypeError", "KeyError", "IndexError", "AssertionError", "ValidationError")
_DECODING_ERROR = "DecodeError"
"""The exceptions with which a client class usually rejects a reply, and the ending of further ones."""


def with_replies(claim: ClaimVerdict, history: History) -> ClaimVerdict:
    """Returns the verdict on a claim in the light of the run's unusable replies."""
    expect = Expectation.parse(claim.expect)
    if not (unusable := _unusable_replies(expect, history)):
        return claim
    if wrong := _wrong_answers(expect, history, unusable):
        return _violated(claim, history, wrong)
    if claim.verdict is not Verdict.PASS:
        return claim
    return claim.assuming([_assumption(history[unusable[0]], len(unusable))])


def has_wrong_answer(expect: Expectation, history: History) -> bool:
    """Returns whether a reply has violated an expectation, whatever else happens in the run."""
    return bool(_wrong_answers(expect, history, _unusable_replies(expect, history)))


def _unusable_replies(expect: Expectation, history: History) -> Sequence[int]:
    if expect.negated or expect.name in _ABOUT_PROCESSES:
        return []
    unusable = rows_with_error(history, "type", _is_unusable)
    if flow := expect.options.get(FLOW_OPTION):
        return [row for row in unusable if str(history[row].key).startswith(f"{flow}/")]
    return unusable


def _is_unusable(error: Mapping[str, Any]) -> bool:
    if error.get("type") != "exception":
        return error.get("type") in _UNUSABLE
    name = str(error.get("class"))
    return name in _PARSING_ERRORS or name.endswith(_DECODING_ERROR)


def _wrong_answers(expect: Expectation, history: History, unusable: Sequence[int]) -> list[int]:
    if expect.name in _ABOUT_AVAILABILITY:
        return []
    damages = (
        fault for fault in fault_spans(history) if fault.has(Effect.DAMAGES) and fault.status is not Status.SKIPPED
    )
    intact_until_ns = min((fault.injected_at_ns for fault in damages), default=math.inf)
    completions = ((row, history[row]) for row in unusable)
    return [row for row, op in completions if op.error["type"] == WRONG_ANSWER and op.time < intact_until_ns]


def _violated(claim: ClaimVerdict, history: History, wrong: Sequence[int]) -> ClaimVerdict:
    """Adds the first wrong answer of each node to each kind of operation. The checker's own violations come first."""
    first_rows: dict[tuple[str | None, str], int] = {}
    for row in wrong:
        op = history[row]
        first_rows.setdefault((op.node, op.f), row)
    anomalies = [_anomaly(history, row) for row in first_rows.values()]
    if claim.verdict is Verdict.FAIL:
        return replace(claim, anomalies=[*claim.anomalies, *anomalies])
    why = f"{len(wrong):,} wrong {'answer' if len(wrong) == 1 else 'answers'}; {anomalies[0].message}"
    return replace(claim, verdict=Verdict.FAIL, why=why, anomalies=anomalies, is_outage=False)


def _anomaly(history: History, row: int) -> Anomaly:
    op = history[row]
    message = f"The {op.f} by process {op.process} on {op.node} got a wrong answer: {_quoted(op)}."
    proof = tuple(history[event].index for event in (history.invocation(row), row) if event is not None)
    if isinstance(rival := op.error.get(RIVAL), int):
        proof = (*proof, rival)
    return Anomaly(WRONG_ANSWER, message, proof, None if op.key is None else str(op.key))


def _assumption(first: Operation, count: int) -> str:
    replies = "1 unusable reply was" if count == 1 else f"{count:,} unusable replies were"
    return f"{replies} not judged, and may hide wrong data, as for {first.f} on {first.node}: {_quoted(first)}"


def _quoted(op: Operation) -> str:
    return error_text(op.error.get("text", op.error))[:CHARS_MAX]


# Runs the checkers of a workload on one history, each at most once.

_DECIDED = (Verdict.PASS, Verdict.FAIL)


class Checks:
    """`names` are the workload's installed checkers. A decided claim without options is not checked again."""

    def __init__(
        self,
        history: History,
        workload: Workload,
        budget: Budget,
        claims: Sequence[ClaimVerdict] = (),
        *,
        is_cut_off: bool = False,
    ) -> None:
        self.history = history
        self.workload = workload
        self.budget = budget
        self.is_cut_off = is_cut_off
        installed = set(plugins.names("checkers"))
        self.names = [name for name in workload.expectations if name in installed]
        self.claimed = {
            claim.expect: Result(claim.verdict, claim.expect, claim.anomalies, claim.stats, claim.why)
            for claim in claims
            if isinstance(claim.expect, str) and claim.verdict in _DECIDED
        }
        self._results: dict[str, Result] = {}

    def result(self, name: str, options: Mapping[str, object] | None = None, seconds: float | None = None) -> Result:
        """Returns the result of a checker, which is an error if the checker cannot read the history."""
        if name in self.claimed and not options:
            return self.claimed[name]
        known = repr((name, sorted((options or {}).items())))
        if known not in self._results:
            checker, history = self.prepared(name, options)
            if self.is_cut_off:
                checker = CutOff(name, checker)
            budget = self.budget if seconds is None else replace(self.budget, seconds=seconds)
            try:
                self._results[known] = checker.check(history, budget=budget)
            except SplitbrainError as problem:
                self._results[known] = Result(Verdict.ERROR, name, why=str(problem))
        return self._results[known]

    def prepared(self, name: str, options: Mapping[str, object] | None = None) -> tuple[Checker, History]:
        """Returns a checker with the options that the workload sets, and the part of the history that it judges."""
        flow, given = separate_flow({**self.workload.checker_options(name), **(options or {})}, self.workload)
        checker = adapted(plugins.load("checkers", name)(**given), Checker)
        if isinstance(checker, CountsTrueRefusals):
            checker = checker._for_workload(self.workload)
        return checker, select_flow(self.history, flow)


def statistic_of(checker: str, measure: str) -> Sequence[str] | None:
    """Returns the path of the statistic in which a checker reports a standard measure, if it does."""
    return checker_attributes(checker).measures.get(measure)


# What a run proves if a quota, a budget, an interrupt or an error has cut it off: only what no time could undo.
#
# The history alone shows that a run was cut off, so the cause does not matter, and a later check gives the same
# verdict.

PROBES = "probes"
"""The name (`f`) of the operation that starts the probes after the final reads."""

UNSETTLED = "the run ended before the system had had its time to settle"


def is_cut_off(history: History) -> bool:
    marks = phase_marks(history)
    return "load" in marks and "end" not in marks


def has_final_reads(history: History) -> bool:
    """Returns whether a run that was cut off had gone on to a later step, so that no read was to be repeated."""
    steps = [op.f for op in nemesis_ops(history) if op.f in (REPLICAS, recovery.EXTRA_READS_START, PROBES)]
    return bool(steps) and steps[-1] != recovery.EXTRA_READS_START


@dataclass(frozen=True, slots=True)
class CutOff(Checker):
    """The checker `name`, for the history of a run that was cut off."""

    name: str
    checker: Checker

    def check(self, history: History, *, budget: Budget) -> Result:
        traits = self.checker
        is_timed = self.name.replace("_", "-") in (*TIMED, WORKS_AGAIN)
        if is_timed and not traits.judges_final_reads:  # the last requests had no chance to be answered
            result = self.checker.check(history, budget=budget)
            return replace(_lasting(result, traits), stats=result.stats) if result.verdict is Verdict.FAIL else result
        if (traits.judges_final_reads or traits.unseen_writes) and not has_final_reads(history):
            result = self.checker.check(_without_final_phase(history), budget=budget)
            return result if result.verdict is Verdict.ERROR else _lasting(result, traits)
        return self.checker.check(history, budget=budget)


def _lasting(result: Result, traits: Checker) -> Result:
    """Withdraws the provisional anomalies, and with them the statistics that count them."""
    provisional = traits.provisional_anomalies
    lasting = [anomaly for anomaly in result.anomalies if provisional is not None and anomaly.type not in provisional]
    if result.verdict is not Verdict.FAIL or not lasting:
        return Result(Verdict.INCONCLUSIVE, result.model, why=UNSETTLED)
    if len(lasting) == len(result.anomalies):
        return result
    return Result(Verdict.FAIL, result.model, lasting, why=lasting[0].message)


def _without_final_phase(history: History) -> History:
    """Returns the history in which the rounds of final reads so far are ordinary reads."""
    marks = {op.index for op in nemesis_ops(history) if (op.f, op.value) == (PHASE, "final")}
    return history.select(row for row, index in enumerate(history.column("index")) if index not in marks)


@dataclass(frozen=True, slots=True)
class _Settled(Checker):
    """Withdraws the provisional anomalies of keys whose final reads all failed. Earlier reads may have been stale."""

    checker: Checker

    def check(self, history: History, *, budget: Budget) -> Result:
        result = self.checker.check(history, budget=budget)
        if result.verdict is not Verdict.FAIL or not result.anomalies:
            return result
        unread, provisional = _unread_keys(history), self.checker.provisional_anomalies or ()
        standing = [one for one in result.anomalies if not (one.type in provisional and one.key in unread)]
        if len(standing) == len(result.anomalies):
            return result
        if standing:
            return Result(Verdict.FAIL, result.model, standing, why=standing[0].message)
        why = f"no final read of key {result.anomalies[0].key} succeeded, so its missing writes may only have been late"
        return Result(Verdict.INCONCLUSIVE, result.model, why=why)


def _unread_keys(history: History) -> set[str]:
    """Returns the keys that a finished run has tried in vain to read since the end of its load."""
    marks, answers = phase_marks(history), client_answers(history)
    if "settle" not in marks or "end" not in marks:
        return set()
    reads = [row for row in answers.between(marks["settle"].time, None) if answers.effect[row] is READ]
    unread = {answers.key[row] for row in reads} - {answers.key[row] for row in reads if answers.served[row]}
    return {answers.keys[key] for key in unread if key >= 0}
