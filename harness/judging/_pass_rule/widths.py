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

    first_tried_ns: int
    start_ns: int = -1
    end_ns: int = -1
    served: int = 0
    tried: int = 0
    is_steady: bool = False

    def add(self, attempt: Attempt) -> None:
        if attempt.reply is Reply.SERVED:
            if not self.served:
                self.start_ns = attempt.invoked_ns
            self.end_ns = attempt.invoked_ns
            self.served += 1
            self.tried += 1
            self.is_steady = self.served >= STEADY_SHARE * self.tried
        elif self.served:
            self.tried += 1


class Widths:
    """Takes in all attempts before the first fault, in order, and then tells the width of each scope."""

    def __init__(self) -> None:
        self._stretches: defaultdict[Scope, dict[str, _Stretch]] = defaultdict(dict)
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
        has_one_key = len(attempt.keys) == 1 and not attempt.reads_other_keys
        keys = attempt.keys if has_one_key else ()  # any one of several keys may have decided the reply
        for key in (None, *keys):
            stretches = self._stretches[Scope(attempt.kind, key)]
            if attempt.node not in stretches:
                stretches[attempt.node] = _Stretch(attempt.invoked_ns)
            stretches[attempt.node].add(attempt)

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
        left_out = self.shards if scope.key is None else ()
        stretches = self._stretches[scope].items()
        steady = [stretch for node, stretch in stretches if stretch.is_steady and node not in left_out]
        starts_ns = [stretch.start_ns for stretch in steady]
        return max((sum(other.start_ns <= at_ns <= other.end_ns for other in steady) for at_ns in starts_ns), default=0)

    def refusing_shards(self, scope: Scope) -> set[str]:
        """Returns the `shards`, without those that merely declined the other keys, as the data may have demanded.

        Requests of all kinds count, because a client may aim a compare-and-set only at keys that its node has served.
        """
        return {node for node in self.shards if not self._answered_most.get((scope.kind, node))}

    @cached_property
    def shards(self) -> set[str]:
        """The nodes that went on serving some keys after refusing another for good. All their keys may move away."""
        return {
            node
            for scope, stretches in self._stretches.items()
            for node, stretch in stretches.items()
            if not stretch.served and stretch.first_tried_ns < self._stretches[Scope(scope.kind)][node].end_ns
        }
