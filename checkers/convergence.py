"""Convergence: after all faults are healed, all nodes return the same values.

In the "final" phase, every worker reads every key. The expected value of a key is the result of the final read that was
invoked last. The store has converged on a key if the last final read on every node returned that value.

`last_disagreement_s` is the time from the "heal" phase to the invocation of the last read that returned a different
value, or None if there is no such read. This time is a lower bound on the convergence time, so a value above `within`
proves a violation. `agreed_by_s` is an upper bound: the time by which every node had returned the value of every
converged key.

Without `within`, all final reads must agree. With `within`, the deadline is that long after the heal, and all reads
invoked after the deadline must agree. If the nodes' last reads disagree but all differing reads precede the deadline,
the result is inconclusive. So it is if a node first returned the expected value after the deadline: the harness reads
at the deadline for that reason (`harness.recovery.settling`). A node without a client is
read only after the final reads, so it must agree by then. A node that is no longer a member is left out.

If the harness has continued the load to test a recovery, its writes make reads differ too. A violation then needs a
read that still differs `within` after the last of those writes. They never extend the deadline for a pass.

A read-only transaction counts as a read of each of its keys. Clients may all be led to one primary, so the result also
depends on the reads of each server's own copy, if the run has made them.
"""

import json
import sys
from bisect import bisect_left
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Annotated

from splitbrain.checkers.liveness.deadlines import with_leeway
from splitbrain.checkers.liveness.held_requests import LONG_WAIT_NS
from splitbrain.checkers.losses.copies import with_copies
from splitbrain.harness.basics.options import DURATION, OPERATION, Takes, declared
from splitbrain.harness.basics.units import duration_s
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.checker import Anomaly, Budget, Checker, Result
from splitbrain.harness.contracts.target import is_by_reads, recorded_comparison
from splitbrain.harness.history.faults import fault_spans, phase_marks
from splitbrain.harness.history.operation import Operation, Type
from splitbrain.harness.verdicts import recovery
from splitbrain.harness.verdicts.attempts import TXN
from splitbrain.harness.verdicts.failovers import removed_nodes

if TYPE_CHECKING:
    from splitbrain.harness.history.history import History

NAMED_MAX = 5
"""Maximum number of keys or nodes named in a message."""

VALUE_CHARS_MAX = 60
"""Maximum length of a value in a message."""


class Convergence(Checker):
    """Convergence: after all faults are healed, all nodes return the same values.

    Args:
        within: how long after the last heal reads may differ, such as `5s`; by default until the final reads.
        read: name of the workload's read operation.
    """

    judges_final_reads = True

    @declared("converges")
    def __init__(
        self,
        *,
        within: Annotated[float | str | None, Takes(DURATION)] = None,
        read: Annotated[str, Takes(OPERATION)] = "read",
    ) -> None:
        self.within_s = None if within is None else duration_s(within)
        self.read = read

    def check(self, history: History, *, budget: Budget) -> Result:
        """Checks that the nodes return the same value for each key after the faults are healed.

        `stats` has `keys`, `agreed`, `diverged`, `not_told` (inconclusive keys), `last_disagreement_s` and
        `agreed_by_s`.
        """
        marks = phase_marks(history)
        heal, final = marks.get("heal"), marks.get("final")
        if heal is None or final is None:
            why = f"the run has no {'heal' if heal is None else 'final'!r} phase: it ended before the final reads"
            return Result(Verdict.INCONCLUSIVE, "converges", why=why)
        used = history.keys()
        found: dict[str | int | None, _Key] = {key: _Key(key) for key in used}
        removed = removed_nodes(history)
        for invoked, completed in _by_key(_reads_after(history, heal.index, self.read)):
            if invoked.node in removed:
                continue
            key = found.setdefault(invoked.key, _Key(invoked.key))
            key.take(invoked, completed, final=invoked.index > final.index)
        extra = [
            (read, done) for read, done in recovery.latest_extra_reads(history, self.read) if read.node not in removed
        ]
        for invoked, completed in extra:
            if invoked.key in found:  # the others belong to another flow
                found[invoked.key].take(invoked, completed, final=True)

        def judged_from(since_ns: int) -> Result:
            limit_ns: int | None = None
            seen_by_ns: dict[str, int] | None = None
            if self.within_s is not None:
                limit_ns = since_ns + round(self.within_s * 1e9)
                seen_by_ns = _ends_of_rounds(found.values(), since_ns, round(self.within_s * 1e9))
                seen_by_ns |= {str(invoked.node): sys.maxsize for invoked, _ in extra}
            return self._result([_judged(key, heal.time, limit_ns, seen_by_ns) for key in found.values()])

        result = judged_from(max([heal.time, *(fault.healed_at_ns or 0 for fault in fault_spans(history))]))
        if result.verdict is Verdict.FAIL and judged_from(recovery.left_alone_ns(history)).verdict is not Verdict.FAIL:
            why = "the load went on writing after the last heal, which may explain the reads that differed"
            result = Result(Verdict.INCONCLUSIVE, "converges", (), result.stats, why)
        return _with_standbys(result, history, budget)

    def _result(self, findings: Sequence[_Finding]) -> Result:
        late = [one.last_disagreement_s for one in findings if one.last_disagreement_s is not None]
        anomalies = [one.anomaly for one in findings if one.anomaly]
        unjudged = [one.unjudged for one in findings if one.unjudged]
        agreed_by = max((one.agreed_by_s for one in findings if one.agreed_by_s is not None), default=None)
        stats = {
            "keys": len(findings),
            "agreed": len(findings) - len(anomalies) - len(unjudged),
            "diverged": len(anomalies),
            "not_told": len(unjudged),
            "last_disagreement_s": max(late, default=None),
            "agreed_by_s": agreed_by,
        }
        if anomalies:
            why = f"{len(anomalies)} of {len(findings)} keys did not converge; {anomalies[0].message}"
            return Result(Verdict.FAIL, "converges", anomalies, stats, why)
        if unjudged or not findings:
            reasons = "; ".join(unjudged[:NAMED_MAX]) or "no key was used"
            more = f" (and {len(unjudged) - NAMED_MAX} more)" if len(unjudged) > NAMED_MAX else ""
            return Result(Verdict.INCONCLUSIVE, "converges", (), stats, reasons + more)
        differed = f"the last read that differed came {max(late):.3f} s" if late else "no read differed"
        why = f"all nodes agree on every key ({len(findings):,}), seen by {agreed_by:.3f} s after healing; {differed}"
        return Result(Verdict.PASS, "converges", (), stats, why + " after it")


