"""Containment: if some nodes are down or cut off, the data on the other nodes stays available.

In a sharded store, a failed node should affect only the keys that it owns. The checker does not know which node owns a
key, so only the number of affected keys is limited. The timeline is split wherever a fault begins or ends. In each
interval, a node is *away* if it is not on the majority side (see `harness.judging.partition_sides`). A key is *lost* if
too few of its operations on the majority side were answered. The checker allows a limited fraction of the keys to be
lost for each node that is away.

Keys are assigned to nodes by a hash, so a node with a fraction p of the data owns about kp of k keys, with a standard
deviation of sqrt(kp(1 - p)). The checker allows three standard deviations above kp. If this limit would allow every key
to be lost in an interval, the interval is skipped.

Intervals are judged separately, because different nodes own different keys. `after` excludes the first seconds of each
interval. This gives clients time to detect a failed node, and gives a restarted node time to recover.

The checker does not ask the target which node owns a key, because a target could then pass by always naming a failed
node. A plain availability bound is not enough either. Overall availability is the same whether a quarter of the keys
are lost or every key fails a quarter of its operations.
"""

from __future__ import annotations

import math
from collections.abc import Collection
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Annotated, Any

from splitbrain.checkers.latency_counts import Count
from splitbrain.harness.contracts.checker import Anomaly, Budget, Result
from splitbrain.harness.contracts.faults import load_end_ns, spans
from splitbrain.harness.contracts.option_signatures import AMOUNT, DURATION, SHARE, Takes, declared
from splitbrain.harness.contracts.units import duration_s
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.judging.answers import Answers, client_answers
from splitbrain.harness.judging.partition_sides import Side, cluster_nodes, regimes

if TYPE_CHECKING:
    from splitbrain.harness.contracts.history import History

DEVIATIONS = 3
"""The number of standard deviations by which a node's key count may exceed the expected count.

Keys are distributed by a hash, so a node can own more than its share by chance.
"""

WITNESSES_MAX = 8
"""Maximum number of unanswered operations included in an anomaly."""


class Containment:
    """Containment: if some nodes are down or cut off, the data on the other nodes stays available.

    With n nodes, each node's fair share is 1/n of the keys. In a run without faults, no key may be unavailable.

    Args:
        times: multiple of its fair share of the keys that one node may make unavailable, such as 1.5.
        min: a key is unavailable if less than this fraction of its operations is answered, from 0 to 1.
        after: grace period after a fault begins or ends, such as `1s`.
    """

    covered_by_invocations = True

    @declared("contained")
    def __init__(
        self,
        *,
        times: Annotated[float, Takes(AMOUNT)] = 1.0,
        min: Annotated[float, Takes(SHARE)] = 0.5,
        after: Annotated[float | str, Takes(DURATION)] = 0.0,
    ) -> None:
        self.times = float(times)
        self.min = float(min)
        self.after_s = duration_s(after)

    def check(self, history: History, *, budget: Budget) -> Result:
        """Checks containment in one pass over the client operations.

        `stats` has `keys`, `pieces` (one object per judged interval) and `worst_share`. `worst_share` is the largest
        fraction of keys that became unavailable per unreachable node.
        """
        answers = client_answers(history)
        keys = len(answers.keys)
        seen = [piece for piece in _pieces(history, answers, round(self.after_s * 1e9)) if piece.asked]
        pieces = [piece for piece in seen if self._allowed(piece, keys) < keys]
        stats: dict[str, Any] = {
            "keys": keys,
            "pieces": [piece.to_json(self.min) | {"allowed": self._allowed(piece, keys)} for piece in pieces],
            "worst_share": max((piece.share(self.min, keys) for piece in pieces), default=None),
            "judged": {"times": self.times, "min": self.min, "after_s": self.after_s},
        }
        if not pieces:
            none = "no key was used on the majority side while a node was down or cut off"
            few = f"{keys} keys are too few: all of them may belong to the nodes that were down or cut off"
            return Result(Verdict.INCONCLUSIVE, "contained", (), stats, few if seen else none)
        lost = [(len(piece.lost(self.min)), self._allowed(piece, keys)) for piece in pieces]
        anomalies = [
            self._anomaly(piece, keys) for piece, (found, allowed) in zip(pieces, lost, strict=True) if found > allowed
        ]
        if anomalies:
            return Result(Verdict.FAIL, "contained", anomalies, stats, anomalies[0].message)
        most = max(found for found, _ in lost)
        why = f"at most {most} of {keys} keys were unavailable at a time; allowed: {max(lost)[1]}"
        return Result(Verdict.PASS, "contained", (), stats, why)

    def _allowed(self, piece: _Piece, keys: int) -> int:
        """Returns the number of keys that may be unavailable during an interval."""
        part = min(1.0, self.times * len(piece.away) / piece.nodes)
        return math.floor(keys * part + DEVIATIONS * math.sqrt(keys * part * (1 - part)) + 1e-9)

    def _anomaly(self, piece: _Piece, keys: int) -> Anomaly:
        lost = piece.lost(self.min)
        away = f"{', '.join(piece.away)} down or cut off" if piece.away else "all nodes up"
        span = f"from {piece.start_ns / 1e9:.1f} s to {piece.end_ns / 1e9:.1f} s"
        allowed = f"allowed: at most {self._allowed(piece, keys)}"
        message = f"{len(lost)} of {keys} keys were unavailable {span}, with {away}; {allowed}"
        unanswered = sorted(index for key in lost for index in piece.unanswered[key][:1])
        details = {"away": list(piece.away), "lost": lost, "allowed": self._allowed(piece, keys)}
        return Anomaly("spread", message, tuple(unanswered[:WITNESSES_MAX]), details=details)


