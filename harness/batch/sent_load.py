# mypy: disallow-any-explicit
"""Reads the load of a failed run from its history, as the steps that would repeat it."""

from collections.abc import Sequence
from typing import NamedTuple

from splitbrain.harness.contracts.checker import Anomaly
from splitbrain.harness.contracts.workload import Key, effects_of, has_independent_operations
from splitbrain.harness.history.events import PROBING
from splitbrain.harness.history.faults import FaultSpan, fault_spans, load_end_ns, phase_marks
from splitbrain.harness.history.history import History
from splitbrain.harness.history.operation import READ, Operation, Type
from splitbrain.harness.interpreter.direct_reads import stored_key
from splitbrain.harness.plans.experiment import Experiment
from splitbrain.harness.plans.operations import DIGITS, Step, keys_in, numbers_in
from splitbrain.harness.timeline.entries import moment_ns
from splitbrain.harness.verdicts.witness import invocations_of

_OF_THE_HARNESS = 1_000_000_000
"""The harness numbers its own writes from here on, and makes them anew in each run."""

_INJECTION_NS = 20_000_000
"""A fault has hit an operation that ended this long before it was in force, because a crash ends its requests first."""

_OPERATIONS_MAX = 20_000
"""A longer load would cost seconds to read. The search for faults shortens it first."""


class Sent(NamedTuple):
    """An operation of the load. `faults` are the IDs of those that began while it was in flight."""

    step: Step
    is_read: bool
    is_proof: bool
    faults: Sequence[str]


class SentLoad(NamedTuple):
    """The operations of a load. Their times count from the start of the workload.

    Attributes:
        proven_s: The time at which the proof of the violation was complete.
        keys: The keys of that proof, which may include final reads.
        began_s: The time from the start of the load phase to that of the workload.
        probing_s: The part of that time in which the harness probed the nodes.
    """

    operations: Sequence[Sent]
    proven_s: float
    keys: frozenset[Key]
    began_s: float
    probing_s: float


def sent_load(experiment: Experiment, history: History, violations: Sequence[Anomaly], type: str) -> SentLoad | None:
    """Returns the load, if steps can repeat it. The proof is that of the first violation, preferably of `type`."""
    plan, marks = experiment.plan, phase_marks(history)
    if not experiment.load.has_clients or plan.arrivals == "fixed" or "load" not in marks:
        return None
    first_probe, rows = _rows_of_load(history)
    if not 0 < len(rows) <= _OPERATIONS_MAX:
        return None
    first = min(violations, key=lambda anomaly: (anomaly.type != type, moment_ns(history, anomaly)), default=None)
    proof = invocations_of(history, first) if first else set()
    origin_ns = history[rows[0]].time - round(1e9 * min((step.at for step in plan.operations or ()), default=0))
    is_literal, nodes = has_independent_operations(experiment.workload), len(experiment.system.serving)
    faults, effect_of = [fault for fault in fault_spans(history) if fault.applied], effects_of(experiment.workload)

    def sent(row: int, op: Operation) -> Sent:
        at_s, client = round((op.time - origin_ns) / 1e9, DIGITS), (op.process or 0) % plan.concurrency // nodes + 1
        value = {"value": op.value} if is_literal else {}
        step = Step(at=max(at_s, 0), node=op.node, client=client, f=op.f, key=stored_key(op.key), **value)
        return Sent(step, effect_of(op) is READ, row in proof, _hits(history, row, faults))

    own = [row for row in rows if not (is_literal and _is_of_harness(history[row]))]
    keys = frozenset(key for row in proof for key in keys_in(stored_key(history[row].key), history[row].value))
    proven_ns = moment_ns(history, first) if first else load_end_ns(history)
    return SentLoad(
        [sent(row, history[row]) for row in own],
        proven_s=(proven_ns - origin_ns) / 1e9,
        keys=keys,
        began_s=(origin_ns - marks["load"].time) / 1e9,
        probing_s=(origin_ns - history[first_probe].time) / 1e9 if first_probe else 0.0,
    )


def _is_of_harness(op: Operation) -> bool:
    return any(number >= _OF_THE_HARNESS for number in numbers_in(op.value))


def _rows_of_load(history: History) -> tuple[int, list[int]]:
    """Returns the row of the first probe, or 0, and those of the other invocations of clients that follow it."""
    end_ns = load_end_ns(history)
    events = enumerate(zip(history.types(), history.column("process"), history.column("time"), strict=True))
    invoked = {row: process for row, (kind, process, time) in events if kind == Type.INVOKE and time < end_ns}
    first_probe = next((row for row, process in invoked.items() if process in PROBING), 0)
    return first_probe, [row for row, process in invoked.items() if row >= first_probe and 0 <= process < PROBING.start]


def _hits(history: History, row: int, faults: Sequence[FaultSpan]) -> list[str]:
    times = history.column("time")
    invoked_ns, ended_ns = times[row], times[history.completion(row) or -1]
    return [
        fault.id
        for fault in faults
        if invoked_ns <= fault.start_ns and ended_ns >= max(fault.injected_at_ns, fault.start_ns - _INJECTION_NS)
    ]
