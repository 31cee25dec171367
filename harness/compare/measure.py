"""Measures the consistency and availability of one run, regardless of what the target claims."""

from bisect import bisect_left
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import cached_property
from itertools import compress
from typing import Any

from splitbrain.harness.basics.errors import HistoryError
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.compare.evidence import ASKED_MIN, load_span_ns
from splitbrain.harness.compare.rules import Certainty, Figure, Rule, as_fields, number_at
from splitbrain.harness.contracts.checker import Result, checker_attributes
from splitbrain.harness.contracts.workload import Workload, select_flow
from splitbrain.harness.documents.comparison import (
    InvariantResult,
    ModelViolation,
    RefusalCounts,
    RunFigures,
    StaleReads,
)
from splitbrain.harness.history.answers import Answers, client_answers
from splitbrain.harness.history.events import SPARE_PROCESS
from splitbrain.harness.history.faults import Status, fault_spans, load_end_ns, phase_marks
from splitbrain.harness.history.history import History
from splitbrain.harness.history.operation import CONSUME, READ, WRITE, DataEffect, Operation, Type, are_steps
from splitbrain.harness.impact.figures import Impact
from splitbrain.harness.impact.losses import LOST_WRITES
from splitbrain.harness.impact.measuring import Facts
from splitbrain.harness.plans.experiment import Experiment
from splitbrain.harness.verdicts.attempts import TXN, subject_of
from splitbrain.harness.verdicts.judge import Checks, statistic_of
from splitbrain.harness.verdicts.stalls import WithoutStalls, is_about_time

# Measures the consistency and availability of a history, regardless of what the target claims.
#
# The models, the lost writes and the agreement of the replicas are facts of the run (`harness.impact`). Each other
# metric comes from one of the workload's checkers, which declares it (`Checker.measures`). None
# means that a value could not be measured.

PERIODS = ("calm", "faults")

MEASURES = ("recovery_s", "convergence_s", "staleness_ms", "lost_writes")
"""The metrics that checkers can declare.

`recovery_s` is the longest time from a heal until every node responded. `convergence_s` is the longest time until reads
stopped missing earlier data. `staleness_ms` is the age of the stalest read. `lost_writes` is the number of acknowledged
writes that were lost.
"""

_OF_LAG = ("staleness", "stale_reads")
"""The checkers of registers that cannot tell a lost write from a late one."""


class Measure:
    """Metrics computed from one history. Each checker runs at most once, with the options that the workload sets."""

    def __init__(self, experiment: Experiment, history: History, facts: Facts | None = None) -> None:
        """`facts` are those that the run has already computed from this history."""
        self._experiment = experiment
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

    @cached_property
    def staleness(self) -> dict[int, bool] | None:
        return staleness_of_reads(self.facts.checks)

    def stale_reads(self) -> StaleReads | None:
        """Counts the `reads` of the load and the `stale` ones. Returns None if the workload cannot tell them apart."""
        if self.staleness is None:
            return None
        reads, stale = len(self.staleness), sum(self.staleness.values())
        return {"reads": reads, "stale": stale, "share": round(stale / reads, 6) if reads else None}

    def latencies(self) -> dict[str, dict[str, float | None]]:
        """Returns the latency percentiles of successful operations.

        Operations invoked while a fault was active are reported separately from the others.
        """
        stats = self._check("stats").stats
        return {period: {name: stats[period]["latency_ms"][name] for name in ("p50", "p99")} for period in PERIODS}

    def converged(self) -> bool | None:
        """Returns whether all nodes agreed at the end, or None if that is unknown."""
        return {Verdict.PASS: True, Verdict.FAIL: False}.get(self.facts.agreement.verdict)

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
            for words, statistic in checker_attributes(name).figures.items()
        }

    def result(self, checker: str) -> Result | None:
        """Returns a checker's result, or None if the workload does not have that checker."""
        return self._check(checker) if checker in self._expectations else None

    def invariant(self, rule: Rule) -> tuple[InvariantResult, ModelViolation | None]:
        """Returns the `verdict` on a rule with the reason `why`, and the first violation."""
        results = self.facts.correct({name: (name, _of_last_writes(self._check(name))) for name in rule.checkers})
        if not results:
            return {"verdict": Verdict.INCONCLUSIVE.value, "why": rule.words}, None
        verdict = Verdict.worst(result.verdict for result in results.values())
        name, worst = next((name, result) for name, result in results.items() if result.verdict is verdict)
        violation = _violation(name, worst) if verdict is Verdict.FAIL and worst.anomalies else None
        return {"verdict": verdict.value, "why": violation["type"] if violation else worst.why}, violation

    def totals(self) -> dict[str, float]:
        """Returns the number of which each of the `counts` is a part, if its checker names one."""
        return {
            words: total
            for name in self._expectations
            for words, statistic in checker_attributes(name).totals.items()
            if (total := number_at(self._check(name).stats, statistic)) is not None
        }

    def excesses(self, rule: Rule) -> dict[str, set[int]]:
        """Returns the invocations that took more money or stock than there was."""
        found: dict[str, set[int]] = {}
        for name in rule.checkers:
            with suppress(HistoryError):
                checker, history = self.facts.checks.prepared(name)
                found |= checker._excesses(history)
        return found

    def harm(self) -> ModelViolation | None:
        """Returns the first violation that a checker with counts has found."""
        results = {name: self._check(name) for name in self._expectations if checker_attributes(name).figures}
        return next((_violation(name, result) for name, result in results.items() if result.anomalies), None)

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