@dataclass(slots=True)
class _Piece:
    """An interval of the run, and the client operations that the majority side received in that interval.

    The interval is `[start_ns, end_ns)`. `away` lists the unreachable nodes.
    """

    start_ns: int
    end_ns: int
    away: tuple[str, ...]
    nodes: int
    asked: dict[str, Count] = field(default_factory=dict)
    unanswered: dict[str, list[int]] = field(default_factory=dict)

    def take(self, answers: Answers, majority: Collection[str]) -> None:
        """Counts this interval's operations by key. Only operations sent to the `majority` nodes are counted."""
        for row in answers.between(self.start_ns, self.end_ns):
            node = answers.node[row]
            if answers.key[row] >= 0 and node >= 0 and answers.nodes[node] in majority:
                key = answers.keys[answers.key[row]]
                self.asked.setdefault(key, Count()).add(Count(1, answers.served[row]))
                if not answers.served[row]:
                    self.unanswered.setdefault(key, []).append(answers.index[row])

    def lost(self, min: float) -> list[str]:
        return [key for key, count in sorted(self.asked.items()) if count.ok < min * count.ops - 1e-9]

    def share(self, min: float, keys: int) -> float:
        return round(len(self.lost(min)) / keys / (len(self.away) or 1), 6)

    def to_json(self, min: float) -> dict[str, Any]:
        return {
            "start_s": self.start_ns / 1e9,
            "end_s": self.end_ns / 1e9,
            "away": list(self.away),
            "asked": len(self.asked),
            "lost": self.lost(min),
        }


def _pieces(history: History, answers: Answers, after_ns: int) -> list[_Piece]:
    """Splits the run wherever a fault begins or ends. Returns the intervals in which some node was unreachable.

    A run without faults is returned whole. Each interval includes its operation counts.
    """
    faults, end_ns = spans(history), load_end_ns(history)
    nodes = cluster_nodes(answers.nodes, faults)
    timeline = regimes(faults, nodes)
    starts = [regime.start_ns for regime in timeline]
    pieces = []
    for regime, until_ns in zip(timeline, [*starts[1:], end_ns], strict=True):
        majority = {node for node, side in regime.sides.items() if side is Side.MAJORITY}
        away = tuple(node for node in nodes if node not in majority)
        if away or not faults:
            grace_ns = after_ns if away else 0
            piece = _Piece(regime.start_ns + grace_ns, min(until_ns, end_ns), away, len(nodes))
            piece.take(answers, majority)
            pieces.append(piece)
    return pieces
