"""A set with concurrent reads: every acknowledged element becomes visible, and none is lost.

The operations are those of `set-final`, with reads throughout the run:

    {process 0, invoke, add, 7}   {process 0, ok, add, 7}       known from here on
    {process 1, invoke, read}     {process 1, ok, read, []}     stale: it misses 7
    {process 1, invoke, read}     {process 1, ok, read, [7]}    7 is stable

An element is *known* once its add is acknowledged or a read returns it. Consider the last read that lacks an element.
If that read was invoked after the element became known, the element is either *stale* or *lost*. The element is stale
if it appears in a read that was invoked later, and lost otherwise, as in Jepsen. An element that was read and is not
lost is *stable*. The remaining elements are *never read*.

A run waits for slow nodes, so a known element is also lost if any of its final reads lacks it, whatever their order.
That rule does not apply to a history without such a wait (see `checkers.losses.lag`).
"""

from bisect import bisect_left
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, Annotated, Any, ClassVar

from splitbrain.checkers.common.collection import ANOMALIES_MAX, CollectionChecker
from splitbrain.checkers.common.prefixes import PrefixStream
from splitbrain.checkers.losses.bound import PARTLY_SEEN
from splitbrain.checkers.losses.copies import with_serving_copies
from splitbrain.checkers.losses.elements import Elements, collection
from splitbrain.checkers.losses.holes import Hole, Holes
from splitbrain.checkers.losses.lag import JudgesEveryNode
from splitbrain.checkers.losses.vanished import VanishedElements
from splitbrain.harness import native
from splitbrain.harness.basics.options import FLAG, Takes, declared
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.checker import Budget, Loss, Result
from splitbrain.harness.history.faults import Status, fault_spans
from splitbrain.harness.verdicts.failovers import without_former_members

if TYPE_CHECKING:
    from splitbrain.harness.contracts.workload import Workload
    from splitbrain.harness.history.history import History

KINDS = ("lost", "duplicate", "unexpected", "stale-read")


class SetFull(CollectionChecker, JudgesEveryNode):
    """A set with concurrent reads: every acknowledged element becomes visible, and none is lost.

    Duplicates, and elements that were never added, are also violations.

    Args:
        linearizable: whether a read that misses an element known before the read began is also a violation.
        before_faults: whether only the operations before the first fault are judged.
    """

    judges_final_reads = True
    unseen_writes = PARTLY_SEEN
    name: ClassVar[str] = "set-full"
    kinds: ClassVar[tuple[str, ...]] = KINDS
    measures: ClassVar[Mapping[str, Sequence[str]]] = {
        "lost_writes": ("lost",),
        "staleness_ms": ("stable_latency_ms", "1"),
    }

    @declared("set-full")
    def __init__(
        self, *, linearizable: Annotated[bool, Takes(FLAG)] = False, before_faults: Annotated[bool, Takes(FLAG)] = False
    ) -> None:
        self.linearizable = linearizable
        self.before_faults = before_faults
        self.provisional_anomalies = () if linearizable else ("lost",)  # a late element would be a stale read

    def check(self, history: History, *, budget: Budget) -> Result:
        """Checks the history. Raises `HistoryError` if it is malformed. See `report` for `stats`."""
        faults = (
            [fault for fault in fault_spans(history) if fault.status is not Status.SKIPPED]
            if self.before_faults
            else []
        )
        if not faults:
            return with_serving_copies(super().check(history, budget=budget), history, budget)
        first_ns = min(fault.injected_at_ns for fault in faults)
        result = super().check(history.select(range(bisect_left(history.column("time"), first_ns))), budget=budget)
        if result.verdict not in (Verdict.PASS, Verdict.INCONCLUSIVE):
            return replace(result, why=f"before the first fault: {result.why}")
        unjudged = "the writes that faults lose are not judged: use `--expect set-full` for those"
        if not result.stats.get("stable"):  # the prefix has no final reads, so it need not cover every set
            why = f"before the first fault, too little was read to show a loss: begin the faults later; {unjudged}"
            return Result(Verdict.INCONCLUSIVE, self.name, why=why)
        why = f"before the first fault, {_stable(result.stats)}; {unjudged}"
        return Result(Verdict.PASS, self.name, (), {}, why)  # the counts would be mistaken for those of the whole run

    def stream(self, so_far: Callable[[], History]) -> PrefixStream | None:
        """Returns an incremental checker for a live run, or None if a missing element may merely be late."""
        return PrefixStream(self, KINDS, so_far) if self.linearizable else None

    def _suspector(self, workload: Workload) -> VanishedElements | None:
        return None if self.before_faults else VanishedElements()

    def _losses(self, history: History, budget: Budget) -> Loss:
        return Elements(history, collection("add")).loss()

    def report(self, history: History) -> native.CollectionReport:
        """Checks the visibility of every element.

        `stats` has `attempted`, `acknowledged`, `stable`, `stale`, `never_read`, `reads` and a count per anomaly kind.
        Two latencies are measured from the time at which an element becomes known. `stable_latency_ms` ends at the last
        read that lacks the element, and `lost_latency_ms` ends at the last read that contains the element. Both
        latencies are given as quantiles, keyed by `"0"`, `"0.5"`, `"0.95"`, `"0.99"` and `"1"`. `worst_stale` lists up
        to 8 of the stalest elements. `partly_seen`, if present, counts the elements on which the final reads differ.

        An element is stable if it was read and was not lost. The result is inconclusive if no element is stable. Raises
        `HistoryError`.
        """
        history = without_former_members(history)
        report = native.check_set_full(history.core, linearizable=self.linearizable)
        if self._may_lag(history):
            return report
        holes = Holes(history)
        if holes.partly_seen:
            report["counts"][PARTLY_SEEN] = holes.partly_seen
            _name_nodes(holes.last_nodes, report)
        if lost := list(holes.proven()):
            _count_as_lost(lost, report)
        return report

    def passed(self, stats: Mapping[str, Any]) -> str:
        return f"{_stable(stats)}, none was lost"


def _name_nodes(last_nodes: Mapping[str | None, str | None], report: native.CollectionReport) -> None:
    """Says on which node an element was lost. The core names only the process of the last read."""
    for place, (kind, key, message, events) in enumerate(report["findings"]):
        if kind == "lost" and (node := last_nodes.get(key)):
            report["findings"][place] = kind, key, f"{node} lacks an element. {message}", events


def _count_as_lost(holes: Sequence[Hole], report: native.CollectionReport) -> None:
    """Corrects a report in which the holes count as stale."""
    counts, found = report["counts"], report["found"]
    for name in ("stable", "stale"):
        counts[name] -= len(holes)
    found["lost"] = found.get("lost", 0) + len(holes)
    if found.pop("stale-read", 0) and counts["stale"]:
        found["stale-read"] = counts["stale"]
    lacking = {hole.lacking[0].index for hole in holes}
    report["findings"] = [
        (kind, key, message, events)
        for kind, key, message, events in report["findings"]
        if kind != "stale-read" or lacking.isdisjoint(events)
    ]
    report["findings"] += [("lost", hole.key, hole.message, hole.events) for hole in holes[:ANOMALIES_MAX]]


def _stable(stats: Mapping[str, Any]) -> str:
    stale = stats.get("stale", 0)
    lags = stats["stable_latency_ms"]
    late = f", {stale:,} of them late by up to {lags['1']:,g} ms (median {lags['0.5']:,g} ms)" if stale else ""
    stable = f"{stats['stable']:,} of {stats['attempted']:,} elements are stable{late}"
    return f"{stable}, {stats.get('never_read', 0):,} were never read"
