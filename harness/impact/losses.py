"""Finds the acknowledged writes that a run lost, and the surviving system whose data decides that."""

from bisect import bisect_left
from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import combinations
from math import inf
from operator import attrgetter
from typing import TYPE_CHECKING, Any, NamedTuple

from splitbrain.harness.basics import plugins
from splitbrain.harness.basics.errors import HistoryError
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.checker import Loss, Result, checker_attributes
from splitbrain.harness.contracts.workload import FLOW_OPTION
from splitbrain.harness.history.answers import client_answers, is_refused_cas
from splitbrain.harness.history.events import PROBING, markers
from splitbrain.harness.history.faults import STOPPING, FaultSpan, Status, fault_spans, nemesis_ops, phase_marks
from splitbrain.harness.history.operation import READ, Operation, Type
from splitbrain.harness.impact.writes import Write, writes_of
from splitbrain.harness.verdicts import judge, recovery
from splitbrain.harness.verdicts.failovers import PRIMARY, failovers, retirements, without_former_members
from splitbrain.harness.verdicts.judge import Checks, statistic_of

if TYPE_CHECKING:
    from splitbrain.harness.contracts.workload import Workload
    from splitbrain.harness.history.history import History


# The acknowledged writes that a run lost, as far as the checkers of its workload can tell.
#
# A write is lost if the surviving system lacks it in the end: the last primary, or every replica of a system without
# one (see `survivors`). Any other write that some copies lack is a disagreement of the replicas.

LOST_WRITES = "lost_writes"
"""The name of the standard measure, and of the checker that bounds it."""

OVERWRITTEN = "a later write to a register can hide a lost one"


def loss_checkers(workload: Workload) -> list[str]:
    """Returns the checker that measures the losses of each flow of a workload."""
    installed = plugins.names("checkers")
    of_flows: dict[object, str] = {}
    for name in workload.expectations:
        if name not in installed:
            continue
        if checker_attributes(name)._losses or statistic_of(name, LOST_WRITES):
            of_flows.setdefault(workload.checker_options(name).get(FLOW_OPTION), name)
    return list(of_flows.values())


def loss_of(checks: Checks) -> Loss:
    """Adds up the losses of all flows."""
    names = loss_checkers(checks.workload)
    if not names:
        return Loss(None, f"no checker of the workload {checks.workload.name} measures it")
    if checks.is_cut_off and not judge.has_final_reads(checks.history):
        return Loss(None, judge.UNSETTLED)
    total = _total([_found_by(name, checks) for name in names])
    if total.count == 0 and "final" not in phase_marks(checks.history):
        return Loss(None, "the run ended before its final reads")
    if total.count is None and recorded_rivals(checks.history):
        return Loss(None, "the final reads are not known to have reached the primary that took over")
    return replace(total, may_be_late=False) if total.may_be_late and has_successor_answered(checks.history) else total


def loss_duration_s(history: History, writes: Sequence[Write], loss: Loss) -> float | None:
    """Returns the longest time from the first to the last acknowledgement of the lost writes nearest to one fault.

    It is None unless writes were lost, and each of them is known.
    """
    lost = [write for write in writes if write.event in loss.events] if loss.count else []
    if not lost or sum(write.steps for write in lost) < (loss.count or 0):
        return None
    faults = [fault for fault in fault_spans(history) if fault.status is not Status.SKIPPED]
    by_fault = defaultdict(list)
    for time_ns in (write.completed_ns or write.invoked_ns for write in lost):
        by_fault[_nearest(faults, time_ns)].append(time_ns)
    return round(max(max(times_ns) - min(times_ns) for times_ns in by_fault.values()) / 1e9, 6)


def _nearest(faults: Sequence[FaultSpan], time_ns: int) -> str:
    distances = [(max(fault.injected_at_ns - time_ns, time_ns - fault.end_ns, 0), fault.id) for fault in faults]
    return min(distances)[1] if distances else ""


