"""The entries of a timeline that come from the history: phases, faults, leaders, operations and violations."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, Any

from splitbrain.harness.contracts import faults, observations, operation
from splitbrain.harness.contracts._documents.fields import JsonObject
from splitbrain.harness.contracts._draws.requests import SUMMARY
from splitbrain.harness.contracts.checker import Anomaly
from splitbrain.harness.contracts.operation import Operation, Type
from splitbrain.harness.judging._impact.failovers import PRIMARY
from splitbrain.harness.judging._pass_rule.members import RETIREMENT
from splitbrain.harness.judging._stalls import STALL, Stall
from splitbrain.harness.judging._test_results.printed import as_printed
from splitbrain.harness.judging.witness import invocations_of
from splitbrain.harness.running._timeline import entries
from splitbrain.harness.running._timeline.affected_nodes import affected, describe
from splitbrain.harness.running._timeline.entries import Entry, duration, seconds

if TYPE_CHECKING:
    from splitbrain.harness.contracts.history import History

BEGAN = "began_s"
"""The detail of a failed test that has the time from which it may have run."""

CycleStep = tuple[int, int, JsonObject]
"""The events of two transactions, and the fields of the dependency between them."""

_PHASES = {
    "load": "the load begins",
    "heal": "the load ends, and all faults are healed",
    "final": "the final reads and checks begin",
    "end": "the run ends",
}
_OUTCOMES = {Type.OK: "ok", Type.FAIL: "failed", Type.INFO: "indeterminate"}
_FIELD = re.compile(r"\{(\w+)\}")


def fault_words(resolved: Mapping[str, Any], nodes: Mapping[str, Any], family: str, action: str) -> str:
    """Describes a fault and its parameters, as in `Disturb the packets that n1 sends (delay_ms 450)`."""
    whom = describe(resolved, affected(resolved, nodes))
    fields = {name: _plain(value) for name, value in resolved.items()} | {"nodes": whom}
    text = _FIELD.sub(lambda field: fields.get(field[1], field[0]), action) or f"Inject {family} into {whom}"
    if SUMMARY in resolved:  # the other fields of a hit repeat what its action says
        return text
    named = ("nodes", "drops", "clients_of", "roles", "seed", "remaining", *_FIELD.findall(action))
    details = ", ".join(f"{name} {value}" for name, value in fields.items() if name not in named).replace('"', "")
    return f"{text} ({details[:300]})" if details else text


def fault_entries(history: History) -> Iterator[Entry]:
    """Yields the injection and the healing of each fault that was not skipped."""
    for span in faults.spans(history):
        if span.status is faults.Status.SKIPPED:
            continue
        described = span.description
        words = fault_words(span.resolved, span.nodes, span.family, described.action)
        node = ", ".join(affected(span.resolved, span.nodes))
        lasted = f"until {seconds(span.end_ns)}" if described.undo else ""
        outcome = "; ".join(filter(None, (lasted, "" if span.applied else f"{span.status.value}: {span.why}")))
        yield Entry(span.injected_at_ns, entries.FAULT, node, span.id, words, outcome=outcome)
        if described.undo and span.healed_at_ns is not None:
            yield Entry(span.end_ns, entries.FAULT, node, span.id, f"End of {span.id}: {described.undo}")


def observed_entries(history: History, *, exits: bool) -> Iterator[Entry]:
    """Yields the phases, assertions, health checks and the harness's test commands. `exits` adds the recorded exits."""
    for op in faults.nemesis_ops(history):
        value, node = op.value if isinstance(op.value, Mapping) else {}, op.node or ""
        if op.type is Type.INVOKE:
            if op.f == operation.PHASE and (words := _PHASES.get(str(op.value))):
                yield Entry(op.time, entries.PHASE, "", "", words)
            elif op.f == observations.COMMAND:
                yield _operation(history, op)
        elif op.f == observations.ASSERTION and value.get("hit"):
            text = f"{value.get('kind')}: {value.get('message')} {value.get('details') or ''}".rstrip()
            is_error = observations.violates(value)
            outcome = "violated" if is_error else "true" if value.get("condition") else "false"
            yield Entry(
                op.time, entries.ASSERTION, node, str(value.get("location", "")), text, "", "", outcome, is_error
            )
        elif op.f == observations.EXIT and value and exits:
            status = "" if value.get("status") is None else f" with status {value['status']}"
            text = f"{value.get('program') or 'the program'} exited{status}"
            outcome = "its restart policy starts it again" if value.get("expected") else str(value.get("cause") or "")
            yield Entry(value.get("at_ns", op.time), entries.PROGRAM, node, "", text, "", "", outcome, True)
        elif op.f == STALL and value:
            stall = Stall.of(op)
            yield Entry(stall.start_ns, entries.PHASE, "", "", str(stall))
        elif op.f == RETIREMENT and value:
            yield Entry(op.time, entries.FAULT, node, "", _retirement(node, value), is_error="problem" in value)
        elif op.f == observations.HEALTH and value.get("state") == "unhealthy":
            yield Entry(op.time, entries.PROGRAM, node, "", f"unhealthy: {value.get('text', '')}", is_error=True)


