# mypy: disallow-any-explicit
"""The reads that show what the system kept."""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING

from splitbrain.harness.contracts.faults import Effect, phases, spans
from splitbrain.harness.contracts.operation import Operation, Type
from splitbrain.harness.judging._pass_rule import extra_reads
from splitbrain.harness.judging.answers import client_answers

if TYPE_CHECKING:
    from splitbrain.harness.contracts.history import History

Read = tuple[Operation, Operation]
"""The invocation and the completion of a successful read."""


def final_reads(history: History, f: str, *, after: int = -1) -> list[Read]:
    """Returns the reads of the last final phase, also of nodes without a client, that began `after` an event."""
    final = phases(history).get("final")
    of_clients = reads_after(history, f, max(after, final.index if final else after))
    return [*of_clients, *(read for read in extra_reads.latest(history, f) if read[1].type is Type.OK)]


def has_restart_since(history: History, event: int) -> bool:
    """Returns whether a fault has restarted a node after an event."""
    time_ns = history[bisect_left(history.column("index"), event)].time
    return any(fault.applied and fault.has(Effect.RESTARTS) and fault.end_ns >= time_ns for fault in spans(history))


def may_be_cached(history: History, write_event: int, lacking: Iterable[Read]) -> bool:
    """Returns whether one node's stale cache may explain the final reads that are `lacking` a write.

    A cache can return a new value and then an older one, so that alone does not show that the write is gone.
    """
    return len({done.node for _, done in lacking}) == 1 and not has_restart_since(history, write_event)


def reads_after(history: History, f: str, event: int) -> Iterator[Read]:
    """Yields the clients' successful operations of one function that began after an event."""
    answers, indices = client_answers(history), history.column("index")
    for place in range(bisect_right(answers.index, event), len(answers)):
        if answers.outcome[place] == Type.OK and answers.fs[answers.f[place]] == f:
            row = bisect_right(indices, answers.index[place]) - 1
            yield history[row], history[history.completion(row) or row]
