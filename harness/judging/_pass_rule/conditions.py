"""Whether the data explains that a node declines an operation with a condition, such as a transfer.

No single refusal can be refuted, because the next operation has another condition. But the workload draws the
operations of all nodes alike. After each refusal, the next answer of the node that last served the kind, the *witness*,
is therefore a fair trial. If the data is the reason, the node is as likely to succeed as the witness, however rare a
success is. Each trial that the witness wins before the node succeeds once halves the chance of that explanation.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, field

from splitbrain.harness.judging._pass_rule.attempts import Attempt, Reply
from splitbrain.harness.judging._pass_rule.rule import TRIED

COMPARED = ("transfer", "order", "cas")
"""The functions whose chance is the same for every client. That of a lock depends on what the client holds."""

_TRIALS = 20
"""The trials that refute a node's refusals. A correct node loses so many in a row less than once in a million times."""

_TURNS_MIN = 3
"""A node whose successes follow those of other nodes this often serves beside them. A new leader does so only once."""


@dataclass(slots=True)
class Trials:
    """The answers to one kind of operation. `declines` and `lost` count from each node's last success."""

    last_server: str | None = None
    declines: Counter[str] = field(default_factory=Counter)
    lost: Counter[str] = field(default_factory=Counter)
    pending: set[str] = field(default_factory=set)
    turns: Counter[str] = field(default_factory=Counter)

    def add(self, attempt: Attempt, *, is_before_faults: bool) -> None:
        node = attempt.node
        if attempt.reply not in (Reply.SERVED, Reply.DECLINED):
            return
        if node == self.last_server:
            self.lost.update(self.pending if attempt.is_ok else ())
            self.pending.clear()
        if attempt.is_ok:
            self.turns[node] += is_before_faults and node != self.last_server
            self.last_server = node
            self.declines[node] = 0
        else:
            self.declines[node] += 1
        if attempt.reply is Reply.SERVED:  # a refusal with the current value is left to the checkers
            self.lost[node] = 0
            self.pending.discard(node)
        elif node != self.last_server:
            self.pending.add(node)

    @property
    def witnesses(self) -> set[str]:
        """The node that last served the kind, unless the data has stopped that node too."""
        return {self.last_server} if self.last_server and self.declines[self.last_server] < TRIED else set()

    def width(self, shards: set[str]) -> int:
        """Returns the number of nodes that served side by side before the faults.

        `shards` served only some keys, which may all move away.
        """
        side_by_side = {node for node, turns in self.turns.items() if turns >= _TURNS_MIN}
        return len(side_by_side - shards)

    def is_refuted(self, node: str) -> bool:
        return self.lost[node] >= _TRIALS

    def is_confirmed(self, node: str) -> bool:
        """Returns whether the witness has answered since the node's last refusal, and still serves."""
        return node not in self.pending and bool(self.witnesses)
