"""What a run proves if a quota, a budget, an interrupt or an error has cut it off: only what no time could undo.

The history alone shows that a run was cut off, so the cause does not matter, and a later check gives the same verdict.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from splitbrain.harness.contracts.checker import Budget, Checker, Result
from splitbrain.harness.contracts.claims import TIMED
from splitbrain.harness.contracts.faults import nemesis_ops, phases
from splitbrain.harness.contracts.observations import WORKS_AGAIN
from splitbrain.harness.contracts.operation import PHASE, REPLICAS
from splitbrain.harness.contracts.optional_attributes import OfChecker
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.judging._pass_rule import extra_reads

if TYPE_CHECKING:
    from splitbrain.harness.contracts.history import History

PROBES = "probes"
"""The name (`f`) of the operation that starts the probes after the final reads."""

UNSETTLED = "the run ended before the system had had its time to settle"


def is_cut_off(history: History) -> bool:
    marks = phases(history)
    return "load" in marks and "end" not in marks


def has_final_reads(history: History) -> bool:
    """Returns whether a run that was cut off had gone on to a later step, so that no read was to be repeated."""
    steps = [op.f for op in nemesis_ops(history) if op.f in (REPLICAS, extra_reads.START, PROBES)]
    return bool(steps) and steps[-1] != extra_reads.START


@dataclass(frozen=True, slots=True)
class CutOff:
    """The checker `name`, for the history of a run that was cut off."""

    name: str
    checker: Checker

    def check(self, history: History, *, budget: Budget) -> Result:
        traits = OfChecker(self.checker)
        is_timed = self.name.replace("_", "-") in (*TIMED, WORKS_AGAIN)
        if is_timed and not traits.judges_final_reads:  # the last requests had no chance to be answered
            result = self.checker.check(history, budget=budget)
            return replace(_lasting(result, traits), stats=result.stats) if result.verdict is Verdict.FAIL else result
        if (traits.judges_final_reads or traits.unseen_writes) and not has_final_reads(history):
            result = self.checker.check(_without_final_phase(history), budget=budget)
            return result if result.verdict is Verdict.ERROR else _lasting(result, traits)
        return self.checker.check(history, budget=budget)


def _lasting(result: Result, traits: OfChecker) -> Result:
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
