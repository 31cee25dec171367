"""How many nodes served each kind of operation, and each key, before the faults.

The numbers err on the low side, because one that is too high would turn a role that has moved into an outage.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from dataclasses import dataclass
from functools import cached_property

from splitbrain.harness.judging._pass_rule.attempts import ANSWERS, Attempt, Reply, Scope

STEADY_SHARE = 0.8
"""A node that serves a smaller share of its requests may take turns with other nodes."""

_ALIKE_AFTER = 20
"""If this many operations of a kind succeed before the first one fails, the nodes have no roles for that kind."""


@dataclass(slots=True)
class _Stretch:
    """The time from the first to the last success of one scope on one node. `tried` counts from the first success."""

    first_tried_ns: int = -1
    last_tried_ns: int = -1
    start_ns: int = -1
    end_ns: int = -1
    served: int = 0
    tried: int = 0
    is_steady: bool = False
    has_answered: bool = False

    def add(self, attempt: Attempt) -> None:
        if self.first_tried_ns < 0:
            self.first_tried_ns = attempt.invoked_ns
        self.last_tried_ns = attempt.invoked_ns
        self.has_answered |= attempt.reply in ANSWERS
        if attempt.reply is Reply.SERVED:
            if not self.served:
                self.start_ns = attempt.invoked_ns
            self.end_ns = attempt.invoked_ns
            self.served += 1
            self.tried += 1
            self.is_steady = self.served >= STEADY_SHARE * self.tried
        elif self.served:
            self.tried += 1

    def was_tried_during(self, other: _Stretch) -> bool:
        return self.first_tried_ns < other.end_ns and self.last_tried_ns > other.start_ns


class Widths:
    """Takes in all attempts before the first fault, in order, and then tells the width of each scope."""

    def __init__(self) -> None:
        self._stretches: defaultdict[Scope, dict[str, _Stretch]] = defaultdict(dict)
        self._unmixed: defaultdict[Scope, dict[str, _Stretch]] = defaultdict(dict)
        """The stretches of each key without the transactions that also read another, which may be on another shard."""
        self._refused: set[str] = set()
        self._until_refused: defaultdict[str, Counter[str]] = defaultdict(Counter)
        self._asked = Counter[str]()
        self._answered = Counter[str]()
        self._answered_most: dict[tuple[str, str], bool] = {}
        """For a kind and a node, whether the node had answered most requests of all kinds by its last success."""

    def add(self, attempt: Attempt) -> None:
        self._count_answers(attempt)
        if attempt.reply is not Reply.SERVED:
            self._refused.add(attempt.kind)
        elif attempt.kind not in self._refused:
            self._until_refused[attempt.kind][attempt.node] += 1
        _extend(self._stretches[Scope(attempt.kind)], attempt)
        if len(attempt.keys) == 1:  # any one of several keys may have decided the reply
            scope = Scope(attempt.kind, attempt.keys[0])
            _extend(self._stretches[scope], attempt)
            if not attempt.reads_other_keys:
                _extend(self._unmixed[scope], attempt)

    def _count_answers(self, attempt: Attempt) -> None:
        node = attempt.node
        self._asked[node] += 1
        self._answered[node] += attempt.reply in ANSWERS
        if attempt.is_ok:
            self._answered_most[attempt.kind, node] = self._answered[node] >= STEADY_SHARE * self._asked[node]

    def of(self, scope: Scope) -> int:
        successes = self._until_refused[scope.kind]
        if successes.total() >= _ALIKE_AFTER:
            return len(successes)
        if scope.kind not in self._refused and not self.shards:
            return len(successes)
        return self._most_at_once(scope)

    def has_served(self, kind: str, node: str) -> bool:
        stretch = self._stretches[Scope(kind)].get(node)
        return stretch is not None and stretch.served > 0

    def _most_at_once(self, scope: Scope) -> int:
        """Returns the largest number of nodes that served at the same time. A leader and its successor count as one."""
        if scope.key is None:
            stretches = [stretch for node, stretch in self._stretches[scope].items() if node not in self.shards]
        elif self.shards:
            stretches = list(self._unmixed[scope].values())
        else:
            stretches = list(self._stretches[scope].values())
        steady = [stretch for stretch in stretches if stretch.is_steady]
        starts_ns = [stretch.start_ns for stretch in steady]
        return max((sum(other.start_ns <= at_ns <= other.end_ns for other in steady) for at_ns in starts_ns), default=0)

    def refusing_shards(self, scope: Scope) -> set[str]:
        """Returns the `shards`, without those that merely declined the other keys, as the data may have demanded.

        Requests of all kinds count, because a client may aim a compare-and-set only at keys that its node has served.
        """
        refusing = {node for node, stretch in self._foreign_keys if not stretch.has_answered}
        return {node for node in refusing if not self._answered_most.get((scope.kind, node))}

    @cached_property
    def shards(self) -> set[str]:
        """The nodes that went on serving some keys after refusing another for good. All their keys may move away."""
        return {node for node, _ in self._foreign_keys}

    @cached_property
    def _foreign_keys(self) -> list[tuple[str, _Stretch]]:
        """Each node's stretches of the keys that it never served, although it served other keys at the time.

        A refusal before the node's first success does not count, because the node may still have been starting.
        """
        return [
            (node, stretch)
            for scope, stretches in self._unmixed.items()
            for node, stretch in stretches.items()
            if not stretch.served and stretch.was_tried_during(self._stretches[Scope(scope.kind)][node])
        ]


def _extend(stretches: dict[str, _Stretch], attempt: Attempt) -> None:
    if attempt.node not in stretches:
        stretches[attempt.node] = _Stretch()
    stretches[attempt.node].add(attempt)
