"""Reduces stored rows to the outcomes of whole campaigns."""

from collections import defaultdict
from collections.abc import Iterable
from dataclasses import dataclass
from math import inf

from benchmarks.searching.rows import MEASURING, UNFINISHED, Row


@dataclass(frozen=True, slots=True)
class Outcome:
    """The rows of one campaign."""

    rows: tuple[Row, ...]

    @property
    def runs(self) -> list[Row]:
        return [row for row in self.rows if row.schedule != UNFINISHED]

    @property
    def searching_runs(self) -> list[Row]:
        return [row for row in self.runs if row.schedule != MEASURING]

    @property
    def budget_s(self) -> int:
        return self.rows[0].budget_s

    @property
    def cpu_s(self) -> float:
        return sum(row.cpu_s for row in self.rows)

    @property
    def is_found(self) -> bool:
        """Whether the last run shows the bug, and ended within the budget."""
        return bool(self.rows[-1].hit) and self.cpu_s <= self.budget_s

    @property
    def is_surprise(self) -> bool:
        """Whether the bug was found in a run that violates no claim."""
        return self.is_found and not self.rows[-1].failures

    @property
    def to_hit_s(self) -> float:
        return self.cpu_s if self.is_found else inf

    def count(self, verdict: str) -> int:
        return sum(row.verdict == verdict for row in self.runs)


def by_bug(rows: Iterable[Row]) -> dict[str, dict[int, Outcome]]:
    """Returns the campaigns of one version, by bug and first seed. A repeated campaign replaces the earlier one."""
    by_key: dict[str, list[Row]] = defaultdict(list)
    for row in rows:
        by_key[row.key].append(row)
    outcomes: dict[str, dict[int, Outcome]] = defaultdict(dict)
    for campaign in by_key.values():
        outcomes[campaign[0].bug][campaign[0].first_seed] = Outcome(tuple(campaign))
    return dict(outcomes)
