# mypy: disallow-any-explicit
"""The system that survived a run, whose data decides which writes were lost.

That is the last primary of each shard, or all replicas of a system without a primary. The target's reports name the
primaries, and so does a promotion. Without either, the clients show a standby that has taken over: it refused every
write until a fault began, and acknowledged writes afterwards.
"""

from __future__ import annotations

from bisect import bisect_left
from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Sequence
from itertools import combinations
from typing import TYPE_CHECKING, NamedTuple

from splitbrain.harness.contracts._data_effects import READ
from splitbrain.harness.contracts.faults import FaultSpan, nemesis_ops, phases, spans
from splitbrain.harness.contracts.faults.description import STOPPING
from splitbrain.harness.contracts.observations import markers
from splitbrain.harness.contracts.operation import Operation, Type
from splitbrain.harness.judging._impact.failovers import PRIMARY, failovers
from splitbrain.harness.judging._impact.writes import writes_of
from splitbrain.harness.judging._pass_rule import extra_reads
from splitbrain.harness.judging._pass_rule.members import retirements, without_former_members
from splitbrain.harness.judging.answers import client_answers

if TYPE_CHECKING:
    from splitbrain.harness.contracts.history import History

EXAMINATION = "surviving-primary"
"""The name (`f`) of the operation after which a run reads the own copy of a primary that has taken over."""

_REFUSALS_MIN = 3
"""The refused writes that show a standby. One or two may have met a conflict, or a node that was still starting."""

Request = tuple[str, str, str]
"""The function, the key and the argument of a read, as text."""


class Survivors(NamedTuple):
    """The last `primaries`, and the nodes that they have `replaced`. Both are empty if no primary is known."""

    primaries: frozenset[str] = frozenset()
    replaced: frozenset[str] = frozenset()


class FinalRead(NamedTuple):
    """A final read that was answered. `row` locates its invocation."""

    row: int
    invoked: Operation
    answer: Operation

    @property
    def request(self) -> Request:
        return self.invoked.f, str(self.invoked.key), repr(self.invoked.value)


def survivors(history: History) -> Survivors:
    return _announced(history) or _seen_by_clients(history)


def _announced(history: History) -> Survivors | None:
    """Follows the target's reports, or else the promotions."""
    changes = [(change.former, change.successor) for change in failovers(history) or retirements(history)]
    first_report = next(markers(history, PRIMARY), None)
    primaries = set(first_report.value.get("primaries", ())) if first_report else set()
    replaced = set()
    for former, successor in changes:
        primaries = primaries - {former} | {successor}
        replaced.add(former)
    return Survivors(frozenset(primaries), frozenset(replaced - primaries)) if primaries else None


def _seen_by_clients(history: History) -> Survivors:
    faults = [fault for fault in spans(history) if fault.applied]
    first_fault_ns = min((fault.injected_at_ns for fault in faults), default=None)
    if first_fault_ns is None:
        return Survivors()
    stops = [fault for fault in faults if fault.has(*STOPPING)]
    early: defaultdict[str, list[Type]] = defaultdict(list)
    later: defaultdict[str, list[Type]] = defaultdict(list)
    for answer in _answers_to_writes(history):
        if answer.type is Type.OK or not any(_has_stopped(fault, answer) for fault in stops):
            (early if answer.time < first_fault_ns else later)[str(answer.node)].append(answer.type)
    writers = {server for server, outcomes in early.items() if Type.OK in outcomes}
    refusals = Counter({server: outcomes.count(Type.FAIL) for server, outcomes in early.items()})
    for server, outcomes in later.items():  # a short time before the fault may hold too few writes
        refusals[server] += outcomes[: outcomes.index(Type.OK)].count(Type.FAIL) if Type.OK in outcomes else 0
    standbys = {server for server in early.keys() - writers if refusals[server] >= _REFUSALS_MIN}
    successors = {server for server in standbys if Type.OK in later[server][-_REFUSALS_MIN:]}
    return Survivors(frozenset(successors), frozenset(writers)) if successors and writers else Survivors()


def _has_stopped(fault: FaultSpan, answer: Operation) -> bool:
    """A node that is down fails its writes whatever its role."""
    return answer.node in fault.nodes and fault.may_hold_at(answer.time)


def _answers_to_writes(history: History) -> Iterator[Operation]:
    rows = (history.completion(write.row) for write in writes_of(history))
    return (history[row] for row in rows if row is not None)