def reported_loss(history: History, result: Result, statistic: Sequence[str]) -> Loss:
    """Returns the loss that a checker's result reports. A check without a verdict has counted only certain losses."""
    count: object = result.stats
    for key in statistic:
        count = count.get(key) if isinstance(count, Mapping) else None
    is_decided = result.verdict in (Verdict.PASS, Verdict.FAIL)
    doubt = result.why or "the checker could not decide"
    if not isinstance(count, int | float) or not (count or is_decided):
        return Loss(None, doubt)
    proofs = [anomaly for anomaly in result.anomalies if anomaly.type.startswith("lost")] if count else []
    events = frozenset(event for proof in proofs if (event := first_completed(history, proof.ops)) is not None)
    return Loss(int(count), "" if is_decided else doubt, events, next(iter(proofs), None))


def first_completed(history: History, events: Sequence[int]) -> int | None:
    """Returns the index of the invocation that completed first. In the proof of a loss, that is the write."""
    indices = history.column("index")
    rows = [row for event in events if (row := bisect_left(indices, event)) < len(history)]
    invocations = {row if (invoked := history.invocation(row)) is None else invoked for row in rows}
    completed = [(end, row) for row in invocations if (end := history.completion(row)) is not None]
    return indices[min(completed)[1]] if completed else None


def _found_by(name: str, checks: Checks) -> Loss:
    checker, whole = checks.prepared(name)
    history = of_survivors(whole)
    try:
        if checker._losses:
            return checker._losses(history, checks.budget)
        result = checks.result(name) if history is whole else checker.check(history, budget=checks.budget)
    except HistoryError as problem:
        return Loss(None, str(problem))
    return reported_loss(history, result, statistic_of(name, LOST_WRITES) or ())


def _total(parts: Sequence[Loss]) -> Loss:
    counts = [part.count for part in parts if part.count is not None]
    is_measured = any(counts) or len(counts) == len(parts)
    lossy = [part for part in parts if part.count]
    doubts = [part.why for part in parts if part.count is None] + [part.why for part in parts if part.why]
    return Loss(
        sum(counts) if is_measured else None,
        next(iter(doubts), ""),
        frozenset(event for part in parts for event in part.events),
        next((part.example for part in lossy), None),
        bool(lossy) and all(part.may_be_late for part in lossy),
        sum(part.partly_seen for part in parts),
    )


# The system that survived a run, whose data decides which writes were lost.
#
# That is the last primary of each shard, or all replicas of a system without a primary. The target's reports name the
# primaries, and so does a promotion. Without either, the clients show a standby that has taken over: it refused every
# write until a fault began, and acknowledged writes afterwards.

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
    faults = [fault for fault in fault_spans(history) if fault.applied]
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
    healed_ns = max((fault.end_ns for fault in fault_spans(history)), default=0)
    last_answers = {str(answer.node): answer for answer in _answers_to_writes(history)} if primaries else {}
    writers = {node for node, answer in last_answers.items() if answer.type is Type.OK and answer.time > healed_ns}
    return sorted(writers) if writers & primaries and writers & replaced else []


def answered_final_reads(history: History) -> list[FinalRead]:
    """Returns the clients' successful operations of the last final phase that only read."""
    final = phase_marks(history).get("final")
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
    reads, extra = answered_final_reads(history), list(markers(history, recovery.EXTRA_READ))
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


# Finds the acknowledged writes to registers that a read has missed, and that no later operation has returned.
#
# A read *misses* a write if it begins after the acknowledgement and returns an older value. The read was only stale if
# a later operation returns a write that it missed. If the key is overwritten first, the write may as well have been
# lost.
#
# The load and the checker of lost writes follow the same events with this module, so the load can leave a key alone for
# as long as the checker needs. The probes before the first fault overwrite their own writes, so those do not count.

_END = attrgetter("end")


class MissedWrite(NamedTuple):
    """The invocation of a write, and the completion of a read that missed it, with the value returned."""

    write: Operation
    read: Operation


@dataclass(slots=True)
class _Request:
    """`start` and `end` are positions in the order of events. An indeterminate write never ends.

    `last_seen` is the start of the last operation that returned the value of a write.
    """

    invocation: Operation
    start: int
    end: float = inf
    last_seen: float = -inf


@dataclass(slots=True)
class _Miss:
    """The reads that missed the same `writes`. The first of them ended at `end`, and the last began at `start`.

    `was_too_late` is true if the write that replaced them had been sent before the first read returned.
    """

    read: Operation
    writes: list[_Request]
    start: float
    end: float
    was_too_late: bool = False

    @property
    def was_stale(self) -> bool:
        return any(write.last_seen > self.start for write in self.writes)


