# mypy: disallow-any-explicit
"""Judging of claims against the recorded history of a run.

- `harness.judging._pass_rule.rule` turns a checker's result into the verdict.
- A claim `{not: X}` passes if a violation of X is found. Otherwise it is inconclusive, and it never fails.
- A run that was cut off keeps only some violations (`harness.judging._pass_rule.unfinished`).
- A checker that crashes causes an `error` only for its own claims.
"""

from __future__ import annotations

import json
import time
import traceback
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, Any, Protocol, TypeAlias, runtime_checkable

from splitbrain.harness.contracts import options
from splitbrain.harness.contracts._checker_names import printed
from splitbrain.harness.contracts.checker import Anomaly, Budget, Checker, ReadsLogs, Result
from splitbrain.harness.contracts.claims import Claim, Expectation
from splitbrain.harness.contracts.errors import SplitbrainError, UnknownName, UsageError
from splitbrain.harness.contracts.optional_attributes import OfChecker
from splitbrain.harness.contracts.suggestions import did_you_mean
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.contracts.workload import Workload
from splitbrain.harness.judging import flows
from splitbrain.harness.judging._pass_rule import measuring, rule, unfinished
from splitbrain.harness.judging._pass_rule.coverage import Coverage
from splitbrain.harness.judging._pass_rule.planned import Planned
from splitbrain.harness.judging._pass_rule.tally import RunResult

if TYPE_CHECKING:
    from splitbrain.harness.contracts._documents.fields import Json
    from splitbrain.harness.contracts._documents.run import ClaimDocument, CoverageDocument
    from splitbrain.harness.contracts.history import History

Lookup = Callable[[str], Callable[..., Checker]]  # type: ignore[explicit-any]  # each takes its own options
"""A function that returns a checker's factory by name, or raises `UnknownName`."""

_PluginData: TypeAlias = Any  # type: ignore[explicit-any]  # a checker defines its options and statistics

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


_Choices: TypeAlias = Callable[[], Sequence[str]]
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
    selected = {flow: flows.select(history, flow) for flow in {flow for _, _, flow, _ in made}}
    tested = {flow: measuring.of_run(part, families, planned, history) for flow, part in selected.items()}
    waiting = {key: (claim.expect.name, flow, checker) for key, claim, flow, checker in made}
    deadline = time.monotonic() + budget.seconds
    checks: dict[str, _Check] = {}
    for place, (key, (name, flow, checker)) in enumerate(waiting.items(), 1):
        reserved = budget.seconds * min(0.5, RESERVED_SHARE * (len(waiting) - place))
        judging = checker if planned.awaits_every_node else _excusing_lag(checker)
        if tested[flow].is_cut_short:
            judging = unfinished.CutOff(name, judging)
        checks[key] = _check(judging, selected[flow], budget, deadline - time.monotonic() - reserved)
    return [_verdict(claim, checker, checks[key], tested[flow]) for key, claim, flow, checker in made]


@runtime_checkable
class _DependsOnWorkload(Protocol):
    """A checker that builds on the other checkers of a workload, for example to find its lost writes."""

    def _for_workload(self, workload: Workload) -> Checker: ...


@runtime_checkable
class _CanExcuseLag(Protocol):
    """A checker that blames a single node for a missing write, unless it is told that nobody waited for that node."""

    def _excusing_lag(self) -> Checker: ...


def _excusing_lag(checker: Checker) -> Checker:
    return checker._excusing_lag() if isinstance(checker, _CanExcuseLag) else checker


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
        names = [printed(name) for name in (choices() if choices else sorted(workload.expectations))]
        raise UnknownName(
            f"there is no expectation {expect.name!r} for workload {workload.name}: "
            f"{did_you_mean(expect.name, names)}expected one of {', '.join(names)}"
        ) from problem
    flow, given = flows.separate(_options(expect, workload), workload)
    if why := options.misfit(printed(expect.name), factory, (), given):
        raise UsageError(why)
    checker = factory(**given)
    if isinstance(checker, _DependsOnWorkload):
        checker = checker._for_workload(workload)
    return flow, checker.with_logs(logs) if logs is not None and isinstance(checker, ReadsLogs) else checker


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
        verdict, why = _opposite(printed(claim.expect.name), verdict, why)
    needs_service = not (claim.expect.negated or OfChecker(checker).covered_by_invocations)
    if not (claim.expect.negated and verdict is Verdict.PASS):  # the violation is all the evidence that it needs
        verdict, why = rule.decide(verdict, why, tested, needs_service=needs_service)
    if flow := claim.expect.options.get(flows.OPTION):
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
