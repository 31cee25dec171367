"""The claim `lost_writes` for a workload whose losses another checker finds, such as `set` or `queue`."""

from dataclasses import dataclass
from typing import TYPE_CHECKING

from splitbrain.checkers.common.collection import count
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.checker import Budget, Checker, Loss, Result
from splitbrain.harness.impact.losses import LOST_WRITES, loss_of
from splitbrain.harness.impact.writes import writes_of
from splitbrain.harness.verdicts.judge import Checks

if TYPE_CHECKING:
    from splitbrain.harness.contracts.workload import Workload
    from splitbrain.harness.history.history import History

PARTLY_SEEN = "partly_seen"
"""The statistic that counts the writes which only some copies have. They may yet spread, or be discarded."""


def may_yet_be_lost(partly_seen: int) -> str:
    return f"{count(partly_seen, 'write')} reached only some of the copies, and may yet be lost"


@dataclass(frozen=True, slots=True)
class LossBound(Checker):
    max: int
    workload: Workload

    judges_final_reads = True

    def check(self, history: History, *, budget: Budget) -> Result:
        """Counts lost writes as a run's impact does."""
        return bounded(loss_of(Checks(history, self.workload, budget)), history, self.max)


def bounded(loss: Loss, history: History, allowed: int) -> Result:
    """Judges the loss of a history. `stats` has `lost`, `acknowledged` and `partly_seen`."""
    acknowledged = sum(write.steps for write in writes_of(history) if write.is_acknowledged)
    stats = {"lost": loss.count or 0, "acknowledged": acknowledged, PARTLY_SEEN: loss.partly_seen}
    if loss.count is None:
        return Result(Verdict.INCONCLUSIVE, LOST_WRITES, (), stats, loss.why)
    anomalies = [loss.example] if loss.example else []
    writes = f"{acknowledged:,} acknowledged writes"
    found = f"{'' if loss.is_exact else 'at least '}{loss.count:,} of {writes} were lost"
    if loss.count > allowed:
        why = "; ".join([found, *(anomaly.message for anomaly in anomalies)])
        return Result(Verdict.FAIL, LOST_WRITES, anomalies, stats, why)
    if loss.count + loss.partly_seen > allowed:
        return Result(Verdict.INCONCLUSIVE, LOST_WRITES, anomalies, stats, may_yet_be_lost(loss.partly_seen))
    if loss.count:
        return Result(Verdict.PASS, LOST_WRITES, anomalies, stats, f"{found}, {allowed:,} are allowed")
    why = f"none of {writes} was lost" if loss.is_exact else f"no loss among {writes} is proven, but {loss.why}"
    return Result(Verdict.PASS, LOST_WRITES, (), stats, why)
