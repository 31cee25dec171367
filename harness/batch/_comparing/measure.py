# mypy: disallow-any-explicit
"""Measures the consistency and availability of a history, regardless of what the target claims.

The models, the lost writes and the agreement of the replicas are facts of the run (`harness.judging._impact`). Each
other metric comes from one of the workload's checkers, which declares it (`harness.contracts.checker.HasMeasures`).
None means that a value could not be measured.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Sequence
from dataclasses import replace
from functools import cached_property
from typing import TypedDict

from splitbrain.harness.batch._comparing.figure import Figure, number_at
from splitbrain.harness.batch._comparing.rules import Rule
from splitbrain.harness.contracts._documents.comparison import InvariantResult, ModelViolation, StaleReads
from splitbrain.harness.contracts.checker import Result
from splitbrain.harness.contracts.faults import phases
from splitbrain.harness.contracts.history import History
from splitbrain.harness.contracts.optional_attributes import OfChecker
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.judging._impact.checks import Checks, statistic_of
from splitbrain.harness.judging._impact.losses import LOST_WRITES
from splitbrain.harness.judging._impact.measuring import Facts
from splitbrain.harness.judging._stalls import WithoutStalls, is_about_time
from splitbrain.harness.running.planning._resolving.experiment import Experiment
from splitbrain.harness.running.planning._resolving.factories import checker_factory

PERIODS = ("calm", "faults")

MEASURES = ("recovery_s", "convergence_s", "staleness_ms", "lost_writes")
"""The metrics that checkers can declare.