def _retirement(node: str, value: Mapping[str, Any]) -> str:
    if "successor" in value:
        return f"Promote {value['successor']}, and retire {node}"
    return f"{node} could not rejoin: {value['problem']}" if "problem" in value else f"{node} rejoins as a standby"


def leader_entries(history: History) -> Iterator[Entry]:
    """Yields what the target reported of its leaders, when it was asked. `source` is the leader that was replaced."""
    for report in observations.markers(history, PRIMARY):
        for node in report.value.get("primaries", ()):
            yield Entry(report.time, entries.LEADER, node, "", f"{node} reports that it leads")
        if node := report.value.get("successor"):
            former = report.value.get("former", "")
            yield Entry(report.time, entries.LEADER, node, former, f"{node} has taken over from {former} by now")
        for node in report.value.get("rivals", ()):
            yield Entry(report.time, entries.LEADER, node, "", f"{node} leads beside a rival", is_error=True)


def client_entries(history: History) -> Iterator[Entry]:
    for row, type in enumerate(history.types()):
        if type == Type.INVOKE and ((op := history[row]).process or 0) >= 0:
            yield _operation(history, op)


def _operation(history: History, op: Operation) -> Entry:
    text = " ".join(_plain(part) for part in (op.f, op.key, op.value) if part is not None)
    reply, outcome, is_error = "", "no response", True
    if (row := history.completion(op.index)) is not None:
        end = history[row]
        is_error = end.type is not Type.OK
        answer = end.error if is_error else end.value
        if op.f == observations.COMMAND and isinstance(answer, Mapping) and "status" in answer:
            answer = f"exit status {answer['status']} {as_printed(str(answer.get('text', '')))}".rstrip()
        reply = "" if answer is None or answer == op.value else _plain(answer)
        server = "" if end.node == op.node else f" on {end.node}"
        outcome = f"{_OUTCOMES[end.type]}{server} after {duration(end.time - op.time)}"
    return Entry(op.time, entries.OPERATION, op.node or "", f"process {op.process}", text, "", reply, outcome, is_error)


def moment_ns(history: History, anomaly: Anomaly) -> int:
    """Returns the time at which a violation became visible, or else the end of the history."""
    if isinstance(time_s := anomaly.details.get("time_s"), int | float) and abs(time_s) < 1e9:
        return round(time_s * 1e9)
    times = history.column("time")
    ends = (history.completion(row) or row for row in invocations_of(history, anomaly))
    return int(max((times[row] for row in ends), default=times[-1] if len(history) else 0))


def beginning_ns(history: History, anomaly: Anomaly) -> int:
    """Returns the time at which a violation's test or first operation began, or else its moment."""
    if isinstance(began_s := anomaly.details.get(BEGAN), int | float) and abs(began_s) < 1e9:
        return round(began_s * 1e9)
    return min((history[row].time for row in invocations_of(history, anomaly)), default=moment_ns(history, anomaly))


def cycle_steps(history: History, anomaly: Anomaly) -> list[CycleStep]:
    """Returns the steps of a violation's cycle, or nothing if it has none, or if any step is malformed."""
    steps = anomaly.details.get("cycle")
    if not isinstance(steps, list | tuple) or not all(isinstance(step, Mapping) for step in steps):
        return []
    events = (step.get(end) for step in steps for end in ("from", "to"))
    is_sound = all(isinstance(event, int) and 0 <= event < len(history) for event in events)
    return [(step["from"], step["to"], step) for step in steps] if is_sound else []


def transaction_names(steps: Sequence[CycleStep]) -> dict[int, str]:
    """Names the transactions of a cycle T1, T2 and so on, as the checker's message does."""
    return {event: f"T{number}" for number, event in enumerate(dict.fromkeys(start for start, _, _ in steps), 1)}


def period_ns(history: History, anomaly: Anomaly) -> tuple[int, int]:
    """Returns when a violation began and when it was complete.

    The proof of a cycle also cites reads that only show the order of versions. They do not count.
    """
    if steps := cycle_steps(history, anomaly):
        anomaly = replace(anomaly, ops=tuple(start for start, _, _ in steps))
    return beginning_ns(history, anomaly), moment_ns(history, anomaly)


def violation_entry(history: History, claim: str, anomaly: Anomaly) -> Entry:
    _, time_ns = period_ns(history, anomaly)
    return Entry(time_ns, entries.VIOLATION, "", claim, f"{anomaly.type}: {anomaly.message}")


def _plain(value: Any) -> str:
    return value if isinstance(value, str) else json.dumps(value, ensure_ascii=False, default=str)
