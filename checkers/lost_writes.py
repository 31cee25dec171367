"""Lost writes: no acknowledged write to a register, append to a list, or transfer between accounts disappears.

A loss needs proof: the final reads of the surviving system lack the write, or a compare-and-set has passed over it. A
stale read during the load is no proof, because a replica or a cache may only lag. If the write that it missed is then
overwritten, nothing shows whether it was lost, and the claim cannot pass.
"""

import json
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, Annotated, Any, ClassVar

from splitbrain.checkers.common.collection import count
from splitbrain.checkers.common.findings import at
from splitbrain.checkers.common.values import json_text
from splitbrain.checkers.losses import transactions
from splitbrain.checkers.losses.bound import PARTLY_SEEN, LossBound, bounded, may_yet_be_lost
from splitbrain.checkers.losses.elements import LISTS, Elements
from splitbrain.checkers.losses.lag import JudgesEveryNode
from splitbrain.checkers.losses.registers import Registers
from splitbrain.checkers.losses.vanished import VanishedElements
from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.basics.options import ANY, COUNT, Takes, declared, is_whole, one_of
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.checker import Anomaly, Budget, Checker, Loss, Result
from splitbrain.harness.impact.losses import LOST_WRITES, of_survivors

if TYPE_CHECKING:
    from splitbrain.harness.contracts.workload import Workload
    from splitbrain.harness.history.history import History
    from splitbrain.harness.impact.losses import MissedWrite

WITNESSES_MAX = 20
"""Maximum number of lost writes listed per key. The statistics also count unlisted writes."""

_MODEL = one_of("register", "list-append", "rw-register", "bank")


