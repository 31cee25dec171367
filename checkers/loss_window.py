"""A loss window: a fault loses at most the writes of the last few seconds.

Stores that sync or replicate in the background make this promise. The writes within the window of a fault are treated
as indeterminate, and the workload's own checker of lost writes then judges the history. A fault does not excuse the
writes that outlived it (`checkers.liveness.excused_writes`). A run passes only if a fault met a write that it does not
excuse. A run without faults can therefore fail, but cannot pass.

    {ok, add, 7} at 1 s   {ok, add, 8} at 4.5 s   a power loss at 5 s   {ok, read, []}    with 1 s, only 7 is lost
"""

from collections.abc import Collection
from copy import copy
from dataclasses import replace
from typing import Annotated, Self

from splitbrain.checkers.common.collection import count
from splitbrain.checkers.liveness.excused_writes import AcknowledgedWrites
from splitbrain.checkers.liveness.interference import is_mild
from splitbrain.harness.basics import plugins
from splitbrain.harness.basics.options import DURATION, Takes, declared, one_of
from splitbrain.harness.basics.units import duration_s, format_duration
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.checker import Budget, Checker, Result
from splitbrain.harness.contracts.protocol import EXCUSES_WRITES
from splitbrain.harness.contracts.workload import FINAL_CHECKERS, LOSS_WINDOW
from splitbrain.harness.history.faults import Status, fault_spans
from splitbrain.harness.history.history import History
from splitbrain.harness.history.operation import Type
from splitbrain.harness.native import Recorder

_UNTRACEABLE = ("counter-final", "total-queue")
"""The checkers of workloads whose reads do not show whether a given write is present."""


class LossWindow(Checker):
    """A loss window: a fault loses at most the writes of the last few seconds.

    Args:
        max: how long before a fault, or into one that stops no node, a lost write may have been acknowledged.
        of: the checker that finds lost writes. A workload sets it.
    """

    judges_final_reads = True

    @declared(LOSS_WINDOW)
    def __init__(
        self,
        *,
        max: Annotated[float | str, Takes(DURATION)] = "1s",
        of: Annotated[str, Takes(one_of(*FINAL_CHECKERS))] = "set-final",
    ) -> None:
        self._window_s = duration_s(max)
        self._is_traceable = of not in _UNTRACEABLE
        self._are_registers = of == "lost_writes"
        options = {"redelivery": True} if of == "total-queue" else {}  # a fault may also undo a dequeue
        self._checker = plugins.adapted(plugins.load("checkers", of)(**options), Checker)
        self.provisional_anomalies = self._checker.provisional_anomalies

    def _excusing_lag(self) -> Self:
        lenient = copy(self)
        lenient._checker = self._checker._excusing_lag()
        return lenient

    def check(self, history: History, *, budget: Budget) -> Result:
        """Checks the writes outside the windows. `stats` has `inside_window`, and those of the checker `of`.

        In a pass, `tested` counts the writes that a fault could have taken, although it was not allowed to.
        """
        faults = [fault for fault in fault_spans(history) if fault.status is not Status.SKIPPED]
        writes = AcknowledgedWrites(history, is_traceable=self._is_traceable, are_registers=self._are_registers)
        window_ns = round(self._window_s * 1e9)
        inside = writes.excused(faults, window_ns)
        result = self._check(history, inside, budget)
        if result.verdict is Verdict.FAIL or "missed" in result.stats:
            return result
        severe = [fault for fault in faults if not is_mild(fault)]
        if not (tested := writes.count_tested(severe or faults, inside)):
            return replace(result, verdict=Verdict.INCONCLUSIVE, why=self._why_untested(has_faults=bool(faults)))
        if result.verdict is not Verdict.PASS:
            return result
        mild = sorted({fault.family for fault in faults if is_mild(fault)})
        if mild and self._check(history, writes.excused(severe, window_ns), budget).verdict is Verdict.FAIL:
            why = f"only {', '.join(mild)} faults excuse a loss, and the reads do not show which fault caused it"
            return replace(result, verdict=Verdict.INCONCLUSIVE, why=f"{why}; test the faults separately")
        why = f"{count(tested, 'protected write')} outlasted a fault; {result.why}"
        return replace(result, stats={**result.stats, "tested": tested}, why=why)

    def _why_untested(self, *, has_faults: bool) -> str:
        if not has_faults:
            return "the window was not tested, because the run had no fault: add one, such as `kill`"
        window = format_duration(self._window_s)
        hidden = ", and not overwritten later" if self._are_registers else ""
        return (
            f"no fault met a stored write that was older than the window of {window}{hidden}: "
            f"let the load run for longer than {window} before the first fault, as with the plan's `warm_up`"
        )

    def _check(self, history: History, inside: Collection[int], budget: Budget) -> Result:
        result = self._checker.check(_with_indeterminate(history, inside), budget=budget)
        indices = history.column("index")
        details = {EXCUSES_WRITES: True} if inside else {}
        anomalies = [
            replace(one, ops=tuple(indices[row] for row in one.ops), details={**one.details, **details})
            for one in result.anomalies
        ]
        excused = f"{count(len(inside), 'write')} within {format_duration(self._window_s)} of a fault"
        stats = {**result.stats, "inside_window": len(inside)}
        why = f"apart from {excused}: {result.why}" if inside else result.why
        return Result(result.verdict, LOSS_WINDOW, anomalies, stats, why)


def _with_indeterminate(history: History, invocations: Collection[int]) -> History:
    """Returns a copy in which the operations with these rows are indeterminate. Each gets a process of its own."""
    recorder, unused = Recorder(), max(history.column("process"), default=0) + 1
    for row, op in enumerate(history):
        process = op.process or 0
        if op.type is Type.INVOKE:
            recorder.invoke(op.time, unused + row if row in invocations else process, op.f, op.key, op.value, op.node)
        elif (invoked := history.invocation(row)) is None:
            recorder.event(op.time, process, op.type, op.f, op.key, op.value, op.node)
        else:
            recorder.complete(invoked, op.time, Type.INFO if invoked in invocations else op.type, op.value, op.error)
    return History(recorder.history())
