"""Decides whether a store stored anything. One that acknowledges writes and drops them keeps most invariants."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator
from itertools import compress
from typing import Any

from splitbrain.harness.batch._comparing.regions import ASKED_MIN
from splitbrain.harness.contracts._data_effects import CONSUME, READ, WRITE, DataEffect, are_steps
from splitbrain.harness.contracts.faults import phases
from splitbrain.harness.contracts.history import History
from splitbrain.harness.contracts.operation import Operation, Type
from splitbrain.harness.judging._pass_rule.attempts import TXN, subject_of
from splitbrain.harness.judging.answers import client_answers

NEVER_VISIBLE = "no write ever became visible"


def writes_became_visible(history: History) -> bool | None:
    """Returns True if two reads of a key differ, False if none do despite enough writes in between, or else None."""
    first_read: dict[str | None, Any] = {}
    writes_since_read: Counter[str | None] = Counter()
    unseen_writes = 0
    for op, effect in _served(history):
        written, read = _accesses(op, effect)
        for key, value in read.items():
            if first_read.setdefault(key, value) != value:
                return True
            unseen_writes += writes_since_read.pop(key, 0)
        for key in written:
            writes_since_read.update(seen for seen in {key, None} if seen in first_read)  # None reads all keys
    return False if unseen_writes >= ASKED_MIN else None


def final_reads_differ(history: History) -> bool:
    """Returns whether the last final reads of a key differ between nodes, also those in transactions."""
    final = phases(history).get("final")
    if final is None:
        return False
    values: defaultdict[str | None, dict[str | None, Any]] = defaultdict(dict)
    for op, effect in _served(history):
        if op.index > final.index and effect is READ:
            for key, value in _accesses(op, effect)[1].items():
                values[key][op.node] = repr(value)
    return any(len(set(by_node.values())) > 1 for by_node in values.values())


def _served(history: History) -> Iterator[tuple[Operation, DataEffect]]:
    """Yields the completions of served requests, which include refusals such as "insufficient funds".

    Each comes with the effect of its invocation.
    """
    answers = client_answers(history)
    served = dict(compress(zip(answers.index, answers.effect, strict=True), answers.served))
    indices = history.column("index")
    for row in range(len(history)):
        invocation = history.invocation(row)
        if invocation not in (None, row) and indices[invocation] in served:
            yield history[row], served[indices[invocation]]


def _accesses(op: Operation, effect: DataEffect) -> tuple[list[str | None], dict[str | None, Any]]:
    """Returns the keys that an operation wrote, and the values that it read from other keys."""
    key = None if op.key is None else str(op.key)
    if op.f == TXN and are_steps(op.value):
        written = subject_of(op, effect)[1] if effect is WRITE else []
        reads = [(str(key), value) for action, key, value in op.value if action == "r" and op.type is Type.OK]
        return [*written], {key: value for key, value in reads if key not in written}
    if effect is WRITE:
        return [key], {}
    if effect not in (READ, CONSUME):
        return [], {}
    return [], {key: op.value if op.type is Type.OK else None}