def staleness_of_reads(checks: Checks) -> dict[int, bool] | None:
    """Returns whether each successful read of the load was stale, by its invocation, or None if no checker can tell.

    The final reads are left out, because their number depends on the number of clients.
    """
    name = "stale_reads" if "staleness" in checks.names else "catches_up"
    if name == "catches_up" and not (name in checks.names and checks.result(name).stats.get("load")):
        return None
    try:
        checker, history = checks.prepared(name)
        stale = checker._stale_events(history)
    except HistoryError:
        return None
    answers = client_answers(history)
    load = answers.between(*load_span_ns(checks.history))
    reads = (answers.index[row] for row in load if answers.effect[row] is READ and answers.outcome[row] == Type.OK)
    return None if stale is None else {event: event in stale for event in reads}


def has_stale_read(result: Result) -> bool:
    """Returns whether a comparison would name a stale read as the violation."""
    return bool(result.anomalies) and result.anomalies[0].type == "stale-read"


def _of_last_writes(result: Result) -> Result:
    """A rule about registers asks that their last writes survive, as in `dns`.

    The checker also doubts a write that a read has missed if the next write hides its fate, so that was not the last.
    """
    is_only_doubt = result.model == LOST_WRITES and result.verdict is Verdict.INCONCLUSIVE and "missed" in result.stats
    return replace(result, verdict=Verdict.PASS, why="the last writes survived") if is_only_doubt else result


def _figure(result: Result, path: Sequence[str]) -> Figure:
    """Returns a statistic of a checker. One that could not decide has counted only what is certain."""
    value = number_at(result.stats, *path)
    if value is None or result.verdict is Verdict.INCONCLUSIVE:
        return Figure(value, result.why or "the checker could not decide")
    return Figure(value)


def _before_final_reads(history: History) -> History:
    settle = phase_marks(history).get("settle") or phase_marks(history).get("final")  # the final reads may be repeated
    return history.select(range(bisect_left(history.column("index"), settle.index))) if settle else history


def _violation(model: str, result: Result) -> ModelViolation:
    worst = result.anomalies[0]
    return {"model": model, "type": worst.type, "message": worst.message}


# Decides which of the checkers' numbers are only lower bounds, because the run ended or hid what they measure.

_STALE_SHARE_MAX = 0.8
"""If reads were stale for more of the time between two faults, too few followed to show that they had caught up."""

_OUTAGE = "the target stopped serving"

_DURATIONS = ("recovery_s", "convergence_s", "staleness_ms")
"""They leave out the stalls of the harness, in which the system may have gone on recovering."""


