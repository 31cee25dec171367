# mypy: disallow-any-explicit
"""Tracks which of a target's assertions and test commands the runs of a campaign have hit.

A program may declare hundreds of assertions, so the record of a run holds only those whose state the run changed.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable

from splitbrain.harness.batch.campaign._recording.run import Run
from splitbrain.harness.contracts._documents.gate import NeverHit
from splitbrain.harness.contracts.observations import MUST_BE_HIT, Properties, Property

NEWS_MAX, CHARS_MAX = 200, 200
"""One run's record holds at most `NEWS_MAX` properties, and each of their texts is cut to `CHARS_MAX` characters.

Later runs record the remaining properties.
"""


class Reached:
    """The assertions and test commands (properties) that a campaign has seen so far, and whether each was hit."""

    def __init__(self) -> None:
        self._hit: dict[tuple[str, str, str], bool] = {}

    def news(self, target: str, properties: Iterable[Property]) -> tuple[Property, ...]:
        """Returns the assertions and test commands that this run was the first to declare or the first to hit."""
        found: list[Property] = []
        for one in sorted(properties, key=lambda one: not one.hit):
            key = target, one.kind, one.message[:CHARS_MAX]
            if one.kind in MUST_BE_HIT and len(found) < NEWS_MAX and self._hit.get(key) not in (True, one.hit):
                self._hit[key] = one.hit
                found.append(Property(one.kind, one.message[:CHARS_MAX], one.location[-CHARS_MAX:], one.hit))
        return tuple(found)


def never_hit(runs: Iterable[Run]) -> list[NeverHit]:
    """Returns, as JSON, the assertions and test commands that were declared but never hit in any run."""
    by_target: defaultdict[str, Properties] = defaultdict(Properties)
    for run in runs:
        by_target[run.target].add(*run.properties)
    return [
        {"target": target, "kind": missed.kind, "message": missed.message, "location": missed.location}
        for target, known in sorted(by_target.items())
        for missed in known.missed
    ]
