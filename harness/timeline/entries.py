"""The entries of a timeline, those that come from the history, and the search among them."""

import json
import re
from base64 import b64encode
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any

from splitbrain.harness.basics.json_types import JsonObject
from splitbrain.harness.contracts.aimed_faults import SUMMARY
from splitbrain.harness.contracts.checker import Anomaly, anomaly_of
from splitbrain.harness.documents import reading
from splitbrain.harness.documents.run import RunDocument
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.history import events, faults, operation
from splitbrain.harness.history.operation import Operation, Type
from splitbrain.harness.test_output.failure_text import as_printed
from splitbrain.harness.test_output.logs import Severity, outline, severity
from splitbrain.harness.timeline.values import IS_LOST
from splitbrain.harness.verdicts.failovers import PRIMARY, RETIREMENT
from splitbrain.harness.verdicts.stalls import STALL, Stall
from splitbrain.harness.verdicts.witness import invocations_of

if TYPE_CHECKING:
    from splitbrain.harness.history.history import History


VIOLATION = "violation"
PHASE = "phase"
FAULT = "fault"
PROGRAM = "program"
ASSERTION = "assertion"
OPERATION = "operation"
EXCHANGE = "exchange"
LOG = "log"
LEADER = "leader"
DISK = "disk"
KINDS = (VIOLATION, PHASE, FAULT, LEADER, PROGRAM, ASSERTION, OPERATION, EXCHANGE, DISK, LOG, "wait")

_INTEGER = re.compile(rb"\x00\x00\x00(?:\x02([\x00-\x1f].)|\x04(\x00...)|\x08(\x00{5}...))", re.DOTALL)
_LINE_BREAKS = re.compile(r"(?:\r?\n)+(?![\x00-\x08])")
_BINARY = re.compile(r"[\x00-\x1f\x7f-\x9f\ufffd]+↵?")


@dataclass(frozen=True, slots=True)
class Entry:
    """Something that happened in a run.

    `time_ns` counts from the start of the load, and is None for a log line whose time is unknown. `source` is the name
    of a log, the ID of a fault or claim, the process of an operation, or the port and number of a connection. An
    exchange goes from `node` to `peer`. `is_error` marks a failed operation or exchange, or an abnormal exit.
    `plain_text` and `plain_reply` are those of an exchange without the framing of its protocol. `arrived_ns` and
    `answered_ns` are the times at which its request and its reply arrived, if they did. `replied_ns` is the time
    at which the reply was sent.
    """

    time_ns: int | None
    kind: str
    node: str
    source: str
    text: str
    peer: str = ""
    reply: str = ""
    outcome: str = ""
    is_error: bool = False
    plain_text: str = ""
    plain_reply: str = ""
    arrived_ns: int | None = None
    answered_ns: int | None = None
    replied_ns: int | None = None

    def to_json(self) -> JsonObject:
        """Returns the entry without its empty optional fields."""
        return reading.fields_of(self, exclude_defaults=True)


def printable_text(data: bytes) -> str:
    """Returns the printable parts of data in any protocol, on one line.

    `↵` stands for line breaks, and `·` for other bytes. A small big-endian integer that follows its 32-bit length is
    written as `«57»`, so that a search finds the parameters of binary protocols.
    """
    text = _INTEGER.sub(lambda found: f"«{int.from_bytes(found[found.lastindex or 0])}»".encode(), data)
    return _BINARY.sub("·", _LINE_BREAKS.sub("↵", text.decode("utf-8", "replace"))).strip("·↵")


def seconds(time_ns: int) -> str:
    return f"{time_ns / 1e9:.3f} s"


def duration(length_ns: int) -> str:
    return f"{length_ns / 1e6:.1f} ms" if length_ns < 1e9 else seconds(length_ns)


# The entries of a timeline that come from the history: phases, faults, leaders, operations and violations.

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

