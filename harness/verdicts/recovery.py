"""Measures whether a system kept serving under load, and whether it recovered after the faults."""

import json
import re
import sys
from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from itertools import takewhile
from typing import TYPE_CHECKING, Any, NamedTuple

from splitbrain.harness.history.answers import Answers, client_answers, quoted_error
from splitbrain.harness.history.events import PROBE, command_requests, is_silence, markers
from splitbrain.harness.history.faults import Effect, FaultSpan, Status, fault_spans, load_end_ns, phase_marks
from splitbrain.harness.history.operation import READ, UNKNOWN, WRITE, Operation, Type
from splitbrain.harness.verdicts import attempts, rule
from splitbrain.harness.verdicts.attempts import TXN, Attempt, Reply, function_of
from splitbrain.harness.verdicts.failovers import removed_nodes
from splitbrain.harness.verdicts.rule import TRIED

if TYPE_CHECKING:
    from splitbrain.harness.history.history import History


# What a run has recorded about the system's recovery (see `harness.recovery`).
#
# shortfall  the fields of a `Shortfall`: something that the system did before the faults, and failed to do after them
# recovery   the fields of a `Comparison`, which has ended

SHORTFALL, RECOVERY = "shortfall", "recovery"


def injected_faults(history: History) -> list[FaultSpan]:
    return [fault for fault in fault_spans(history) if fault.status is not Status.SKIPPED]


def last_heal_ns(history: History) -> int:
    """Returns the time from which a recovery counts: the last heal, or the end of a load without faults."""
    heals_ns = (fault.healed_at_ns or fault.end_ns for fault in injected_faults(history))
    healed_ns, settle = max(heals_ns, default=load_end_ns(history)), phase_marks(history).get("settle")
    return min(healed_ns, settle.time) if settle else healed_ns


def left_alone_ns(history: History) -> int:
    """Returns the time from which replicas can converge: the last heal, or the end of the writes that were sent later.

    The harness itself sends those, if it continues the load to test a recovery. The history must have a phase "heal".
    """
    marks, answers = phase_marks(history), client_answers(history)
    continued = answers.between(marks["heal"].time + 1, marks["settle"].time) if "settle" in marks else range(0)
    writes_ns = (answers.completed_ns[row] for row in continued if answers.effect[row] is not READ)
    heals_ns = (fault.healed_at_ns or 0 for fault in fault_spans(history))
    return max([marks["heal"].time, *heals_ns, *writes_ns])


type Counts = Mapping[str, Sequence[int]]
"""For each node, the number of its bad requests and that of all its requests."""


class Shortfall(NamedTuple):
    """`subject` is what was compared, such as "write of key 1", and `comparison` is like "3 nodes before, 2 now".

    The `nodes` failed operations of a `kind` from `since_ns` on. The last began at `at_ns`, and had the `error`.
    `counts` are those of the latest sample, which `lasted_ns`. A control run is asked for the same figures.
    """

    subject: str
    comparison: str
    kind: str
    nodes: Sequence[str]
    error: Any
    since_ns: int
    at_ns: int
    counts: Counts
    lasted_ns: int
    slow_ns: int = 0
    """If not 0, a request was bad if it succeeded only after this time."""
    keys: Sequence[str] | None = None
    """The keys of the probe that fell short. None for a shortfall of the load."""
    servers: int = 1
    """The nodes that served the kind under load before the faults, or 1 if that is unknown."""
    is_timeout: bool = False
    has_ended: bool = False

    @property
    def f(self) -> str:
        return function_of(self.kind)

    @property
    def may_be_normal(self) -> bool:
        """Whether a system may pass with it, if it has it without faults too. Nothing excuses a probe for good."""
        return self.has_ended or self.keys is None

    def __str__(self) -> str:
        return f"{self.subject}: {self.comparison} ({', '.join(self.nodes)}: {quoted_error(self.error)})"


def shortfalls(history: History) -> dict[int, Shortfall]:
    """Returns the shortfalls of a run by the indices of their markers, including those that ended."""
    return {
        marker.index: Shortfall(**{name: marker.value[name] for name in Shortfall._fields})
        for marker in markers(history, SHORTFALL)
        if marker.value.keys() >= set(Shortfall._fields)
    }


