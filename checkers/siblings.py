"""Siblings: once a write is acknowledged, its value stays until a client reads the value and replaces it.

A store that keeps concurrent writes as siblings guarantees no order and no single value. Such a store does guarantee
that no write is silently lost and that replaced values do not return. Both guarantees can be checked from the history,
because each write and removal lists the values that its client had read (`over`):

    write   {"value": 9, "over": [3, 7], ...}
    remove  {"over": [9], ...}
    read -> {"values": [9], ...}

The final state of a key is its last read on each node in the "final" phase.

- `lost-write`: an acknowledged value is absent from a node's final state, and no effective write or removal
  replaced it. An indeterminate write is effective if its value survived or was replaced in turn. An indeterminate
  removal is assumed to be effective.
- `resurrected`: a node's final state has a value that an acknowledged write or removal replaced.
- `phantom`: a read returned a value that was never written, or whose write failed.

Reads during the load may miss values, because these stores allow replicas to lag. `converges` checks that all nodes
finally agree. If nobody waited for that (`checkers.losses.lag`), a value must be lost or resurrected on every node.
"""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cache
from typing import TYPE_CHECKING, Any, ClassVar

from splitbrain.checkers.common.collection import count
from splitbrain.checkers.losses.lag import JudgesEveryNode
from splitbrain.harness.basics.errors import HistoryError
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.checker import Anomaly, Budget, Loss, Result
from splitbrain.harness.history.faults import phase_marks
from splitbrain.harness.history.operation import Operation, Type
from splitbrain.harness.impact.losses import reported_loss
from splitbrain.harness.verdicts.failovers import without_former_members

if TYPE_CHECKING:
    from splitbrain.harness.history.history import History

Value = int | str


@dataclass(frozen=True, slots=True)
class _Change:
    """A write or a removal, with its outcome. The `value` of a removal is None."""

    index: int
    value: Value | None
    over: frozenset[Value]
    outcome: Type


@dataclass(slots=True)
class _Key:
    """The operations on one key.

    `last` holds the most recent read on each node in the "final" phase, as (event index, values).
    """

    changes: list[_Change] = field(default_factory=list)
    reads: list[tuple[int, list[Value]]] = field(default_factory=list)
    last: dict[str, tuple[int, frozenset[Value]]] = field(default_factory=dict)


class Siblings(JudgesEveryNode):
    """Siblings: once a write is acknowledged, its value stays until a client reads the value and replaces it."""

    judges_final_reads = True
    provisional_anomalies = ("lost-write", "resurrected")
    measures: ClassVar[Mapping[str, Sequence[str]]] = {"lost_writes": ("lost",)}

    def check(self, history: History, *, budget: Budget) -> Result:
        """Checks for lost, resurrected and phantom values in one pass.

        `stats` has `keys`, `writes`, `acknowledged`, `lost`, `resurrected`, `phantoms` and `siblings_at_most`. The
        result is inconclusive without final reads or acknowledged writes. Raises `HistoryError` for a malformed value.
        """
        final = phase_marks(history).get("final")
        keys = _collect(without_former_members(history), final)
        may_lag = self._may_lag(history)
        anomalies = [anomaly for name, key in keys.items() for anomaly in _judged(name, key, may_lag=may_lag)]
        if final is None and not anomalies:
            why = "the run has no 'final' phase: it ended before the final reads"
            return Result(Verdict.INCONCLUSIVE, "siblings", why=why)
        changes = [change for key in keys.values() for change in key.changes if change.value is not None]
        acknowledged = sum(change.outcome is Type.OK for change in changes)
        kinds = [anomaly.type for anomaly in anomalies]
        stats = {
            "keys": len(keys),
            "writes": len(changes),
            "acknowledged": acknowledged,
            "lost": kinds.count("lost-write"),
            "resurrected": kinds.count("resurrected"),
            "phantoms": kinds.count("phantom"),
            "siblings_at_most": max((len(values) for key in keys.values() for _, values in key.reads), default=0),
        }
        if anomalies:
            more = f" (and {len(anomalies) - 1:,} more)" if len(anomalies) > 1 else ""
            return Result(Verdict.FAIL, "siblings", anomalies, stats, f"{anomalies[0].message}{more}")
        if unread := sorted(name for name, key in keys.items() if key.changes and not key.last):
            why = f"no final read of key {', '.join(unread)} was answered"
            return Result(Verdict.INCONCLUSIVE, "siblings", (), stats, why)
        if not acknowledged:
            return Result(Verdict.INCONCLUSIVE, "siblings", (), stats, "no write was acknowledged")
        why = (
            f"each of {acknowledged:,} acknowledged writes survived, or was replaced by a client that had "
            f"read it; up to {stats['siblings_at_most']:,} siblings were read at once"
        )
        return Result(Verdict.PASS, "siblings", (), stats, why)

    def _losses(self, history: History, budget: Budget) -> Loss:
        """Counts the values that no node has, because a run measures this even if it does not wait for slow nodes."""
        loss = reported_loss(history, self._excusing_lag().check(history, budget=budget), ("lost",))
        if loss.count is None:
            return loss
        partly_seen = self.check(history, budget=budget).stats["lost"] - loss.count
        why = f"{count(partly_seen, 'write')} reached only some of the copies" if partly_seen else loss.why
        return replace(loss, why=why, partly_seen=partly_seen)


