# mypy: disallow-any-explicit
"""Weighs whether writes failed because of their keys, or merely happened to have those keys.

If failures do not depend on the key, and `failed` of `total` writes fail, then `n` given writes all fail with the
probability C(failed, n) / C(total, n). *Evidence* is the negative logarithm of that probability.

Failures also depend on the client's node, and on the time. So may keys: a client may own one, and a workload may retire
them. Writes are therefore compared only with those of the same node, and again only with those of the same time, and
the weaker result counts. A standby, a minority, or an outage of the whole system then yields no evidence.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Hashable, Sequence
from math import lgamma, log
from typing import NamedTuple

from splitbrain.harness.judging._impact.key_groups.demand import Demand, Request

_SAME_TIME = 16
"""The number of consecutive writes that count as simultaneous. Fewer would seldom include both outcomes."""


class Suspects(NamedTuple):
    keys: frozenset[str]
    evidence: float


def suspects(demand: Demand, span: range) -> Suspects:
    """Returns the group that best explains the failures in a span, among the keys that kept no write in it.

    Some group always fits by chance, so the evidence is divided among all groups of the same size.
    """
    requests = demand.requests[span.start : span.stop]
    served = {key for request in requests if request.is_served for key in request.keys}
    unserved = {key for request in requests if not request.is_served for key in request.keys} - served
    since_ns, until_ns = requests[0].write.invoked_ns, requests[-1].write.invoked_ns
    refused = [key for key in sorted(unserved) if not demand.has_answer(key, since_ns, until_ns)]
    if not (served and refused):
        return Suspects(frozenset(), 0)
    comparison = _Comparison(requests)
    key_count = len(served.union(comparison.failures))
    members: list[str] = []
    best_size, best_evidence = 0, 0.0
    for key in sorted(refused, key=lambda key: -len(comparison.failures.get(key, ()))):
        if comparison.blame(key):  # otherwise, it has only shared transactions with other members
            members.append(key)
            evidence = comparison.evidence - _log_choices(key_count, len(members))
            if evidence > best_evidence:
                best_size, best_evidence = len(members), evidence
    return Suspects(frozenset(members[:best_size]), best_evidence)


def evidence_against(keys: frozenset[str], requests: Sequence[Request]) -> float:
    """Returns the evidence against a group that was chosen beforehand, and kept none of these writes."""
    comparison = _Comparison(requests)
    for key in sorted(keys):
        comparison.blame(key)
    return comparison.evidence


class _Strata:
    """Divides writes into classes, and adds up the evidence within each class."""

    def __init__(self, classes: Sequence[Hashable], failed: Sequence[int]) -> None:
        self.evidence = 0.0
        self._classes = classes
        self._total = Counter(classes)
        self._failed = Counter(map(classes.__getitem__, failed))

    def draw(self, failure: int) -> None:
        name = self._classes[failure]
        self.evidence += log(self._total[name] / self._failed[name])
        self._total[name] -= 1
        self._failed[name] -= 1


class _Comparison:
    """The writes of the nodes that served some. `failures` locates the unserved ones of each key."""

    def __init__(self, requests: Sequence[Request]) -> None:
        serving = {request.node for request in requests if request.is_served}
        compared = [request for request in requests if request.node in serving]
        failed = [position for position, request in enumerate(compared) if not request.is_served]
        self._by_node = _Strata([request.node for request in compared], failed)
        self._by_time = _Strata([position // _SAME_TIME for position in range(len(compared))], failed)
        self._blamed: set[int] = set()
        self.failures: dict[str, list[int]] = defaultdict(list)
        for position in failed:
            for key in compared[position].keys:
                self.failures[key].append(position)

    @property
    def evidence(self) -> float:
        return min(self._by_node.evidence, self._by_time.evidence)

    def blame(self, key: str) -> bool:
        """Adds a key to the group. Returns whether it explains a further failure."""
        unexplained = [failure for failure in self.failures.get(key, ()) if failure not in self._blamed]
        for failure in unexplained:
            self._by_node.draw(failure)
            self._by_time.draw(failure)
        self._blamed.update(unexplained)
        return bool(unexplained)


def _log_choices(count: int, chosen: int) -> float:
    return lgamma(count + 1) - lgamma(chosen + 1) - lgamma(count - chosen + 1)