def lasting_shortfalls(history: History) -> list[str]:
    return [str(shortfall) for shortfall in shortfalls(history).values() if not shortfall.has_ended]


class Comparison(NamedTuple):
    """The run has probed so many `keys` `of` the workload. `assumptions` say what it could not compare.

    `sample` has the fields of a `comparison.Sample`: the load after the probes, which a search pools.
    """

    keys: int = 0
    of: int = 0
    assumptions: Sequence[str] = ()
    sample: Sequence[int] = ()

    @property
    def key_limit(self) -> str:
        """Says how many keys were probed, if the workload has more. Otherwise it is ""."""
        return f"{self.keys:,} of {self.of:,} keys were probed" if 0 < self.keys < self.of else ""


def recorded_recovery(history: History) -> Comparison:
    """Returns an empty comparison if the run has recorded none."""
    recorded: dict[str, Any] = next((marker.value for marker in markers(history, RECOVERY)), {})
    return Comparison(**{name: recorded[name] for name in Comparison._fields if name in recorded})


# Whether the system served for as long as the load lasted.
#
# A success on an idle system cannot make up for requests that hung. It does show that a period of refusals has ended.

_STOP_NS_MIN, _STOP_SHARE_MIN = 1_000_000_000, 0.25
"""A stop that is shorter, or a smaller share of the load, may be an election that the end of the load cut short."""

_COMMANDS_TRIED, _REQUESTS_TRIED = 3, 5
"""The same as `TRIED` for test commands and for their requests. A load has far fewer of them than of operations."""


class _Tail(NamedTuple):
    """The start and the end of each failure since a kind of work last succeeded, and how many rule out bad luck."""

    kind: str
    failures: Sequence[tuple[int, int]]
    needed: int


def service_stops(history: History, faults: Sequence[FaultSpan], marks: Mapping[str, Operation]) -> dict[str, int]:
    """Returns the kinds of work that stopped before any fault, and for the rest of the load, each with that time."""
    if not marks.keys() >= {"load", "heal"}:
        return {}
    end_ns = marks["heal"].time
    latest_ns = end_ns - max(_STOP_NS_MIN, _STOP_SHARE_MIN * (end_ns - marks["load"].time))
    injected_ns = (fault.injected_at_ns for fault in faults if fault.status is not Status.SKIPPED)
    first_fault_ns = min(injected_ns, default=sys.maxsize)
    found = {}
    for tail in (*_of_operations(history, first_fault_ns, end_ns), *_of_commands(history), *_of_requests(history)):
        unprovoked_ns = [start_ns for start_ns, failed_ns in tail.failures if failed_ns < first_fault_ns]
        if len(unprovoked_ns) >= tail.needed and min(unprovoked_ns) <= latest_ns:
            found[tail.kind] = min(unprovoked_ns)
    return found


def unserved_reads(history: History, marks: Mapping[str, Operation]) -> int:
    """Returns the number of reads during the load if there were many and none was served, or else 0."""
    answers = client_answers(history)
    rows = answers.between(0, marks["settle"].time if "settle" in marks else None)
    failures = 0
    for row in (row for row in rows if answers.effect[row] is READ):
        if answers.served[row]:
            return 0
        failures += 1
    return failures if failures >= TRIED else 0


def uncommitted_updates(history: History) -> int:
    """Returns the number of updates if none ended `ok`, or else 0. Reads of an empty store prove nothing.

    An operation of unknown effect may be a read, so its success speaks only for the operations of the same name.
    """
    answers = client_answers(history)
    failed, succeeded = [], set()
    for row, effect in enumerate(answers.effect):
        if effect is not WRITE and effect is not UNKNOWN:
            continue
        if answers.outcome[row] != Type.OK:
            failed.append(row)
        elif effect is WRITE:
            return 0
        else:
            succeeded.add(answers.f[row])
    return sum(1 for _ in attempts.of_rows(history, (row for row in failed if answers.f[row] not in succeeded)))


