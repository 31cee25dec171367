"""Finds the lost writes to registers, for the claim `lost-writes` and for the impact of a run alike."""

import json
from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, Any, NamedTuple

from splitbrain.checkers.common.core_results import refusal
from splitbrain.checkers.common.findings import at
from splitbrain.checkers.common.requests import NEVER_NS, Request, requests
from splitbrain.harness import native
from splitbrain.harness.contracts.checker import Anomaly, Loss
from splitbrain.harness.history.faults import phase_marks
from splitbrain.harness.history.operation import Operation, Type
from splitbrain.harness.impact.losses import OVERWRITTEN, MissedWrite, MissedWrites, first_completed
from splitbrain.harness.impact.writes import Read, final_reads, may_be_cached, reads_after, writes_of

if TYPE_CHECKING:
    from splitbrain.harness.history.history import History

_LOST_WRITE = "lost-write"


class LostWrite(NamedTuple):
    """`event` is the index of the write's invocation."""

    event: int | None
    proof: Anomaly


class Registers:
    """The acknowledged writes that the registers of a history have lost. `initial` is their first value, as JSON.

    A write is lost if a compare-and-set, or the newest final read of its key, saw an older value.

    If one of those operations saw a value that nobody wrote to its key, none of them proves a loss: the system may give
    a client the reply to another request.

    Raises `HistoryError` if the history is not one of registers.
    """

    def __init__(self, history: History, initial: str) -> None:
        self._initial = initial
        newest, stale = _newest_and_stale(history)
        self._newest = newest
        self._history = _without(history, stale)
        self.keys = self._findings(self._history)
        self.acknowledged: int = sum(key["acknowledged"] for key in self.keys)
        self.unread = _unread_keys(history, [key["key"] for key in self.keys if key["acknowledged"]], newest)
        with_stale = self._findings(history) if stale else self.keys
        self._unwritten = _first(with_stale, "unwritten")
        self.lost: list[LostWrite] = []
        lacking = []
        if not self._unwritten:
            self.lost = self._witnessed(self._history, self.keys)
            self._add(self._missing_from_copies(newest))
            lacking = self._witnessed(history, with_stale) if stale else []
        self.partly_seen = len({write.event for write in lacking} - {write.event for write in self.lost})
        """The number of writes that some final reads lack, and others have."""

    @property
    def doubt(self) -> str:
        """Why the values of a key do not show which writes they stem from, or "" if they all do."""
        return self._unwritten or _first(self.keys, "unsure")

    def undecided(self) -> list[MissedWrite]:
        """Returns the writes that a read has missed, and that are neither proven lost nor shown to have been late."""
        missed = MissedWrites(json.loads(self._initial))
        for event in filter(_is_of_client, self._history):
            missed.observe(event)
        for _, read in self._newest.values():
            missed.observe_final(read)
        lost = {write.event for write in self.lost}
        return [one for one in missed.undecided() if one.write.index not in lost]

    def loss(self) -> Loss:
        """Returns a lower bound, because a write can vanish and be overwritten without any read in between."""
        if not self.lost:
            return Loss(0, OVERWRITTEN, partly_seen=self.partly_seen)
        events = frozenset(write.event for write in self.lost if write.event is not None)
        may_be_late = self._may_be_late(events)
        return Loss(len(self.lost), OVERWRITTEN, events, self.lost[0].proof, may_be_late, self.partly_seen)

    def _findings(self, history: History) -> Sequence[Any]:
        try:
            return native.lost_register_writes(history.core, initial=self._initial, witnesses_max=len(history))
        except native.MalformedHistory as malformed:
            raise refusal(malformed) from None

    @staticmethod
    def _witnessed(history: History, keys: Sequence[Any]) -> list[LostWrite]:
        return [
            LostWrite(first_completed(history, events), Anomaly(_LOST_WRITE, message, tuple(events), key["key"]))
            for key in keys
            for message, events in key["witnesses"]
        ]

    def _add(self, writes: Iterator[LostWrite]) -> None:
        """Adds the writes that are in no proof yet.

        Of two compare-and-sets that replaced the same value, either may be the lost one, but not both.
        """
        cited = {event for write in self.lost for event in write.proof.ops}
        self.lost += [write for write in writes if write.event not in cited]

    def _missing_from_copies(self, newest: dict[str, Read]) -> Iterator[LostWrite]:
        """Yields the writes that the read of a node's own copy lacks. The core sees only the reads of clients."""
        copies = {key: done for key, (_, done) in newest.items() if not _is_of_client(done)}
        if not copies:
            return
        attempts = requests(self._history, "read", "write", "cas")
        writes = [write for write in attempts if write.f != "read" and not write.failed and str(write.key) in copies]
        written_by_ns = {key: -1 for key, read in copies.items() if read.value == json.loads(self._initial)}
        for write in writes:
            key = str(write.key)
            if _written(write.f, write.asked) == copies[key].value:
                written_by_ns[key] = max(written_by_ns.get(key, -1), write.end_ns)
        for write in writes:
            read = copies[str(write.key)]
            if write.ok and written_by_ns.get(str(write.key), NEVER_NS) < write.start_ns:
                yield _lost(write, f"{read.node} still had {json.dumps(read.value)} at {at(read.time)}", [read.index])

    def _may_be_late(self, events: frozenset[int]) -> bool:
        """Returns whether only reads miss the lost writes, and either none had returned one or a cache may be stale."""
        history, indices = self._history, self._history.column("index")
        for write in self.lost:
            cited = [history[bisect_left(indices, event)] for event in write.proof.ops]
            if all(op.f != "read" and _is_of_client(op) for op in cited):
                return False
        if may_be_cached(history, min(events), final_reads(history, "read")):
            return True
        writes = (history[bisect_left(indices, event)] for event in events)
        values = {(write.key, repr(_written(write.f, write.value))) for write in writes if write.value is not None}
        return all((read.key, repr(read.value)) not in values for _, read in reads_after(history, "read", min(events)))