class LostWrites(JudgesEveryNode):
    """Lost writes: no acknowledged write disappears, or at most a given number.

    Args:
        max: number of acknowledged writes that may be lost.
        initial: value of every register, or balance of every account, before the first write.
        model: `register`; `list-append` or `rw-register` for transactions; or `bank`. The workload sets it.
    """

    judges_final_reads = True
    unseen_writes = PARTLY_SEEN
    measures: ClassVar[Mapping[str, Sequence[str]]] = {"lost_writes": ("lost",)}

    @declared("lost-writes")
    def __init__(
        self,
        *,
        max: Annotated[int, Takes(COUNT)] = 0,
        initial: Annotated[Any, Takes(ANY)] = None,
        model: Annotated[str, Takes(_MODEL)] = "register",
    ) -> None:
        if model == "bank" and not is_whole(initial):
            raise UsageError(f"lost-writes: initial must be the opening balance of each account, not {initial!r:.80}")
        self.model = model
        self.max = max
        self.initial = json_text("lost-writes", initial)
        # Without final reads, only a compare-and-set shows the loss of a register's write, which no event can undo.
        self.provisional_anomalies = () if model == "register" else None

    def _for_workload(self, workload: Workload) -> Checker:
        return self if LOST_WRITES in workload.expectations else LossBound(self.max, workload)

    def _suspector(self, workload: Workload) -> VanishedElements | None:
        return VanishedElements() if workload.name == "set" and not self.max else None

    def check(self, history: History, *, budget: Budget) -> Result:
        """Counts lost writes. `stats` has `lost`, `acknowledged`, `keys`, `keys_failed` and `keys_undecided`.

        A key is undecided if a compare-and-set or a final read saw a value that was written to the key twice, or never.
        In that case, `lost` is only a lower bound. The result is inconclusive, unless this lower bound already exceeds
        `max`. So it is if all final reads of a key have failed, or if the writes that reads have missed, and that
        nothing has returned since, would exceed `max`. `stats` then counts them as `missed`.

        The check takes near-linear time and ignores the budget. Raises `HistoryError` if the history does not fit the
        model.
        """
        history = of_survivors(history)
        if self.model == "list-append":
            return self._of_lists(history)
        if self.model == "register":
            return self._of_registers(self._registers(history))
        return bounded(self._losses(history, budget), history, self.max)

    def _losses(self, history: History, budget: Budget) -> Loss:
        if self.model == "list-append":
            return Elements(history, LISTS).loss()
        if self.model == "rw-register":
            return transactions.of_registers(history, self.initial)
        if self.model == "bank":
            return transactions.of_accounts(history, json.loads(self.initial))
        registers = self._registers(history)
        if not registers.lost and (registers.doubt or registers.unread or not registers.acknowledged):
            return Loss(None, self._of_registers(registers).why)
        return registers.loss()

    def _registers(self, history: History) -> Registers:
        return Registers(history, self.initial)

    def _of_registers(self, registers: Registers) -> Result:
        lost, acknowledged = len(registers.lost), registers.acknowledged
        of_keys: Counter[str | None] = Counter()
        anomalies = []
        for _, proof in registers.lost:
            of_keys[proof.key] += 1
            if of_keys[proof.key] <= WITNESSES_MAX:
                anomalies.append(proof)
        stats = {
            "lost": lost,
            "acknowledged": acknowledged,
            "keys": len(registers.keys),
            "keys_failed": len(of_keys),
            "keys_undecided": sum(bool(key["unsure"] or key["unwritten"]) for key in registers.keys),
            PARTLY_SEEN: registers.partly_seen,
        }
        if acknowledged and lost <= self.max and registers.doubt:
            why = f"{registers.doubt}; {lost:,} of {acknowledged:,} acknowledged writes were certainly lost"
            return Result(Verdict.INCONCLUSIVE, "lost_writes", anomalies, stats, why)
        result = self._result(anomalies, stats, registers.unread)
        if result.verdict is Verdict.PASS and lost + len(missed := registers.undecided()) > self.max:
            stats["missed"] = len(missed)
            return replace(result, verdict=Verdict.INCONCLUSIVE, stats=stats, why=_stale_or_lost(missed, lost))
        return result

    def _of_lists(self, history: History) -> Result:
        found = Elements(history, LISTS)
        lost: Counter[str] = Counter()
        anomalies = []
        for element in found.lost:
            lost[element.key] += 1
            if lost[element.key] <= WITNESSES_MAX:
                anomalies.append(found.anomaly(element))
        stats = {
            "lost": len(found.lost),
            "acknowledged": len(found.acknowledged),
            "keys": len(found.keys),
            "keys_failed": len(lost),
            "keys_undecided": 0,
            PARTLY_SEEN: 0 if self._may_lag(history) else found.partly_seen,
        }
        return self._result(anomalies, stats, found.unread)

    def _result(self, anomalies: Sequence[Anomaly], stats: dict[str, int], unread: Sequence[str]) -> Result:
        lost, acknowledged = stats["lost"], stats["acknowledged"]
        if lost > self.max:
            why = f"{lost:,} of {acknowledged:,} acknowledged writes were lost; {anomalies[0].message}"
            return Result(Verdict.FAIL, "lost_writes", anomalies, stats, why)
        if lost + stats[PARTLY_SEEN] > self.max:
            return Result(Verdict.INCONCLUSIVE, "lost_writes", anomalies, stats, may_yet_be_lost(stats[PARTLY_SEEN]))
        if acknowledged == 0:
            return Result(Verdict.INCONCLUSIVE, "lost_writes", (), stats, "no write was acknowledged")
        if unread:
            why = f"no final read of {count(len(unread), 'key')} was answered, such as {unread[0]}"
            return Result(Verdict.INCONCLUSIVE, "lost_writes", anomalies, stats | {"keys_undecided": len(unread)}, why)
        if lost:
            why = f"{lost:,} of {acknowledged:,} acknowledged writes were lost, {self.max:,} are allowed"
        elif self.model == "register":
            visible = "the last write" if stats["keys"] == 1 else f"the last write to each of {stats['keys']:,} keys"
            why = f"no loss among {acknowledged:,} acknowledged writes is proven; final reads show only {visible}"
        else:
            why = f"none of {acknowledged:,} acknowledged writes was lost"
        return Result(Verdict.PASS, "lost_writes", anomalies, stats, why)


def _stale_or_lost(missed: Sequence[MissedWrite], lost: int) -> str:
    write, read = missed[0]
    of_key = "" if write.key is None else f" of key {write.key}"
    example = f"a read{of_key} returned the older value {json.dumps(read.value)} at {at(read.time)}"
    proven = f", besides the {lost:,} proven lost" if lost else ""
    return (
        f"reads missed {count(len(missed), 'acknowledged write')}{proven} ({example}), and the history does not show "
        "whether the reads were stale or the writes lost, because no final read came before the next write; "
        "for a load that leaves such keys alone, put this claim in the plan's `expect` and remove `keys` from its "
        "workload, or use the workload `set`"
    )
