"""The output of the commands that search for known bugs: `selftest --json` and `bugs reproduce --json`."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TypedDict

from splitbrain.harness.contracts._documents.fields import VerdictName


class DetectionDocument(TypedDict):
    """The run in which a search found a planted bug, after trying `seeds` seeds."""

    seeds: int
    seed: int
    workload: str
    nemeses: Sequence[str]
    claim: str
    anomaly: str
    message: str


class BugSearches(TypedDict):
    """The searches (`hunts`) for one planted bug, of which `found` succeeded. Times are medians."""

    target: str
    bug: str
    story: str
    hunts: int
    found: int
    median_seeds: float | None
    virtual_s: float
    wall_s: float
    example: DetectionDocument | None
    problem: str


_VerdictCounts = TypedDict("_VerdictCounts", {"pass": int, "inconclusive": int, "error": int, "fail": int})


class TrialRuns(_VerdictCounts):
    """The runs of one predefined test of a correct store."""

    target: str
    trial: int
    workload: str
    nemeses: list[str]
    runs: int
    whys: list[str]
    """The reasons why runs did not pass."""
    wall_s: float


class LostTask(TypedDict):
    """A search or a run that crashed."""

    name: str
    why: str
    traceback: str


class SelftestDocument(TypedDict):
    """Whether the planted bugs were found, and the correct stores passed."""

    verdict: VerdictName
    exit_code: int
    told: str
    """The result as a sentence."""
    wall_s: float
    bugs: list[BugSearches]
    stores: list[TrialRuns]
    lost: list[LostTask]


class SeedDocument(TypedDict):
    """One run. `claim` and `message` are null unless the bug occurred."""

    seed: int
    verdict: VerdictName
    claim: str | None
    message: str | None
    problem: str | None
    run: str | None
    wall_s: float


class ReleaseRuns(TypedDict):
    version: str
    runs: list[SeedDocument]


class ReproductionDocument(TypedDict):
    """The runs of a published bug's affected version (`broken`) and fixed version (`repaired`)."""

    bug: str
    verdict: VerdictName
    seconds: float
    broken: ReleaseRuns
    repaired: ReleaseRuns
