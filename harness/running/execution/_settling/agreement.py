"""Detects that all replicas of a system have given the same answers for so long that waiting will change nothing."""

from __future__ import annotations

import json
from typing import Any

from splitbrain.harness.contracts.history import History
from splitbrain.harness.contracts.operation import Type
from splitbrain.harness.contracts.optional_attributes import OfTarget
from splitbrain.harness.running.planning._resolving.experiment import Experiment

_STEADY_S_MIN = 10.0
"""Covers a few rounds of the usual anti-entropy and retry timers."""

_RECOVERIES = 2
"""The answers must also stay the same for this many times the target's own `recovery_time`."""

_Answers = dict[tuple[str, Any], str]


class Agreement:
    """Compares the rehearsals of the final reads.

    Agreement says something only if every node is a replica that clients read. Otherwise, a write may still be on its
    way in a queue or in a node that nobody asks. The replicas must also show the last write to each key, because they
    could otherwise all be lagging.
    """

    def __init__(self, experiment: Experiment) -> None:
        system = experiment.system
        self._replicas = set(system.names) if len(system.roles) == 1 and len(system.names) > 1 else None
        self._steady_ns = 1e9 * max(_STEADY_S_MIN, _RECOVERIES * (OfTarget(experiment.target).recovery_s or 0))
        self._answers: _Answers | None = None
        self._since_ns = 0

    def reset(self) -> None:
        self._answers = None

    def has_lasted(self, history: History, first_row: int) -> bool:
        """Notes the rehearsal that begins at `first_row`, and returns whether the replicas have agreed long enough."""
        answers = self._common_answers(history, first_row)
        now_ns = history[len(history) - 1].time
        if answers is None or answers != self._answers or not _shows_last_writes(history, first_row):
            self._answers, self._since_ns = answers, now_ns
            return False
        return now_ns - self._since_ns >= self._steady_ns

    def _common_answers(self, history: History, first_row: int) -> _Answers | None:
        """Returns the answer to each request, or None unless every replica gave that answer."""
        answers: _Answers = {}
        answered_by: dict[tuple[str, Any], set[str | None]] = {}
        for row in range(first_row, len(history)):
            op = history[row]
            if op.type is not Type.OK or op.process is None or op.process < 0:
                continue
            request, answer = (op.f, op.key), _canonical(op.value)
            if answers.setdefault(request, answer) != answer:
                return None
            answered_by.setdefault(request, set()).add(op.node)
        is_unanimous = bool(answers) and all(nodes == self._replicas for nodes in answered_by.values())
        return answers if is_unanimous else None


def _shows_last_writes(history: History, first_row: int) -> bool:
    """Returns whether every read since `first_row` has the value of the last acknowledged write to its key."""
    last_written: dict[Any, Any] = {}
    unread: set[Any] = set()
    for row in range(len(history)):
        op = history[row]
        if op.type is not Type.OK or op.process is None or op.process < 0:
            continue
        if op.f != "read":
            last_written[op.key] = op.value
            unread.add(op.key)
        elif row >= first_row and op.key in last_written:
            if last_written[op.key] not in (op.value if isinstance(op.value, list) else [op.value]):
                return False
            unread.discard(op.key)
    return not unread


def _canonical(value: Any) -> str:
    """Replicas may list the elements of a set in different orders."""
    return json.dumps(sorted(map(json.dumps, value)) if isinstance(value, list) else value)
