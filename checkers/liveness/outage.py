"""A bound on the outage of writes (see `harness.impact.outage`)."""

from collections.abc import Sequence
from typing import TYPE_CHECKING, Annotated

from splitbrain.harness.basics.options import DURATION, Takes, declared
from splitbrain.harness.basics.units import duration_s, format_duration
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.checker import Budget, Loss, Result
from splitbrain.harness.history.events import PROBE, markers
from splitbrain.harness.history.faults import load_end_ns
from splitbrain.harness.history.operation import WRITE
from splitbrain.harness.impact.figures import affected_in_words, seconds_in_words
from splitbrain.harness.impact.losses import loss_of
from splitbrain.harness.impact.outage import OUTAGE, Outage, longest_outage, outages, why_unmeasurable
from splitbrain.harness.impact.writes import Write, writes_of
from splitbrain.harness.verdicts.attempts import TXN, Attempt, Reply, is_unconditional, of_probe
from splitbrain.harness.verdicts.coverage import CountsTrueRefusals, true_refusals
from splitbrain.harness.verdicts.judge import Checks

if TYPE_CHECKING:
    from splitbrain.harness.history.history import History


class OutageBound(CountsTrueRefusals):
    """An outage of writes: no shard or group of keys goes longer than a given time without a write that is kept.

    A write that is lost afterwards does not end an outage.

    Args:
        max: the longest outage that is allowed.
    """

    covered_by_invocations = True
    unseen_writes = "unsettled"

    @declared(OUTAGE)
    def __init__(self, *, max: Annotated[float | str, Takes(DURATION)] = "30s") -> None:
        self._max_s = duration_s(max)

    def check(self, history: History, *, budget: Budget) -> Result:
        """Measures the longest outage. Without a workload, as for a history file, no write is known to be lost.

        `stats` has `outage_s`, its `share` of the keys (None for all), `is_open`, `lost`, and `unsettled`: the writes
        that a wait may show to be kept or lost.
        """
        loss = loss_of(Checks(history, self._workload, budget)) if self._workload else Loss(None)
        if why := why_unmeasurable(history, loss):
            return Result(Verdict.INCONCLUSIVE, OUTAGE, why=f"the outage was not measured, because {why}")
        writes = writes_of(history)
        found = outages(history, writes, loss.events, true_refusals(history, self._workload))
        worst = longest_outage(found)
        if worst is None:
            return Result(Verdict.INCONCLUSIVE, OUTAGE, why="no write was requested during the load")
        unsettled = loss.partly_seen + (len(loss.events) if loss.may_be_late else 0)
        stats = {
            "outage_s": worst.seconds,
            "share": worst.share,
            "is_open": worst.is_open,
            "lost": loss.count,
            "unsettled": unsettled,
        }
        allowed = f"allowed: {format_duration(self._max_s)}"
        if worst.seconds > self._max_s:
            proof = worst.proof(history)
            return Result(Verdict.FAIL, OUTAGE, [proof], stats, f"{proof.message}; {allowed}")
        unended = longest_outage(
            [last for last in found if last.is_open and not self._has_ended(last, history, writes)]
        )
        if unended:
            why = f"an outage had lasted {_extent(unended)} when the load ended, and was not seen to end in time"
            return Result(Verdict.INCONCLUSIVE, OUTAGE, (), stats, f"{why}; {allowed}")
        if loss.count and not loss.is_exact:
            why = (
                f"the longest outage lasted at least {_extent(worst)}, but the writes that ended it may have been lost"
            )
            return Result(Verdict.INCONCLUSIVE, OUTAGE, (), stats, f"{why}: use a workload of sets or lists; {allowed}")
        why = f"the longest outage of writes lasted {_extent(worst)}; {allowed}"
        return Result(Verdict.PASS, OUTAGE, (), stats, why)

    def _has_ended(self, outage: Outage, history: History, writes: Sequence[Write]) -> bool:
        """Looks for a write to the affected keys that succeeded in time, such as one in flight, or a probe."""
        probes = list(filter(_has_succeeded, map(of_probe, markers(history, PROBE))))
        times_ns = [probe.completed_ns for probe in probes if probe.effect is WRITE and outage.concerns(probe.keys)]
        acknowledged = (write for write in writes if write.is_acknowledged and outage.concerns(write.keys))
        times_ns += [write.completed_ns or 0 for write in acknowledged]
        end_ns = load_end_ns(history)
        return any(end_ns < time_ns <= outage.start_ns + self._max_s * 1e9 for time_ns in times_ns)


def _extent(outage: Outage) -> str:
    return seconds_in_words(outage.seconds) + affected_in_words(outage.share)


def _has_succeeded(probe: Attempt) -> bool:
    """The first round records only that a probe was served. A refusal, or a transaction that only reads, may be too."""
    return probe.is_ok or (probe.reply is Reply.SERVED and probe.kind != TXN and is_unconditional(probe.kind))