`recovery_s` is the longest time from a heal until every node responded. `convergence_s` is the longest time until reads
stopped missing earlier data. `staleness_ms` is the age of the stalest read. `lost_writes` is the number of acknowledged
writes that were lost.
"""

_OF_LAG = ("staleness", "stale_reads")
"""The checkers of registers that cannot tell a lost write from a late one."""


class _SideStatistics(TypedDict, total=False):
    ops: int
    share: float | None


class Measure:
    """Metrics computed from one history. Each checker runs at most once, with the options that the workload sets."""

    def __init__(self, experiment: Experiment, history: History, facts: Facts | None = None) -> None:
        """`facts` are those that the run has already computed from this history."""
        self._experiment = experiment
        self._history = history
        self.facts = facts or Facts(Checks(history, experiment.workload, experiment.budget), has_waited=True)
        self.unstalled = WithoutStalls(history)
        self._checks = {history: self.facts.checks}
        self._expectations = self.facts.checks.names

    def strongest_model(self) -> tuple[str | None, str | None, ModelViolation | None]:
        """Finds the strongest consistency model that the history satisfies. Returns (model, reason, violation).

        The reason is None unless a stronger model is undecided. The violation is the first counterexample to a stronger
        model, or None.
        """
        undecided, violation = None, None
        for model, result in self.models().items():
            if result.verdict is Verdict.PASS:
                return model, undecided, violation
            if result.verdict is Verdict.INCONCLUSIVE:
                undecided = undecided or result.why
            elif violation is None and result.anomalies:
                violation = _violation(model, result)
        return None, undecided, violation

    def models(self) -> dict[str, Result]:
        """Returns the result of every model that applies, strongest first."""
        return {model: self._with_cause(result) for model, result in self.facts.models.items()}

    def _with_cause(self, result: Result) -> Result:
        """Names a loss as the violation if no read was late. A model's checker calls any read after a loss stale."""
        loss = self.facts.loss.example
        if loss and has_stale_read(result) and not self.figure("staleness_ms").value:
            return replace(result, anomalies=[loss])
        return result

    def stale_reads(self) -> StaleReads | None:
        """Counts the `reads` of the load and the `stale` ones. Returns None if the workload cannot tell them apart.

        The final reads are left out, because their number depends on the number of clients.
        """
        if "staleness" in self._expectations:
            load = Measure(self._experiment, _before_final_reads(self._history))
            counts = load.facts.checks.result("stale_reads").stats
        else:
            counts = self._check("catches_up").stats.get("load", {}) if "catches_up" in self._expectations else {}
        if not counts:
            return None
        reads, stale = counts["reads"], counts["stale"]
        return {"reads": reads, "stale": stale, "share": round(stale / reads, 6) if reads else None}

    def side(self, side: str, **options: object) -> _SideStatistics:
        """Returns availability statistics for the majority or minority side of partitions.

        The statistics include the number of invoked operations and the fraction that were served. A request that waits
        until the partition heals does not count as served.
        """
        if "availability" not in self._expectations:
            return {}
        result = self._check("availability", min=0.0, side=side, during="partition", in_flight=False, **options)
        judged: _SideStatistics = result.stats["judged"]
        return judged

    def by_f(self, side: str) -> dict[str, float]:
        """Returns the fraction of operations served on one `side` of a partition, for each operation type."""
        shares = {f: self.side(side, of=f).get("share") for f in self._check("stats").stats["by_f"]}
        return {f: share for f, share in shares.items() if share is not None}

    def latencies(self) -> dict[str, dict[str, float | None]]:
        """Returns the latency percentiles of successful operations.

        Operations invoked while a fault was active are reported separately from the others.
        """
        stats = self._check("stats").stats
        return {period: {name: stats[period]["latency_ms"][name] for name in ("p50", "p99")} for period in PERIODS}

    def converged(self) -> bool | None:
        """Returns whether all nodes agreed at the end, or None if that is unknown."""
        return {Verdict.PASS: True, Verdict.FAIL: False}.get(self.facts.agreement.verdict)

    def number(self, measure: str) -> tuple[float | None, str]:
        """Looks up a metric in the checkers' results. Returns (value, ""), or (None, reason) if it was not measured."""
        figure = self.figure(measure)
        return figure.value, figure.why if figure.value is None else ""

    def figure(self, measure: str) -> Figure:
        """Looks up a metric in the checkers' results."""
        if measure == LOST_WRITES:
            return Figure(self.facts.loss.count, self.facts.loss.why)
        figure = Figure(None, f"no checker of the workload {self._experiment.workload.name} measures it")
        for name in self._expectations:
            if statistic := statistic_of(name, measure):
                figure = _figure(self._check(name), statistic)
            if figure.value is not None:
                break
        return figure

    def counts(self) -> dict[str, Figure]:
        """Returns the counts that the workload's checkers report, such as "units oversold"."""
        return {
            words: _figure(self._check(name), [statistic])
            for name in self._expectations
            for words, statistic in OfChecker(checker_factory(name)).figures.items()
        }

    def result(self, checker: str) -> Result | None:
        """Returns a checker's result, or None if the workload does not have that checker."""
        return self._check(checker) if checker in self._expectations else None

    def invariant(self, rule: Rule) -> tuple[InvariantResult, ModelViolation | None]:
        """Returns the `verdict` on a rule with the reason `why`, and the first violation."""
        results = self.facts.correct({name: (name, self._check(name)) for name in rule.checkers})
        if not results:
            return {"verdict": Verdict.INCONCLUSIVE.value, "why": rule.words}, None
        verdict = Verdict.worst(result.verdict for result in results.values())
        name, worst = next((name, result) for name, result in results.items() if result.verdict is verdict)
        violation = _violation(name, worst) if verdict is Verdict.FAIL and worst.anomalies else None
        return {"verdict": verdict.value, "why": violation["type"] if violation else worst.why}, violation

    def figures(self) -> tuple[dict[str, float | None], ModelViolation | None]:
        """Returns the counts that the workload's checkers report, such as "units oversold", and the first violation."""
        results = {name: self._check(name) for name in self._expectations if OfChecker(checker_factory(name)).figures}
        violations = (_violation(name, result) for name, result in results.items() if result.anomalies)
        return {words: figure.value for words, figure in self.counts().items()}, next(violations, None)

    def _check(self, name: str, **options: object) -> Result:
        if name in _OF_LAG:
            return self._checks_of_lag.result(name, options)
        if name == "stats":
            return self._checks_of(self.unstalled.of_latency).result(name, options)
        if is_about_time(name):
            return self._checks_of(self.unstalled.for_checker(name)).result(name, options)
        return self.facts.checks.result(name, options)

    def _checks_of(self, history: History) -> Checks:
        """Returns the checks of the run's history, or of a version of it without the stalls of the harness."""
        whole = self.facts.checks
        if history not in self._checks:
            self._checks[history] = Checks(history, whole.workload, whole.budget, is_cut_off=whole.is_cut_off)
        return self._checks[history]

    @cached_property
    def _checks_of_lag(self) -> Checks:
        """Leaves out the final reads of the keys that lost a write. Their lag would be the length of the run's wait."""
        history = self.unstalled.of_data
        checks = self._checks_of(history)
        indices = history.column("index")
        lossy = {history[bisect_left(indices, event)].key for event in self.facts.loss.events}
        if not lossy:
            return checks
        load = range(len(_before_final_reads(history)))
        rows = (row for row in range(len(history)) if row in load or history[row].key not in lossy)
        return Checks(history.select(rows), checks.workload, checks.budget)


def has_stale_read(result: Result) -> bool:
    """Returns whether a comparison would name a stale read as the violation."""
    return bool(result.anomalies) and result.anomalies[0].type == "stale-read"


def _figure(result: Result, path: Sequence[str]) -> Figure:
    """Returns a statistic of a checker. One that could not decide has counted only what is certain."""
    value = number_at(result.stats, *path)
    if value is None or result.verdict is Verdict.INCONCLUSIVE:
        return Figure(value, result.why or "the checker could not decide")
    return Figure(value)


def _before_final_reads(history: History) -> History:
    settle = phases(history).get("settle") or phases(history).get("final")  # the final reads may be repeated
    return history.select(range(bisect_left(history.column("index"), settle.index))) if settle else history


def _violation(model: str, result: Result) -> ModelViolation:
    worst = result.anomalies[0]
    return {"model": model, "type": worst.type, "message": worst.message}