def bounded_fields(measure: Measure, history: History, impact: Impact, *, is_outage: bool) -> RunFigures:
    """Returns the standard measures and the workload's own counts, with `unmeasured` and `lower_bounds`."""
    figures = {name: measure.figure(name) for name in MEASURES}
    counts = measure.counts()
    figures["recovery_s"] = _recovery(figures["recovery_s"], measure, history, is_outage=is_outage)
    figures["convergence_s"] = _convergence(figures["convergence_s"], measure, history, is_outage=is_outage)
    if figures["convergence_s"].certainty is Certainty.LOWER_BOUND:
        figures["staleness_ms"] = figures["staleness_ms"].at_least(figures["convergence_s"].why)
    if figures["staleness_ms"].value == 0 and any(map(has_stale_read, measure.models().values())):
        figures["staleness_ms"] = Figure(None, "a read was stale, but the history does not show by how much")
    if measure.converged() is False:
        for name in ("convergence_s", "staleness_ms"):
            figures[name] = figures[name].at_least("the nodes still disagreed at the end")
    if measure.unstalled.stalls.has_long_one:
        figures |= {name: figures[name].at_least(str(measure.unstalled.stalls)) for name in _DURATIONS}
    if is_outage:
        figures = {name: figure.at_least(_OUTAGE) for name, figure in figures.items()}
        counts = {words: figure.at_least(_OUTAGE) for words, figure in counts.items()}
    return as_fields(figures | _of_impact(impact, measure.facts.why_outage_is_unknown), counts)


def _of_impact(impact: Impact, why_outage_is_unknown: str) -> dict[str, Figure]:
    why = why_outage_is_unknown or "no write was requested"
    outage = Figure(impact.outage_s, why if impact.outage_s is None else "")
    if impact.is_outage_open:
        outage = outage.at_least("the outage lasted until the end of the load")
    if not impact.is_outage_exact:
        outage = outage.at_least("a write that seemed to end it may have been lost")
    unknown = "the target does not report its primary" if impact.failovers is None else ""
    undeclared = "it is unknown which operations write" if impact.acknowledged_writes is None else ""
    return {
        "failovers": Figure(impact.failovers, unknown),
        "outage_s": outage,
        "acknowledged_writes": Figure(impact.acknowledged_writes, undeclared),
    }


def _recovery(finished: Figure, measure: Measure, history: History, *, is_outage: bool) -> Figure:
    """Adds the recoveries that did not finish, which the checker leaves out of its worst case."""
    result = measure.result("recovers")
    if result is None:
        return finished
    unfinished = [heal for heal in result.stats.get("heals", ()) if heal["seconds"] is None]
    waits_s = [_unserved_s(history, round(heal["healed_s"] * 1e9)) for heal in unfinished]
    if is_outage:
        waits_s += result.stats.get("worst_s_by_f", {}).values()
    if any(waits_s):
        return Figure(max(finished.value or 0, *waits_s), "service had not resumed at the next fault or at the end")
    return finished.at_least(result.why) if result.verdict is Verdict.FAIL else finished


def _unserved_s(history: History, healed_ns: int) -> float:
    """Returns the longest time after a heal for which a node is known to have served nothing."""
    answers, next_ns = client_answers(history), _next_fault_ns(history, healed_ns)
    recovered, latest_ns = set(), healed_ns
    for row in answers.between(healed_ns, next_ns):
        if answers.served[row] and (next_ns is None or answers.completed_ns[row] <= next_ns):
            recovered.add(answers.node[row])
        elif answers.node[row] not in recovered:
            latest_ns = answers.invoked_ns[row]
    return round((latest_ns - healed_ns) / 1e9, 6)


def _convergence(seen: Figure, measure: Measure, history: History, *, is_outage: bool) -> Figure:
    if is_outage and seen.value == 0:
        return Figure(None, _OUTAGE)
    result = measure.result("catches_up")
    for heal in result.stats.get("heals", ()) if result else ():
        healed_ns = round(heal["healed_s"] * 1e9)
        watched_ns = (_next_fault_ns(history, healed_ns) or load_end_ns(history)) - healed_ns
        if heal["seconds"] and heal["seconds"] * 1e9 > _STALE_SHARE_MAX * watched_ns:
            return seen.at_least("reads were still stale at the next fault or at the end of the load")
    if seen.value == 0 and measure.figure("staleness_ms").value and _only_final_reads_follow(history):
        return Figure(None, "no fault was healed before the load ended")
    return seen


def _only_final_reads_follow(history: History) -> bool:
    end_ns = load_end_ns(history)
    return all((fault.healed_at_ns or end_ns) >= end_ns for fault in fault_spans(history))


def _next_fault_ns(history: History, after_ns: int) -> int | None:
    begins_ns = (fault.injected_at_ns for fault in fault_spans(history) if fault.status is not Status.SKIPPED)
    return min((begin_ns for begin_ns in begins_ns if begin_ns > after_ns), default=None)