def _with_standbys(result: Result, history: History, budget: Budget) -> Result:
    """Returns the result of the final reads, unless the servers' own copies were read and not seen to agree."""
    compared = recorded_comparison(history)
    if result.verdict is Verdict.FAIL or compared is None or not is_by_reads(compared):
        return result
    return with_copies(result, history, budget)


@dataclass(frozen=True, slots=True)
class _Read:
    """A successful read after the faults were healed. `value` is canonical JSON; `index` locates the invocation."""

    index: int
    invoked_ns: int
    completed_ns: int
    node: str
    value: str
    final: bool

    @property
    def made_ns(self) -> int:
        """The time for which the read speaks. A read that waited long may return what arrived in the meantime."""
        return max(self.invoked_ns, self.completed_ns - LONG_WAIT_NS)


@dataclass(slots=True)
class _Key:
    """The reads of one key after all faults were healed. `asked` lists the nodes to which a final read was sent."""

    key: str | int | None
    reads: list[_Read] = field(default_factory=list)
    asked: set[str] = field(default_factory=set)

    def take(self, invoked: Operation, completed: Operation | None, *, final: bool) -> None:
        node = "?" if invoked.node is None else invoked.node
        if final:
            self.asked.add(node)
        if completed is not None and completed.type is Type.OK:
            value = json.dumps(completed.value, sort_keys=True, ensure_ascii=False)
            self.reads.append(_Read(invoked.index, invoked.time, completed.time, node, value, final))


@dataclass(frozen=True, slots=True)
class _Finding:
    """The convergence result for one key.

    `anomaly` is set if the nodes disagree. `unjudged` is the reason if the result is inconclusive. If the nodes agree,
    neither is set.
    """

    last_disagreement_s: float | None = None
    agreed_by_s: float | None = None
    anomaly: Anomaly | None = None
    unjudged: str = ""


def _ends_of_rounds(keys: Iterable[_Key], healed_ns: int, within_ns: int) -> dict[str, int]:
    """Returns, for each node, the time until which its reads count as made by the deadline.

    Keys are read one after the other, so a round of reads that began in time counts for as long as it makes progress.
    """
    leeway_ns = with_leeway(within_ns) - within_ns
    ends_ns: dict[str, int] = {}
    for read in sorted((read for key in keys for read in key.reads), key=lambda read: read.index):
        end_ns = ends_ns.setdefault(read.node, healed_ns + within_ns)
        if read.made_ns <= end_ns + leeway_ns:
            ends_ns[read.node] = max(end_ns, read.made_ns)
    return ends_ns