def _of_operations(history: History, first_fault_ns: int, end_ns: int) -> Iterator[_Tail]:
    """Counts only the failures of nodes that once served the kind, because the others may be replicas."""
    answers = client_answers(history)
    if answers.served.count(0, 0, answers.between(0, first_fault_ns).stop) < TRIED:
        return
    unconditional = attempts.unconditional_functions(history)
    servers: set[tuple[str, str]] = set()
    failures: defaultdict[str, list[Attempt]] = defaultdict(list)
    for attempt in attempts.of_rows(history, answers.between(0, end_ns)):
        if _is_service(attempt, unconditional):
            servers.add((attempt.kind, attempt.node))
            failures[attempt.kind].clear()
        elif (attempt.kind, attempt.node) in servers and not attempt.has_given_up_early:
            failures[attempt.kind].append(attempt)
    later = [
        *attempts.of_rows(history, answers.between(end_ns, None)),
        *map(attempts.of_probe, markers(history, PROBE)),
    ]
    served_again = {attempt.kind for attempt in later if _is_service(attempt, unconditional)}
    for kind, failed in failures.items():
        unprovoked = [attempt for attempt in failed if attempt.completed_ns < first_fault_ns]
        if not (kind in served_again and attempts.are_most(attempt.is_refusal for attempt in unprovoked)):
            yield _Tail(kind, [(attempt.invoked_ns, attempt.completed_ns) for attempt in failed], TRIED)


def _is_service(attempt: Attempt, unconditional: Collection[str]) -> bool:
    has_condition = function_of(attempt.kind) not in unconditional
    return attempt.reply is Reply.SERVED or (attempt.reply is Reply.DECLINED and has_condition)


def _of_commands(history: History) -> Iterator[_Tail]:
    """A command that the harness killed says nothing about the system."""
    failures: dict[str, list[tuple[int, int]]] = {}
    for kind, invoked, completed in rule.workload_executions(history):
        if completed is None:
            continue
        if completed.type is Type.OK:
            failures[kind] = []
        elif kind in failures and "status" in (completed.error or ()):
            failures[kind].append((invoked.time, completed.time))
    yield from (_Tail(f"test command {kind}", times, _COMMANDS_TRIED) for kind, times in failures.items())


def _of_requests(history: History) -> Iterator[_Tail]:
    """Counts periods and not requests, so that a burst of tests which expect errors is no outage."""
    periods = [(at_ns, served) for at_ns, sent, served in command_requests(history) if sent]
    unserved = list(takewhile(lambda period: not period[1], reversed(periods)))
    if len(unserved) < len(periods):
        yield _Tail(rule.REQUEST, [(at_ns, at_ns) for at_ns, _ in unserved], _REQUESTS_TRIED)


# The final reads of nodes that have no client.
#
# They are recorded as markers, so no checker but `converges` sees them. The rule for a pass compares them with the
# final reads of the other nodes.

EXTRA_READS_START, EXTRA_READ = "extra-reads", "extra-read"
"""The names (`f`) of the operation that starts these reads, and of the marker of each."""

_Values = dict[tuple[str, str], str]
"""The last value, as JSON, that each node has returned for each key."""


def extra_read_value(invoked_ns: int, completed: Operation) -> dict[str, Any]:
    request = {"f": completed.f, "key": None if completed.key is None else str(completed.key), "at_ns": invoked_ns}
    return request | ({"value": completed.value} if completed.type is Type.OK else {"error": completed.error})


def latest_extra_reads(history: History, f: str) -> Iterator[tuple[Operation, Operation]]:
    """Yields the invocation and the completion of each node's last read of each key."""
    last = {(op.node, op.value["key"]): op for op in markers(history, EXTRA_READ) if op.value.get("f") == f}
    for (_, key), marker in last.items():
        invoked = marker._replace(f=f, key=key, value=None, type=Type.INVOKE, time=marker.value["at_ns"])
        outcome = Type.OK if "value" in marker.value else Type.FAIL
        yield invoked, invoked._replace(type=outcome, time=marker.time, value=marker.value.get("value"))


