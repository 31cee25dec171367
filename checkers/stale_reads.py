"""Stale reads: at most a given fraction of reads returns an overwritten value.

The `staleness` checker measures the age of such values.

A read is stale if its value had been overwritten before the read began. Write B overwrites the value of write A if B
began after A was acknowledged, and B was acknowledged too.

    {ok, write, 1}   {ok, write, 2}   {ok, read, 1}       stale
    {ok, write, 1}   {invoke, write, 2}   {ok, read, 1}   not stale: 2 may not have taken effect yet

Only provably stale reads are counted. A read is not counted if its value was written twice, was never written, or came
from an indeterminate write. Probabilistically bounded staleness is a limit on this fraction of stale reads (Bailis et
al., "Probabilistically Bounded Staleness for Practical Partial Quorums", VLDB 2012).

The fraction is that of the load. Later reads find an idle store, so they count only if they are stale: otherwise more
keys or a longer wait would dilute the fraction.
"""

import json
from bisect import bisect_left
from collections import defaultdict
from collections.abc import Mapping
from itertools import accumulate
from typing import TYPE_CHECKING, Annotated, Any, ClassVar

from splitbrain.checkers.common.collection import ANOMALIES_MAX
from splitbrain.checkers.common.findings import at
from splitbrain.checkers.common.requests import NEVER_NS, Request, requests
from splitbrain.harness.basics.options import SHARE_OR_PERCENTAGE, Share, Takes, declared, fraction
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.checker import Anomaly, Budget, Checker, Result
from splitbrain.harness.history.faults import phase_marks

if TYPE_CHECKING:
    from splitbrain.harness.history.history import History


class StaleReads(Checker):
    """Stale reads: at most a given fraction of reads returns an overwritten value.

    Args:
        max: fraction of reads that may be stale, from 0 to 1.
    """

    figures: ClassVar[Mapping[str, str]] = {"stale reads": "stale"}

    @declared("stale-reads")
    def __init__(self, *, max: Annotated[Share, Takes(SHARE_OR_PERCENTAGE)] = 0) -> None:
        self.max = fraction(max)

    def check(self, history: History, *, budget: Budget) -> Result:
        """Counts stale reads in near-linear time. `stats` has `reads` (answered), `stale` and `share`.

        Raises `HistoryError` if the history is not a register history.
        """
        answered, registers = _reads_and_registers(history)
        heal = phase_marks(history).get("heal")
        load_end_ns = NEVER_NS if heal is None else heal.time
        reads = [read for read in answered if read.start_ns < load_end_ns or registers[read.key].overwritten(read)]
        anomalies: list[Anomaly] = []
        stale = 0
        for read in reads:
            if (overwritten := registers[read.key].overwritten(read)) is not None:
                stale += 1
                if len(anomalies) < ANOMALIES_MAX:
                    anomalies.append(_anomaly(read, *overwritten))
        stats = {"reads": len(reads), "stale": stale, "share": round(stale / len(reads), 6) if reads else None}
        if not reads:
            return Result(Verdict.INCONCLUSIVE, "stale_reads", (), stats, "no read was answered during the load")
        found = f"{stale:,} of {len(reads):,} reads were stale; allowed: at most {self.max * 100:g} %"
        if stale > self.max * len(reads):
            return Result(Verdict.FAIL, "stale_reads", anomalies, stats, f"{found}; {anomalies[0].message}")
        if not any(registers[read.key].was_written_before(read) for read in reads):
            return Result(Verdict.INCONCLUSIVE, "stale_reads", (), stats, "no read followed an acknowledged write")
        return Result(Verdict.PASS, "stale_reads", (), stats, found)

    def _stale_events(self, history: History) -> set[int]:
        """Returns the index of each stale read's invocation."""
        answered, registers = _reads_and_registers(history)
        return {read.ops[0] for read in answered if registers[read.key].overwritten(read)}


def _reads_and_registers(history: History) -> tuple[list[Request], dict[str | None, _Register]]:
    registers: dict[str | None, _Register] = defaultdict(_Register)
    answered = [
        request for request in requests(history, "read", "write", "cas") if registers[request.key].take(request)
    ]
    for register in registers.values():
        register.settle()
    return answered, registers


class _Register:
    """The writes to one key, indexed by value and by acknowledgement order."""

    def __init__(self) -> None:
        self._writers: dict[str, Request | None] = {}
        self._acknowledged: list[Request] = []
        self._ends: list[int] = []
        self._latest: list[Request] = []

    def take(self, request: Request) -> bool:
        """Returns whether `request` is a successful read. If it is a write that may have taken effect, records it."""
        if request.f == "read":
            return request.ok
        if request.failed:
            return False
        value = request.asked
        if request.f == "cas":
            if not isinstance(value, list) or len(value) != 2:
                raise request.malformed("the value of a cas operation must be a pair [from, to]")
            value = value[1]
        text = _text(value)
        self._writers[text] = None if text in self._writers else request
        if request.ok:
            self._acknowledged.append(request)
        return False

    def settle(self) -> None:
        """Sorts the writes by acknowledgement time for `overwritten`. Must be called after all writes are recorded."""
        self._acknowledged.sort(key=lambda write: write.end)
        self._ends = [write.end for write in self._acknowledged]
        self._latest = [*accumulate(self._acknowledged, _later)]

    def was_written_before(self, read: Request) -> bool:
        return bool(self._ends) and self._ends[0] < read.start

    def overwritten(self, read: Request) -> tuple[Request | None, Request] | None:
        """Tries to prove that `read` was stale. Returns the two writes that form the proof, or None.

        The first write stored the value that was read, and is None for the initial value. The second overwrote that
        value.
        """
        text = _text(read.got)
        writer = self._writers.get(text)
        if writer is None and (text in self._writers or text != "null"):
            return None
        if writer is not None and not writer.ok:
            return None
        before = bisect_left(self._ends, read.start)
        if not before:
            return None
        over = self._latest[before - 1]
        return (writer, over) if writer is None or over.start > writer.end else None


def _later(one: Request, other: Request) -> Request:
    return other if other.start > one.start else one


def _text(value: Any) -> str:
    return json.dumps(value, sort_keys=True)


def _anomaly(read: Request, writer: Request | None, over: Request) -> Anomaly:
    where = "" if read.key is None else f" of {read.key}"
    message = (
        f"the read{where} on {read.node} at {at(read.start_ns)} returned an overwritten value: a later write was "
        f"acknowledged at {at(over.end_ns)}"
    )
    proof = [request for request in (writer, over, read) if request is not None]
    return Anomaly("stale-read", message, tuple(sorted({op for each in proof for op in each.ops})), read.key)