PROMPT_NS = 20_000_000
"""A fault that takes longer to find its nodes and to measure its effect has two times in a timeline and in a story."""


def fault_words(resolved: Mapping[str, Any], nodes: Mapping[str, Any], family: str, action: str) -> str:
    """Describes a fault and its parameters, as in `Disturb the packets that n1 sends (delay_ms 450)`."""
    whom = describe_affected(resolved, affected_nodes(resolved, nodes))
    fields = {name: _plain(value) for name, value in resolved.items()} | {"nodes": whom}
    text = _FIELD.sub(lambda field: fields.get(field[1], field[0]), action) or f"Inject {family} into {whom}"
    if SUMMARY in resolved:  # the other fields of a hit repeat what its action says
        return text
    named = ("nodes", "drops", "clients_of", "roles", "seed", "remaining", *_FIELD.findall(action))
    details = ", ".join(f"{name} {value}" for name, value in fields.items() if name not in named).replace('"', "")
    return f"{text} ({details[:300]})" if details else text


def fault_entries(history: History) -> Iterator[Entry]:
    """Yields the injection and the healing of each fault that was not skipped."""
    for span in faults.fault_spans(history):
        if span.status is faults.Status.SKIPPED:
            continue
        described = span.description
        words = fault_words(span.resolved, span.nodes, span.family, described.action)
        node = ", ".join(affected_nodes(span.resolved, span.nodes))
        lasted = f"until {seconds(span.end_ns)}" if described.undo else ""
        outcome = "; ".join(filter(None, (lasted, "" if span.applied else f"{span.status.value}: {span.why}")))
        is_delayed = span.applied and span.start_ns - span.injected_at_ns > PROMPT_NS
        if is_delayed:
            yield Entry(span.injected_at_ns, FAULT, node, "", f"{span.id} is set, and not yet known to be in effect")
        yield Entry(span.start_ns if is_delayed else span.injected_at_ns, FAULT, node, span.id, words, outcome=outcome)
        if described.undo and span.healed_at_ns is not None:
            yield Entry(span.end_ns, FAULT, node, span.id, f"End of {span.id}: {described.undo}")


def observed_entries(history: History, *, exits: bool) -> Iterator[Entry]:
    """Yields the phases, assertions, health checks and the harness's test commands. `exits` adds the recorded exits."""
    for op in faults.nemesis_ops(history):
        value, node = op.value if isinstance(op.value, Mapping) else {}, op.node or ""
        if op.type is Type.INVOKE:
            if op.f == operation.PHASE and (words := _PHASES.get(str(op.value))):
                yield Entry(op.time, PHASE, "", "", words)
            elif op.f == events.COMMAND:
                yield _operation(history, op)
        elif op.f == events.ASSERTION and value.get("hit"):
            text = f"{value.get('kind')}: {value.get('message')} {value.get('details') or ''}".rstrip()
            is_error = events.is_false_assertion(value)
            outcome = "violated" if is_error else "true" if value.get("condition") else "false"
            yield Entry(op.time, ASSERTION, node, str(value.get("location", "")), text, "", "", outcome, is_error)
        elif op.f == events.EXIT and value and exits:
            status = "" if value.get("status") is None else f" with status {value['status']}"
            text = f"{value.get('program') or 'the program'} exited{status}"
            outcome = "its restart policy starts it again" if value.get("expected") else str(value.get("cause") or "")
            yield Entry(value.get("at_ns", op.time), PROGRAM, node, "", text, "", "", outcome, True)
        elif op.f == STALL and value:
            stall = Stall.of(op)
            yield Entry(stall.start_ns, PHASE, "", "", str(stall))
        elif op.f == RETIREMENT and value:
            yield Entry(op.time, FAULT, node, "", _retirement(node, value), is_error="problem" in value)
        elif op.f == events.HEALTH and value.get("state") == "unhealthy":
            yield Entry(op.time, PROGRAM, node, "", f"unhealthy: {value.get('text', '')}", is_error=True)