def extra_read_objection(history: History) -> str:
    """Describes a node without a client that does not answer, or differs where the other nodes agree. Else ""."""
    removed = removed_nodes(history)
    reads = [marker for marker in markers(history, EXTRA_READ) if marker.node not in removed]
    if not reads or any(
        fault.has(Effect.DAMAGES) and fault.status is not Status.SKIPPED for fault in fault_spans(history)
    ):
        return ""
    answering = {marker.node for marker in reads if not _is_unanswered(marker)}
    if silent := next((marker.node for marker in reads if marker.node not in answering), None):
        return f"{silent} has no client, and did not answer its final reads"
    final_values: defaultdict[str, set[str]] = defaultdict(set)
    for (_, key), value in _final_values(history).items():
        final_values[key].add(value)
    extra_values: _Values = {}
    for marker in (marker for marker in reads if "value" in marker.value):
        extra_values |= _values(marker.node, marker.value["f"], marker.value["key"], marker.value["value"])
    for (node, key), value in extra_values.items():
        if len(final_values[key]) == 1 and value not in final_values[key]:
            subject = "" if key == str(None) else f" of key {key}"
            return f"{node} has no client, and its final read{subject} differs from that of the other nodes"
    return ""


def _is_unanswered(marker: Operation) -> bool:
    error, took_ns = marker.value.get("error"), marker.time - marker.value.get("at_ns", marker.time)
    return "value" not in marker.value and any(is_silence(type, error, took_ns) for type in (Type.INFO, Type.FAIL))


def _final_values(history: History) -> _Values:
    values: _Values = {}
    for row in range(phase_marks(history)["final"].index, len(history)):
        op = history[row]
        if op.type is Type.OK and (op.process or 0) >= 0:
            values |= _values(op.node, op.f, op.key, op.value)
    return values


def _values(node: str | None, f: str, key: Any, value: Any) -> _Values:
    pairs = [(step_key, seen) for _, step_key, seen in value] if f == TXN else [(key, value)]
    return {(str(node), str(name)): json.dumps(seen, sort_keys=True) for name, seen in pairs}


# Finds the times in which a system served nothing through several heals.

_HEALS_MIN = 2
"""The number of heals without any service after which the service counts as lost."""

_CALM_NS_MIN = 5_000_000_000
"""The time that the heals must leave the system in all. A burst of faults may end sooner than one election."""

_UNSERVED_ROWS = re.compile(b"\0{%d,}" % TRIED)


class Collapse(NamedTuple):
    """Consecutive `rows` of the answers, none of which was served.

    `healed_ns` is the time of the first of its `heals`. `is_last` says that it lasted as long as the load.
    """

    rows: range
    start_ns: int
    end_ns: int
    healed_ns: int
    heals: int
    is_last: bool

    def __str__(self) -> str:
        period = f"from {self.start_ns / 1e9:.1f} s to {self.end_ns / 1e9:.1f} s"
        return f"nothing was served {period}, through {self.heals} heals: {len(self.rows):,} requests failed"


def collapses_until(end_ns: int, answers: Answers, faults: Sequence[FaultSpan]) -> Iterator[Collapse]:
    """Yields the collapses that begin after the first fault. Only requests that were sent before `end_ns` count."""
    periods = list(attempts.calm_periods(faults, end_ns))
    first_fault_ns = min((fault.injected_at_ns for fault in faults if fault.applied), default=end_ns)
    load = answers.between(0, end_ns)
    for unserved in _UNSERVED_ROWS.finditer(answers.served, 0, load.stop):
        rows = range(*unserved.span())
        if not rows.start or answers.invoked_ns[rows[TRIED - 1]] < first_fault_ns:
            continue
        start_ns, last_ns = answers.invoked_ns[rows[0]], answers.invoked_ns[rows[-1]]
        heals = [period for period in periods if start_ns <= period.start_ns <= last_ns]
        calm_ns = sum(min(period.end_ns, last_ns) - period.start_ns for period in heals)
        if len(heals) >= _HEALS_MIN and calm_ns >= _CALM_NS_MIN:
            yield Collapse(rows, start_ns, last_ns, heals[0].start_ns, len(heals), is_last=rows.stop == load.stop)
