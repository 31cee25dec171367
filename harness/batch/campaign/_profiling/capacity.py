"""Finds out how many clients a system admits, how many requests it serves, and how fast it works off a backlog."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable
from itertools import pairwise
from math import inf

from splitbrain.harness.contracts._described_requests import is_unanswered
from splitbrain.harness.contracts.faults import phases, spans
from splitbrain.harness.contracts.history import History
from splitbrain.harness.contracts.operation import PHASE, Operation, Type
from splitbrain.harness.judging.answers import client_answers

_DRAINED_MIN = 3
"""The elements that must appear between two rounds of final reads. Fewer may be retries of what a fault has hit."""


def admitted_per_node(history: Iterable[Operation], clients_per_node: int) -> int | None:
    """Returns the fewest clients that a node answered while it shut others out, or None if no node did that.

    A client that times out is replaced. If its successors are answered, the node is only slow. A node that answers
    nobody has another problem than a limit.
    """
    answered = defaultdict[str | None, set[int]](set)
    unanswered = defaultdict[str | None, set[int]](set)
    for event in history:
        if event.type is not Type.INVOKE and event.process is not None and event.process >= 0:
            (unanswered if is_unanswered(event.error) else answered)[event.node].add(event.process)
    limits = [len(clients) for node, clients in answered.items() if unanswered[node] - clients]
    return min((limit for limit in limits if limit < clients_per_node), default=None)


def served_rate(history: History) -> float:
    """Returns the requests a second that the load got served before its first fault, or 0 if it got none."""
    marks, answers = phases(history), client_answers(history)
    if not {"load", "heal"} <= marks.keys():
        return 0
    since_ns = marks["load"].time
    fault_ns = min((fault.injected_at_ns for fault in spans(history)), default=inf)
    replies_ns = (
        answers.completed_ns[row] for row in answers.between(since_ns, marks["heal"].time) if answers.served[row]
    )
    served_ns = [time_ns for time_ns in replies_ns if since_ns < time_ns <= fault_ns]
    return len(served_ns) / (max(served_ns) - since_ns) * 1e9 if served_ns else 0


def drain_rate(history: Iterable[Operation]) -> float:
    """Returns the elements a second that appeared in the final reads while others were still due, or 0 if none did.

    That is the pace of a queue's workers. The last growth does not count, because they may have been done early.
    """
    growths = [
        (later_size - size, later_ns - time_ns)
        for (time_ns, size), (later_ns, later_size) in pairwise(_final_sizes(history).items())
        if later_size > size
    ]
    return max((count / took_ns * 1e9 for count, took_ns in growths[:-1] if count >= _DRAINED_MIN), default=0)


def _final_sizes(history: Iterable[Operation]) -> dict[int, int]:
    """Returns, by the time of each round of final reads, the elements that all rounds up to it have shown."""
    sizes: dict[int, int] = {}
    longest: dict[str, int] = {}
    round_ns = None
    for event in history:
        if event.type is Type.INVOKE and (event.f, event.value) == (PHASE, "final"):
            round_ns = event.time
        elif round_ns is not None and event.type is Type.OK and isinstance(event.value, list):
            longest[str(event.key)] = max(longest.get(str(event.key), 0), len(event.value))
            sizes[round_ns] = sum(longest.values())
    return sizes
