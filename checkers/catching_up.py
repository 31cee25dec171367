"""Catch-up time: how long reads stay out of date after a fault is healed.

Unlike `converges`, which checks the idle end of a run, this checker measures every heal under load. After a partition,
reads on each side miss the other side's updates until replication catches up. `checkers.common.visibility` defines a
missed update. The checker measures the time from the heal to the last read that missed an update. The result is a lower
bound on the catch-up time, and is more precise at higher read rates. A time of 0 means that no read missed an update.

Each measured interval runs from a heal to the start of the next fault that is not mild (`checkers.liveness.heals`).
The last interval includes the final reads. With `within`, a pass needs the evidence that
`checkers.liveness.deadlines` describes: reads on every node that show it to have caught up by the deadline.

A read of a register counts only if the returned value was written before the heal.
Disagreement about newer values is not caused by the fault. If no later read shows an update, the update is lost rather
than late. Other checkers detect lost updates.

For collections and for stores that keep concurrent writes as siblings, the checker also measures the maximum staleness
over the whole run. For registers, use `staleness`.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Annotated, Any, ClassVar

from splitbrain.checkers.common.visibility import Kind, Miss, Thing, Unfit, misses, things
from splitbrain.checkers.liveness.caught_up import CaughtUp, is_backlog
from splitbrain.checkers.liveness.deadlines import missing_evidence
from splitbrain.checkers.liveness.heals import Stretch, measured_stretches
from splitbrain.checkers.liveness.interference import next_active_ns
from splitbrain.harness.basics.options import DURATION, OPERATION, Takes, declared
from splitbrain.harness.basics.units import duration_s
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.checker import Anomaly, Budget, Checker, Result
from splitbrain.harness.history.faults import FaultSpan, Status, fault_spans, load_end_ns

if TYPE_CHECKING:
    from splitbrain.harness.history.history import History


class CatchingUp(Checker):
    """Catching up: how long reads stay out of date after a fault is healed.

    Args:
        within: how long after each heal reads may miss earlier updates, such as `5s`; by default it is only measured.
        read: name of the workload's read operation.
    """

    measures: ClassVar[Mapping[str, Sequence[str]]] = {
        "convergence_s": ("worst_s",),
        "staleness_ms": ("stalest_ms",),
    }

    @declared("catches-up")
    def __init__(
        self,
        *,
        within: Annotated[float | str | None, Takes(DURATION)] = None,
        read: Annotated[str, Takes(OPERATION)] = "read",
    ) -> None:
        self.within_s = None if within is None else duration_s(within)
        self.read = read

    def check(self, history: History, *, budget: Budget) -> Result:
        """Measures the catch-up time of each heal. `stats` has `heals`, `worst_s`, `stalest_ms` and `load`.

        `stalest_ms` is None for registers. `load` counts the `reads` of the load and the `stale` ones. The result is
        inconclusive if updates are not unique, or if nothing was read after any heal.
        """
        try:
            found = things(history, self.read)
        except Unfit as unfit:
            return Result(Verdict.INCONCLUSIVE, "catches_up", (), {"worst_s": None, "stalest_ms": None}, str(unfit))
        faults = [span for span in fault_spans(history) if span.status is not Status.SKIPPED]
        backlogs = [_Backlog(stretch) for stretch in measured_stretches(faults, load_end_ns(history))]
        read = [each.start_ns for thing in found for each in thing.reads]
        for backlog in backlogs:
            backlog.reads = sum(backlog.spans(start_ns) for start_ns in read)
        stalest_ns = None if any(thing.kind is Kind.REGISTER for thing in found) or not read else 0
        evidence = None if self.within_s is None else CaughtUp(history, faults, found, round(self.within_s * 1e9))
        stale_reads: dict[tuple[int, ...], int] = {}
        for miss in _every(found):
            stale_reads[miss.read.ops] = miss.read.start_ns
            if evidence is not None:
                evidence.take(miss)
            if stalest_ns is not None:
                stalest_ns = max(stalest_ns, miss.read.start_ns - miss.update.known_ns)
            for backlog in backlogs:
                backlog.take(miss)
        end_ns = load_end_ns(history)
        load = {"reads": sum(ns < end_ns for ns in read), "stale": sum(ns < end_ns for ns in stale_reads.values())}
        result = self._result(backlogs, stalest_ns, load, faults)
        if result.verdict is Verdict.PASS and evidence and (missing := missing_evidence(faults, evidence.unconfirmed)):
            return replace(result, verdict=Verdict.INCONCLUSIVE, why=missing)
        return result

    def _stale_events(self, history: History) -> set[int]:
        """Returns the index of each stale read's invocation. Raises `Unfit` where `check` counts no reads."""
        return {miss.read.ops[0] for miss in _every(things(history, self.read))}

    def _is_violated(self, backlog: _Backlog, faults: Sequence[FaultSpan]) -> bool:
        """Returns whether a read missed an update after a whole time limit without any fault."""
        if self.within_s is None or backlog.seconds <= self.within_s:
            return False
        healed_ns = backlog.stretch.healed_ns
        return next_active_ns(faults, healed_ns) - healed_ns >= self.within_s * 1e9

    def _result(
        self, backlogs: Sequence[_Backlog], stalest_ns: int | None, load: Mapping[str, int], faults: Sequence[FaultSpan]
    ) -> Result:
        measured = [one for one in backlogs if one.reads]
        worst = max(measured, key=lambda one: one.seconds, default=None)
        stats: dict[str, Any] = {
            "heals": [one.to_json() for one in backlogs],
            "worst_s": None if worst is None else worst.seconds,
            "stalest_ms": None if stalest_ns is None else round(stalest_ns / 1e6, 6),
            "load": load,
        }
        if worst is None:
            why = "nothing was read after a heal" if backlogs else "no fault was healed"
            return Result(Verdict.INCONCLUSIVE, "catches_up", (), stats, why)
        violated = [backlog for backlog in measured if self._is_violated(backlog, faults)]
        worst = max(violated, key=lambda backlog: backlog.seconds, default=worst)
        if worst.latest is None:
            why = f"no read after any of {len(measured):,} heals missed an earlier update"
            return Result(Verdict.PASS, "catches_up", (), stats, why)
        message = worst.summary(worst.latest)
        if violated:
            proof = tuple(sorted({*worst.latest.update.ops, *worst.latest.read.ops}))
            key = worst.latest.thing.key
            anomaly = Anomaly("late-read", message, proof, None if key is None else str(key), worst.to_json())
            return Result(Verdict.FAIL, "catches_up", [anomaly], stats, message)
        return Result(Verdict.PASS, "catches_up", (), stats, f"the slowest of {len(measured):,} heals: {message}")