def _retirement(node: str, value: Mapping[str, Any]) -> str:
    if "successor" in value:
        return f"Promote {value['successor']}, and retire {node}"
    return f"{node} could not rejoin: {value['problem']}" if "problem" in value else f"{node} rejoins as a standby"


def leader_entries(history: History) -> Iterator[Entry]:
    """Yields what the target reported of its leaders, when it was asked. `source` is the leader that was replaced."""
    for report in events.markers(history, PRIMARY):
        for node in report.value.get("primaries", ()):
            yield Entry(report.time, LEADER, node, "", f"{node} reports that it leads")
        if node := report.value.get("successor"):
            former = report.value.get("former", "")
            yield Entry(report.time, LEADER, node, former, f"{node} has taken over from {former} by now")
        for node in report.value.get("rivals", ()):
            yield Entry(report.time, LEADER, node, "", f"{node} leads beside a rival", is_error=True)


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
        if op.f == events.COMMAND and isinstance(answer, Mapping) and "status" in answer:
            answer = f"exit status {answer['status']} {as_printed(str(answer.get('text', '')))}".rstrip()
        reply = "" if answer is None or answer == op.value else _plain(answer)
        server = "" if end.node == op.node else f" on {end.node}"
        outcome = f"{_OUTCOMES[end.type]}{server} after {duration(end.time - op.time)}"
    return Entry(op.time, OPERATION, op.node or "", f"process {op.process}", text, "", reply, outcome, is_error)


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


def printed_type(anomaly: Anomaly) -> str:
    """Returns the type of a violation as its finding names it. A checker cannot tell a stale read from a lost write."""
    return "lost-write" if anomaly.type == "stale-read" and anomaly.details.get(IS_LOST) else anomaly.type


def violation_entry(history: History, claim: str, anomaly: Anomaly) -> Entry:
    _, time_ns = period_ns(history, anomaly)
    return Entry(time_ns, VIOLATION, "", claim, f"{printed_type(anomaly)}: {anomaly.message}")


def _plain(value: Any) -> str:
    return value if isinstance(value, str) else json.dumps(value, ensure_ascii=False, default=str)


# The search syntax of the timeline, and the recognition of errors. `workspace/filter.js` extends this syntax.

_TERM = re.compile(r'(-?)(?:"([^"]+)"|(\S+))')

SOURCE_LINE = re.compile(r"\.(?:go|py|[cm]?[jt]sx?|rs|java|kt|rb|cs?|cc|cpp|php|exs?|sh)(?::\d+)+|\bline \d+")
"""Matches the number of a line in a source file, which is not a value of the system."""

RANDOM_WORD = re.compile(r"(?:(?<=[a-z] )|(?<=[/=]))[A-Z]{8,}\b")
"""Matches a random ID that happens to have no digit, after a noun or in a path."""


def query_matcher(query: str) -> Callable[[Entry], bool]:
    """Returns a test for the entries that contain every term of a query, in any case.

    A term is a word or a quoted phrase. `a|b` matches either word, and `-a` excludes a term. A number does not match
    inside a longer number. A term also matches its Base64 form, if that is a whole JSON string.
    """
    terms = []
    for minus, phrase, word in _TERM.findall(query):
        choices = [phrase] if phrase else [one for one in word.split("|") if one] or [word]
        pattern = re.compile("|".join(map(_pattern, choices)))
        terms.append((pattern.search, bool(minus), not any(map(str.isdecimal, choices))))

    def matches(entry: Entry) -> bool:
        return all(
            is_excluded != bool(find(entry.text) or find(entry.reply) or (in_labels and find(_labels(entry))))
            for find, is_excluded, in_labels in terms
        )

    return matches


def _labels(entry: Entry) -> str:
    return f"{entry.source}\n{entry.outcome}"


