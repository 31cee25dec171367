"""Isolation checking of transactions that write and read registers.

A read shows which write it saw, but does not show the order of the writes to the key. For the levels in
`checkers.levels.DECIDED`, the checker therefore searches for a valid order of all transactions as well as for cycles.
The history passes if such an order exists, and fails otherwise. At other levels, the assumptions `writes_follow_reads`,
`sequential_keys` and `linearizable_keys` expose additional anomalies.
"""

import time
from collections.abc import Callable
from dataclasses import replace
from typing import TYPE_CHECKING, Annotated, Any

from splitbrain.checkers.common.core_results import refusal
from splitbrain.checkers.common.prefixes import PrefixStream
from splitbrain.checkers.common.values import json_text
from splitbrain.checkers.last_writes import dirty_writes
from splitbrain.checkers.levels import UNSEEN_OF_REGISTERS, deciding
from splitbrain.checkers.transactions import LEVEL, answer, final, level_of
from splitbrain.harness import native
from splitbrain.harness.basics.options import ANY, FLAG, Takes, declared
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.checker import Budget, Checker, Result
from splitbrain.harness.verdicts import judge

if TYPE_CHECKING:
    from splitbrain.harness.history.history import History


class RwRegister(Checker):
    """Isolation of read-write register transactions: the history satisfies the given isolation level.

    The values written to a key must be unique.

    Args:
        level: isolation level, such as `serializable`.
        initial: initial contents: a map of keys to values, or one value for all keys.
        writes_follow_reads: whether to assume that a transaction that reads and writes a key overwrites what it read.
        sequential_keys: whether to assume that each individual key is sequentially consistent.
        linearizable_keys: whether to assume that each individual key is linearizable.
        final_reads: whether to assume that the reads at the end of a run show which write of each key was the last.
    """

    @declared("rw-register")
    def __init__(
        self,
        *,
        level: Annotated[str, Takes(LEVEL)] = "strict-serializable",
        initial: Annotated[Any, Takes(ANY)] = None,
        writes_follow_reads: Annotated[bool, Takes(FLAG)] = False,
        sequential_keys: Annotated[bool, Takes(FLAG)] = False,
        linearizable_keys: Annotated[bool, Takes(FLAG)] = False,
        final_reads: Annotated[bool, Takes(FLAG)] = False,
    ) -> None:
        self.level = level_of("rw-register", level)
        self.initial = json_text("rw-register", initial)
        self.writes_follow_reads = writes_follow_reads
        self.sequential_keys = sequential_keys
        self.linearizable_keys = linearizable_keys
        self.final_reads = final_reads

    def check(self, history: History, *, budget: Budget) -> Result:
        """Checks the requested isolation level, and counts the provable anomalies of all levels.

        `transactions.answer` documents `stats`.

        Raises `HistoryError` if the history is malformed or is not a register history.
        """
        began = time.monotonic()
        decide, order = deciding(self.level) or (None, "values")
        try:
            report = native.check_rw_register(
                history.core,
                writes_follow_reads=self.writes_follow_reads,
                sequential_keys=self.sequential_keys,
                linearizable_keys=self.linearizable_keys,
                decide=decide,
                order=order,
                initial=self.initial,
                seconds=budget.seconds,
                memory_bytes=budget.memory_bytes,
            )
        except native.MalformedHistory as malformed:
            raise refusal(malformed) from None
        seconds = time.monotonic() - began
        result = answer(report, model="rw-register", level=self.level, seconds=seconds, unseen=UNSEEN_OF_REGISTERS)
        is_final = self.final_reads and not judge.is_cut_off(history)
        if is_final and result.verdict is Verdict.PASS and (found := dirty_writes(history)):
            why = f"not {self.level}: dirty writes (G0), as the final reads show"
            return replace(result, verdict=Verdict.FAIL, anomalies=[found], why=why)
        return result

    def stream(self, so_far: Callable[[], History]) -> PrefixStream | None:
        """Returns an incremental checker for a live run.

        Returns None if this isolation level has no anomaly that can be reported before the run ends.
        """
        kinds = final(self.level)
        return PrefixStream(self, kinds, so_far) if kinds else None