def _judged(key: _Key, heal_ns: int, limit_ns: int | None, seen_by_ns: Mapping[str, int] | None) -> _Finding:
    reads = sorted(key.reads, key=lambda read: read.index)
    last = {read.node: read for read in reads if read.final}
    if not last:
        return _Finding(unjudged=f"key {key.key}: no final read was answered")
    value = max(last.values(), key=lambda read: read.index).value
    differing = [read for read in reads if read.value != value]
    late_s = max(((read.invoked_ns - heal_ns) / 1e9 for read in differing), default=None)
    broken = [read for read in differing if (read.final if limit_ns is None else read.invoked_ns > limit_ns)]
    if broken and late_s is not None:
        return _Finding(late_s, anomaly=_divergence(key.key, broken, last, value, late_s))
    if silent := sorted(key.asked - last.keys()):
        return _Finding(late_s, unjudged=f"key {key.key}: {', '.join(silent)} answered no final read")
    if len(last) < 2:
        return _Finding(late_s, unjudged=f"key {key.key}: only node {min(last)} answered a final read")
    if disagreeing := sorted(node for node, read in last.items() if read.value != value):
        early = f"{', '.join(disagreeing)} still differed, but was last read before the time limit"
        return _Finding(late_s, unjudged=f"key {key.key}: {early}")
    if seen_by_ns is not None:
        in_time = {read.node: read.value for read in reads if read.made_ns <= seen_by_ns[read.node]}
        if unseen := sorted(node for node in last if in_time.get(node) != value):
            advice = "no read was answered near the deadline"
            return _Finding(
                late_s, unjudged=f"key {key.key}: {', '.join(unseen)} was not seen to agree in time; {advice}"
            )
    return _Finding(late_s, _agreed_by_s(reads, value, heal_ns))


def _agreed_by_s(reads: Sequence[_Read], value: str, heal_ns: int) -> float:
    """Returns the time, in seconds after the heal, by which every node had returned `value`.

    A read of a different value resets the measurement, so only later reads count.
    """
    first: dict[str, int] = {}
    for read in reads:
        if read.value != value:
            first.clear()
        else:
            first[read.node] = min(first.get(read.node, read.completed_ns), read.completed_ns)
    return (max(first.values()) - heal_ns) / 1e9


def _divergence(
    key: str | int | None, broken: Sequence[_Read], last: Mapping[str, _Read], value: str, late_s: float
) -> Anomaly:
    """Builds the anomaly for a key on which the nodes disagree. The counterexample has one read of each value."""
    agreeing = [read for read in last.values() if read.value == value]
    values: dict[str, list[_Read]] = {value: agreeing}
    for read in {read.node: read for read in broken}.values():
        values.setdefault(read.value, []).append(read)
    returned = " and ".join(f"{_text(text)} on {', '.join(_names(reads))}" for text, reads in values.items())
    message = (
        f"key {key}: after healing, reads returned {returned}; the last that differed came {late_s:.3f} s after healing"
    )
    details = {"values": {text: sorted({read.node for read in reads}) for text, reads in values.items()}}
    ops = sorted(reads[-1].index for reads in values.values())
    return Anomaly("divergent", message, tuple(ops), None if key is None else str(key), details)


def _names(reads: Sequence[_Read]) -> list[str]:
    nodes = sorted({read.node for read in reads})
    return nodes if len(nodes) <= NAMED_MAX else [*nodes[:NAMED_MAX], f"{len(nodes) - NAMED_MAX} more"]


def _text(value: str) -> str:
    return value if len(value) <= VALUE_CHARS_MAX else value[:VALUE_CHARS_MAX] + "..."


def _by_key(reads: Iterable[tuple[Operation, Operation | None]]) -> Iterator[tuple[Operation, Operation | None]]:
    """Replaces each transaction with a read for each of its steps."""
    for invoked, completed in reads:
        if invoked.f != TXN:
            yield invoked, completed
        elif completed and completed.type is Type.OK:
            yield from ((invoked._replace(key=key), completed._replace(value=seen)) for _, key, seen in completed.value)
        else:
            yield from ((invoked._replace(key=key), completed) for _, key, _ in invoked.value)


def _reads_after(history: History, start: int, f: str) -> Iterator[tuple[Operation, Operation | None]]:
    """Yields (invocation, completion) for each read from event `start` on. A pending read's completion is None."""
    invoked: dict[int, Operation] = {}
    for row in range(bisect_left(history.column("index"), start), len(history)):
        op = history[row]
        if op.process is None or op.process < 0:
            continue
        if op.type is Type.INVOKE:
            if op.f == f or (op.f == TXN and all(step[0] == "r" for step in op.value)):
                invoked[op.process] = op
        elif (read := invoked.pop(op.process, None)) is not None:
            yield read, op
    for read in invoked.values():
        yield read, None