def _first(keys: Sequence[Any], field: str) -> str:
    """Returns the first message that the core's findings have in a field, with its key."""
    for key in keys:
        if message := key[field]:
            return str(message) if key["key"] is None else f"key {key['key']}: {message}"
    return ""


def _lost(write: Request, evidence: str, events: Sequence[int]) -> LostWrite:
    message = (
        f"the {write.f} of {json.dumps(write.asked)} on {write.node} was acknowledged at {at(write.end_ns)} "
        f"and then discarded: {evidence}"
    )
    return LostWrite(write.ops[0], Anomaly(_LOST_WRITE, message, tuple(sorted({*write.ops, *events})), write.key))


def _newest_and_stale(history: History) -> tuple[dict[str, Read], list[Read]]:
    """Returns each key's final read with the newest value, and those with an older one, whose nodes may only lag."""
    reads: defaultdict[str, list[Read]] = defaultdict(list)
    for read in final_reads(history, "read") if "final" in phase_marks(history) else ():
        reads[str(read[0].key)].append(read)
    newest = {key: of_key[0] for key, of_key in reads.items()}
    disputed = {key: of_key for key, of_key in reads.items() if len({repr(done.value) for _, done in of_key}) > 1}
    writes = (history[write.row] for write in (writes_of(history) if disputed else ()))
    written_at = {(str(write.key), repr(_written(write.f, write.value))): write.index for write in writes}
    stale = []
    for key, of_key in disputed.items():
        ages = [written_at.get((key, repr(done.value)), -1) for _, done in of_key]
        latest = max(ages)
        newest[key] = of_key[ages.index(latest)]
        stale += [read for read, age in zip(of_key, ages, strict=True) if age < latest]
    return newest, stale


def _without(history: History, reads: Sequence[Read]) -> History:
    events = {op.index for read in reads for op in read if _is_of_client(op)}
    if not events:
        return history
    return history.select(row for row, index in enumerate(history.column("index")) if index not in events)


def _unread_keys(history: History, written: Sequence[str | None], answered: dict[str, Read]) -> list[str]:
    """Returns the written keys for which the final phase has reads, but no answer."""
    final = phase_marks(history).get("final")
    rows = range(bisect_left(history.column("index"), final.index), len(history)) if final else ()
    asked = {str(op.key) for op in map(history.__getitem__, rows) if op.f == "read" and op.type is Type.INVOKE}
    return [key for key in map(str, written) if key in asked and key not in answered]


def _is_of_client(op: Operation) -> bool:
    return (op.process or 0) >= 0


def _written(f: str, value: Any) -> Any:
    return value[1] if f == "cas" and isinstance(value, list | tuple) else value