def recorded_rivals(history: History) -> Sequence[str]:
    """Returns a replaced primary and its successors, if the target still reported all of them in the end."""
    reports = [op.value["rivals"] for op in markers(history, PRIMARY) if "rivals" in op.value]
    return [str(node) for node in reports[-1]] if reports else []


def rivals_seen_by_clients(history: History) -> Sequence[str]:
    """Returns a replaced primary and its successors, if each acknowledged its last write after the faults.

    A node that forwards writes does that too, so the caller must know that the copies have diverged.
    """
    if _announced(history):
        return []
    primaries, replaced = _seen_by_clients(history)
    healed_ns = max((fault.end_ns for fault in spans(history)), default=0)
    last_answers = {str(answer.node): answer for answer in _answers_to_writes(history)} if primaries else {}
    writers = {node for node, answer in last_answers.items() if answer.type is Type.OK and answer.time > healed_ns}
    return sorted(writers) if writers & primaries and writers & replaced else []


def answered_final_reads(history: History) -> list[FinalRead]:
    """Returns the clients' successful operations of the last final phase that only read."""
    final = phases(history).get("final")
    if final is None:
        return []
    answers, indices = client_answers(history), history.column("index")
    places = range(bisect_left(answers.index, final.index), len(answers))
    reads = (place for place in places if answers.outcome[place] == Type.OK and answers.effect[place] is READ)
    rows = (bisect_left(indices, answers.index[place]) for place in reads)
    return [FinalRead(row, history[row], history[history.completion(row) or row]) for row in rows]


def of_survivors(history: History) -> History:
    """Leaves out the final reads that do not show what the surviving system holds.

    Another node's answer counts only where no primary has answered the same request. It never counts while a replaced
    primary still acts as one, because any node may then have passed that primary's answer on. So may a client that
    does not name its server, so a successor's answers must then show a copy of its own.
    """
    history = without_former_members(history)
    reads, extra = answered_final_reads(history), list(markers(history, extra_reads.MARKER))
    rivals = recorded_rivals(history)
    has_rivals = bool(rivals)
    if not (has_rivals or extra or _differ(reads)):
        return history
    primaries = survivors(history).primaries
    if not primaries:
        return history
    deciding = _deciding(history, reads, primaries, rivals)
    decided, rows = {read.request for read in deciding}, {read.row for read in deciding}
    others = [read for read in reads if read.row not in rows]
    dropped = [read for read in others if has_rivals or read.request in decided]
    events = {op.index for read in dropped for op in (read.invoked, read.answer)}
    if has_rivals or decided:
        events |= {marker.index for marker in extra if marker.node not in primaries}
    return _without(history, events)


def _deciding(
    history: History, reads: Sequence[FinalRead], primaries: Collection[str], rivals: Collection[str]
) -> list[FinalRead]:
    """Returns the reads of the primaries' own copies, and their answers to the clients' other requests."""
    examined = min((op.index for op in nemesis_ops(history) if op.f == EXAMINATION), default=None)
    direct = [read for read in reads if examined is not None and read.invoked.index > examined]
    of_clients = reads[: len(reads) - len(direct)]
    trusted, repeated = set(primaries) - _confusable(of_clients, rivals), {read.request for read in direct}
    return [*direct, *(read for read in of_clients if read.answer.node in trusted and read.request not in repeated)]


def _confusable(reads: Sequence[FinalRead], rivals: Collection[str]) -> set[str]:
    """Returns the rivals whose answers contradict each other, or all equal those of another rival."""
    own_reads = {node: [read for read in reads if read.answer.node == node] for node in rivals}
    answering = {node: own for node, own in own_reads.items() if own}
    mixed = {node for node, own in answering.items() if _differ(own)}
    alike = (pair for pair in combinations(answering, 2) if not _differ([*answering[pair[0]], *answering[pair[1]]]))
    return mixed.union(*alike)


def _differ(reads: Sequence[FinalRead]) -> bool:
    first_answers: dict[Request, Operation] = {}
    return any(first_answers.setdefault(read.request, read.answer).value != read.answer.value for read in reads)


def _without(history: History, events: Collection[int]) -> History:
    if not events:
        return history
    return history.select(row for row, event in enumerate(history.column("index")) if event not in events)


def has_successor_answered(history: History) -> bool:
    """Returns whether a primary that took over has answered a final read. It has no other node to catch up with."""
    primaries, replaced = survivors(history)
    return bool(replaced) and any(read.answer.node in primaries for read in answered_final_reads(history))
