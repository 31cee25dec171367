# mypy: disallow-any-explicit
"""The acknowledged writes that a run lost, as far as the checkers of its workload can tell.

A write is lost if the surviving system lacks it in the end: the last primary, or every replica of a system without one
(see `survivors`). Any other write that some copies lack is a disagreement of the replicas.
"""

from __future__ import annotations

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Protocol, runtime_checkable

from splitbrain.harness.contracts import plugins
from splitbrain.harness.contracts.checker import Anomaly, Budget, Result
from splitbrain.harness.contracts.errors import HistoryError
from splitbrain.harness.contracts.faults import FaultSpan, Status, phases, spans
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.judging import flows
from splitbrain.harness.judging._impact.checks import Checks, statistic_of
from splitbrain.harness.judging._impact.survivors import has_successor_answered, of_survivors, recorded_rivals
from splitbrain.harness.judging._impact.writes import Write
from splitbrain.harness.judging._pass_rule import unfinished

if TYPE_CHECKING:
    from splitbrain.harness.contracts.history import History
    from splitbrain.harness.contracts.workload import Workload

LOST_WRITES = "lost_writes"
"""The name of the standard measure, and of the checker that bounds it."""

OVERWRITTEN = "a later write to a register can hide a lost one"


@dataclass(frozen=True, slots=True)
class Loss:
    """The lost writes of a history.

    Attributes:
        count: Their number, or None if it was not measured.
        why: The reason why there is no count, or why more may have been lost. Empty if the count is exact.
        events: The indices of their invocations, as far as they are known.
        example: The proof of one loss.
        may_be_late: Whether nothing but a wait can show that the missing writes will not appear yet.
        partly_seen: The number of further writes that some copies have, and others lack.
    """

    count: int | None
    why: str = ""
    events: frozenset[int] = frozenset()
    example: Anomaly | None = None
    may_be_late: bool = False
    partly_seen: int = 0

    @property
    def is_exact(self) -> bool:
        return self.count is not None and not self.why


@runtime_checkable
class _FindsLosses(Protocol):
    """A checker that finds every lost write. Of any other that measures losses, only the result is known."""

    def _losses(self, history: History, budget: Budget) -> Loss: ...


def loss_checkers(workload: Workload) -> list[str]:
    """Returns the checker that measures the losses of each flow of a workload."""
    installed = plugins.names("checkers")
    of_flows: dict[object, str] = {}
    for name in workload.expectations:
        if name not in installed:
            continue
        if isinstance(plugins.load("checkers", name), _FindsLosses) or statistic_of(name, LOST_WRITES):
            of_flows.setdefault(workload.checker_options(name).get(flows.OPTION), name)
    return list(of_flows.values())


def loss_of(checks: Checks) -> Loss:
    """Adds up the losses of all flows."""
    names = loss_checkers(checks.workload)
    if not names:
        return Loss(None, f"no checker of the workload {checks.workload.name} measures it")
    if checks.is_cut_off and not unfinished.has_final_reads(checks.history):
        return Loss(None, unfinished.UNSETTLED)
    total = _total([_found_by(name, checks) for name in names])
    if total.count == 0 and "final" not in phases(checks.history):
        return Loss(None, "the run ended before its final reads")
    if total.count is None and recorded_rivals(checks.history):
        return Loss(None, "the final reads are not known to have reached the primary that took over")
    return replace(total, may_be_late=False) if total.may_be_late and has_successor_answered(checks.history) else total


def duration_s(history: History, writes: Sequence[Write], loss: Loss) -> float | None:
    """Returns the longest time from the first to the last acknowledgement of the lost writes nearest to one fault.

    It is None unless writes were lost, and each of them is known.
    """
    lost = [write for write in writes if write.event in loss.events] if loss.count else []
    if not lost or sum(write.steps for write in lost) < (loss.count or 0):
        return None
    faults = [fault for fault in spans(history) if fault.status is not Status.SKIPPED]
    by_fault = defaultdict(list)
    for time_ns in (write.completed_ns or write.invoked_ns for write in lost):
        by_fault[_nearest(faults, time_ns)].append(time_ns)
    return round(max(max(times_ns) - min(times_ns) for times_ns in by_fault.values()) / 1e9, 6)


def _nearest(faults: Sequence[FaultSpan], time_ns: int) -> str:
    distances = [(max(fault.injected_at_ns - time_ns, time_ns - fault.end_ns, 0), fault.id) for fault in faults]
    return min(distances)[1] if distances else ""


def reported(history: History, result: Result, statistic: Sequence[str]) -> Loss:
    """Returns the loss that a checker's result reports. A check without a verdict has counted only certain losses."""
    count: object = result.stats
    for key in statistic:
        count = count.get(key) if isinstance(count, Mapping) else None
    is_decided = result.verdict in (Verdict.PASS, Verdict.FAIL)
    doubt = result.why or "the checker could not decide"
    if not isinstance(count, int | float) or not (count or is_decided):
        return Loss(None, doubt)
    proofs = [anomaly for anomaly in result.anomalies if anomaly.type.startswith("lost")] if count else []
    events = frozenset(event for proof in proofs if (event := first_completed(history, proof.ops)) is not None)
    return Loss(int(count), "" if is_decided else doubt, events, next(iter(proofs), None))


def first_completed(history: History, events: Sequence[int]) -> int | None:
    """Returns the index of the invocation that completed first. In the proof of a loss, that is the write."""
    indices = history.column("index")
    rows = [row for event in events if (row := bisect_left(indices, event)) < len(history)]
    invocations = {row if (invoked := history.invocation(row)) is None else invoked for row in rows}
    completed = [(end, row) for row in invocations if (end := history.completion(row)) is not None]
    return indices[min(completed)[1]] if completed else None


def _found_by(name: str, checks: Checks) -> Loss:
    checker, whole = checks.prepared(name)
    history = of_survivors(whole)
    try:
        if isinstance(checker, _FindsLosses):
            return checker._losses(history, checks.budget)
        result = checks.result(name) if history is whole else checker.check(history, budget=checks.budget)
    except HistoryError as problem:
        return Loss(None, str(problem))
    return reported(history, result, statistic_of(name, LOST_WRITES) or ())


def _total(parts: Sequence[Loss]) -> Loss:
    counts = [part.count for part in parts if part.count is not None]
    is_measured = any(counts) or len(counts) == len(parts)
    lossy = [part for part in parts if part.count]
    doubts = [part.why for part in parts if part.count is None] + [part.why for part in parts if part.why]
    return Loss(
        sum(counts) if is_measured else None,
        next(iter(doubts), ""),
        frozenset(event for part in parts for event in part.events),
        next((part.example for part in lossy), None),
        bool(lossy) and all(part.may_be_late for part in lossy),
        sum(part.partly_seen for part in parts),
    )