def _pattern(term: str) -> str:
    encoded = re.escape(f'"{b64encode(term.encode(errors="replace")).decode()}"')
    if term.isdecimal():  # not a part of a hexadecimal ID, an address or a time of day
        return rf"(?<![0-9a-f])(?<![0-9][.:]){term}(?![0-9a-f]|[.:][0-9])|{encoded}"
    before, after = "(?<![0-9])" * term[0].isdecimal(), "(?![0-9])" * term[-1].isdecimal()
    return f"{before}(?i:{re.escape(term)}){after}|{encoded}"


def text_shape(text: str) -> bytes:
    """Returns a key that is equal for texts that differ only in numbers, identifiers and dates."""
    return outline(RANDOM_WORD.sub("0", text[:300])).encode(errors="replace")[:160]


def looks_like_error(entry: Entry) -> bool:
    """Returns whether an entry is an error, or is a log line or reply with a word such as `error` or `warning`."""
    text = entry.text[:300] if entry.kind == LOG else entry.reply[:60] if entry.kind == EXCHANGE else ""
    return entry.is_error or severity(text) >= Severity.WARNING


# Descriptions of the nodes that a fault affected, such as the sides of a partition.

GROUPS_MAX = 12


def affected_nodes(resolved: Mapping[str, Any], measured: Mapping[str, Any]) -> list[str]:
    """Returns the nodes that a fault's `resolved` names, or else the nodes on which evidence was `measured`."""
    return sorted(map(str, resolved.get("drops") or resolved.get("nodes") or measured))


def describe_affected(resolved: Mapping[str, Any], hit: Sequence[str]) -> str:
    """Describes the nodes that a fault affected.

    A partition is described as `n3 | n1, n2` or as `n1, n2 receive nothing from n3`. For any other fault, the result is
    a list of node names.
    """
    drops = resolved.get("drops")
    if not isinstance(drops, Mapping) or not all(isinstance(sources, list | tuple) for sources in drops.values()):
        return _names(hit) or "no node"
    blocked = {str(node): frozenset(map(str, sources)) for node, sources in drops.items() if sources}
    if sides := sides_of(blocked):
        return " | ".join(_names(side) for side in sides[:GROUPS_MAX])
    groups: dict[frozenset[str], list[str]] = {}
    for node, sources in sorted(blocked.items()):
        groups.setdefault(sources, []).append(node)
    return "; ".join(
        f"{_names(nodes)} {'receives' if len(nodes) == 1 else 'receive'} nothing from {_names(sorted(sources))}"
        for sources, nodes in list(groups.items())[:GROUPS_MAX]
    )


def sides_of(blocked: Mapping[str, Collection[str]]) -> list[list[str]]:
    """Returns the sides of a partition, smallest first, or an empty list if the nodes do not form disjoint groups."""
    nodes = sorted(set(blocked).union(*blocked.values()))
    sides: dict[frozenset[str], list[str]] = {}
    for node in nodes:
        sides.setdefault(frozenset(nodes).difference(blocked.get(node, ())), []).append(node)
    whole = all(peers == frozenset(side) for peers, side in sides.items())
    return sorted(sides.values(), key=lambda side: (len(side), side)) if whole and len(sides) > 1 else []


def _names(nodes: Sequence[str]) -> str:
    shown = ", ".join(node if len(node) <= 40 else f"{node[:40]}…" for node in nodes[:GROUPS_MAX])
    return f"{shown} and {len(nodes) - GROUPS_MAX} more" if len(nodes) > GROUPS_MAX else shown


def stored_violations(run: RunFolder) -> list[tuple[str, Anomaly]]:
    """Returns each anomaly, without its key, and the ID of its claim. Raises `UsageError`."""
    verdict = reading.read_if_present(RunDocument, run.verdict)
    claims = verdict["claims"] if verdict else []
    return [(claim["id"], replace(anomaly_of(stored), key=None)) for claim in claims for stored in claim["anomalies"]]
