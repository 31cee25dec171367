"""Whether the system served for as long as the load lasted.

A success on an idle system cannot make up for requests that hung. It does show that a period of refusals has ended.
"""

from __future__ import annotations

import sys
from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from itertools import takewhile
from typing import TYPE_CHECKING, NamedTuple

from splitbrain.harness.contracts._data_effects import READ, UNKNOWN, WRITE
from splitbrain.harness.contracts.faults import FaultSpan, Status
from splitbrain.harness.contracts.observations import PROBE, command_requests, markers
from splitbrain.harness.contracts.operation import Operation, Type
from splitbrain.harness.judging._pass_rule import attempts, outcomes
from splitbrain.harness.judging._pass_rule.attempts import Attempt, Reply, function_of
from splitbrain.harness.judging._pass_rule.rule import TRIED
from splitbrain.harness.judging.answers import client_answers

if TYPE_CHECKING:
    from splitbrain.harness.contracts.history import History

_STOP_NS_MIN, _STOP_SHARE_MIN = 1_000_000_000, 0.25
"""A stop that is shorter, or a smaller share of the load, may be an election that the end of the load cut short."""

_COMMANDS_TRIED, _REQUESTS_TRIED = 3, 5
"""The same as `TRIED` for test commands and for their requests. A load has far fewer of them than of operations."""


class _Tail(NamedTuple):
    """The start and the end of each failure since a kind of work last succeeded, and how many rule out bad luck."""

    kind: str
    failures: Sequence[tuple[int, int]]
    needed: int
    ended_refusals: Sequence[Attempt] = ()


class Stop(NamedTuple):
    """The time at which a kind of work stopped. If it was refused, and served again after the load, the refusals."""

    since_ns: int
    ended_refusals: Sequence[Attempt]


def stops(history: History, faults: Sequence[FaultSpan], marks: Mapping[str, Operation]) -> dict[str, Stop]:
    """Returns the kinds of work that stopped before any fault, and for the rest of the load."""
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
            found[tail.kind] = Stop(min(unprovoked_ns), tail.ended_refusals)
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
    unconditional = attempts.unconditional(history)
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
        has_ended = kind in served_again and attempts.are_most(attempt.is_refusal for attempt in unprovoked)
        times = [(attempt.invoked_ns, attempt.completed_ns) for attempt in failed]
        yield _Tail(kind, times, TRIED, unprovoked if has_ended else ())


def _is_service(attempt: Attempt, unconditional: Collection[str]) -> bool:
    has_condition = function_of(attempt.kind) not in unconditional
    return attempt.reply is Reply.SERVED or (attempt.reply is Reply.DECLINED and has_condition)


def _of_commands(history: History) -> Iterator[_Tail]:
    """A command that the harness killed says nothing about the system."""
    failures: dict[str, list[tuple[int, int]]] = {}
    for kind, invoked, completed in outcomes.executions(history):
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
        yield _Tail(outcomes.REQUEST, [(at_ns, at_ns) for at_ns, _ in unserved], _REQUESTS_TRIED)