@dataclass(slots=True)
class _Backlog:
    """The reads that followed one heal.

    `reads` is the number of these reads, and `latest` is the last read that missed an update.
    """

    stretch: Stretch
    reads: int = 0
    latest: Miss | None = None

    @property
    def seconds(self) -> float:
        """The catch-up time, measured from the heal to the last stale read. It is 0 if no read missed an update."""
        return 0.0 if self.latest is None else round((self.latest.read.start_ns - self.stretch.healed_ns) / 1e9, 6)

    def spans(self, time_ns: int) -> bool:
        """Returns whether `time_ns` is after this heal and before the next fault, if any."""
        return self.stretch.healed_ns <= time_ns and (self.stretch.last or time_ns < self.stretch.end_ns)

    def take(self, miss: Miss) -> None:
        """Updates `latest` if `miss` is more recent. Only updates that were known by the time of the heal count."""
        read = miss.read
        if not self.spans(read.start_ns) or not is_backlog(miss, self.stretch.healed_ns):
            return
        if self.latest is None or read.start_ns > self.latest.read.start_ns:
            self.latest = miss

    def summary(self, miss: Miss) -> str:
        where = "" if miss.thing.key is None else f"key {miss.thing.key}: "
        healed = f"{', '.join(self.stretch.faults)} was healed"
        return f"{where}{self.seconds:.3f} s after {healed}, a read on {miss.read.node} missed {miss.update.value!r}"

    def to_json(self) -> dict[str, Any]:
        return {
            "faults": list(self.stretch.faults),
            "healed_s": self.stretch.healed_ns / 1e9,
            "reads": self.reads,
            "seconds": self.seconds if self.reads else None,
        }


def _every(found: Sequence[Thing]) -> Iterator[Miss]:
    for thing in found:
        yield from misses(thing)
