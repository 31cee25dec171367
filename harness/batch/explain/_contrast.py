# mypy: disallow-any-explicit
"""Compares the log lines of failing and passing runs under the same faults.

Against runs with fewer faults, every symptom of a fault, such as a client's timeout, would seem to go with the failure.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable

_PASSING_MIN = 2

Patterns = frozenset[str]


class Contrast:
    """The patterns of the lines of each run, by the faults that the run had."""

    def __init__(self) -> None:
        self._failing: defaultdict[frozenset[str], list[Patterns]] = defaultdict(list)
        self._passing: defaultdict[frozenset[str], list[Patterns]] = defaultdict(list)

    def add(self, faults: Iterable[str], patterns: Patterns, *, has_failed: bool) -> None:
        (self._failing if has_failed else self._passing)[frozenset(faults)].append(patterns)

    def comparable(self) -> tuple[list[Patterns], list[Patterns]]:
        """Returns the failing and the passing runs of the sets of faults that have enough of both."""
        sets = [faults for faults in self._failing if len(self._passing.get(faults, ())) >= _PASSING_MIN]
        failing = [run for faults in sets for run in self._failing[faults]]
        return failing, [run for faults in sets for run in self._passing[faults]]

    def telling(self) -> dict[str, int]:
        """Returns the patterns that most comparable failing runs have, and no passing run, with their counts."""
        failing, _ = self.comparable()
        usual = {pattern for runs in self._passing.values() for run in runs for pattern in run}
        counts = Counter(pattern for run in failing for pattern in run - usual)
        return {pattern: count for pattern, count in counts.items() if 2 * count > len(failing)}