def _collect(history: History, final: Operation | None) -> dict[str, _Key]:
    keys: dict[str, _Key] = defaultdict(_Key)
    for invoked, completed in history.pairs():
        if invoked.process is None or invoked.process < 0:
            continue
        key = keys[str(invoked.key)]
        outcome = Type.INFO if completed is None else completed.type
        if invoked.f in ("write", "remove"):
            key.changes.append(_change(invoked, outcome))
        elif invoked.f == "read" and completed is not None and outcome is Type.OK:
            values = _values(completed, "values")
            key.reads.append((completed.index, values))
            if final and invoked.index > final.index:
                key.last[invoked.node or ""] = (completed.index, frozenset(values))
    return keys


def _change(op: Operation, outcome: Type) -> _Change:
    over = frozenset(_values(op, "over"))
    if op.f == "remove":
        return _Change(op.index, None, over, outcome)
    value = op.value.get("value")
    if not _is_value(value):
        raise HistoryError(f"siblings: a write's value must be a number or a string, not {value!r:.80}", event=op.index)
    return _Change(op.index, value, over, outcome)


def _values(op: Operation, name: str) -> list[Value]:
    values = op.value.get(name) if isinstance(op.value, Mapping) else None
    if not isinstance(values, list) or not all(map(_is_value, values)):
        raise HistoryError(f"siblings: {name!r} in a {op.f} must be a list of numbers or strings", event=op.index)
    return values


def _is_value(value: Any) -> bool:
    return isinstance(value, int | str) and not isinstance(value, bool)


def _judged(name: str, key: _Key, *, may_lag: bool) -> Iterator[Anomaly]:
    written: dict[Value, _Change] = {change.value: change for change in key.changes if change.value is not None}
    over: dict[Value, list[_Change]] = defaultdict(list)
    for change in key.changes:
        for value in change.over:
            over[value].append(change)
    yield from _phantoms(name, key.reads, written)
    if not key.last:
        return
    ends = [values for _, values in key.last.values()]
    somewhere, everywhere = frozenset().union(*ends), frozenset.intersection(*ends)
    kept, lingering = (somewhere, everywhere) if may_lag else (everywhere, somewhere)
    finals = tuple(index for index, _ in key.last.values())

    @cache
    def took_effect(change: _Change) -> bool:
        if change.outcome is not Type.INFO:
            return change.outcome is Type.OK
        return change.value is None or change.value in somewhere or replaced(change.value)

    def replaced(value: Value) -> bool:
        return any(took_effect(change) for change in over[value])

    for value, change in written.items():
        if change.outcome is Type.OK and value not in kept and not replaced(value):
            lacking = next(node for node, (_, values) in key.last.items() if value not in values)
            state = f"{lacking} lacks it" if value in somewhere else "no node has it"
            text = f"key {name}: {value} was acknowledged and never replaced, but {state} in the end"
            yield Anomaly("lost-write", text, (change.index, *finals), name)
        later = next((one for one in over[value] if one.outcome is Type.OK), None)
        if later is not None and value in lingering:
            holding = next(node for node, (_, values) in key.last.items() if value in values)
            holder = "every node" if value in everywhere else holding
            what = "removed" if later.value is None else f"replaced by {later.value}"
            text = f"key {name}: {value} was {what}, which was acknowledged, but {holder} has it in the end"
            yield Anomaly("resurrected", text, (change.index, later.index, *finals), name)


def _phantoms(
    name: str, reads: Sequence[tuple[int, list[Value]]], written: Mapping[Value, _Change]
) -> Iterator[Anomaly]:
    reported: set[Value] = set()
    for index, values in reads:
        for value in values:
            change = written.get(value)
            if value in reported or (change is not None and change.outcome is not Type.FAIL and change.index < index):
                continue
            reported.add(value)
            why = "had not been written" if change is None or change.index > index else "came only from a failed write"
            ops = (index,) if change is None else (change.index, index)
            yield Anomaly("phantom", f"key {name}: a read returned {value}, which {why}", ops, name)
