# mypy: disallow-any-explicit
"""The form in which a campaign asks for runs. One loop, `Invocation.pursue`, serves all its goals."""

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from math import inf

from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.search.effects import Effects
from splitbrain.harness.search.measuring import Intent
from splitbrain.harness.search.recorded_run import Run

MEASURING = "measuring"
"""What the record calls the schedule of a measuring run, and the variant of its faults."""


@dataclass(frozen=True, slots=True, eq=False)
class Errand:
    """A run that a goal wants.

    Attributes:
        schedule: The name of its schedule in the record.
        target: The name of its target in the record, if that differs from the plan's.
        intent: The experiments that it is to make, although it uses up no seed.
        takes_seed: Whether it uses up a seed. Any other run is a measuring run.
        may_fill_table: Whether it waits for the writes that no claim protects, if its target has a table.
    """

    plan: Plan
    schedule: str = MEASURING
    target: str = ""
    intent: Intent | None = None
    takes_seed: bool = False
    may_fill_table: bool = True


class Goal:
    """Something for which a campaign makes runs."""

    def due(self, running: Sequence[Errand]) -> Iterable[Errand]:
        """Returns the runs that the goal wants now. The first that fits the budget begins."""
        return ()

    def begin(self, errand: Errand) -> None:
        """Notes that a run which was due begins."""

    def end(self, errand: Errand, run: Run, effects: Effects) -> Run:
        """Notes that a run has ended, and returns its entry for the record."""
        return run


class Errands(Goal):
    """Runs that are known in advance. `seen` has what the observer of each run that has ended returned."""

    def __init__(self, errands: Iterable[Errand]) -> None:
        self._waiting = list(errands)
        self.seen: dict[Errand, object] = {}

    def due(self, running: Sequence[Errand]) -> Iterable[Errand]:
        return self._waiting

    def begin(self, errand: Errand) -> None:
        self._waiting.remove(errand)

    def end(self, errand: Errand, run: Run, effects: Effects) -> Run:
        self.seen[errand] = effects.seen
        return run


class Seeds:
    """The unused seeds of a campaign, of which an invocation may take `left` more."""

    def __init__(self, unused: Iterator[int], runs_max: float = inf) -> None:
        self._unused = unused
        self.next = next(unused)
        self.left = runs_max
        self.taken = 0

    def take(self) -> int:
        seed, self.next = self.next, next(self._unused)
        self.left -= 1
        self.taken += 1
        return seed


@dataclass(slots=True)
class Row:
    """A row of a table. `errand` plans its run with a given number, and its `opening_runs` precede the search."""

    errand: Callable[[int], Errand]
    runs: int
    opening_runs: int


class Table(Goal):
    """Gives the rows of a table a share of the runs. The row with the fewest is next.

    The shares are in runs for each seed that is taken: until every row has had a run, and afterwards. The table may
    be ahead by the share of `lead` seeds.
    """

    def __init__(
        self, rows: Sequence[Row], seeds: Seeds, first_share: float, later_share: float, lead: int = 0
    ) -> None:
        self._rows = rows
        self._seeds = seeds
        self._first_share, self._later_share = first_share, later_share
        self._seeds_spent: float = -lead

    def due(self, running: Sequence[Errand]) -> Iterator[Errand]:
        row = min(self._rows, key=_precedence, default=None)
        if row and self._seeds_spent + self._price(row) <= self._seeds.taken:
            errand = row.errand(row.runs)
            if self._seeds.left >= 1 or not errand.takes_seed:
                yield errand

    def begin(self, errand: Errand) -> None:
        row = min(self._rows, key=_precedence)
        self._seeds_spent += self._price(row)
        if errand.takes_seed:
            self._seeds.take()
            self._seeds_spent += row.runs < row.opening_runs  # such a seed earns the table no further runs
        row.runs += 1

    def _price(self, row: Row) -> float:
        """Returns the seeds that must be taken for the next run of a row."""
        if row.runs < row.opening_runs:
            return 0
        return 1 / (self._later_share if row.runs else self._first_share)


def _precedence(row: Row) -> tuple[bool, int]:
    return row.runs >= row.opening_runs, row.runs
