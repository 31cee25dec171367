"""Sums of experiments, and the tables in which the page shows them."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from splitbrain.harness.basics.plugins import printed_checker_name
from splitbrain.harness.campaign.gaps import claim_labels
from splitbrain.harness.documents.campaign import ExperimentDocument
from splitbrain.harness.search.candidates import Outcome
from splitbrain.harness.search.experiments import Disturbance, Experiment, Place, PlaceKind

ROWS_MAX, COLUMNS_MAX = 300, 40
"""A larger table is cut, and says so."""

_SHORT_REASONS = {Outcome.NO_EFFECT.value: "no effect", Outcome.UNJUDGED.value: "not judged"}


class Entry(NamedTuple):
    """One experiment. `claim` and `fault` are in words, and `result` is its item of the JSON document."""

    claim: str
    fault: str
    place: Place
    result: ExperimentDocument


def entries(each: Sequence[ExperimentDocument]) -> list[Entry]:
    """Parses the list of experiments in the JSON document."""
    experiments = [_experiment(result) for result in each]
    label = claim_labels(experiments)
    return [
        Entry(printed_checker_name(label[workload, claim]), disturbance.fault, disturbance.place, result)
        for (workload, claim, disturbance), result in zip(experiments, each, strict=True)
    ]


def _experiment(result: ExperimentDocument) -> Experiment:
    place = result["place"]
    at = Place(PlaceKind(place["kind"]), place["role"], place["callee"], place["name"])
    return Experiment(result["workload"], result["claim"], Disturbance(result["family"], result["variant"], at))


@dataclass(slots=True)
class Sum:
    """The states of some experiments. `failures` has the fingerprints of what they showed."""

    failed: int = 0
    clean: int = 0
    untried: int = 0
    failures: set[str] = field(default_factory=set)
    last: ExperimentDocument | None = None

    @classmethod
    def of(cls, some: Iterable[Entry]) -> Sum:
        total = cls()
        for entry in some:
            total.add(entry)
        return total

    def add(self, entry: Entry) -> None:
        self.last = entry.result
        self.failed += entry.result["state"] == "failed"
        self.clean += entry.result["state"] == "tried"
        self.untried += entry.result["state"] == "untried"
        self.failures.update(entry.result["failures"])

    def numbered(self, numbers: Mapping[str, int]) -> list[int]:
        """Returns the numbers under which the page lists the failures, given those numbers by fingerprint."""
        return sorted(numbers[fingerprint] for fingerprint in self.failures if fingerprint in numbers)

    @property
    def tried(self) -> int:
        return self.failed + self.clean

    @property
    def total(self) -> int:
        return self.tried + self.untried

    @property
    def has_result(self) -> bool:
        """Whether an experiment was tried, or `brief` says why an attempt did not count."""
        return bool(self.tried or (self.total == 1 and self.brief))

    @property
    def mark(self) -> str:
        """`failed`, `tried`, `partly`, `untried`, or `none` if there is no experiment."""
        if self.failed:
            return "failed"
        if self.untried:
            return "partly" if self.tried else "untried"
        return "tried" if self.tried else "none"

    @property
    def words(self) -> str:
        """The numbers of experiments, as a phrase."""
        if not self.total:
            return "no experiments"
        return f"{self.tried:,} of {self.total:,} tried" + (f", {self.failed:,} failed" if self.failed else "")

    @property
    def brief(self) -> str:
        """The text of a table cell. A single experiment counts its runs, or gives the reason why it is untried."""
        if self.total > 1 or self.last is None:
            return f"{self.tried}/{self.total}" + (f", {self.failed} failed" if self.failed else "")
        runs = self.last["passed"] + self.last["failed"]
        counted = "1 run" if runs == 1 else f"{runs:,} runs"
        if self.failed:
            return f"{self.last['failed']:,} of {counted}"
        return counted if runs else _SHORT_REASONS.get(self.last["why"], "")


@dataclass(frozen=True, slots=True)
class Grid:
    """A table of sums. A cell is None where there is no experiment, as for a fault that a claim does not cover."""

    corner: str
    columns: Sequence[str]
    rows: Sequence[tuple[str, Sequence[Sum | None]]]
    is_cut: bool

    @property
    def unattempted(self) -> list[str]:
        """The names of the rows whose cells would only say that nothing was tried."""
        return [name for name, cells in self.rows if not any(cell.has_result for cell in cells if cell)]

    @classmethod
    def of(cls, corner: str, some: Iterable[Entry], cell_of: Callable[[Entry], tuple[str, str]]) -> Grid:
        """Sums up experiments by the row and the column that `cell_of` returns."""
        cells: dict[tuple[str, str], Sum] = {}
        for entry in some:
            cells.setdefault(cell_of(entry), Sum()).add(entry)
        rows, columns = sorted({row for row, _ in cells}), sorted({column for _, column in cells})
        is_cut = len(rows) > ROWS_MAX or len(columns) > COLUMNS_MAX
        del rows[ROWS_MAX:], columns[COLUMNS_MAX:]
        return cls(corner, columns, [(row, [cells.get((row, column)) for column in columns]) for row in rows], is_cut)
