"""The story of a few operations that contradict each other, such as a cycle of transactions or two holders of a lock.

It tells when and where each ran, and what kept one from seeing another.
"""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import chain, pairwise, permutations
from typing import NamedTuple

from splitbrain.harness._explaining.story.leaders import leader_changes
from splitbrain.harness._explaining.story.records import Records, cuts
from splitbrain.harness._explaining.story.steps import Cause, Step, Story, fault_step, in_order, near, shortened
from splitbrain.harness._explaining.story.value.doubled import forgotten
from splitbrain.harness.contracts._data_effects import CONSUME, WRITE, effect_by_name
from splitbrain.harness.contracts.checker import Anomaly
from splitbrain.harness.contracts.faults import FaultSpan
from splitbrain.harness.contracts.history import History
from splitbrain.harness.contracts.observations import COMMAND
from splitbrain.harness.contracts.operation import Operation, Type
from splitbrain.harness.judging.witness import invocations_of
from splitbrain.harness.running._timeline.accesses import Access
from splitbrain.harness.running._timeline.entries import seconds
from splitbrain.harness.running._timeline.packets import CLIENT

_OPERATIONS_MAX, _LEADERS_MAX = 6, 2
_CHARS_MAX = 100


class _Operation(NamedTuple):
    """A completed operation. A transaction of a cycle has the `name` that the proof gives it."""

    start: Operation
    end: Operation
    name: str = ""

    @property
    def node(self) -> str:
        return self.start.node or ""

    @property
    def label(self) -> str:
        return self.name or f"the {self.start.f} of {seconds(self.start.time)}"

    def as_access(self) -> Access:
        return Access("change", self.start.key, self.start.f, self.node, self.start.time, self.end.time)

    def overlaps(self, other: _Operation) -> bool:
        return self.start.time < other.end.time and other.start.time < self.end.time

    def steps(self) -> Iterator[Step]:
        start, end = self.start, self.end
        outcome = "" if end.type is Type.OK else "its outcome is unknown"
        if self.name:
            yield Step(start.time, CLIENT, self.node, f"{self.name} begins")
            yield Step(end.time, self.node, CLIENT, f"{self.name} ends: {_plain(end.value)}", trouble=outcome)
            return
        request = [start.f, _plain(start.value), "" if start.key is None else f"on key {start.key}"]
        reply = "" if outcome else f"{'ok' if end.value == start.value else _plain(end.value)} at {seconds(end.time)}"
        yield Step(start.time, CLIENT, self.node, " ".join(filter(None, request)), reply, outcome)


def operations_story(records: Records, anomaly: Anomaly) -> Story | None:
    """Returns None unless the anomaly has a short cycle, or cites a few successes with faults in between."""
    cycle = _cycle(records.history, anomaly.details.get("cycle"))
    operations = cycle or _successful(records.history, anomaly)
    if not 1 < len(operations) <= _OPERATIONS_MAX or not records.history.has_times:
        return None
    start_ns, end_ns = min(op.start.time for op in operations), max(op.end.time for op in operations)
    faults = [fault for fault in records.faults if fault.injected_at_ns <= end_ns and start_ns <= fault.end_ns]
    if not (cycle or faults):
        return None
    causes = chain(_partition(operations, faults), _restart(records, operations)) if faults else _race(operations)
    cause = next(causes, None)
    blamed = [fault for fault in faults if cause and fault.id in cause.faults]
    since_ns = min([start_ns, *(fault.start_ns for fault in blamed)])
    steps = [
        *(step for op in operations for step in op.steps()),
        *map(fault_step, blamed),
        *(cause.steps if cause else ()),
        *[step for step in leader_changes(records) if since_ns <= step.time_ns <= end_ns][-_LEADERS_MAX:],
    ]
    losses = [loss for loss in records.losses if start_ns <= loss.time_ns <= end_ns]
    subject = "the transactions of the cycle" if cycle else "the operations of the proof"
    others = [fault for fault in faults if fault not in blamed]
    return Story(subject, in_order(steps), 0, cause, near(losses, others, cause))


def _cycle(history: History, cycle: object) -> list[_Operation]:
    edges = cycle if isinstance(cycle, list | tuple) else ()
    rows = [edge.get("from") if isinstance(edge, Mapping) else None for edge in edges]
    transactions = []
    for number, row in enumerate(dict.fromkeys(row for row in rows if isinstance(row, int)), 1):
        if not 0 <= row < len(history) or (completion := history.completion(row)) is None:
            return []
        transactions.append(_Operation(history[row], history[completion], f"T{number}"))
    return transactions


def _successful(history: History, anomaly: Anomaly) -> list[_Operation]:
    """Returns the cited operations, unless one of them is not a client's success."""
    operations = []
    for row in sorted(invocations_of(history, anomaly))[: _OPERATIONS_MAX + 1]:
        start, completion = history[row], history.completion(row)
        if completion is None or history[completion].type is not Type.OK or (start.process or 0) < 0:
            return []
        operations.append(_Operation(start, history[completion]))
    return [] if any(op.start.f == COMMAND for op in operations) else operations


def _plain(value: object) -> str:
    return "" if value is None else shortened(json.dumps(value, default=str).replace('"', ""), _CHARS_MAX)


def _partition(operations: Sequence[_Operation], faults: Sequence[FaultSpan]) -> Iterator[Cause]:
    for fault in faults:
        inside = [op for op in operations if fault.start_ns <= op.start.time and op.end.time <= fault.end_ns]
        for first, second in permutations([op for op in inside if op.end.type is Type.OK], 2):
            if cuts(fault, first.node, second.node):
                both = f"{first.node} completed {first.label}, and {second.node} completed {second.label}"
                yield Cause(f"{both}, while {fault.id} separated the two nodes.", (fault.id,))


def _restart(records: Records, operations: Sequence[_Operation]) -> Iterator[Cause]:
    """Blames a restart of the node that answered two of the operations, if it alone lies between any of them."""
    ordered = sorted(operations, key=lambda op: op.end.time)
    apart = [pair for pair in pairwise(ordered) if records.stops(pair[0].node, pair[0].end.time, pair[1].start.time)]
    for first, second in apart if len(apart) == 1 else ():
        has_changed_data = effect_by_name(first.start) in (WRITE, CONSUME)
        if has_changed_data and (cause := forgotten(records, first.as_access(), second.as_access())):
            text = f"After its restart, the system acted as if {first.label} had not happened. {cause.text}"
            yield replace(cause, text=text)


def _race(operations: Sequence[_Operation]) -> Iterator[Cause]:
    for first, second in permutations(operations, 2):
        if first.overlaps(second):
            since = seconds(max(first.start.time, second.start.time))
            overlap = f"{first.label} and {second.label} ran at the same time, from {since}"
            yield Cause(f"No fault was active. {overlap}, and the system did not isolate them from each other.")