# Measures a store's trade-off between two costs: refused requests and incorrect responses.
#
# A partitioned store can refuse orders, or accept orders at the risk of overselling. The business decides which is
# worse, so both are counted. Refusals are counted in the same way for every workload that describes its operations in
# business terms (`Workload.asks_for`). The workload's checkers count the damage (`Checker.figures`).

Refusals = dict[str, RefusalCounts]
"""Maps each kind of request, such as "orders", to its counts of `asked`, `refused` and `unanswered` requests."""


def count_refusals(workload: Workload, history: History) -> Refusals:
    """Counts the requests that were sent during the load phase and were not served.

    A rejection that reports the store's state, such as "sold out", counts as served. A request without a response is
    indeterminate and is counted as `unanswered`. So is a request that found every client still waiting for a response.
    """
    events = zip(history.column("index"), history.column("process"), strict=True)
    unsent = {index for index, process in events if process >= SPARE_PROCESS}
    found: Refusals = {}
    for noun, answers in _requests_by_noun(workload, history):
        load = answers.between(*load_span_ns(history))
        lacking = [row for row in load if not answers.served[row]]
        refused = sum(answers.outcome[row] == Type.FAIL and answers.index[row] not in unsent for row in lacking)
        found[noun] = {"asked": len(load), "refused": refused, "unanswered": len(lacking) - refused}
    return found


def _requests_by_noun(workload: Workload, history: History) -> Iterator[tuple[str, Answers]]:
    if workload.asks_for:
        for name, noun in workload.asks_for.items():
            flow, _, f = name.rpartition("/")
            yield noun, client_answers(select_flow(history, flow or None)).of(f)
        return
    answers = client_answers(history)
    for noun, is_read in (("writes", False), ("reads", True)):
        yield noun, answers.keeping(bytes((effect is READ) == is_read for effect in answers.effect))


# Decides whether a store stored anything. One that acknowledges writes and drops them keeps most invariants.

NEVER_VISIBLE = "no write ever became visible"


def writes_became_visible(history: History) -> bool | None:
    """Returns True if two reads of a key differ, False if none do despite enough writes in between, or else None."""
    first_read: dict[str | None, Any] = {}
    writes_since_read: Counter[str | None] = Counter()
    unseen_writes = 0
    for op, effect in _served(history):
        written, read = _accesses(op, effect)
        for key, value in read.items():
            if first_read.setdefault(key, value) != value:
                return True
            unseen_writes += writes_since_read.pop(key, 0)
        for key in written:
            writes_since_read.update(seen for seen in {key, None} if seen in first_read)  # None reads all keys
    return False if unseen_writes >= ASKED_MIN else None


def final_reads_differ(history: History) -> bool:
    """Returns whether the last final reads of a key differ between nodes, also those in transactions."""
    final = phase_marks(history).get("final")
    if final is None:
        return False
    values: defaultdict[str | None, dict[str | None, Any]] = defaultdict(dict)
    for op, effect in _served(history):
        if op.index > final.index and effect is READ:
            for key, value in _accesses(op, effect)[1].items():
                values[key][op.node] = repr(value)
    return any(len(set(by_node.values())) > 1 for by_node in values.values())


def _served(history: History) -> Iterator[tuple[Operation, DataEffect]]:
    """Yields the completions of served requests, which include refusals such as "insufficient funds".

    Each comes with the effect of its invocation.
    """
    answers = client_answers(history)
    served = dict(compress(zip(answers.index, answers.effect, strict=True), answers.served))
    indices = history.column("index")
    for row in range(len(history)):
        invocation = history.invocation(row)
        if invocation not in (None, row) and indices[invocation] in served:
            yield history[row], served[indices[invocation]]


def _accesses(op: Operation, effect: DataEffect) -> tuple[list[str | None], dict[str | None, Any]]:
    """Returns the keys that an operation wrote, and the values that it read from other keys."""
    key = None if op.key is None else str(op.key)
    if op.f == TXN and are_steps(op.value):
        written = subject_of(op, effect)[1] if effect is WRITE else []
        reads = [(str(key), value) for action, key, value in op.value if action == "r" and op.type is Type.OK]
        return [*written], {key: value for key, value in reads if key not in written}
    if effect is WRITE:
        return [key], {}
    if effect not in (READ, CONSUME):
        return [], {}
    return [], {key: op.value if op.type is Type.OK else None}
