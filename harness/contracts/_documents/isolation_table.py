"""The isolation table of a database: `isolation` of `campaign --json`."""

from __future__ import annotations

from typing import NotRequired, TypedDict

from splitbrain.harness.contracts._documents.run import Seen


class ProvingRun(TypedDict):
    seed: int
    run: str
    """The path of the run, or empty if it was not saved."""


class Refutation(ProvingRun):
    """The next stronger model, and the anomaly that refutes it."""

    model: str
    anomaly: str


class ModelCell(TypedDict):
    """The strongest model that is not refuted, and the runs that tested it."""

    is_tested: bool
    model: str | None
    """Null if it is not tested, or if all are refuted."""
    refutation: Refutation | None
    runs: int
    transactions: int
    faults: list[str]
    seeds: list[int]
    example: ProvingRun | None


class AnomalyCount(ProvingRun):
    type: str
    count: int
    runs: int
    needs_faults: bool


class LostWrites(ProvingRun):
    count: int
    runs: int
    faults: list[str]


class PhenomenonCell(ProvingRun):
    """Whether a phenomenon of Hermitage has occurred, and the number of runs with that result."""

    seen: Seen
    runs: int


class IsolationRow(TypedDict):
    """A database at the level that its clients requested."""

    target: str
    requested: str
    without_faults: ModelCell
    with_faults: ModelCell
    anomalies: list[AnomalyCount] | None
    """Null if not tested."""
    lost_writes: LostWrites | None
    """Null if not measured."""
    phenomena: NotRequired[dict[str, PhenomenonCell]]
    """Only those that were tested."""