class MissedWrites:
    """Follows the events of the clients, in their order. `initial` is the first value of every register."""

    def __init__(self, initial: Any = None) -> None:
        self._position = 0
        self._pending: dict[int | None, _Request] = {}
        self._registers: defaultdict[str, _Register] = defaultdict(lambda: _Register(initial))

    def observe(self, event: Operation) -> None:
        self._position += 1
        register = self._registers[str(event.key)]
        if event.type is Type.INVOKE:
            self._pending[event.process] = invoked = _Request(event, self._position)
            if event.f != "read":
                register.writers[_written(event)].append(invoked)
            return
        request = self._pending.pop(event.process, None)
        if request is None or event.type is Type.INFO:
            return
        request.end = self._position
        if event.type is Type.OK and (event.process or 0) in PROBING:
            return
        if event.f != "read":
            register.complete_write(request, event)
        elif event.type is Type.OK:
            register.read(request, event)

    def observe_final(self, read: Operation) -> None:
        """Notes the value that a register had in the end, which may come from a node's own copy."""
        self._registers[str(read.key)].see(read.value, inf)

    def is_missing(self, key: Any) -> bool:
        """Returns whether a read has missed a write of a key, and no later one has returned that write or a newer."""
        return bool(self._registers[str(key)].open)

    def undecided(self) -> list[MissedWrite]:
        """Returns the missed writes that may have been lost.

        A load cannot hold back a write that it has already sent. In a system that is proven to serve stale reads, a
        read that returns only then is taken for one more of them. Otherwise, no busy load could pass on such a system.
        """
        misses = [miss for register in self._registers.values() for miss in (*register.closed, *register.open.values())]
        unexplained = [miss for miss in misses if not miss.was_stale]
        if len(unexplained) < len(misses):
            unexplained = [miss for miss in unexplained if not miss.was_too_late]
        found: dict[int, MissedWrite] = {}
        for miss in sorted(unexplained, key=_END):
            for write in miss.writes:
                found.setdefault(write.start, MissedWrite(write.invocation, miss.read))
        return list(found.values())


class _Register:
    """`writers` has the writes that may have stored each value. `open` has the misses that still describe the key."""

    def __init__(self, initial: Any) -> None:
        self._initial = repr(initial)
        self._acknowledged: list[_Request] = []
        self.writers: defaultdict[str, list[_Request]] = defaultdict(list)
        self.open: dict[tuple[float, int], _Miss] = {}
        self.closed: list[_Miss] = []

    def complete_write(self, write: _Request, completion: Operation) -> None:
        if completion.type is Type.OK:
            self._acknowledged.append(write)
            if write.invocation.f == "cas":
                self.see(write.invocation.value[0], write.start)
            return
        self.writers[_written(write.invocation)].remove(write)
        if is_refused_cas(completion.error):
            self.read(write, completion._replace(value=completion.error["current"]))

    def read(self, read: _Request, completion: Operation) -> None:
        self.see(completion.value, read.start)
        written_by = self._written_by(repr(completion.value))
        first, last = (bisect_left(self._acknowledged, position, key=_END) for position in (written_by, read.start))
        if known := self.open.get((written_by, last)):
            known.start = max(known.start, read.start)
        elif missed := [write for write in self._acknowledged[first:last] if write.start > written_by]:
            self.open[written_by, last] = _Miss(completion, missed, read.start, read.end)

    def see(self, value: Any, start: float) -> None:
        """Notes that an operation which began at `start` saw a value. Its last writer is taken for the source."""
        if not (writers := self.writers.get(repr(value))):
            return
        write = writers[-1]
        write.last_seen = max(write.last_seen, start)
        for place, miss in list(self.open.items()):
            if start > miss.start and write.end > miss.writes[0].start:
                miss.was_too_late = write.start < miss.end
                self.closed.append(self.open.pop(place))

    def _written_by(self, value: str) -> float:
        """Returns when a value was last written. One that nobody tried to write was there before the load."""
        if writers := self.writers.get(value):
            return max(write.end for write in writers)
        is_from_failed_write = value in self.writers and value != self._initial
        return inf if is_from_failed_write else -inf


def _written(write: Operation) -> str:
    return repr(write.value[1] if write.f == "cas" else write.value)
